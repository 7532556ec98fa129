/** DOM helpers. They insert text only, never HTML, because names come from the network. */

const SVG = "http://www.w3.org/2000/svg";
const LINES_MAX = 4;

export function byId(id) {
  return document.getElementById(id);
}

export function setText(element, value) {
  const text = String(value);
  if (element.textContent !== text) element.textContent = text;
}

/** A new HTML element with classes, text and children. */
export function element(tag, className = "", text = "", ...children) {
  const node = document.createElement(tag);
  if (className) node.className = className;
  if (text) node.textContent = text;
  node.append(...children);
  return node;
}

/** A new SVG element with attributes and children. */
export function shape(tag, attributes = {}, ...children) {
  const node = document.createElementNS(SVG, tag);
  set(node, attributes);
  node.append(...children);
  return node;
}

/** Set several attributes, touching only those that change. */
export function set(target, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (target.getAttribute(name) !== String(value)) target.setAttribute(name, value);
  }
}

/** Update the map `entries` to have exactly these keys: `create` missing entries, and remove the elements of others. */
export function syncKeys(entries, keys, create) {
  const wanted = new Set(keys);
  for (const [key, entry] of entries) {
    if (!wanted.has(key)) {
      entry.root.remove();
      entries.delete(key);
    }
  }
  for (const key of keys) if (!entries.has(key)) entries.set(key, create(key));
}

/** Give `parent` one child for each item: `create` missing ones, remove the rest, and `update` each with its item. */
export function drawList(parent, items, create, update) {
  while (parent.children.length > items.length) parent.lastChild.remove();
  while (parent.children.length < items.length) parent.append(create());
  items.forEach((item, index) => update(parent.children[index], item));
}

/**
 * Fill a list with up to `LINES_MAX` lines of `[value of the attribute, bold text, further text]`; hide it if there are none.
 * `command` lists all of them.
 */
export function drawLines(list, attribute, lines, command) {
  const shown = lines.slice(0, LINES_MAX);
  if (lines.length > LINES_MAX) shown.push(["", "", `And ${lines.length - LINES_MAX} more, which "${command}" lists.`]);
  drawList(list, shown, () => element("li", "", "", element("strong"), element("span")), (item, [value, bold, rest]) => {
    set(item, { [attribute]: value });
    setText(item.firstChild, bold);
    setText(item.lastChild, rest);
  });
  list.hidden = !lines.length;
}

/** The first `max` names, and how many more there are. */
export function listNames(names, max) {
  const rest = names.length - max;
  return names.slice(0, max).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}

/** A number with separators for thousands. */
export function count(number) {
  return number.toLocaleString("en");
}
