/** The places whose viewers avoid a bad path: who was moved where, why, and whether it has helped. */
import { drawLines } from "./dom.js";

const REROUTES_MAX = 4;

/** @param {HTMLElement} list hidden while there are none */
export function drawReroutes(list, { reroutes = [] }) {
  const lines = reroutes.toSorted((a, b) => a.since - b.since).slice(0, REROUTES_MAX).map(describe);
  const rest = reroutes.length - lines.length;
  if (rest) lines.push(["", "", `And ${rest} more, which "edge quality" lists.`]);
  drawLines(list, "data-phase", lines);
}

function describe({ zone, isp, from, phase, since, text }) {
  const time = new Date(since * 1000).toLocaleTimeString();
  return [phase, `Bad path from ${isp || `viewers in ${zone}`} to ${from}.`, ` At ${time}, ${text}.`];
}
