/**
 * Groups the nodes of a large cluster by zone, or by region if there are too many zones, so that the number of drawn
 * elements stays bounded. In a small cluster each node is drawn.
 */

const SINGLE_NODES_MAX = 24;
const PLACES_MAX = 40;
const OTHER_PLACES = "other places";
const NO_ZONE = "no zone";
const STATUSES = ["unreachable", "suspect", "alive", "left"]; // by priority

/** The places of all members: `{grouped, placeOf: member => name, names}`, with sorted names. */
export function groupByPlace(members) {
  const grouped = members.length > SINGLE_NODES_MAX;
  for (const field of ["zone", "region"]) {
    const placeOf = (member) => member[field] || NO_ZONE;
    const names = [...new Set(members.map(placeOf))].sort();
    if (names.length <= PLACES_MAX) return { grouped, placeOf, names };
  }
  const counts = new Map();
  for (const { region } of members) counts.set(region, (counts.get(region) ?? 0) + 1);
  const largest = [...counts].sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
  const kept = new Set(largest.slice(0, PLACES_MAX - 1).map(([region]) => region));
  const placeOf = ({ region }) => (kept.has(region) ? region || NO_ZONE : OTHER_PLACES);
  return { grouped, placeOf, names: [...new Set(members.map(placeOf))].sort() };
}

/** The map's markers: `{key, place, members}`; `place` is "" for a single node. */
export function markersOf(members, places) {
  if (!places.grouped) return members.map((member) => ({ key: member.name, place: "", members: [member] }));
  const byPlace = new Map(places.names.map((name) => [name, []]));
  for (const member of members) byPlace.get(places.placeOf(member)).push(member);
  return [...byPlace].map(([place, members]) => ({ key: `place ${place}`, place, members }));
}

/** A member's load; null if it is gone, because its last report no longer holds. */
export function currentLoad({ status, load }) {
  return status === "unreachable" || status === "left" ? null : load;
}

/** Totals of a marker's members. `sideOf` returns a node's side of the partition. */
export function summarize(members, sideOf) {
  const counts = { alive: 0, suspect: 0, unreachable: 0, left: 0 };
  const sum = { streams: 0, capacity: 0, level: 0, far: 0, near: 0, disconnected: 0, loss: 0, measured: 0 };
  for (const { name, status, load, link } of members) {
    counts[status] += 1;
    const side = sideOf(name);
    if (side) sum[side] += 1;
    if (side === "far" || status === "unreachable") sum.disconnected += 1;
    if (link) [sum.loss, sum.measured] = [sum.loss + link.loss, sum.measured + 1];
    if (!currentLoad({ status, load })) continue;
    sum.streams += load.streams;
    sum.capacity += load.capacity;
    sum.level = Math.max(sum.level, load.level);
  }
  const status = STATUSES.find((status) => counts[status]) ?? "left";
  const ratio = sum.capacity ? sum.streams / sum.capacity : 0;
  const side = sum.far ? "far" : sum.near ? "near" : "";
  return { ...sum, counts, status, ratio, quality: linkQuality(sum, members.length), side };
}

/** Quality of the link from this node: "down" if most members are disconnected. */
function linkQuality(sum, count) {
  if (2 * sum.disconnected >= count) return "down";
  return sum.measured && sum.loss / sum.measured > 0.05 ? "poor" : "good";
}

/** Short text about a marker's problems, e.g. "1 suspect"; empty without any. */
export function describeProblems({ counts, far }) {
  if (far) return `${far} disconnected`;
  return ["unreachable", "suspect"].filter((status) => counts[status]).map((status) => `${counts[status]} ${status}`).join(", ");
}

/** A marker's label for screen readers. */
export function describeMarker({ place, members, originText }, sum) {
  const load = `load ${Math.round(100 * sum.ratio)}%, ${sum.streams} viewers${originText ? `; ${originText}` : ""}`;
  if (place) return `${place}: ${members.length} nodes, ${describeProblems(sum) || "no problems"}, ${load}`;
  return `${members[0].name}: ${members[0].status}${sum.side === "far" ? ", on the other side of the partition" : ""}, ${load}`;
}
