/** The hit ratio and the table of services, from the requests that this node has answered in the last seconds. */
import { element, set, setText, syncKeys } from "./dom.js";

const WINDOW_S = 10;
const ROWS_MAX = 12; // with the most requests

export class ServiceTable {
  /**
   * @param {HTMLElement} section hidden while there are no services
   * @param {HTMLElement} hitRatio shows the hit ratio of all requests
   */
  constructor(section, hitRatio) {
    this.hitRatio = hitRatio;
    this.section = section;
    this.body = section.querySelector("tbody");
    this.more = section.querySelector("p");
    this.rows = new Map();
    this.samples = []; // uptime of the node, and totals by service; the oldest first
  }

  draw({ self, uptime_s: now, served, services = [] }) {
    if (self !== this.node || now < this.samples.at(-1)?.now) this.samples = []; // another node, or a restart
    this.node = self;
    this.samples.push({ now, served, totals: new Map(services.map((service) => [service.name, service])) });
    while (this.samples.length > 2 && this.samples[1].now <= now - WINDOW_S) this.samples.shift();
    this.section.hidden = !services.length;
    const before = this.samples[0];
    setText(this.hitRatio, served ? formatHits(since(served, before.served)) : "–");
    const recent = services.map((service) => ({ service, ...since(service, before.totals.get(service.name)) }));
    const shown = recent.sort((a, b) => b.requests - a.requests).slice(0, ROWS_MAX);
    shown.sort((a, b) => services.indexOf(a.service) - services.indexOf(b.service)); // in the order of their file
    syncKeys(this.rows, shown.map(({ service }) => service.name), () => this.addRow());
    const hidden = services.length - shown.length;
    setText(this.more, hidden ? `and ${hidden} more with fewer requests` : "");
    for (const row of shown) this.updateRow(row, now - before.now);
  }

  addRow() {
    const name = element("th");
    name.scope = "row";
    const figures = ["number", "number", "number"].map((className) => element("td", className));
    const root = element("tr", "", "", name, ...figures);
    this.body.append(root);
    return { root, name, figures };
  }

  updateRow({ service, requests, hits, bytes }, seconds) {
    const { root, name, figures } = this.rows.get(service.name);
    const perSecond = (value) => (seconds > 0 ? (value / seconds).toFixed(1) : "–");
    set(root, { "data-service": service.name });
    setText(name, service.name);
    setText(figures[0], perSecond(requests));
    setText(figures[1], formatHits({ requests, hits }));
    setText(figures[2], perSecond((8 * bytes) / 1e6));
  }
}

function formatHits({ requests, hits }) {
  return requests ? `${Math.round((100 * hits) / requests)}%` : "–";
}

/** Requests, hits and bytes since earlier totals. */
function since(totals, before = totals) {
  const [requests, hits, bytes] = ["requests", "hits", "served_bytes"].map((key) => Math.max(0, totals[key] - before[key]));
  return { requests, hits, bytes };
}
