/** The origins as the node that sends the views sees them: a list in the map, and marks at nodes with a tag `origin`. */
import { drawLines } from "./dom.js";

const STATES = ["down", "frozen", "up", "unused", "drained"]; // by priority

/** The origins of /v1/origins with their `role` and `state`, those with a problem first. */
export function describeOrigins(status, { streams = [] }) {
  const origins = status?.origins ?? [];
  const described = origins.map((origin) => {
    const isBackup = origins.some((other) => other.service === origin.service && other.priority < origin.priority);
    return { ...origin, role: isBackup ? "backup" : "origin", state: stateOf(origin, streams) };
  });
  return described.sort((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state) || a.priority - b.priority);
}

function stateOf({ url, weight, up, requests, checks }, streams) {
  if (!weight) return "drained";
  if (!up) return "down";
  if (streams.some(({ origin, reason }) => origin === url && reason === "frozen")) return "frozen";
  return requests || checks ? "up" : "unused"; // nothing is known of an origin that was never asked
}

/** The origin beside some members: the tag `origin` of a member is the priority of an origin at its site. */
export function originAt(members, origins) {
  return origins.find(({ priority }) => members.some(({ tags }) => tags.origin === String(priority)));
}

export function drawOrigins(list, origins) {
  const lines = origins.map(({ role, service, state, url, reason }) => {
    const details = state === "unused" ? ": not asked by this node" : reason && `: ${reason}`;
    return [state, `${role}${service ? ` of ${service}` : ""} ${state}`, ` ${url}${details}`];
  });
  drawLines(list, "data-state", lines, "edge origins");
}
