// Many queues, and many messages in one of them. The limits here do not depend on those numbers.

import assert from "node:assert/strict";
import { options } from "./options.mjs";
import { eventually } from "./waiting.mjs";

const linkedQueues = 70;
const callsMax = 13; // Findings or schedules, ten pages of queues, topics and subscriptions.
const elementsMax = 5000;

const written = (number) => number.toLocaleString("en");
const nameOf = (number) => `q${number}`;

/** Returns the broker and the id of the last message of "big". Some queues subscribe to "fanout". */
async function startFull(test) {
  const broker = await test.broker();
  const names = Array.from({ length: options.queues - 2 }, (_, at) => nameOf(at + 1));
  const subscriptions = names
    .slice(0, linkedQueues)
    .map((name) => [`to-${name}`, { to: `queue:${name}` }]);
  await broker.apply({
    queues: {
      big: {},
      failed: {},
      ...Object.fromEntries(names.map((name) => [name, {}])),
      q7: { max_receives: 3, dead_letter: "failed" },
    },
    topics: { fanout: { subscriptions: Object.fromEntries(subscriptions) } },
  });
  const count = String(options.messages - 2);
  await broker.cmq(
    "bench",
    "--queue",
    "big",
    "--count",
    count,
    "--size",
    "53",
    "--batch",
    "16",
    "--senders",
    "4",
    "--window",
    "64",
    "--tcp",
  );
  await broker.cmq("send", "big", "straggler", "--delay", "1d");
  return { broker, id: await broker.cmq("send", "big", "needle") };
}

async function checkBounded(tab, firstAction) {
  const calls = await tab.nextRefresh(firstAction);
  // After a slow refresh, the charts ask for what they have missed.
  const missed = Math.min(calls.filter((call) => call.Action === "GetTraffic").length, 2);
  assert.ok(calls.length <= callsMax + missed, `${tab.path()} makes ${calls.length} calls`);
  for (const call of calls)
    assert.ok(Number(call.limit ?? call.numOfMsg ?? 0) <= 1000, JSON.stringify(call));
  const elements = await tab.page.evaluate(() => document.querySelectorAll("*").length);
  assert.ok(elements <= elementsMax, `${tab.path()} has ${elements} elements`);
}

async function overview(tab) {
  const queues = tab.card("Queues");
  await tab.shows(queues, `1–50 of ${written(options.queues)}`);
  await tab.showsRow("Queues", {
    Queue: /^big( no-consumer)?$/,
    Ready: written(options.messages - 1),
    Delayed: "1",
  });
  await checkBounded(tab, "Diagnose");
  await tab.link("Next", queues).click();
  await tab.shows(queues, `51–100 of ${written(options.queues)}`);
  await tab.field("Search").fill(nameOf(options.queues - 2));
  await tab.showsColumn("Queues", "Queue", [nameOf(options.queues - 2)]);
}

async function queue(tab) {
  const messages = tab.card("Messages");
  await tab.go("/queues/big");
  const first = await tab.rows("Messages");
  assert.equal(first.length, 50);
  await checkBounded(tab, "GetQueueAttributes");
  await tab.link("Next", messages).click();
  await eventually(async () =>
    assert.ok(BigInt((await tab.rows("Messages"))[0].Id) > BigInt(first.at(-1).Id)),
  );
  await tab.link("Previous", messages).click();
  await tab.showsColumn(
    "Messages",
    "Id",
    first.map((row) => row.Id),
  );
  await tab.link("Newest", messages).click();
  await tab.showsRow("Messages", { Body: "needle" });
  await tab.go("/queues/big?state=delayed");
  await tab.showsColumn("Messages", "Body", ["straggler"]);
}

async function filter(tab) {
  const messages = tab.card("Messages");
  await tab.go("/queues/big?filter=needle");
  await tab.shows(messages, "No message matches", "Found 0 in 10,000 messages");
  const calls = await tab.nextRefresh("GetQueueAttributes");
  assert.ok(!calls.some((call) => call.Action === "PeekMessage"), "a long search is repeated");
  await tab.link(options.messages > 20_000 ? "Newest" : "Next", messages).click();
  await tab.showsColumn("Messages", "Body", ["needle"]);
}

async function diagram(tab) {
  const boxes = async () =>
    (await tab.field("Flow diagram").locator("a > title").allTextContents()).map(
      (title) => title.split(",")[0],
    );
  await tab.go("/flow");
  await tab.shows(tab.main, "Around fanout");
  assert.equal((await boxes()).length, 60);
  await checkBounded(tab, "ListQueue");
  await tab.field("Show around a name").fill("q7");
  await eventually(async () =>
    assert.deepEqual((await boxes()).sort(), ["failed", "fanout", "fanout.to-q7", "q7"]),
  );
}

async function otherScreens(tab, { id }) {
  const screens = [
    ["/topics/fanout", "GetTopicAttributes", `1–50 of ${linkedQueues}`],
    [`/messages/${id}?queue=big`, "QueryMessageTrace", "needle"],
    ["/cluster", "DescribeCluster", "Node 1"],
    ["/access", "ListNamespaces", written(options.queues)],
    ["/access/keys", "ListKeys", "this session"],
    ["/access/audit", "ListAudit", "50 records"],
  ];
  for (const [path, firstAction, text] of screens) {
    await tab.go(path);
    await tab.shows(tab.main, text);
    await checkBounded(tab, firstAction);
  }
}

/** Playwright keeps every page visible, so this replaces what the browser tells the page. */
const setHidden = (page, hidden) =>
  page.evaluate((hidden) => {
    Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
    Object.defineProperty(document, "visibilityState", {
      value: hidden ? "hidden" : "visible",
      configurable: true,
    });
    document.dispatchEvent(new Event("visibilitychange"));
  }, hidden);

export const fullRunOnly = {
  async "every screen works with a bounded number of requests"(test) {
    test.step(`${written(options.queues)} queues, ${written(options.messages)} messages`);
    const full = await startFull(test);
    const tab = await test.console(full.broker);
    for (const part of [overview, queue, filter, diagram, otherScreens]) {
      test.step(part.name);
      await part(tab, full);
    }
  },

  async "a hidden page makes no requests"(test) {
    const broker = await test.broker("--queue", "orders");
    const tab = await test.console(broker);
    // The page is hidden while it waits for the first answer of a refresh, so no call is under way.
    const callsBefore = await new Promise((resolve, reject) => {
      const hideAtStart = async (route) => {
        if (new URLSearchParams(route.request().postData()).get("Action") === "Diagnose")
          await setHidden(tab.page, true).then(() => resolve(tab.calls.length), reject);
        await route.continue();
      };
      tab.page.route("**/v2/index.php", hideAtStart).catch(reject);
    });
    await broker.cmq("send", "orders", "hello");
    const visible = await test.console(broker); // Its refreshes measure the time.
    await visible.nextRefresh("Diagnose");
    assert.deepEqual(tab.calls.slice(callsBefore), []);
    await tab.page.unrouteAll({ behavior: "wait" });
    await setHidden(tab.page, false);
    await tab.showsRow("Queues", { Queue: "orders", Ready: "1" });
  },
};
