// Checks the console's reader of times against times.json, without a browser.
// tests/unit/config/times.cpp runs this file, and checks the command's reader against the same cases.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

/** @param {string} path Relative to this file. */
const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");

// Older versions of Node.js take a file that ends in .js for CommonJS.
const source = encodeURIComponent(read("../../src/daemon/console/data/values.js"));
const { parseDuration, parseRate, parseTime, parseTimeAgo } = await import(
  `data:text/javascript,${source}`
);
const { now, cases } = JSON.parse(read("times.json"));

for (const { zone, text, time, ago, either } of cases) {
  process.env.TZ = zone;
  const name = `"${text}" in ${zone}`;
  const parse = () => parseTime(text, Date.parse(now));
  assert.equal(parseTimeAgo(text), ago, name);
  if (either) assert.throws(parse, (error) => error.message.includes(either), name);
  else assert.equal(parse(), time && Date.parse(time), name);
}

// The fields for durations and rates have the same units.
assert.equal(parseDuration("1w2000ms", "For"), 604_802);
assert.throws(() => parseDuration("500ms", "For"), /For: write a duration/);
assert.equal(parseRate("5/10s", "Rate"), 1800);

console.log(`${cases.length} cases`);
