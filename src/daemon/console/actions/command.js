// Writes the cmq command that does the same as an action, quoted for a shell.

/**
 * @typedef {Record<string, string | string[] | boolean | undefined>} Options By name, as "--id".
 * A list repeats its option; `true` is an option without a value.
 */

// Characters that a terminal acts on or hides. A line feed is safe between quotes.
const invisible = /(?!\n)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/gu;
const outsideNamespaces = /^(audit|cluster|console|doctor|key|namespace)\b/;

/** @type {string | undefined} */
let namespace;

/**
 * Commands name the page's namespace, because the terminal's key may belong to another.
 * @param {string} name
 */
export function setCommandNamespace(name) {
  namespace = name;
}

/** @param {string} character */
function escapeBytes(character) {
  const bytes = [...new TextEncoder().encode(character)];
  return bytes.map((byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}

/**
 * Returns `text` as one word of a shell command.
 * @param {string} text
 */
export function quote(text) {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text)) return text;
  if (text.search(invisible) < 0) return `'${text.replaceAll("'", "'\\''")}'`;
  return `$'${text.replace(/['\\]/g, "\\$&").replace(invisible, escapeBytes)}'`;
}

/** @param {string} name @param {Options[string]} value @returns {string[]} */
function option(name, value) {
  if (Array.isArray(value)) return value.flatMap((item) => option(name, item));
  if (typeof value !== "string") return value ? [name] : [];
  return value.startsWith("-") ? [`${name}=${quote(value)}`] : [name, quote(value)];
}

/**
 * @param {string} verb As in "queue purge".
 * @param {string[]} operands
 * @param {Options} options
 */
export function command(verb, operands, options = {}) {
  const all = { "--namespace": !outsideNamespaces.test(verb) && namespace, ...options };
  const flags = Object.entries(all).flatMap(([name, value]) => option(name, value));
  const quoted = operands.map(quote);
  // A lone "-" stands for standard input, but only before "--".
  const looksLikeOption = operands.some((operand) => operand !== "-" && operand.startsWith("-"));
  const words = looksLikeOption ? [...flags, "--", ...quoted] : [...quoted, ...flags];
  return ["cmq", verb, ...words].join(" ");
}
