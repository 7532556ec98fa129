/** The answers about viewers on top of the page, from `viewers` of a view. The node decides the levels. */
import { byId, count, drawList, element, listNames, set, setText } from "./dom.js";

const LEVELS = ["ok", "warning", "critical"];
const LINES_MAX = 3; // of an answer
const ZONES_MAX = 3;
const PLACES_MAX = 8; // that a node lists

export function drawSummary({ totals, members, viewers }) {
  const capacity = members.reduce((sum, { status, load }) => sum + (status === "alive" && load ? load.capacity : 0), 0);
  setText(byId("total-streams"), count(totals.streams));
  setText(byId("total-capacity"), capacity ? `${Math.round((100 * totals.streams) / capacity)}% of the ${count(capacity)} who fit without a cap` : "");
  const answers = {
    trouble: affected(viewers.trouble, ""),
    refused: affected(viewers.refused, " in the last 30 s"),
    streams: streams(viewers.streams),
    places: places(viewers.places, viewers.trouble.reasons),
    capped: capped(viewers.capped),
  };
  const { unknown, silent, addresses = [] } = viewers;
  byId("other-side").hidden = !unknown;
  if (unknown) drawUnknown(byId("other-side"), unknown, otherSide(unknown));
  const problems = unknown ? ["Viewers beyond the partition: unknown"] : [];
  byId("silent").hidden = !silent;
  if (silent) {
    drawUnknown(byId("silent"), silent, `They ${silent.text}.`);
    problems.push("Silent viewers: unknown");
  }
  byId("way-in").hidden = !addresses.length;
  if (addresses.length) {
    const [, text, next] = byId("way-in").children;
    setText(text, ` ${addresses.map((address) => address.text).join(". ")}. `);
    drawNextStep(next, addresses[0]);
    problems.push("A zone address is dead");
  }
  for (const root of document.querySelectorAll("#summary [data-answer]")) {
    const known = answers[root.dataset.answer];
    const answer = unknown ? onThisSide(known) : known;
    drawAnswer(root, answer);
    if (isProblem(answer)) problems.push(`${root.querySelector("h3").textContent}: ${answer.level}`);
  }
  setText(byId("summary-state"), problems.join(". ") || "Viewers are well"); // without figures, which always change
}

function isProblem({ level }) {
  return LEVELS.indexOf(level) > 0;
}

/** In a partition, a problem is certain, but not that there is none. */
function onThisSide(answer) {
  if (!isProblem(answer)) return { level: "unknown", value: "?", lines: [`on this side: ${answer.value}`] };
  return { ...answer, lines: [`on this side: ${answer.lines[0]}`, ...answer.lines.slice(1)] };
}

function otherSide({ nodes, missing, share }) {
  const state = `${nodes === 1 ? "Their node is" : `Their ${nodes} nodes are`} cut off or down.`;
  return state + (missing ? ` Not seen on this side since: ${count(missing)}${share ? `, ${percent(share)} of all` : ""}.` : "");
}

/** Viewers of whom no node can tell how they are. */
function drawUnknown({ children: [title, text, next] }, { zones, viewers, ...cause }, why) {
  setText(title, `Unknown: ${countViewers(viewers)} in ${listNames(zones.map((zone) => zone || "no zone"), ZONES_MAX)}.`);
  setText(text, ` ${why} `);
  drawNextStep(next, cause);
}

/** Unchanged texts are not touched, so that a command can be selected and copied. */
function drawAnswer(root, answer) {
  const { level, value, lines, cause } = answer;
  const [list, next] = [root.querySelector("ul"), root.querySelector(".next")];
  set(root, { "data-level": level });
  setText(root.querySelector(".verdict"), level);
  setText(root.querySelector(".value"), value);
  drawList(list, lines, () => element("li"), setText);
  next.hidden = !(cause && isProblem(answer));
  if (next.hidden) return;
  drawNextStep(next, cause);
}

/** The command that says more, and a link to the runbook if there is one. */
function drawNextStep(root, { command, runbook = "" }) {
  if (!root.firstChild) root.append("Run ", element("code"), element("span", "", "; runbook ", Object.assign(element("a"), { target: "_blank" })));
  setText(root.firstElementChild, command);
  root.lastChild.hidden = !runbook;
  setText(root.querySelector("a"), runbook);
  set(root.querySelector("a"), { href: `/runbooks/${encodeURIComponent(runbook)}` });
}

/** Viewers in trouble, or refused ones. */
function affected({ level, viewers, share, reasons }, period) {
  const total = (viewers ? countViewers(viewers) : "nobody") + period;
  const lines = level === "ok" ? [] : limit(reasons.map((reason) => `${reason.text} (${count(reason.viewers)})`));
  return { level, value: viewers ? percent(share) : "0%", lines: lines.length ? lines : [total], cause: reasons[0] };
}

function capped({ level, viewers, share, caps }) {
  if (!viewers) return { level, value: "0%", lines: ["no bitrate is capped"] };
  const where = limit(caps.map((cap) => `${cap.kbps} kbit/s in ${placeName(cap)} (${count(cap.viewers)})`));
  const reasons = [...new Set(caps.map(({ text }) => text))].join("; ");
  return { level, value: percent(share), lines: [`${countViewers(viewers)}: ${reasons}`, ...where], cause: caps[0] };
}

function streams({ level, advancing, stuck, moved = [], command, runbook }) {
  if (!stuck.length && !moved.length) return { level, value: advancing.length ? `${advancing.length} advancing` : "none", lines: [listNames(advancing, 1) || "no live stream is watched"] };
  const where = (zones) => (zones.length ? ` in ${listNames(zones, ZONES_MAX)}` : "");
  const lines = limit([
    ...stuck.map(({ stream, zones }) => `${stream} stands still${where(zones.filter(Boolean))}`),
    ...moved.map(({ stream, to }) => `${stream} now comes from ${to}`),
  ]);
  const value = Object.entries({ stuck, moved }).filter(([, found]) => found.length).map(([state, found]) => `${found.length} ${state}`).join(", ");
  const others = advancing.filter((name) => !moved.some(({ stream }) => stream === name)).length;
  return { level, value, lines: others ? [...lines, `${others} more advancing`] : lines, cause: { command, runbook } };
}

function places(all, reasons) {
  if (!all.length && reasons.length) return { level: "ok", value: "scattered", lines: ["no zone stands out"] };
  if (!all.length) return { level: "ok", value: "nowhere", lines: ["no zone has trouble"] };
  const level = LEVELS.findLast((name) => all.some((place) => place.level === name));
  const reasonOf = (name) => reasons.find(({ reason }) => reason === name);
  const describe = (place) => `${placeName(place)} ${percent(place.share)}`;
  const lines = [...new Set(all.map(({ reason }) => reason))].map((name) => {
    const names = all.filter(({ reason }) => reason === name).map(describe);
    return `${reasonOf(name)?.text ?? name}: ${names.slice(0, ZONES_MAX).join(", ")}${names.length > ZONES_MAX ? ", …" : ""}`;
  });
  const zones = [...new Set(all.map(({ zone }) => zone || "no zone"))];
  const value = zones.length === 1 ? zones[0] : `${zones.length}${all.length < PLACES_MAX ? "" : "+"} zones`;
  return { level, value, lines: level === "ok" ? [describe(all[0])] : limit(lines), cause: reasonOf(all[0].reason) };
}

function limit(lines) {
  return lines.length > LINES_MAX ? [...lines.slice(0, LINES_MAX - 1), `and ${lines.length - LINES_MAX + 1} more`] : lines;
}

function countViewers(number) {
  return `${count(number)} ${number === 1 ? "viewer" : "viewers"}`;
}

function placeName({ zone, isp }) {
  return [zone, isp].filter(Boolean).join("/") || "no zone";
}

function percent(share) {
  return share < 0.001 ? "<0.1%" : `${(100 * share).toFixed(share < 0.1 ? 1 : 0)}%`;
}
