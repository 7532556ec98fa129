/** Positions of the map's markers and labels, so that they do not overlap. */

const LABEL_HEIGHT = 17;
const LETTER_WIDTH = 8.2; // average
const SPREAD_ROUNDS = 16;
const SPIRAL_START = 6; // points left out in the middle
const GOLDEN_ANGLE = Math.PI * (3 - Math.sqrt(5));

/**
 * Move overlapping columns apart. A column covers `reach` around a vertical line of `half` up and down from `at`.
 * @param {{at: [number, number], reach: number, half: number, expanded: boolean}[]} columns changed in place; an expanded one stays
 * @param {number} inlandX of two columns, the one nearer to this moves, so that a city at the coast is not pushed into the sea
 * @param {(column: object) => void} confine moves a column back onto the map
 */
export function separate(columns, inlandX, confine) {
  columns.forEach(confine);
  for (let round = 0; round < SPREAD_ROUNDS; round += 1) {
    for (let i = 0; i < columns.length; i += 1) {
      for (let j = i + 1; j < columns.length; j += 1) separatePair(columns[i], columns[j], inlandX);
    }
    columns.forEach(confine);
  }
}

function separatePair(a, b, inlandX) {
  const [dx, down] = [b.at[0] - a.at[0], b.at[1] - a.at[1]];
  const dy = Math.sign(down) * Math.max(0, Math.abs(down) - a.half - b.half);
  const distanceMin = a.reach + b.reach;
  const distance = Math.hypot(dx, dy);
  if (distance >= distanceMin) return;
  const shift = distanceMin - distance;
  const [ux, uy] = distance ? [dx / distance, dy / distance] : [1, 0];
  const staysA = a.expanded || (!b.expanded && Math.abs(a.at[0] - inlandX) >= Math.abs(b.at[0] - inlandX));
  const [shiftA, shiftB] = staysA ? [0, shift] : [shift, 0];
  a.at = [a.at[0] - ux * shiftA, a.at[1] - uy * shiftA];
  b.at = [b.at[0] + ux * shiftB, b.at[1] + uy * shiftB];
}

/**
 * Side of a marker's label: right (1) if there is space, else left (-1), else below (0). `scale` applies to all symbols.
 */
export function labelSide(marker, markers, width, scale) {
  const [x, y] = marker.at;
  const needed = (marker.r + 12 + LETTER_WIDTH * Math.max(marker.name.length, 0.85 * marker.note.length)) * scale;
  const free = (side) =>
    (side > 0 ? x + needed < width : x - needed > 0) &&
    !markers.some((other) => {
      const away = (other.at[0] - x) * side;
      const height = Math.max(2 * LABEL_HEIGHT * scale, other.reach + (LABEL_HEIGHT * scale) / 2);
      return other !== marker && away > 1 && away < needed + other.reach && Math.abs(other.at[1] - y) < height;
    });
  if (free(1)) return 1;
  return free(-1) ? -1 : 0;
}

/** Position of the `index`-th point on a spiral around the origin, with a distance of about `pitch` between points. */
export function spiralPoint(index, pitch) {
  const [r, angle] = [0.6 * pitch * Math.sqrt(index + SPIRAL_START), index * GOLDEN_ANGLE];
  return [r * Math.cos(angle), r * Math.sin(angle)];
}

/** Radius of a spiral with so many points. */
export function spiralRadius(count, pitch) {
  return 0.6 * pitch * (Math.sqrt(count + SPIRAL_START) + 1);
}

/** `value`, but at least `margin` away from 0 and `limit`. */
export function clamp(value, margin, limit) {
  const distance = Math.min(margin, limit / 2);
  return Math.max(distance, Math.min(limit - distance, value));
}
