// What each screen shows.

import assert from "node:assert/strict";
import { startShop } from "./shop.mjs";
import { eventually } from "./waiting.mjs";

const someRate = /^(?!0\/s)[\d.]+\/s$/;

async function overview(tab, { broker }) {
  await tab.showsRow("Queues", {
    Queue: "orders",
    Ready: "2",
    "In flight": "1",
    Delayed: "1",
    Oldest: /\d/,
  });
  await tab.showsRow("Topics", { Topic: "events", Subscriptions: "2", Backlog: "1" });
  await tab.shows(
    tab.card("Needs attention"),
    "Deliveries of events.mailer fail",
    "503",
    "failed holds 1 dead letter",
  );
  await tab.shows(tab.main, /Needs attention.*Queues/);
  await tab.checkAccessibility();
  await tab.follow(tab.link("Ready", tab.card("Queues")), /sort=Ready/);
  await eventually(async () => assert.equal((await tab.rows("Queues"))[0].Queue, "orders"));
  await tab.field("Search").fill("BILL");
  await tab.showsColumn("Queues", "Queue", ["billing"]);
  await eventually(async () => {
    await broker.cmq("send", "billing", "traffic");
    assert.match((await tab.rows("Queues"))[0].In, someRate);
  });
  assert.ok(await tab.card("Queues").locator("svg polyline").count());
  await tab.field("Search").fill("absent");
  await tab.shows(tab.main, "Nothing has such a name");
  await tab.field("Search").fill("");
  await tab.follow(tab.link("orders"), "/queues/orders");
}

async function queue(tab) {
  const messages = tab.card("Messages");
  const state = (name) => messages.getByRole("link", { name: new RegExp(`^${name} \\d`) });
  await tab.shows(
    tab.main,
    /Ready 2 In flight 1 Delayed 1/i,
    "Throughput",
    "Backlog",
    /Visibility timeout 12h/i,
  );
  await messages.getByRole("button", { name: /"order"/ }).click();
  await messages.getByRole("button", { name: /binary/ }).click();
  const bodies = tab.field("Message body");
  await eventually(async () =>
    assert.deepEqual(await bodies.allTextContents(), [
      '{\n  "order": 12345678901234567890,\n  "items": [\n    {\n      "sku": "tea"\n    }\n  ]\n}',
      `00000000  ${"ff 00 74 65 61".padEnd(47)}  ..tea`,
    ]),
  );
  await tab.checkAccessibility();
  const byState = { "In flight": "taken", Delayed: "later", Deleted: "done", Undecided: "perhaps" };
  for (const [name, body] of Object.entries(byState)) {
    await state(name).click();
    await tab.showsColumn("Messages", "Body", [body]);
  }
  await state("Ready").click();
  await tab.showsColumn("Messages", "State", ["ready", "ready"]);
  await state("Undeleted").click();
  await tab.showsRow("Messages", { Body: "taken" });
  await tab.field("Filter messages").fill("LATE");
  await tab.showsColumn("Messages", "Body", ["later"]);
  await tab.page.reload();
  await tab.showsColumn("Messages", "Body", ["later"]);
  await tab.page.goBack();
  await tab.showsColumn("Messages", "State", ["ready", "ready"]);
}

async function topic(tab, { broker }) {
  await tab.go("/topics/events");
  await tab.showsRow("Subscriptions", {
    Subscription: "paid",
    "Delivers to": /billing/,
    Backlog: "0",
    Delivered: "1",
  });
  await tab.showsRow("Subscriptions", {
    Subscription: "mailer",
    Backlog: "1",
    "Last error": /503/,
  });
  const trial = tab.card("Who would get it?");
  await tab.field("Try tags").fill("shipped");
  await tab.shows(trial, "1 of 2 subscriptions would get it: mailer");
  const matched = await broker.shell(await trial.locator("code").textContent());
  assert.deepEqual(matched.match(/mailer|paid/g), ["mailer"]);
  await tab.checkAccessibility();
  await tab.go("/topics/logs");
  await tab.field("Try a routing key").fill("eu.paris");
  await tab.shows(trial, "2 of 2 subscriptions would get it");
  await tab.field("Try a routing key").fill("us.ohio");
  await tab.shows(trial, "1 of 2 subscriptions would get it: all");
  assert.equal((await broker.json("topic", "show", "logs")).waiting, 0);
}

async function subscription(tab) {
  await tab.go("/queues/events.mailer");
  await tab.shows(tab.card("Delivery"), "/mail", "shipped", "503");
  await tab.showsColumn("Messages", "Body", ["invoice 7"]);
  await tab.checkAccessibility();
}

async function flow(tab, { broker }) {
  await tab.go("/flow");
  const box = (name) => tab.field("Flow diagram").getByRole("link", { name });
  await box(/^events, topic.*to paid/).waitFor();
  await box(/^events\.paid, .*to billing/).waitFor();
  await box(/^events\.mailer, failing.*to 127\.0\.0\.1/).waitFor();
  await box(/^billing, .*dead letters to failed/).waitFor();
  await eventually(async () => {
    await broker.cmq("publish", "logs", "traffic", "--routing-key", "eu.rome");
    const labels = await tab.field("Flow diagram").locator("text.rate").allTextContents();
    assert.equal(labels.filter((label) => someRate.test(label)).length, 2, labels.join());
  });
  await tab.checkAccessibility();
  await tab.follow(box(/^failed,/), "/queues/failed");
}

async function message(tab, { id }) {
  await tab.showsRow("Messages", { Id: id, "Dead letter from": /^billing/ });
  await tab.follow(tab.link(id), new RegExp(`^/messages/${id}`));
  await tab.shows(tab.card("Content"), "invoice 7", "in failed");
  await tab.shows(
    tab.card("Trace"),
    /Published to events.*Received from billing.*Dead-lettered from billing/,
    "Push failed in events.mailer",
  );
  await tab.checkAccessibility();
  await tab.field("Message id").fill("12345");
  await tab.field("Message id").press("Enter");
  await tab.shows(tab.main, "Message 12345", "This message has no trace");
}

async function cluster(tab) {
  await tab.follow(tab.link("Cluster", tab.page.getByRole("banner")), "/cluster");
  await tab.shows(
    tab.card("Nodes"),
    /Zone west/i,
    "leader",
    /Lag 0/i,
    /Disk free [\d.]+ [KMGTP]iB/i,
    /Certificate expires in \d+d/i,
  );
  await tab.checkAccessibility();
}

async function access(tab, { broker }) {
  await tab.follow(tab.link("Access", tab.page.getByRole("banner")), "/access");
  await tab.showsRow("Namespaces", { Namespace: /^default/, Queues: "3", Topics: "2" });
  await tab.showsRow("Namespaces", { Namespace: /^warehouse/, Queues: "0 of 20" });
  await tab.checkAccessibility();
  await tab.follow(tab.link("Keys"), "/access/keys");
  await tab.showsRow("Keys", {
    Key: new RegExp(`^${broker.key.id}`),
    Rights: "operator",
    State: "active",
  });
  await tab.showsRow("Keys", { Key: /this session/, State: "temporary", Expires: /^in / });
  await tab.checkAccessibility();
  await tab.follow(tab.link("Audit log"), "/access/audit");
  await tab.showsRow("Audit log", {
    Action: "CreateNamespace",
    Target: /^warehouse/,
    By: new RegExp(broker.key.id),
  });
  await tab.field("Action").fill("CreateTopic");
  await tab.showsColumn("Audit log", "Action", ["CreateTopic", "CreateTopic"]);
  await tab.checkAccessibility();
}

export const always = {
  async "each shows the state of the broker, and passes axe-core in both themes"(test) {
    const shop = await startShop(test);
    const tab = await test.console(shop.broker);
    for (const screen of [overview, queue, topic, subscription, flow, message, cluster, access]) {
      test.step(screen.name);
      await screen(tab, shop);
    }
  },
};

export const fullRunOnly = {
  async "empty ones say what to do, and the theme can be chosen"(test) {
    const broker = await test.broker();
    const tab = await test.console(broker);
    await tab.shows(tab.main, "No queues or topics yet");
    await broker.shell(await tab.main.locator("code").textContent());
    await tab.showsRow("Queues", { Queue: "orders", Ready: "1" });
    await broker.shell("cmq queue create idle; cmq topic create news");
    const advice = {
      "/queues/idle": "cmq send idle hello",
      "/topics/news": "cmq subscribe news",
      "/flow": "Nothing is linked yet",
      "/messages": "cmq trace ID",
      "/cluster": "cmq cluster token",
      "/queues/absent": "The queue does not exist",
      "/topics/absent": "The topic does not exist",
      "/nowhere": "no page at this address",
    };
    for (const [path, text] of Object.entries(advice)) {
      await tab.go(path);
      await tab.shows(tab.main, text);
    }
    const background = () =>
      tab.page.evaluate(() => getComputedStyle(document.documentElement).backgroundColor);
    const light = await background();
    await tab.page.emulateMedia({ colorScheme: "dark" });
    await eventually(async () => assert.notEqual(await background(), light));
    await tab.field("Theme", tab.page).selectOption("Light");
    await eventually(async () => assert.equal(await background(), light));
  },
};
