// How the page gets, keeps and loses its key, and what it offers to keys with few rights.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { options } from "./options.mjs";
import { startShop } from "./shop.mjs";

function keyIn(address) {
  const fragment = new URLSearchParams(new URL(address).hash.slice(1));
  return { id: fragment.get("id"), secret: fragment.get("key") };
}

async function checkSecretIsGone({ page }, secret) {
  const session = await page.context().newCDPSession(page);
  const places = {
    address: page.url(),
    history: (await session.send("Page.getNavigationHistory")).entries.map((entry) => entry.url),
    document: await page.content(),
    "lasting storage": await page.evaluate(() => [document.cookie, { ...localStorage }]),
  };
  for (const [place, content] of Object.entries(places))
    assert.ok(!JSON.stringify(content).includes(secret), `the secret is in the ${place}`);
}

async function signIn(tab, { id, secret }) {
  await tab.field("Secret id").fill(id);
  await tab.field("Secret key").fill(secret);
  await tab.button("Sign in").click();
}

const buttonsOf = (tab) => tab.main.getByRole("button").allTextContents();

export const always = {
  async "the secret leaves the address bar and the history, and is never sent"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell("BROWSER=true script --quiet --return --command 'cmq console' /dev/null");
    const file = join(broker.home, ".local/state/cmq/console.html");
    const key = keyIn(/href="(.*?)"/.exec(readFileSync(file, "utf8"))[1].replaceAll("&amp;", "&"));
    const profile = await test.profile();
    const sent = [];
    profile.on("request", (request) =>
      sent.push([request.url(), request.headers(), request.postData()]),
    );
    const tab = await test.tab(pathToFileURL(file).href, profile);
    await tab.showsRow("Queues", { Queue: "orders" });
    assert.equal(tab.page.url(), `${broker.origin}/console/#/`);
    await checkSecretIsGone(tab, key.secret);
    assert.ok(JSON.stringify(sent).includes(key.id));
    assert.ok(!JSON.stringify(sent).includes(key.secret));

    if (options.isShort) return;

    test.step("a second tab gets the key from the first");
    const second = await test.tab(`${broker.origin}/console/#/queues/orders`, profile);
    await second.shows(second.main, "This queue is empty");

    test.step("signing out ends both");
    await second.button("Sign out", second.page).click();
    for (const each of [tab, second]) {
      await each.field("Secret key").waitFor();
      assert.equal(await each.page.evaluate(() => sessionStorage.length), 0);
    }
  },

  async "a key that may only inspect sees no buttons"(test) {
    const { broker, screens } = await startShop(test);
    const tab = await test.console(broker, await broker.createKey("--allow", "inspect:*"));
    await tab.showsRow("Queues", { Queue: "orders", Ready: "2" });
    for (const path of screens) {
      await tab.go(path);
      assert.deepEqual(await buttonsOf(tab), [], path);
      assert.doesNotMatch(await tab.main.innerText(), /invoice 7|taken|may not do that/, path);
    }
    await tab.go("/queues/orders");
    await tab.shows(tab.main, /Ready 2/i, "This key cannot read messages");

    if (options.isShort) return;

    test.step("a narrower key in the same tab gets the buttons of its grants");
    const address = await broker.consoleAddress(
      await broker.createKey("--allow", "send:ord*", "--allow", "inspect:billing"),
    );
    await tab.page.evaluate((address) => (location.href = address), address);
    await tab.showsColumn("Queues", "Queue", ["billing", "orders"]);
    await checkSecretIsGone(tab, keyIn(address).secret);
    for (const [queue, buttons] of Object.entries({ orders: ["Send message"], billing: [] })) {
      await tab.go(`/queues/${queue}`);
      assert.deepEqual(await buttonsOf(tab), buttons);
    }
  },
};

export const fullRunOnly = {
  async "only a key that may peek sees the body of a schedule"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.cmq("schedule", "add", "tick", "confidential", "--to", "orders", "--every", "1h");
    for (const right of ["inspect", "send", "peek"]) {
      const tab = await test.console(broker, await broker.createKey("--allow", `${right}:orders`));
      const answer = tab.page.waitForResponse((each) =>
        /ListSchedule/.test(each.request().postData()),
      );
      await tab.go("/schedules");
      await tab.showsRow("Schedules", { Schedule: "tick" });
      for (const text of [await tab.page.content(), await (await answer).text()])
        assert.equal(text.includes("confidential"), right === "peek", right);
    }
  },

  async "a pasted key works until it is disabled"(test) {
    const broker = await test.broker("--queue", "orders");
    const key = await broker.createKey("--role", "admin");
    const tab = await test.tab(`${broker.origin}/console/#/queues/orders`);
    await signIn(tab, { ...key, secret: "wrong" });
    await tab.shows(tab.main.getByRole("alert"), "The secret key is wrong");
    await tab.checkAccessibility();
    await signIn(tab, key);
    await tab.button("Send message").waitFor();
    await checkSecretIsGone(tab, key.secret);
    await broker.cmq("key", "disable", key.id);
    await tab.shows(tab.main, "Sign in", "disabled");
  },

  async "without WebCrypto the page asks for HTTPS"(test) {
    const broker = await test.broker();
    const address = await broker.consoleAddress();
    const tab = await test.tab(address.replace("127.0.0.1", "broker.internal"));
    await tab.shows(tab.main, "Use HTTPS");
    assert.equal(await tab.page.evaluate(() => crypto.subtle), undefined);
    assert.deepEqual(tab.calls, []);
    await checkSecretIsGone(tab, keyIn(address).secret);

    test.step("which works under the same name");
    const secure = `https://broker.internal:${broker.ports.https}/console/${new URL(address).hash}`;
    const other = await test.tab(secure, await test.profile({ ignoreHTTPSErrors: true }));
    await other.shows(other.main, "No queues or topics yet");
  },

  async "a broker whose console is turned off serves no page"(test) {
    const broker = await test.broker("--no-console");
    const page = await (await test.profile()).newPage();
    assert.equal((await page.goto(`${broker.origin}/console/`)).status(), 404);
    assert.match(await page.content(), /the console is turned off/);
    await assert.rejects(broker.consoleAddress(), /turned off/);
  },

  async "requests are accepted although the browser's clock is a day off"(test) {
    const broker = await test.broker();
    await broker.shell("cmq queue create orders; cmq send orders hello");
    const profile = await test.profile();
    await profile.addInitScript(() => {
      const now = Date.now;
      Date.now = () => now() + 86_400_000;
    });
    const tab = await test.tab(await broker.consoleAddress(), profile);
    await tab.showsRow("Queues", { Queue: "orders", Oldest: /^\d+[sm]/ });
  },
};
