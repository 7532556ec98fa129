/** The live streams that have been moved to another origin, and stuck ones that the summary does not name. */
import { drawLines } from "./dom.js";
import { duration } from "./partition.js";

const REASONS = {
  frozen: "its playlist stood still",
  gone: "it was not found",
  failing: "its requests failed",
  ended: "it ended",
  restarted: "its encoder restarted",
};

/** @param {HTMLElement} list hidden while there are no such streams */
export function drawStreams(list, { streams: all, viewers }) {
  const streams = all.filter(({ stream, stuck }) => !(stuck && viewers.streams.stuck.some((entry) => entry.stream === stream)));
  const sorted = streams.toSorted((a, b) => b.stuck - a.stuck || a.since - b.since);
  drawLines(list, "data-state", sorted.map(describe), "edge origins");
}

function describe({ stream, service, origin, reason, since, stuck, moved_to, aligned }) {
  const name = `The stream ${stream}${service ? ` of ${service}` : ""}`;
  const age = duration(Math.max(0, Date.now() / 1000 - since));
  const time = new Date(since * 1000).toLocaleTimeString();
  const cause = ` At ${time}, ${age} ago, ${REASONS[reason] ?? reason}${origin ? ` at ${origin}` : ""}.`;
  if (stuck) return ["stuck", `${name} is stuck.`, `${cause}${moved_to ? ` It was moved to ${moved_to}.` : ""} No origin has anything newer.`];
  const next = aligned ? "It returns when that origin works again." : "It does not return by itself, because the encoders are not aligned.";
  return ["moved", `${name} was moved to ${moved_to}.`, `${cause} ${next}`];
}
