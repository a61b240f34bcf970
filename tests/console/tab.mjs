// A browser tab that shows the console. Things are found as a person finds them: by role and label.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { load } from "../amazon/packages.mjs";
import { options } from "./options.mjs";
import { eventually } from "./waiting.mjs";

const axeSource = readFileSync(load.resolve("axe-core/axe.min.js"), "utf8");
const signingParams = /^(RequestClient|SecretId|Signature|SignatureMethod|SignedAddress|Timestamp|Nonce)$/;

// What the browser logs while the broker is down, and for plain HTTP under another name.
const expectedErrors = /^Failed to load resource: net::|^The Cross-Origin-Opener-Policy .* ignored/;

export const wide = { width: 1280, height: 800 };
const narrow = { width: 375, height: 700 };

/** Runs in the page. A notice disappears by itself, so a slow test could miss it. */
function recordNotices() {
  window.notices = [];
  addEventListener("DOMContentLoaded", () => {
    const status = document.querySelector("[role=status]");
    const record = (changes) =>
      changes.forEach((change) =>
        change.addedNodes.forEach((node) => window.notices.push(node.textContent)),
      );
    if (status) new MutationObserver(record).observe(status, { childList: true });
  });
}

/** Runs in the page. Returns the rows of a table, each with its cells by the titles of the columns. */
function rowsOf(table) {
  const titles = [...table.tHead.rows[0].cells].map((cell) => cell.textContent.trim());
  return [...table.tBodies[0].rows].map((row) =>
    Object.fromEntries([...row.cells].map((cell, at) => [titles[at], cell.textContent.trim()])),
  );
}

/** Runs in the page. */
async function seriousViolations(runOnly) {
  for (const animation of document.getAnimations())
    if (animation instanceof CSSTransition) animation.finish();
  const { violations } = await window.axe.run({
    runOnly,
    resultTypes: ["violations"],
    preload: false,
  });
  return violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .flatMap(({ id, nodes }) =>
      nodes.map((node) => `${id} at ${node.target}: ${node.failureSummary}`),
    );
}

const fits = (text, wanted) => (wanted instanceof RegExp ? wanted.test(text) : text === wanted);

export class Tab {
  /** The parameters of every API call that the page has made. */
  calls = [];
  /** Exceptions, violations of the content security policy, alerts, and requests to other origins. */
  problems = [];
  #hasCheckedDark = false;

  constructor(page) {
    this.page = page;
    this.main = page.getByRole("main");
    this.dialog = page.getByRole("dialog");
    page.on("pageerror", (error) => this.problems.push(error.stack));
    page.on("dialog", (alert) => {
      this.problems.push(`${alert.type()}: ${alert.message()}`);
      return alert.dismiss();
    });
    page.on("console", (message) => {
      if (message.type() === "error" && !expectedErrors.test(message.text()))
        this.problems.push(message.text());
    });
    page.on("request", (request) => this.#record(request));
  }

  #record(request) {
    if (request.isNavigationRequest()) return;
    if (new URL(request.url()).origin !== new URL(this.page.url()).origin)
      this.problems.push(`a request for ${request.url()}`);
    if (request.method() !== "POST") return;
    const params = [...new URLSearchParams(request.postData())];
    this.calls.push(Object.fromEntries(params.filter(([name]) => !signingParams.test(name))));
  }

  async open(address) {
    await this.page.addInitScript(recordNotices);
    await this.page.goto(address);
  }

  /** Changes the address to that of a view, such as "/queues/orders", and waits for its data. */
  async go(path) {
    await this.page.evaluate(
      (hash) =>
        new Promise((resolve) => {
          if (location.hash === hash) return resolve();
          addEventListener("hashchange", () => resolve(), { once: true });
          location.hash = hash;
        }),
      `#${path}`,
    );
    await this.loaded();
  }

  async loaded() {
    await this.page.locator("main:has(h1):not(:has(.loading))").waitFor();
  }

  /** Clicks a link, and waits until the address is that of `path`, a string or a pattern. */
  async follow(link, path) {
    await link.click();
    await eventually(() =>
      assert.ok(fits(this.path(), path), `the address ends in ${this.path()}`),
    );
  }

  path() {
    return new URL(this.page.url()).hash.slice(1);
  }

  card(name) {
    return this.page.getByRole("region", { name, exact: true });
  }

  link(name, within = this.main) {
    return within.getByRole("link", { name, exact: true });
  }

  button(name, within = this.main) {
    return within.getByRole("button", { name, exact: true });
  }

  field(label, within = this.main) {
    return within.getByLabel(label, { exact: true });
  }

  /** Waits until the visible text of `place` contains each string, and matches each pattern. */
  async shows(place, ...texts) {
    await eventually(async () => {
      const shown = (await place.innerText()).replace(/\s+/g, " ");
      for (const text of texts)
        assert.ok(
          text instanceof RegExp ? text.test(shown) : shown.includes(text),
          `no "${text}" in: ${shown}`,
        );
    });
  }

  rows(table) {
    return this.page.locator(`table[aria-label="${table}"]`).evaluate(rowsOf);
  }

  /** Waits until some row has these cells, given as strings or patterns. */
  async showsRow(table, cells) {
    await eventually(async () => {
      const rows = await this.rows(table);
      const isWanted = (row) =>
        Object.entries(cells).every(([title, cell]) => fits(row[title], cell));
      assert.ok(
        rows.some(isWanted),
        `no ${Object.values(cells).join(" | ")} in: ${JSON.stringify(rows.slice(0, 12))}`,
      );
    });
  }

  async showsColumn(table, title, cells) {
    await eventually(async () =>
      assert.deepEqual(
        (await this.rows(table)).map((row) => row[title]),
        cells,
      ),
    );
  }

  /** Fills in the dialog by label: true ticks a box, and a list gets the option with that text. */
  async fill(values) {
    for (const [label, value] of Object.entries(values)) {
      const field = this.field(label, this.dialog);
      if (typeof value === "boolean") await field.setChecked(value);
      else if (await field.evaluate((element) => element.localName === "select"))
        await field.selectOption({ label: value });
      else await field.fill(value);
    }
  }

  /** Waits for the next notice, and returns its text. Fails if the dialog shows an error instead. */
  async notice() {
    const outcome = await eventually(async () => {
      const seen = await this.page.evaluate(() => ({
        notice: window.notices.shift(),
        error: document.querySelector("dialog [role=alert]")?.textContent,
      }));
      assert.ok(seen.notice ?? seen.error, "there is no notice");
      return seen;
    });
    assert.equal(outcome.error, undefined);
    return outcome.notice;
  }

  /** Waits until the page has refreshed, and returns the calls of one whole refresh. */
  async nextRefresh(firstAction) {
    const start = this.calls.length;
    return eventually(() => {
      const calls = this.calls.slice(start);
      const begins = (call) => call.Action === firstAction && Number(call.offset ?? 0) === 0;
      const [first, second] = calls.flatMap((call, at) => (begins(call) ? at : []));
      assert.ok(second, `no two refreshes in: ${calls.map((call) => call.Action)}`);
      return calls.slice(first, second);
    });
  }

  /** Makes a call with the page's own code. Returns the answer, or the `number` of the error. */
  call(key, { Action: action, ...params }) {
    return this.page.evaluate(
      async ([key, action, params]) => {
        const { Api } = await import("/console/api.js");
        return new Api(key)
          .change(action, params)
          .catch(({ number, message }) => ({ number, message }));
      },
      [key, action, params],
    );
  }

  /**
   * Checks what is shown with axe-core, then again in the dark theme, and that it fits a narrow
   * screen. The short form does the last two once in each tab.
   */
  async checkAccessibility() {
    const { page } = this;
    if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axeSource);
    // A refresh may replace an element while axe-core looks at it.
    const passes = (rules) =>
      eventually(async () => assert.deepEqual(await page.evaluate(seriousViolations, rules), []));
    await passes(undefined);
    if (options.isShort && this.#hasCheckedDark) return;
    this.#hasCheckedDark = true;
    await page.emulateMedia({ colorScheme: "dark" });
    await passes(["color-contrast", "link-in-text-block"]); // The other rules do not depend on colors.
    await page.emulateMedia({ colorScheme: "light" });
    await page.setViewportSize(narrow);
    const width = () => page.evaluate(() => document.documentElement.scrollWidth);
    await eventually(async () =>
      assert.ok((await width()) <= narrow.width, "the page is too wide"),
    );
    await page.setViewportSize(wide);
  }
}
