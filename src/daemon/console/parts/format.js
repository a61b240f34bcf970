// Writes numbers and times for people to read.

const whole = new Intl.NumberFormat("en");
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });

/** @param {number} number */
export const count = (number) => whole.format(number);

/**
 * "1 message", "2 messages".
 * @param {number} number
 * @param {string} noun
 */
export const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;

/** @param {string} reason */
export const dropReason = (reason) => (reason === "final_answer" ? "last attempt failed" : reason);

/** @param {string} address */
export const clientAddress = (address) => (address === "127.0.0.1:0" ? "local socket" : address);

/**
 * "0.4", "123", "12.3K".
 * @param {number} number
 */
export const short = (number) => compact.format(number < 10 ? number : Math.round(number));

/**
 * A rate is unknown until two refreshes have been compared.
 * @param {number | undefined} perSecond
 */
export const rate = (perSecond) => (perSecond === undefined ? "–" : `${short(perSecond)}/s`);

/**
 * "1.5 MiB".
 * @param {number} number
 */
export function bytes(number) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  const power = Math.floor(Math.log2(Math.max(number, 1)) / 10);
  const value = number / 1024 ** power;
  return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${units[power]}`;
}

/**
 * The two largest units: "45s", "3m 20s", "2d 4h".
 * @param {number} seconds
 */
export function span(seconds) {
  const total = Math.max(Math.floor(seconds), 0);
  const parts = [
    `${Math.floor(total / 86_400)}d`,
    `${Math.floor(total / 3600) % 24}h`,
    `${Math.floor(total / 60) % 60}m`,
    `${total % 60}s`,
  ];
  const isSet = (/** @type {string} */ part) => !part.startsWith("0");
  const first = parts.findIndex(isSet);
  return first < 0
    ? "0s"
    : parts
        .slice(first, first + 2)
        .filter(isSet)
        .join(" ");
}

/**
 * "3m 20s ago", "in 2h".
 * @param {number} ms
 * @param {number} now
 */
export function relative(ms, now) {
  return ms > now + 1000 ? `in ${span((ms - now) / 1000)}` : `${span((now - ms) / 1000)} ago`;
}

/**
 * "2026-11-23 10:00:00.123" in the browser's time zone.
 * @param {number} ms
 */
export function preciseTime(ms) {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return local.toISOString().replace("T", " ").slice(0, -1);
}

/**
 * The same in whole seconds.
 * @param {number} ms
 */
export const time = (ms) => preciseTime(ms).slice(0, -4);

/** Characters that have no shape, or that rearrange the text around them. */
const invisible = /[\p{Cc}\p{Default_Ignorable_Code_Point}\p{Zl}\p{Zp}\ufff9-\ufffb]/u;

// Joiners and variation selectors are a part of emoji, and of words in some scripts.
const harmless = /[\t\n]|\r\n|(?<=\P{ASCII})(?:\p{Join_Control}|\ufe0e|\ufe0f)/u;
const misleading = new RegExp(`(?!${harmless.source})${invisible.source}`, "gu");

/**
 * Returns `text` as the page shows it, with such characters as ⟨U+202E⟩.
 * @param {string} text
 */
export const visible = (text) =>
  text.replace(misleading, (character) => {
    return `⟨U+${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}⟩`;
  });
