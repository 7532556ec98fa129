/** A partition as one line in the list of events, in place of the lines about each member that was lost and returned. */
import { listNames } from "./dom.js";
import { duration } from "./partition.js";

const LOST_WITHIN_S = 15; // before and after a partition is reported
const RETURNED_WITHIN_S = 10; // before and after its end is reported
const NAMES_MAX = 8;
const LOST = ["suspect", "unreachable"]; // kinds of events
const RETURNED = ["alive", "refuted"];

export const PARTITION_KINDS = ["partition", "island", "healed"];

export class PartitionLine {
  /** @param {object} event the first one that is known; the node may have forgotten the start */
  constructor({ kind, time }) {
    this.began = kind === "healed" ? null : time;
    this.ended = null;
    this.lost = new Set();
  }

  /** Whether this line already tells what happened to a member. */
  covers({ kind, node, time }) {
    if (this.ended !== null) return RETURNED.includes(kind) && time < this.ended + RETURNED_WITHIN_S;
    return this.lost.has(node) && (LOST.includes(kind) || RETURNED.includes(kind));
  }

  /** Count a member as lost whose loss was found soon after the report; false for all other events. */
  addLost({ kind, node, time }) {
    if (this.ended !== null || !LOST.includes(kind) || time - this.began >= LOST_WITHIN_S) return false;
    this.lost.add(node);
    return true;
  }

  /** Apply an event of this partition; of the earlier `lines` about members, return those that it replaces. */
  update({ kind, time }, lines) {
    const recent = (kinds, within) => lines.filter((line) => kinds.includes(line.kind) && time - line.time < within);
    if (kind === "healed") {
      this.ended = time;
      return recent(RETURNED, RETURNED_WITHIN_S);
    }
    const changes = recent([...LOST, ...RETURNED], LOST_WITHIN_S).reverse(); // the oldest first
    const latest = new Map(changes.flatMap((line) => line.names.map((name) => [name, line.kind])));
    for (const [name, change] of latest) if (LOST.includes(change)) this.lost.add(name);
    return changes.filter((line) => line.names.some((name) => this.lost.has(name)));
  }

  get text() {
    const lost = this.lost.size ? `: no contact with ${listNames([...this.lost].sort(), NAMES_MAX)}` : "";
    const after = this.began === null ? "" : ` after ${duration(this.ended - this.began)}`;
    return `Network partition${lost}${this.ended === null ? "" : `; over${after}`}`;
  }
}
