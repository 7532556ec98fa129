/** The places whose viewers avoid a bad path: who was moved where, why, and whether it has helped. */
import { drawLines } from "./dom.js";

/** @param {HTMLElement} list hidden while there are none */
export function drawReroutes(list, { reroutes = [] }) {
  drawLines(list, "data-phase", reroutes.toSorted((a, b) => a.since - b.since).map(describe), "edge quality");
}

function describe({ zone, isp, from, phase, since, text }) {
  const time = new Date(since * 1000).toLocaleTimeString();
  return [phase, `Bad path from ${isp || `viewers in ${zone}`} to ${from}.`, ` At ${time}, ${text}.`];
}
