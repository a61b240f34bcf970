// Drives the web console in Chromium against real brokers; see "The console" in tests/README.md.
//
// Usage: node tests/console/run.mjs [--short] [--queues N] [--messages N] [--timeout SECONDS] [WORD...]

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { load } from "../amazon/packages.mjs";
import * as actions from "./actions.mjs";
import * as alarms from "./alarms.mjs";
import * as consent from "./consent.mjs";
import * as consumers from "./consumers.mjs";
import * as details from "./details.mjs";
import * as dialogs from "./dialogs.mjs";
import * as dependents from "./dependents.mjs";
import * as errors from "./errors.mjs";
import * as findings from "./findings.mjs";
import * as keyboard from "./keyboard.mjs";
import * as keys from "./keys.mjs";
import * as losses from "./losses.mjs";
import * as markup from "./markup.mjs";
import { options } from "./options.mjs";
import * as origins from "./origins.mjs";
import * as outages from "./outages.mjs";
import * as proxies from "./proxies.mjs";
import * as repairs from "./repairs.mjs";
import * as repeats from "./repeats.mjs";
import * as running from "./running.mjs";
import * as scale from "./scale.mjs";
import * as screens from "./screens.mjs";
import * as statements from "./statements.mjs";
import * as states from "./states.mjs";
import { Test } from "./test.mjs";

// Most of these start processes for every window. The list replaces Playwright's own.
const unusedFeatures = [
  "WebUIOmniboxPopup",
  "WebUIOmniboxAimPopup",
  "InitialWebUI",
  "WebUIReloadButton",
  "PreloadTopChromeWebUI",
  "SpareRendererForSitePerProcess",
  "HttpsUpgrades",
  "LensOverlay",
  "MediaRouter",
  "OptimizationHints",
  "PaintHolding",
  "RenderDocument",
  "Translate",
];

function launchChromium() {
  const executablePath = process.env.PATH.split(delimiter)
    .map((folder) => join(folder, "chromium"))
    .find(existsSync);
  if (!executablePath) throw new Error("chromium is not on PATH; `make deps` installs it");
  // Two names lead to loopback without being localhost. No other name resolves.
  const names =
    "MAP broker.internal 127.0.0.1, MAP other.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1";
  const args = [
    "--disable-gpu",
    "--disable-quic",
    "--disable-background-networking",
    "--no-proxy-server",
    `--disable-features=${unusedFeatures}`,
  ];
  const settings = {
    executablePath,
    args: [...args, `--host-resolver-rules=${names}`],
    timeout: options.timeoutMs,
  };
  return load("playwright-core").chromium.launch(settings);
}

/** Returns whether the test passed. */
async function run(browser, name, body) {
  console.log(name);
  const [test, start] = [new Test(browser), Date.now()];
  try {
    await body(test);
    test.checkNoProblems();
    console.log(`  passed in ${((Date.now() - start) / 1000).toFixed(1)} s`);
    return true;
  } catch (error) {
    console.log(`  FAILED: ${error.stack}`);
    await test.report();
    return false;
  } finally {
    await test.end();
  }
}

const files = {
  screens,
  actions,
  consent,
  dialogs,
  repairs,
  repeats,
  statements,
  dependents,
  running,
  errors,
  findings,
  alarms,
  states,
  losses,
  consumers,
  details,
  keyboard,
  markup,
  keys,
  origins,
  proxies,
  outages,
  scale,
};
const tests = Object.entries(files)
  .flatMap(([file, { always, fullRunOnly }]) =>
    Object.entries({ ...always, ...(options.isShort ? {} : fullRunOnly) }).map(([name, body]) => [
      `${file}: ${name}`,
      body,
    ]),
  )
  .filter(
    ([name]) => options.words.length === 0 || options.words.some((word) => name.includes(word)),
  );
if (tests.length === 0)
  throw new Error(`no test has "${options.words.join('" or "')}" in its name`);

const browser = await launchChromium();
const failed = [];
for (const [name, body] of tests) if (!(await run(browser, name, body))) failed.push(name);
await browser.close();
console.log(`${tests.length - failed.length} of ${tests.length} tests passed`);
for (const name of failed) console.log(`FAILED: ${name}`);
process.exit(failed.length === 0 ? 0 : 1);
