/** The current network partition: the side of each node, and the banner that describes it. */
import { drawLines, set, setText } from "./dom.js";

const NAMES_MAX = 8;
const ZONES_MAX = 4;

/** A function from a node's name to its side: "near" (with this node), "far", or "" without a partition. */
export function sideByName(view) {
  const near = new Set(view.partition?.island);
  const far = new Set(view.partition?.lost);
  return (name) => (far.has(name) ? "far" : near.has(name) ? "near" : "");
}

/**
 * Show the partition, this node's mode and its shortages; hide the banner if there is nothing to say. What a node
 * only watches, at level 0, is left to the timeline.
 * @param {import("./polled.js").Polled} source of /v1/monsoon
 */
export function drawBanner(banner, view, { status: monsoon, isOutdated }) {
  const { partition } = view;
  const state = partitionState(partition);
  const [partitionText, modeText, shortages] = banner.children;
  setText(partitionText, partition ? describePartition(partition, view.members.length) : "");
  const unknown = isOutdated ? `Monsoon mode of ${view.self} is unknown: the node does not answer.` : "";
  setText(modeText, monsoon && (monsoon.level || monsoon.shortages.length) ? describeMode(monsoon) : unknown);
  drawLines(shortages, "data-kind", (monsoon?.shortages ?? []).map(describeShortage), "edge monsoon status");
  banner.hidden = !partitionText.textContent && !modeText.textContent;
  set(banner, { "data-state": state, "data-partition": partition?.id ?? "", "data-mode": monsoon?.mode ?? "" });
  document.body.dataset.partition = state;
}

function describeShortage({ kind, what, whom, remedy }) {
  return [kind, `${what[0].toUpperCase()}${what.slice(1)}.`, ` For ${whom}: ${remedy}.`];
}

/** "majority" or "minority" for this side, "changing" until the partition is stable, "" without one. */
function partitionState(partition) {
  if (!partition) return "";
  if (!partition.settled) return "changing";
  return partition.majority ? "majority" : "minority";
}

function describePartition(partition, count) {
  const state = { changing: "more nodes may follow", majority: "the majority", minority: "the minority" }[partitionState(partition)];
  const reachable = `${partition.island.length} of ${count} nodes are on this side (${state})`;
  return `Network partition ${partition.id} for ${duration(partition.age_s)}: ${reachable}; on the other side: ${describeFarSide(partition)}.`;
}

function describeFarSide({ lost, lost_zones }) {
  if (lost.length <= NAMES_MAX) return lost.join(", ");
  const zones = Object.entries(lost_zones).map(([zone, count]) => `${count} of ${zone || "no zone"}`);
  const rest = zones.length - ZONES_MAX;
  return zones.slice(0, ZONES_MAX).join(", ") + (rest > 0 ? ` and ${rest} more ${rest === 1 ? "zone" : "zones"}` : "");
}

function describeMode({ self, mode, level, since, reason, conditions = reason, shortages }) {
  const age = duration(Math.max(0, Date.now() / 1000 - since));
  const summary = `Monsoon mode of ${self}: ${mode}, level ${level}, for ${age}`;
  return shortages.length ? `${summary}.` : `${summary} (${conditions}).`;
}

/** Seconds as text: "12 s", "3 min 5 s", "2 h 4 min". */
export function duration(seconds) {
  const whole = Math.round(seconds);
  if (whole < 60) return `${whole} s`;
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${whole % 60} s`;
  return `${Math.floor(whole / 3600)} h ${Math.floor((whole % 3600) / 60)} min`;
}
