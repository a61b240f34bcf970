// Reads and writes durations, sizes and numbers as the cmq command does. A parser throws an Error
// that names the field.

/** @typedef {[string, number][]} Units The largest first. */

/** @type {Units} */
const timeUnits = [
  ["d", 86_400],
  ["h", 3600],
  ["m", 60],
  ["s", 1],
];
/** @type {Units} */
const sizeUnits = [
  ["TiB", 2 ** 40],
  ["GiB", 2 ** 30],
  ["MiB", 2 ** 20],
  ["KiB", 2 ** 10],
  ["B", 1],
];
/** @type {Units} */
const rateUnits = [
  ["/s", 3600],
  ["/m", 60],
  ["/h", 1],
];
const ratePeriods = /^(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?)$/;
const digits = "(0|[1-9]\\d{0,14})";
const durationPattern = new RegExp(`^${timeUnits.map(([u]) => `(?:${digits}${u})?`).join("")}$`);

/**
 * Returns the seconds of "1h30m", or undefined for other text.
 * @param {string} text
 */
export function secondsIn(text) {
  if (text === "0") return 0;
  const parts = text ? durationPattern.exec(text) : null;
  if (!parts) return undefined;
  return timeUnits.reduce((sum, [, worth], at) => sum + Number(parts[at + 1] ?? 0) * worth, 0);
}

/** @param {string} text @param {string} label */
export function parseDuration(text, label) {
  const seconds = secondsIn(text);
  if (seconds === undefined)
    throw new Error(`${label}: write a duration such as 30s, 5m or 1h30m.`);
  return seconds;
}

/** @param {number} seconds */
export function formatDuration(seconds) {
  let text = "";
  for (const [unit, worth] of timeUnits) {
    if (seconds >= worth) text += Math.floor(seconds / worth) + unit;
    seconds %= worth;
  }
  return text || "0s";
}

/** @param {string} text @param {string} label */
export function parseSize(text, label) {
  const [, number, unit] = new RegExp(`^${digits}(B|[KMGT]iB)?$`).exec(text) ?? [];
  if (!number) throw new Error(`${label}: write a size such as 64KiB or 1MiB.`);
  return Number(number) * (sizeUnits.find(([name]) => name === unit)?.[1] ?? 1);
}

/** @param {number} bytes */
export function formatSize(bytes) {
  const [unit, worth] = sizeUnits.find(([, size]) => bytes % size === 0) ?? ["B", 1];
  return bytes / worth + unit;
}

/** @param {string} text @param {string} label */
export function parseWhole(text, label) {
  if (!new RegExp(`^${digits}$`).test(text)) throw new Error(`${label}: write a whole number.`);
  return Number(text);
}

/** @param {string} text @param {string} label @returns {number} How many in an hour. */
export function parseRate(text, label) {
  const pattern = new RegExp(`^${digits}(?: *(?:/|per ) *(?:${digits} *)?([a-z]+))?$`);
  const [, number, count = "1", unit = "s"] = pattern.exec(text) ?? [];
  const period = ratePeriods.test(unit) && secondsIn(count + unit[0]);
  if (!number || !period) throw new Error(`${label}: write a rate such as 20/s, 30/m or 5/h.`);
  const perHour = (Number(number) * 3600) / period;
  if (Number.isInteger(perHour)) return perHour;
  const advice =
    perHour < 1 ? "lowest rate is 1/h" : `next lower rate is ${formatRate(Math.floor(perHour))}`;
  throw new Error(`${label}: ${text} is not a whole number per hour; the ${advice}.`);
}

/** @param {number} perHour */
export function formatRate(perHour) {
  const [unit, worth] = rateUnits.find(([, size]) => perHour % size === 0) ?? ["/h", 1];
  return perHour / worth + unit;
}

/**
 * Returns the items of "a, b".
 * @param {string} text
 */
export const parseList = (text) =>
  text
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);
