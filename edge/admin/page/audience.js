/** The viewers of each stream. */
import { count, drawList, element, listNames, setText } from "./dom.js";

const ZONES_MAX = 4;

/** @param {HTMLElement} section hidden without viewers, and if the node's version does not count by stream */
export function drawAudience(section, streams = []) {
  const list = section.querySelector("ol");
  const total = Math.max(1, streams.reduce((sum, { viewers }) => sum + viewers, 0));
  const create = () => element("li", "", "", element("strong"), element("span"), element("small"));
  drawList(list, streams, create, (item, { stream, viewers, zones }) => {
    const [figure, name, where] = item.children;
    const parts = Object.entries(zones).sort(([, a], [, b]) => b - a).map(([zone, part]) => `${zone || "no zone"} ${count(part)}`);
    item.style.setProperty("--share", `${(100 * viewers) / total}%`);
    setText(figure, count(viewers));
    setText(name, stream || "other streams");
    setText(where, listNames(parts, ZONES_MAX));
    where.title = parts.join(", ");
  });
  section.hidden = !streams.length;
}
