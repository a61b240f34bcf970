// The URL of each view. It is all in the fragment, as in `#/queues/orders?state=delayed`.

/** @typedef {Record<string, string | number | undefined>} Query Empty values are left out. */

function current() {
  const [, path, query] = /^#?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { path: path || "/", query: new URLSearchParams(query) };
}

/** Returns the parts of the current path: ["queues", "orders"]. */
export function segments() {
  // Unlike decodeURIComponent, this accepts a stray percent sign.
  const decode = (/** @type {string} */ text) =>
    new URLSearchParams(`part=${text.replace(/[+&]/g, encodeURIComponent)}`).get("part") ?? "";
  return current().path.split("/").filter(Boolean).map(decode);
}

/**
 * Returns a parameter of the current URL, or "".
 * @param {string} name
 */
export const param = (name) => current().query.get(name) ?? "";

/**
 * Returns a parameter that is a whole number, or 0.
 * @param {string} name
 */
export const numberParam = (name) => (/^\d{1,15}$/.test(param(name)) ? Number(param(name)) : 0);

/**
 * The URL stays in the current namespace, unless `query` names another.
 * @param {string} path
 * @param {Query} query
 */
export function href(path, query = {}) {
  const all = { namespace: param("namespace"), ...query };
  const given = Object.entries(all).filter(([, value]) => value !== undefined && value !== "");
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return `#${path}${text && "?"}${text}`;
}

/**
 * Returns the current URL with some parameters changed.
 * @param {Query} changes
 */
export function hrefWith(changes) {
  const { path, query } = current();
  return href(path, { ...Object.fromEntries(query), ...changes });
}

/**
 * Changes parameters without a new entry in the browser's history.
 * @param {Query} changes
 */
export function replaceParams(changes) {
  history.replaceState(null, "", hrefWith(changes));
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/** @param {string} name Of a queue, or of a subscription. @param {Query} [query] */
export const queueHref = (name, query) => href(`/queues/${encodeURIComponent(name)}`, query);

/** @param {string} name */
export const topicHref = (name) => href(`/topics/${encodeURIComponent(name)}`);

/**
 * @param {string} id
 * @param {string} [queue] Where to look for the message's body.
 * @param {number} [copy] Which copy of a published message.
 */
export const messageHref = (id, queue, copy) =>
  href(`/messages/${encodeURIComponent(id)}`, { queue, copy });
