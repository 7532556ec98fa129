/** The lists of popular segments and of events, and announcements for screen readers. */
import { drawList, element, listNames, setText } from "./dom.js";
import { PARTITION_KINDS, PartitionLine } from "./partition_line.js";

const EVENTS_MAX = 100;
const MERGE_WITHIN_S = 10; // in a large cluster, similar events so close to each other share a line
const LARGE_CLUSTER = 24; // members
const NAMES_MAX = 8;
const ANNOUNCED_KINDS = ["partition", "island", "healed", "monsoon", "shortage", "stream", "reroute", "unreachable", "conflict", "storm"];

/** Bars of the most popular segments, longest first. */
export function drawPopular(list, paths) {
  const highest = Math.max(1, ...paths.map((path) => path.rate));
  const create = () => element("li", "", "", element("span", "bar"), element("span", "path"), element("span", "figures"));
  drawList(list, paths, create, ({ children: [bar, label, figures] }, { path, rate, nodes }) => {
    bar.style.width = `${(100 * rate) / highest}%`;
    setText(label, path.replace(/^\/live\//, ""));
    label.title = path;
    setText(figures, `${rate.toFixed(1)}/s on ${nodes} ${nodes === 1 ? "node" : "nodes"}`);
  });
}

/** Events, the newest first. Existing lines are not redrawn. */
export class EventList {
  /**
   * @param {HTMLElement} list
   * @param {HTMLElement} announcement a live region for important new events
   */
  constructor(list, announcement) {
    this.list = list;
    this.announcement = announcement;
    this.reset("");
  }

  draw({ self, uptime_s, events, members }) {
    if (self !== this.node || uptime_s < this.uptime_s || events.at(-1)?.id < this.newestId) this.reset(self);
    this.uptime_s = uptime_s;
    const added = events.filter((event) => event.id > this.newestId);
    const shown = added.filter((event) => this.add(event, members.length > LARGE_CLUSTER));
    for (const line of this.lines.splice(EVENTS_MAX)) line.item.remove();
    if (added.length) this.newestId = added.at(-1).id;
    const important = shown.filter((event) => ANNOUNCED_KINDS.includes(event.kind));
    if (this.hasPast && important.length) setText(this.announcement, summarize(important));
    this.hasPast = true;
  }

  /** Start again for another node, or a new process of this one, which numbers its events anew. */
  reset(node) {
    this.list.replaceChildren();
    this.node = node;
    this.newestId = 0;
    this.lines = []; // the newest first, each with kind, time, names and item
    this.partition = null; // the latest one, and its line
    this.hasPast = false;
  }

  /** Add an event to the list; false if the line of a partition already tells it. */
  add(event, merge) {
    const startedAt = Date.now() / 1000 - this.uptime_s;
    if (this.partition?.began < startedAt && event.time > startedAt) this.partition = null; // an earlier process saw it
    if (this.partition?.covers(event)) return false;
    if (PARTITION_KINDS.includes(event.kind)) this.addToPartition(event);
    else if (this.partition?.addLost(event)) setText(this.partitionItem.lastChild, this.partition.text);
    else this.addLine(event, merge);
    return true;
  }

  addToPartition(event) {
    if (!this.partition || this.partition.ended !== null) {
      this.partition = new PartitionLine(event);
      this.partitionItem = this.addLine(event, false);
    }
    const replaced = this.partition.update(event, this.lines);
    for (const line of replaced) line.item.remove();
    this.lines = this.lines.filter((line) => !replaced.includes(line));
    const status = this.partitionItem.lastChild;
    this.partitionItem.dataset.kind = status.dataset.status = event.kind;
    setText(status, this.partition.text);
    status.title = event.text;
  }

  addLine(event, merge) {
    const line = this.lines[0];
    if (merge && line?.kind === event.kind && event.time - line.time < MERGE_WITHIN_S && line.names[0] !== event.node) {
      line.names.unshift(event.node);
      line.item.dataset.node = event.node;
      setText(line.item.lastChild, `${line.names.length} ${event.kind}: ${listNames(line.names, NAMES_MAX)}`);
      return line.item;
    }
    const date = new Date(event.time * 1000);
    const time = element("time", "", date.toLocaleTimeString());
    time.dateTime = date.toISOString();
    const item = element("li", "", "", time, element("span", "status", event.text));
    item.dataset.kind = event.kind;
    item.dataset.node = event.node;
    item.lastChild.dataset.status = event.kind;
    this.list.prepend(item);
    this.lines.unshift({ kind: event.kind, time: event.time, names: [event.node], item });
    return item;
  }
}

/** One announcement for several events. */
function summarize(events) {
  const unreachable = events.filter((event) => event.kind === "unreachable").map((event) => event.node);
  const texts = events.filter((event) => event.kind !== "unreachable").map((event) => event.text);
  if (unreachable.length) texts.push(`unreachable: ${listNames(unreachable, NAMES_MAX)}`);
  return texts.join(". ");
}
