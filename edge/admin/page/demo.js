/**
 * The buttons that only the demo has, for moments of a match and for faults. Its nodes have a tag `faults` with the URL
 * of its control. URLs on other machines are ignored, because a tag must not make a browser send requests elsewhere.
 */
import { byId, element, setText } from "./dom.js";

const EVERY_MS = 2000; // another page may press a button
const TIMEOUT_MS = 5000; // a small machine may be busy with the whole cluster
const LOCAL_HOSTS = ["127.0.0.1", "localhost"];
// The kinds of faults in each group of buttons.
const GROUPS = [
  ["Cut a node's power", ["power"]],
  ["Disconnect a city", ["city"]],
  ["Disconnect a region", ["region"]],
  ["ISP with LOSS loss", ["isp"]],
  ["Break the origin", ["origin", "encoder"]],
];
const TITLES = { origin: "stop both origins", encoder: "freeze the primary encoder" };
const STATES = { power: "NAME has no power", isp: "NAME drops packets", origin: "the origins are stopped", encoder: "the encoder is frozen" };

let control = ""; // its URL

/** Show the buttons from the first view on that names a control. */
export function findDemo(view) {
  const url = URL.parse(view.members.find((member) => member.name === view.self)?.tags.faults ?? "");
  if (control || !LOCAL_HOSTS.includes(url?.hostname)) return;
  control = url.origin;
  byId("end-faults").addEventListener("click", () => request("faults", { kind: "all", on: false }));
  follow("match");
  follow("faults");
}

async function follow(part) {
  await request(part);
  setTimeout(follow, EVERY_MS, part);
}

/** Draw the state of "match" or "faults", after a change if one is given. */
async function request(part, change) {
  const root = byId(part);
  const output = root.querySelector(".story, [role=status]");
  const options = change && { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(change) };
  try {
    const response = await fetch(`${control}/v1/${part}`, { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (!response.ok) return setText(output, await response.text());
    setText(output, (part === "match" ? drawMatch : drawFaults)(root, await response.json()));
    root.hidden = root.parentElement.hidden = false;
  } catch {
    setText(output, "the demo does not respond");
  }
}

/** Draw the buttons, and return the text below them. */
function drawMatch(root, { moments, latest, story }) {
  const buttonOf = ({ name, title }) => createButton(title.toLowerCase(), { moment: name }, () => request("match", { moment: name }));
  if (root.hidden) root.firstElementChild.append(createGroup("Play a match", moments.map(buttonOf)));
  for (const button of root.querySelectorAll("button")) button.ariaCurrent = String(button.dataset.moment === latest);
  return story;
}

/** Draw the buttons, and return the text below them. */
function drawFaults(root, { loss, faults }) {
  const toggle = (kind, name) => (event) => request("faults", { kind, name, on: event.target.ariaPressed !== "true" });
  const buttonOf = ({ kind, name }) => createButton(TITLES[kind] ?? name, { fault: `${kind} ${name}` }, toggle(kind, name));
  for (const [label, kinds] of root.hidden ? GROUPS : []) {
    const buttons = faults.filter(({ kind }) => kinds.includes(kind)).map(buttonOf);
    root.firstElementChild.append(createGroup(label.replace("LOSS", `${Math.round(100 * loss)}%`), buttons));
  }
  for (const { kind, name, on } of faults) root.querySelector(`[data-fault="${kind} ${name}"]`).ariaPressed = String(on);
  const active = faults.filter((fault) => fault.on).map(({ kind, name }) => (STATES[kind] ?? "NAME is disconnected").replace("NAME", name));
  return active.length ? `active faults: ${active.join(", ")}` : "no active faults";
}

function createGroup(title, buttons) {
  const group = element("div", "group", "", element("span", "label", title), element("div", "", "", ...buttons));
  return Object.assign(group, { role: "group", ariaLabel: title });
}

function createButton(title, data, onClick) {
  const button = element("button", "", title);
  Object.assign(button.dataset, data);
  button.addEventListener("click", onClick);
  return button;
}
