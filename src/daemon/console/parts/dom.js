// Describes elements, and updates the document to match a description.
//
// A string always becomes a text node, so nothing that a user wrote can turn into markup. Elements
// are updated in place, which keeps the focus, selected text and scroll positions while polling.

import { visible } from "./format.js";

/** @typedef {Record<string, unknown>} Props Attributes, `on…` listeners, and a `key` for rows. */
/** @typedef {Tag | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | Children} Child */
/** @typedef {{[index: number]: Child, length: number}} Children */

const svgNamespace = "http://www.w3.org/2000/svg";

export class Tag {
  /** @param {string} name @param {Props} props @param {Child[]} children */
  constructor(name, props, children) {
    this.name = name;
    this.props = props;
    this.children = children;
  }
}

/**
 * Describes an element, as in `h("a.quiet", { href }, "text")`. The props are optional.
 * @param {string} selector
 * @param {...(Props | Child)} rest
 */
export function h(selector, ...rest) {
  const [name, ...classes] = selector.split(".");
  const hasProps = rest[0]?.constructor === Object;
  const props = hasProps ? { .../** @type {Props} */ (rest.shift()) } : {};
  props.class = [...classes, props.class].filter(Boolean).join(" ") || undefined;
  return new Tag(name, props, /** @type {Child[]} */ (rest));
}

/**
 * Returns the value of the input that fired an event.
 * @param {Event} event
 */
export const valueOf = (event) => /** @type {HTMLInputElement} */ (event.target).value;

/** @type {WeakMap<Node, Tag>} */
const drawn = new WeakMap();

/**
 * Makes `content` the children of `parent`.
 * @param {Element} parent
 * @param {Child} content
 */
export function render(parent, content) {
  const focused = document.activeElement;
  updateChildren(parent, content);
  // An element loses the focus when its row moves.
  if (focused instanceof HTMLElement && focused.isConnected && focused !== document.activeElement)
    focused.focus({ preventScroll: true });
}

/**
 * An absent child becomes empty text, so that its siblings keep their positions.
 * @param {Child} content
 * @returns {(Tag | string)[]}
 */
function flatten(content) {
  if (Array.isArray(content)) return content.flatMap(flatten);
  if (content instanceof Tag) return [content];
  return [content || content === 0 ? visible(String(content)) : ""];
}

/** @param {Element} parent @param {Child} content */
function updateChildren(parent, content) {
  const old = [...parent.childNodes];
  const keyOf = (/** @type {Node} */ node) => drawn.get(node)?.props.key;
  const keyed = new Map(old.map((node) => [keyOf(node), node]));
  const unkeyed = old.filter((node) => keyOf(node) === undefined).values();
  const nodes = flatten(content).map((child) => {
    const key = child instanceof Tag ? child.props.key : undefined;
    const node = key === undefined ? unkeyed.next().value : keyed.get(key);
    keyed.delete(key);
    return child instanceof Tag ? updateElement(node, child, parent) : updateText(node, child);
  });
  const kept = new Set(/** @type {Node[]} */ (nodes));
  for (const node of old) if (!kept.has(node)) node.remove();
  let position = parent.firstChild;
  for (const node of nodes) {
    if (node === position) position = node.nextSibling;
    else parent.insertBefore(node, position);
  }
}

/** @param {Node | undefined} node @param {string} text */
function updateText(node, text) {
  if (!(node instanceof Text)) return new Text(text);
  if (node.data !== text) node.data = text;
  return node;
}

/** @param {Node | undefined} node @param {Tag} tag @param {Element} parent */
function updateElement(node, tag, parent) {
  const isReusable = node instanceof Element && drawn.get(node)?.name === tag.name;
  const element = isReusable ? node : create(tag.name, parent);
  const before = drawn.get(element)?.props ?? {};
  drawn.set(element, tag);
  updateChildren(element, tag.children); // A select needs its options before its value.
  for (const name of Object.keys({ ...before, ...tag.props }))
    if (name === "checked" || before[name] !== tag.props[name])
      setProp(element, name, tag.props[name]);
  return element;
}

/** @param {string} name @param {Element} parent */
function create(name, parent) {
  const isSvg = name === "svg" || parent.namespaceURI === svgNamespace;
  return isSvg ? document.createElementNS(svgNamespace, name) : document.createElement(name);
}

/** @param {Element} element @param {string} name @param {unknown} value */
function setProp(element, name, value) {
  if (name === "key") return;
  const isState = name === "checked" || (name === "value" && element.localName !== "option");
  if (isState || name.startsWith("on")) {
    if (Reflect.get(element, name) !== value) Reflect.set(element, name, value ?? null);
  } else if (value === undefined || value === false) {
    element.removeAttribute(name);
  } else if (name === "title" || name === "aria-label") {
    element.setAttribute(name, visible(String(value)));
  } else {
    element.setAttribute(name, value === true ? "" : String(value));
  }
}
