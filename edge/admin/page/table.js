/** The table of nodes, with search, filters, sorting and pages. */
import { COLUMNS, matches, sortMembers } from "./columns.js";
import { byId, element, set, setText, shape } from "./dom.js";
import { currentLoad, groupByPlace } from "./groups.js";
import { sideByName } from "./partition.js";

const FULL = 0.9;
const ROWS_PER_PAGE = 50;
// A level sums up what is short. Only an override applies all the remedies of a level.
const LEVELS = [
  "normal",
  "packet loss, little bandwidth, a nearly full zone, or recovering; or an override",
  "a failing origin, a thin link to it, or a partition; or an override",
  "overloaded; or an override",
  "severely overloaded; or an override",
];

export class NodeTable {
  /**
   * @param {HTMLElement} section
   * @param {(place: string) => void} onPlace called with the selected place; "" for all
   */
  constructor(section, onPlace) {
    this.heads = [...section.querySelectorAll("th[data-column]")];
    this.body = section.querySelector("tbody");
    this.place = byId("find-place");
    this.pager = section.querySelector(".pager");
    this.rows = [];
    this.filter = { words: [], status: "", place: "" };
    this.order = { id: "name", descending: false };
    this.page = 0;
    const updateFilter = (part) => {
      Object.assign(this.filter, part);
      this.page = 0;
      this.redraw();
    };
    byId("find-words").addEventListener("input", (event) => updateFilter({ words: event.target.value.toLowerCase().split(/\s+/).filter(Boolean) }));
    byId("find-state").addEventListener("change", (event) => updateFilter({ status: event.target.value }));
    this.place.addEventListener("change", () => onPlace(this.place.value));
    this.selectPlace = (place) => {
      this.place.value = place;
      updateFilter({ place });
    };
    for (const head of this.heads) head.firstChild.addEventListener("click", () => this.sort(head.dataset.column));
    byId("page-previous").addEventListener("click", () => this.turnPage(-1));
    byId("page-next").addEventListener("click", () => this.turnPage(1));
  }

  sort(id) {
    const number = COLUMNS.find((column) => column.id === id).number ?? false;
    this.order = { id, descending: this.order.id === id ? !this.order.descending : number };
    this.page = 0;
    this.redraw();
  }

  turnPage(step) {
    this.page += step;
    this.redraw();
  }

  redraw() {
    if (this.view) this.draw(this.view);
  }

  draw(view) {
    this.view = view;
    const sideOf = sideByName(view);
    const places = groupByPlace(view.members);
    this.updatePlaces(places.names);
    const members = view.members.map((member) => ({
      ...member,
      self: member.name === view.self,
      side: sideOf(member.name),
      load: sideOf(member.name) === "far" ? member.load : currentLoad(member), // it may still serve
      age_s: member.load?.age_s,
    }));
    const found = sortMembers(members.filter((member) => matches(member, this.filter, places)), this.order.id, this.order.descending);
    const pages = Math.max(1, Math.ceil(found.length / ROWS_PER_PAGE));
    this.page = Math.max(0, Math.min(pages - 1, this.page));
    const shown = found.slice(this.page * ROWS_PER_PAGE, (this.page + 1) * ROWS_PER_PAGE);
    while (this.rows.length > shown.length) this.rows.pop().root.remove();
    while (this.rows.length < shown.length) this.rows.push(this.addRow());
    shown.forEach((member, index) => this.updateRow(this.rows[index], member));
    this.drawCounts(found.length, view.members.length, pages);
    for (const head of this.heads) {
      const sign = head.dataset.column === this.order.id ? (this.order.descending ? "descending" : "ascending") : "none";
      set(head, { "aria-sort": sign });
    }
  }

  /** The number of matching nodes, and the current page. */
  drawCounts(found, all, pages) {
    setText(byId("found"), found === all ? `${all} nodes` : `${found} of ${all} nodes`);
    this.pager.hidden = pages === 1;
    setText(byId("page-now"), `page ${this.page + 1} of ${pages}`);
    byId("page-previous").disabled = this.page === 0;
    byId("page-next").disabled = this.page === pages - 1;
  }

  /** Update the options of the place filter, and keep the selection. */
  updatePlaces(names) {
    const known = [...this.place.options].slice(1).map((option) => option.value);
    if (known.length === names.length && known.every((name, index) => name === names[index])) return;
    this.place.replaceChildren(this.place.options[0], ...names.map((name) => new Option(name)));
    this.place.value = names.includes(this.filter.place) ? this.filter.place : "";
    this.filter.place = this.place.value;
  }

  addRow() {
    const cells = this.heads.map((head, index) => {
      const cell = element(index ? "td" : "th", head.className);
      if (!index) cell.scope = "row";
      return cell;
    });
    const cellById = Object.fromEntries(this.heads.map((head, index) => [head.dataset.column, cells[index]]));
    const texts = { ...cellById };
    for (const [id, className] of [["status", "status"], ["side", "side"], ["level", "level"], ["load", ""]]) {
      texts[id] = element("span", className);
      cellById[id].append(texts[id]);
    }
    const bar = shape("rect", { height: 10, width: 0 });
    const gauge = shape("svg", { class: "gauge", viewBox: "0 0 100 10", preserveAspectRatio: "none", "aria-hidden": true });
    gauge.append(shape("rect", { class: "track", height: 10, width: 100 }), bar);
    cellById.load.prepend(gauge);
    const root = element("tr", "", "", ...cells);
    this.body.append(root);
    return { root, texts, bar, gauge };
  }

  updateRow({ root, texts, bar, gauge }, member) {
    const { load } = member;
    set(root, { "data-node": member.name, "data-status": member.status, "data-side": member.side, "data-level": load?.level ?? "" });
    for (const { id, text } of COLUMNS) setText(texts[id], text(member));
    set(texts.status, { "data-status": member.status });
    set(texts.level, { title: LEVELS[load?.level] ?? "" });
    set(bar, { width: load ? Math.min(100, 100 * load.ratio) : 0 });
    set(gauge, { "data-full": Boolean(load && load.ratio > FULL) });
  }
}
