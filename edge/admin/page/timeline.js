/**
 * The last ten minutes of this node, or the time since it started: partitions above, its monsoon mode below, with the
 * degradation level as height. The node stores the history, so a new page shows the same. Times are the node's clock;
 * if it is ahead of the browser's, the newest entries are at the right edge.
 */
import { byId, element, set } from "./dom.js";

const WINDOW_MIN_S = 120;
const WINDOW_MAX_S = 600;
const TICKS_S = [30, 60, 120];
const TICKS_MAX = 6;
const TICK_FROM_EDGE = 4; // percent of the width, for half of a label
const LEVELS = 4;
const HEIGHT_MIN = 40; // percent, for the label of level 0
const LETTER_WIDTH = 8; // pixels, with a share of the padding
const MARKS = ["partition", "island", "healed"]; // kinds of events that are marked

export class Timeline {
  /** @param {HTMLElement} root */
  constructor(root) {
    this.root = root;
    this.partitions = element("div", "partitions");
    this.modes = element("div", "modes");
    this.axis = element("div", "axis");
    root.append(this.partitions, this.modes, this.axis);
  }

  /** @param {object} view @param {object | null} monsoon response of /v1/monsoon */
  draw(view, monsoon) {
    const now = Date.now() / 1000;
    const window = Math.min(WINDOW_MAX_S, Math.max(WINDOW_MIN_S, view.uptime_s));
    const from = now - window;
    const at = (time) => (100 * (Math.min(now, Math.max(from, time)) - from)) / window;
    const marks = view.events.filter((event) => MARKS.includes(event.kind) && event.time > from);
    const partitions = partitionSpans(view, now);
    this.partitions.replaceChildren(
      ...partitions.map((partition) => span("partition", at(partition.from), at(partition.to), "partition")),
      ...marks.map((event) => mark(event, at(event.time))),
    );
    this.modes.replaceChildren(...modeSpans(monsoon, now - view.uptime_s).map((period) => modeBar(period, at, now)));
    this.axis.replaceChildren(...ticks(from, now).map((time) => tick(time, at(time))));
    set(this.root, { "aria-label": describe(monsoon, partitions.filter((partition) => partition.to > from).length) });
  }
}

/** Partitions, each from its detection to its end; the last one may still last. */
function partitionSpans(view, now) {
  const spans = [];
  let started = null;
  for (const event of view.events) {
    if (event.kind === "partition") started = event.time;
    if (event.kind === "healed") {
      spans.push({ from: started ?? 0, to: event.time }); // the node may have forgotten the start
      started = null;
    }
  }
  if (view.partition) spans.push({ from: now - view.partition.age_s, to: now });
  return spans;
}

/** Mode and level between transitions; before the first known transition, what it started from. */
function modeSpans(monsoon, started) {
  if (!monsoon) return [];
  const changes = monsoon.transitions;
  const first = changes[0];
  const before = first
    ? { mode: first.from, level: first.level_before, reason: "" }
    : { mode: monsoon.mode, level: monsoon.level, reason: monsoon.reason };
  const spans = [{ ...before, from: started }];
  for (const change of changes) spans.push({ mode: change.to, level: change.level, reason: change.reason, from: change.time });
  return spans.map((period, index) => ({ ...period, to: spans[index + 1]?.from ?? Infinity }));
}

function modeBar(period, at, now) {
  const [left, right] = [at(period.from), at(Math.min(period.to, now))];
  const label = period.level ? `${period.mode} ${period.level}` : period.mode;
  const bar = span("mode", left, right, label);
  bar.dataset.mode = period.mode;
  bar.dataset.level = period.level;
  bar.style.height = `${HEIGHT_MIN + ((100 - HEIGHT_MIN) * period.level) / LEVELS}%`;
  bar.title = `${period.mode}, level ${period.level}${period.reason ? `: ${period.reason}` : ""}`;
  return bar;
}

function span(className, left, right, label) {
  const bar = element("span", className, ((right - left) / 100) * byId("timeline").clientWidth >= LETTER_WIDTH * label.length ? label : "");
  bar.style.left = `${left}%`;
  bar.style.width = `${right - left}%`;
  return bar;
}

function mark(event, left) {
  const node = element("span", "mark");
  node.dataset.kind = event.kind;
  node.style.left = `${left}%`;
  node.title = `${new Date(event.time * 1000).toLocaleTimeString()} ${event.text}`;
  return node;
}

function ticks(from, now) {
  const interval = TICKS_S.find((seconds) => (now - from) / seconds <= TICKS_MAX);
  const edge = ((now - from) * TICK_FROM_EDGE) / 100;
  const times = [];
  for (let time = Math.ceil((from + edge) / interval) * interval; time < now - edge; time += interval) times.push(time);
  return times;
}

function tick(time, left) {
  const node = element("span", "", new Date(time * 1000).toLocaleTimeString([], { timeStyle: "medium" }));
  node.style.left = `${left}%`;
  return node;
}

function describe(monsoon, partitions) {
  const mode = monsoon ? `now ${monsoon.mode}, level ${monsoon.level}` : "mode unknown";
  return `The last minutes: ${partitions} ${partitions === 1 ? "partition" : "partitions"}, ${mode}; the list of events has the details`;
}
