/**
 * The map: a circle for each node, or for each place if there are many (area: viewers, ring: load), links from this node,
 * diamonds for origins, and halos for the sides of a partition. Selecting a place shows its nodes.
 */
import { byId, set, setText, shape, syncKeys } from "./dom.js";
import { describeMarker, describeProblems, summarize } from "./groups.js";
import { OUTLINE } from "./india.js";
import { clamp, labelSide, separate, spiralPoint, spiralRadius } from "./layout.js";
import { originAt } from "./origins.js";
import { sideByName } from "./partition.js";
import { arrange, ELSEWHERE, HEIGHT, INLAND_X, project, WIDTH } from "./sites.js";
import { Zoom } from "./zoom.js";

const FULL = 0.9;
const LINKS_MAX = 40;
const [RADIUS_MIN, RADIUS_MAX] = [11, 34]; // of a circle
const VIEWERS_AT_RADIUS_MAX = 200; // or more, if a place has more
const PITCH = 15; // between the nodes of an expanded place
const TITLE_HEIGHT = 18; // of an expanded place
const NAMES_FROM = 46; // the pitch from which there is space for names
const NAMED_MAX = 12; // nodes of an expanded place that have this pitch without zoom
const READABLE = 0.82; // pixels per unit from which text is readable
const PHONE_SCALE = 1.5; // of symbols
const QUALITIES = ["down", "poor", "good"];

export class ClusterMap {
  /**
   * @param {SVGElement} svg
   * @param {(place: string) => void} onSelect called with the selected place; "" for none
   */
  constructor(svg, onSelect) {
    this.svg = svg;
    this.onSelect = onSelect;
    set(svg, { viewBox: `0 0 ${WIDTH} ${HEIGHT}` });
    const points = OUTLINE.map(([lon, lat]) => project(lon, lat).map(Math.round).join(","));
    const caption = shape("text", { x: ELSEWHERE.x + 10, y: ELSEWHERE.y + 20 }, "elsewhere or unknown");
    this.elsewhere = shape("g", { class: "elsewhere" }, shape("rect", { ...ELSEWHERE, rx: 8 }), caption);
    this.land = shape("g", { class: "india" }, shape("polygon", { class: "land", points: points.join(" ") }), this.elsewhere);
    this.outlines = shape("g"); // around the markers of a site
    this.links = shape("g", { "aria-hidden": true });
    this.nodes = shape("g");
    this.expanded = shape("g", { class: "expanded", role: "group" }); // the nodes of the expanded place
    this.disc = shape("circle", { class: "disc" });
    this.expanded.append(this.disc);
    svg.append(this.land, this.outlines, this.links, this.expanded, this.nodes);
    [this.linkByKey, this.elementsByKey, this.elementsByName] = [new Map(), new Map(), new Map()];
    this.outlineByKey = new Map();
    [this.sites, this.markers, this.expandedPlace, this.scale] = [[], [], "", 1];
    this.zoom = new Zoom(svg, { width: WIDTH, height: HEIGHT }, () => this.layOut());
    byId("zoom-in").addEventListener("click", () => this.zoom.zoomIn(this.zoomCenter));
    byId("zoom-out").addEventListener("click", () => this.zoom.zoomOut(this.zoomCenter));
    byId("zoom-reset").addEventListener("click", () => this.zoom.reset());
    new ResizeObserver(() => this.onResize()).observe(svg);
  }

  /** The expanded place, if there is one; else the buttons zoom to the middle of the map. */
  get zoomCenter() {
    return this.markers.find((marker) => marker.expanded)?.at;
  }

  /** Show each node of this place; of no place for "". */
  expand(place) {
    this.expandedPlace = place;
    if (this.view) this.draw(this.view, this.origins);
  }

  draw(view, origins) {
    [this.view, this.origins] = [view, origins];
    const sideOf = sideByName(view);
    const { picture, sites } = arrange(view.members);
    [this.sites, this.markers] = [sites, sites.flatMap((site) => site.markers)];
    set(this.svg, { "data-picture": picture });
    set(this.elsewhere, { visibility: sites.some((site) => site.elsewhere) ? "visible" : "hidden" });
    for (const marker of this.markers) {
      marker.name = marker.place || marker.members[0].name;
      marker.sum = summarize(marker.members, sideOf);
      marker.origin = originAt(marker.members, origins);
      marker.originText = marker.origin ? `${marker.origin.role} ${marker.origin.state}` : "";
      const zone = marker.place || marker.name.includes(marker.members[0].zone) ? "" : marker.members[0].zone;
      marker.note = marker.originText || zone;
      marker.self = marker.members.some((member) => member.name === view.self);
      marker.expanded = marker.place !== "" && marker.place === this.expandedPlace;
    }
    const most = Math.max(VIEWERS_AT_RADIUS_MAX, ...this.markers.map((marker) => marker.sum.streams));
    for (const marker of this.markers) {
      const isPlain = marker.expanded || this.scale >= PHONE_SCALE; // there, labels need the space
      marker.r = RADIUS_MIN + (isPlain ? 0 : (RADIUS_MAX - RADIUS_MIN) * Math.sqrt(marker.sum.streams / most));
    }
    syncKeys(this.elementsByKey, this.markers.map((marker) => marker.key), (key) => this.addMarker(key));
    for (const marker of this.markers) this.updateMarker(marker);
    this.drawExpanded(this.markers.find((marker) => marker.expanded), sideOf);
    this.layOut();
  }

  addMarker(key) {
    const halo = shape("circle", { class: "halo" });
    const dot = shape("circle", { class: "dot" });
    const fill = shape("circle", { class: "fill", pathLength: 100, "stroke-dasharray": 100, transform: "rotate(-90)" });
    const cross = shape("path", { class: "cross", d: "M-6,-6L6,6M-6,6L6,-6" });
    const count = shape("text", { class: "count" });
    const [label, note] = [shape("text", { class: "label" }), shape("text", { class: "note" })];
    const origin = shape("path", { class: "origin", d: "M0,-10L10,0L0,10L-10,0Z" });
    const root = shape("g", { class: "node" }, halo, dot, fill, cross, count, origin, label, note);
    const place = key.startsWith("place ") ? key.slice("place ".length) : "";
    if (place) {
      const toggle = () => this.onSelect(this.expandedPlace === place ? "" : place);
      set(root, { role: "button", tabindex: 0, "data-place": place });
      root.addEventListener("click", toggle);
      root.addEventListener("keydown", (event) => {
        if (event.key !== "Enter" && event.key !== " ") return;
        event.preventDefault();
        toggle();
      });
    } else set(root, { role: "img", "data-node": key });
    this.nodes.append(root);
    return { root, halo, dot, fill, count, origin, label, note };
  }

  /** Everything about a marker except its position. */
  updateMarker(marker) {
    const { root, halo, dot, fill, count, origin, label, note } = this.elementsByKey.get(marker.key);
    const { sum, r, place, members } = marker;
    set(root, { "data-status": sum.status, "data-self": marker.self, "data-side": sum.side, "aria-label": describeMarker(marker, sum) });
    if (place) set(root, { "aria-expanded": marker.expanded, "data-count": members.length });
    set(root, { "data-origin": marker.origin?.state ?? "" });
    set(origin, { transform: `translate(0,${-(r + 9).toFixed(1)})` });
    set(halo, { r: r + 15 });
    set(dot, { r });
    const ratio = Math.min(1, sum.ratio);
    set(fill, { r: r + 5, "stroke-dashoffset": 100 - 100 * ratio, "data-full": ratio > FULL });
    setText(count, place ? members.length : members[0].load ? members[0].load.streams : "");
    setText(label, marker.name);
    setText(note, (place && describeProblems(sum)) || marker.note);
  }

  /** The nodes of the expanded place. */
  drawExpanded(marker, sideOf) {
    const members = marker ? [...marker.members].sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true })) : [];
    set(this.expanded, { visibility: marker ? "visible" : "hidden", "aria-label": marker ? `Nodes of ${marker.place}` : "No place is selected" });
    syncKeys(this.elementsByName, members.map((member) => member.name), (name) => {
      const [dot, label, title] = [shape("circle", { class: "dot", r: 5.5 }), shape("text", { class: "label", y: 16 }), shape("title")];
      const cross = shape("path", { class: "cross", d: "M-4,-4L4,4M-4,4L4,-4" });
      const root = shape("g", { class: "node small", role: "img", "data-node": name }, title, dot, cross, label);
      setText(label, name);
      this.expanded.append(root);
      return { root, dot, title };
    });
    for (const member of members) {
      const { root, dot, title } = this.elementsByName.get(member.name);
      const text = describeMarker({ place: "", members: [member] }, summarize([member], sideOf));
      const ratio = member.load?.ratio ?? 0;
      set(root, { "data-status": member.status, "data-side": sideOf(member.name), "aria-label": text });
      set(dot, { "data-full": ratio > FULL, "fill-opacity": ratio.toFixed(1) });
      setText(title, text);
    }
    this.expandedNodes = members.map((member) => this.elementsByName.get(member.name).root);
  }

  onResize() {
    const { width, height } = this.svg.getBoundingClientRect();
    const pixelsPerUnit = Math.min(width / WIDTH, height / HEIGHT) || 1;
    this.scale = Math.min(2, Math.max(1, READABLE / pixelsPerUnit));
    this.layOut();
  }

  /** Position everything for the current zoom. Symbols keep their size. */
  layOut() {
    const { zoom, scale, sites, markers } = this;
    const expanded = markers.find((marker) => marker.expanded);
    const hasFew = expanded?.members.length <= NAMED_MAX && scale < PHONE_SCALE; // a phone has no space for their names
    const pitch = Math.max(hasFew ? NAMES_FROM : 0, Math.min(4, zoom.k) * PITCH) * scale;
    set(this.land, { transform: `translate(${zoom.x},${zoom.y}) scale(${zoom.k})` });
    for (const marker of markers) {
      marker.reach = marker.expanded ? spiralRadius(marker.members.length, pitch) + TITLE_HEIGHT * scale : (marker.r + 9) * scale;
    }
    for (const site of sites) this.measureSite(site);
    separate(sites, INLAND_X, (site) => zoom.k === 1 && confine(site));
    for (const site of sites) stackMarkers(site);
    this.drawOutlines(sites.filter((site) => site.markers.length > 1 && !site.expanded && !site.elsewhere));
    for (const marker of markers) this.moveMarker(marker, labelSide(marker, markers, WIDTH, scale));
    this.moveExpanded(expanded, pitch);
    this.drawLinks();
  }

  /** The size of a site's column, and its position for the current zoom. */
  measureSite(site) {
    const reaches = site.markers.map((marker) => marker.reach);
    const height = 2 * reaches.reduce((sum, reach) => sum + reach);
    site.reach = Math.max(...reaches);
    site.half = height / 2 - site.reach;
    site.expanded = site.markers.some((marker) => marker.expanded);
    site.at = this.zoom.at(site.position);
  }

  drawOutlines(sites) {
    syncKeys(this.outlineByKey, sites.map((site) => site.key), () => ({ root: this.outlines.appendChild(shape("rect", { class: "site" })) }));
    for (const { key, at: [x, y], reach, half } of sites) {
      set(this.outlineByKey.get(key).root, { x: x - reach, y: y - half - reach, width: 2 * reach, height: 2 * (half + reach), rx: reach });
    }
  }

  moveMarker(marker, side) {
    const { root, label, note } = this.elementsByKey.get(marker.key);
    const [x, y] = marker.at;
    set(root, { transform: `translate(${x.toFixed(1)},${y.toFixed(1)}) scale(${this.scale})` });
    if (marker.expanded) { // the name is above the nodes, but not outside the map
      const top = Math.max(TITLE_HEIGHT * this.scale - marker.reach - 6, 18 * this.scale - y) / this.scale;
      set(label, { x: 0, y: top, "text-anchor": "middle" });
      set(note, { x: 0, y: top + 16, "text-anchor": "middle" });
      return;
    }
    const { r } = marker;
    const position = { x: side * (r + 11), "text-anchor": { "-1": "end", 0: "middle", 1: "start" }[side] };
    const baseline = side ? (marker.note ? -2 : 5) : r + 22;
    set(label, { ...position, y: baseline });
    set(note, { ...position, y: baseline + 15 });
  }

  moveExpanded(marker, pitch) {
    if (!marker) return;
    const [x, y] = marker.at;
    set(this.expanded, { transform: `translate(${x.toFixed(1)},${y.toFixed(1)})`, "data-named": pitch >= NAMES_FROM * this.scale });
    set(this.disc, { r: marker.reach - TITLE_HEIGHT * this.scale });
    this.expandedNodes.forEach((root, index) => {
      const [dx, dy] = spiralPoint(index, pitch);
      set(root, { transform: `translate(${dx.toFixed(1)},${dy.toFixed(1)}) scale(${this.scale})` });
    });
  }

  /** Links from this node's marker: at most `LINKS_MAX`, the worst first. */
  drawLinks() {
    const from = this.markers.find((marker) => marker.self);
    const others = from ? this.markers.filter((marker) => marker !== from && marker.sum.status !== "left") : [];
    others.sort((a, b) => QUALITIES.indexOf(a.sum.quality) - QUALITIES.indexOf(b.sum.quality));
    const shown = others.slice(0, LINKS_MAX);
    syncKeys(this.linkByKey, shown.map((marker) => marker.key), () => {
      const root = shape("path", { class: "link" });
      this.links.append(root);
      return { root };
    });
    for (const marker of shown) set(this.linkByKey.get(marker.key).root, { d: curve(from.at, marker.at), "data-quality": marker.sum.quality });
  }
}

/** Move a site so that all of it is on the map. */
function confine(site) {
  site.at = [clamp(site.at[0], site.reach, WIDTH), clamp(site.at[1], site.half + site.reach, HEIGHT)];
}

/** Position the markers of a site below each other. */
function stackMarkers({ at: [x, y], reach, half, markers }) {
  let top = y - half - reach;
  for (const marker of markers) {
    marker.at = [x, top + marker.reach];
    top += 2 * marker.reach;
  }
}

function curve([x1, y1], [x2, y2]) {
  const bend = 0.12;
  const [cx, cy] = [(x1 + x2) / 2 + (y1 - y2) * bend, (y1 + y2) / 2 + (x2 - x1) * bend];
  return `M${[x1, y1].map(Math.round)}Q${[cx, cy].map(Math.round)} ${[x2, y2].map(Math.round)}`;
}
