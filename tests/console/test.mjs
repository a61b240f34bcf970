// What one test uses: brokers, web servers and tabs, which all end with it.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Broker } from "./broker.mjs";
import { options } from "./options.mjs";
import { Tab, wide } from "./tab.mjs";

export class Test {
  #directory = mkdtempSync(join(tmpdir(), "cmq-console-"));
  #brokers = [];
  #servers = [];
  #profiles = [];
  #tabs = [];
  #browser;

  constructor(browser) {
    this.#browser = browser;
  }

  /** Names the part of the test that follows. */
  step(name) {
    console.log(`  ${name}`);
  }

  /** Starts a broker; `words` are more options of `cmq serve`. */
  async broker(...words) {
    const home = join(this.#directory, String(this.#brokers.length + 1));
    const broker = new Broker(home, words, options.binary);
    this.#brokers.push(broker);
    await broker.start();
    return broker;
  }

  /** Starts a web server on loopback, and returns its port. */
  async server(answer, server = createServer()) {
    this.#servers.push(server);
    await once(server.on("request", answer).listen(0, "127.0.0.1"), "listening");
    return server.address().port;
  }

  /** Returns a browser profile that has stored nothing yet. */
  async profile(settings = {}) {
    const profile = await this.#browser.newContext({
      viewport: wide,
      colorScheme: "light",
      reducedMotion: "reduce",
      ...settings,
    });
    profile.setDefaultTimeout(options.timeoutMs);
    this.#profiles.push(profile);
    return profile;
  }

  async tab(address, profile) {
    const tab = new Tab(await (profile ?? (await this.profile())).newPage());
    this.#tabs.push(tab);
    await tab.open(address);
    return tab;
  }

  /** Opens what `cmq console` prints for the owner of `key`, by default the operator. */
  async console(broker, key) {
    const tab = await this.tab(await broker.consoleAddress(key));
    await tab.loaded();
    return tab;
  }

  /** Signs in with a permanent key, which outlasts a step of the clock. */
  async lastingConsole(broker, key = broker.key) {
    const tab = await this.tab(`${broker.origin}/console/`);
    await tab.field("Secret id", tab.page).fill(key.id);
    await tab.field("Secret key", tab.page).fill(key.secret);
    await tab.button("Sign in", tab.page).click();
    await tab.main.getByRole("heading", { name: "Overview" }).waitFor();
    return tab;
  }

  checkNoProblems() {
    assert.deepEqual(
      this.#tabs.flatMap((tab) => tab.problems),
      [],
    );
  }

  /** Prints what the tabs show, and what the brokers have logged. */
  async report() {
    for (const { page, problems } of this.#tabs.filter((tab) => !tab.page.isClosed())) {
      const text = await page
        .locator("body")
        .innerText()
        .catch((error) => error.message);
      console.log(
        `--- ${page.url()}\n${text.replace(/\s+/g, " ").slice(0, 3000)}\n${problems.join("\n")}`,
      );
    }
    for (const { home, log } of this.#brokers) console.log(`--- ${home}\n${log.slice(-1000)}`);
  }

  async end() {
    await Promise.all(this.#profiles.map((profile) => profile.close()));
    await Promise.all(this.#brokers.map((broker) => broker.kill()));
    for (const server of this.#servers) server.close().closeAllConnections();
    rmSync(this.#directory, { recursive: true });
  }
}
