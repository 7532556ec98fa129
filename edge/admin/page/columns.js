/** The columns of the table of nodes, and its filters. */

const STATUSES = ["unreachable", "suspect", "left", "alive"]; // by priority
const SIDES = { far: "other side", near: "this side", "": "–" };

/** `text` is shown, `key` sorts (undefined values last); a column with `number` starts with the highest value. */
export const COLUMNS = [
  { id: "name", key: ({ name }) => name, text: ({ name, self }) => (self ? `${name} (this node)` : name) },
  { id: "status", key: ({ status }) => STATUSES.indexOf(status), text: ({ status }) => status },
  { id: "side", key: ({ side }) => Object.keys(SIDES).indexOf(side), text: ({ side }) => SIDES[side] },
  { id: "level", number: true, key: ({ load }) => load?.level, text: ({ load }) => load?.level ?? "–" },
  { id: "zone", key: ({ zone }) => zone || undefined, text: ({ zone }) => zone || "–" },
  { id: "isp", key: ({ isp }) => isp || undefined, text: ({ isp }) => isp || "–" },
  { id: "viewers", number: true, key: ({ load }) => load?.streams, text: ({ load }) => (load ? `${load.streams} / ${load.capacity}` : "–") },
  { id: "load", number: true, key: ({ load }) => load?.ratio, text: ({ load }) => (load ? `${Math.round(100 * load.ratio)}%` : "–") },
  { id: "mbps", number: true, key: ({ load }) => load?.mbps, text: ({ load }) => (load ? load.mbps.toFixed(1) : "–") },
  { id: "reported", number: true, key: ({ age_s }) => age_s, text: ({ age_s }) => (age_s === undefined ? "–" : `${age_s.toFixed(1)} s ago`) },
  { id: "rtt", number: true, key: ({ link }) => link?.rtt_ms, text: ({ link }) => (link ? `${link.rtt_ms.toFixed(1)} ms` : "–") },
];

const compareNames = new Intl.Collator("en", { numeric: true }).compare;

/** Members in the order of a column, then by name. */
export function sortMembers(members, id, descending) {
  const { key } = COLUMNS.find((column) => column.id === id);
  const keyed = members.map((member) => [key(member), member]);
  const sign = descending ? -1 : 1;
  keyed.sort(([a, first], [b, second]) => {
    if ((a === undefined) !== (b === undefined)) return a === undefined ? 1 : -1;
    const order = typeof a === "string" ? compareNames(a, b) : (a ?? 0) - (b ?? 0);
    return sign * order || compareNames(first.name, second.name);
  });
  return keyed.map(([, member]) => member);
}

const FILTERS = {
  "": () => true,
  problem: ({ status, side }) => status === "suspect" || status === "unreachable" || side === "far",
  far: ({ side }) => side === "far",
};

/** Whether a member matches the search words (in its name, zone or ISP), the status filter and the place. */
export function matches(member, { words, status, place }, places) {
  if (place && places.placeOf(member) !== place) return false;
  if (!(FILTERS[status] ?? ((other) => other.status === status))(member)) return false;
  const text = `${member.name} ${member.zone} ${member.isp}`.toLowerCase();
  return words.every((word) => text.includes(word));
}
