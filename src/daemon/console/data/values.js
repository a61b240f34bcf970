// Reads and writes durations, times, sizes and numbers as the cmq command does. A parser throws an
// Error that names the field.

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
const dayMs = 86_400_000;
/** @type {Units} Weeks and milliseconds are read, but never written. */
const durationUnits = [["w", 604_800], ...timeUnits, ["ms", 0.001]];
const durationPattern = RegExp(`^${durationUnits.map(([u]) => `(?:${digits}${u})?`).join("")}$`);
const timePattern =
  /^(\d{4}-\d\d-\d\d|yesterday|today|tomorrow)(?:[ t](\d\d?):([0-5]\d)(?::([0-5]\d|60)(?:[.,](\d+))?)?(z| ?utc| ?gmt| ?([+-])([01]\d|2[0-3])(?::?([0-5]\d))?)?)?$/;

/**
 * Returns the milliseconds of "1h30m", or undefined for other text.
 * @param {string} text
 */
function millisecondsIn(text) {
  if (text === "0") return 0;
  const parts = text ? durationPattern.exec(text) : null;
  if (!parts) return undefined;
  return durationUnits.reduce((sum, [, s], at) => sum + Number(parts[at + 1] ?? 0) * (s * 1000), 0);
}

/** @param {string} text @param {string} label */
export function parseDuration(text, label, wanted = "a duration such as 30s, 5m or 1h30m") {
  const seconds = (millisecondsIn(text) ?? NaN) / 1000;
  if (!Number.isInteger(seconds)) throw new Error(`${label}: write ${wanted}.`);
  return seconds;
}

/**
 * Returns the milliseconds of "10m" or "3m 20s ago", or undefined for other text.
 * @param {string} text
 */
export function parseTimeAgo(text) {
  const ms = millisecondsIn(text.replace(/ago$/, "").replace(/(?<=[a-z]) (?=\d|$)/g, ""));
  return ms !== undefined && ms <= 3650 * dayMs ? ms : undefined;
}

/**
 * Returns the Unix milliseconds of a time, or undefined for other text. A time without a zone is in
 * the browser's. Throws if daylight saving skips or repeats it. tests/console/times.json holds the
 * cases that the cmq command reads alike.
 * @param {string} text
 * @param {number} now
 */
export function parseTime(text, now = Date.now()) {
  if (/^\d+$/.test(text))
    return Number(text) >= 1e9 && Number(text) <= 1e11 ? Number(text) * 1000 : undefined;
  const [, day, hour, minute, second, fraction = "", zone, sign, zoneHours, zoneMinutes] =
    timePattern.exec(text.toLowerCase()) ?? [];
  const offsetAt = (/** @type {number} */ ms) => -60_000 * new Date(ms).getTimezoneOffset();
  const iso = (/** @type {number} */ ms) => new Date(ms).toISOString();
  const clockMs = (h = "0", m = "0", s = "0") => ((+h * 60 + +m) * 60 + +s) * 1000;
  const word = ["yesterday", "today", "tomorrow"].indexOf(day);
  const date = word < 0 ? day : iso(now + offsetAt(now) + (word - 1) * dayMs).slice(0, 10);
  const midnight = Date.parse(`${date}T00:00Z`);
  if (Number.isNaN(midnight) || iso(midnight).slice(0, 10) !== date) return undefined;
  const endsDay = zone && /t24:00:00/i.test(text);
  if ((Number(hour) > 23 && !endsDay) || (zone && word >= 0)) return undefined;
  const asUtc = midnight + clockMs(hour, minute, second) + +fraction.padEnd(3, "0").slice(0, 3);
  if (zone) return asUtc - (sign === "-" ? -1 : 1) * clockMs(zoneHours, zoneMinutes);
  // The offsets of the day before and the day after differ if the clocks change in between.
  const both = [...new Set([-dayMs, dayMs].map((ms) => asUtc - offsetAt(asUtc + ms)))];
  const fitting = both.filter((ms) => ms + offsetAt(ms) === asUtc);
  if (hour && fitting.length !== 1)
    throw new Error(`The clocks change at that time. Write ${both.map(iso).join(" or ")}.`);
  return fitting[0] ?? both[0];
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
  if (!number) throw new Error(`${label}: write a size such as 1MiB.`);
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
  const period = ratePeriods.test(unit) && millisecondsIn(count + unit[0]);
  if (!number || !period) throw new Error(`${label}: write a rate such as 20/s, 30/m or 5/h.`);
  const perHour = (Number(number) * 3_600_000) / period;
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
