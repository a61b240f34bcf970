// What each screen shows.

import assert from "node:assert/strict";
import { failMessages } from "./broker.mjs";
import { startShop } from "./shop.mjs";
import { eventually } from "./waiting.mjs";

const someRate = /^(?!0\/s)[\d.]+\/s$/;

async function overview(tab, { broker }) {
  await tab.showsRow("Queues", {
    Queue: "orders",
    Ready: "2",
    "In flight": "1",
    Delayed: "1",
    "Consumers (last 5 min)": /^[1-9]/,
    Oldest: /\d/,
  });
  await tab.showsRow("Topics", { Topic: "events", Subscriptions: "2", Backlog: "1" });
  await tab.shows(
    tab.card("Needs attention"),
    /subscription-fails.*events\.mailer.*503/,
    /dead-letters.*failed/,
  );
  const [release] = (await broker.cmq("--version")).match(/\d+\.\d+\.\d+/);
  await tab.shows(tab.page.getByRole("banner"), `development ${release}`);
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
  await box(/^yearly, schedule · every 365d, to orders/).waitFor();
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
  async "the overview has room for 14 queues, and is green only if all was checked"(test) {
    const broker = await test.broker();
    const pairs = [..."abcdefg"].flatMap((name) => [
      [`${name}-dead`, {}],
      [name, { max_receives: 1, dead_letter: `${name}-dead`, messages: ["one"] }],
    ]);
    await broker.apply({ queues: Object.fromEntries(pairs) });
    await broker.shell([..."abcdefg"].map((name) => failMessages(name, 1)).join("\n"));
    const tab = await test.console(broker);
    const findings = tab.card("Needs attention");
    await tab.shows(findings, /4 of \d+/);
    const { y, height } = await tab.card("Queues").boundingBox();
    assert.ok(y + height <= 800, `the queues end at ${y + height}`);
    await tab.link("Show all, with remedies").click();
    const { findingList } = await tab.call(broker.key, { Action: "Diagnose" });
    await tab.shows(findings, ...findingList.map(({ remedy }) => remedy.replace(/\s+/g, " ")));
    await tab.checkAccessibility();
    await broker.shell("for name in {a..g}; do cmq receive $name-dead; done");
    await tab.shows(tab.main, "Nothing needs attention");

    test.step("a diagnosis that is refused");
    await tab.page.route("**/v2/index.php", (route) =>
      /Action=Diagnose/.test(route.request().postData())
        ? route.fulfill({ json: { code: 4000, message: "(10430)action name is not existed" } })
        : route.fallback(),
    );
    await tab.page.reload();
    await tab.shows(tab.main, "Could not check anything", "10430", "g-dead");
    assert.doesNotMatch(await tab.main.innerText(), /Nothing needs attention/);
  },

  async "an operator switches the namespace, and the audit log names that operator"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq namespace create team
      for space in default team; do
        cmq queue create orders --namespace $space
        cmq send orders "of $space" --namespace $space
      done`);
    const tab = await test.console(broker);
    await tab.field("Namespace", tab.page).selectOption("team");
    await tab.page.locator("a[href='#/queues/orders?namespace=team']").first().click();
    await tab.page.reload();
    await tab.showsColumn("Messages", "Body", ["of team"]);
    await tab.button("Purge").click();
    await tab.shows(tab.field("Command", tab.dialog), "--namespace team");
    await tab.shows(tab.dialog, "In namespace team");
    await tab.button("Purge", tab.dialog).click();
    await tab.notice();
    assert.equal((await broker.json("queue", "show", "orders", "--namespace", "team")).ready, 0);
    await tab.go("/queues/orders");
    await tab.showsColumn("Messages", "Body", ["of default"]);
    await tab.go("/access/audit");
    await tab.showsRow("Audit log", {
      Action: "ClearQueue",
      Namespace: "team",
      By: new RegExp(`^${broker.key.id}with temporary key`),
    });
    await tab.showsRow("Audit log", { Action: "ReadMessages", Namespace: "team" });

    test.step("another key cannot");
    const admin = await test.console(broker, await broker.createKey("--role", "admin"));
    assert.equal(await admin.field("Namespace", admin.page).count(), 0);
    await admin.go("/?namespace=team");
    await admin.shows(admin.main, "may not do that");
    await admin.follow(admin.link("Go to the overview"), "/");
  },

  async "schedules are added and removed, as their commands would"(test) {
    const broker = await test.broker("--queue", "orders");
    const tab = await test.console(broker);
    await tab.follow(tab.link("Schedules", tab.page), "/schedules");
    const cases = [
      [{ When: "90m", Body: "-" }, "every 1h30m"],
      [{ When: "0 3 * * *", "Time zone": "Asia/Tokyo", Body: "it's" }, "0 3 * * * (Asia/Tokyo)"],
    ];
    for (const [values, When] of cases) {
      const row = { Schedule: "tick", Queue: "orders", When, Body: values.Body };
      await tab.button("Add schedule").click();
      await tab.fill({ Name: "tick", Queue: "orders", ...values });
      const add = await tab.field("Command", tab.dialog).textContent();
      await tab.button("Add", tab.dialog).click();
      await tab.notice();
      await tab.showsRow("Schedules", row);
      await tab.checkAccessibility();
      await tab.button("Remove").click();
      const remove = await tab.field("Command", tab.dialog).textContent();
      await tab.button("Remove", tab.dialog).click();
      await tab.notice();
      await tab.shows(tab.main, "No schedules");
      await broker.shell(add);
      await tab.showsRow("Schedules", row);
      await broker.shell(remove);
    }
  },

  async "charts begin with the leader's history, and leave out what nobody measured"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell("cmq send orders one; cmq send orders two");
    const tab = await test.console(broker);
    await tab.nextRefresh("Diagnose"); // A history shorter than a second is not drawn.
    const lines = tab.card("Backlog").locator("polyline");
    for (const path of ["/", "/queues/orders"]) {
      await tab.go(path);
      await tab.page.reload();
      // The page itself has never seen the queue empty.
      assert.match(await lines.first().getAttribute("points"), /^0\.00,100\.00 .*,50\.00$/);
    }
    await broker.kill();
    await tab.shows(tab.main.getByRole("alert"), "Connection lost");
    await tab.page.evaluate(() => {
      const now = Date.now;
      Date.now = () => now() + 60_000;
    });
    await tab.shows(tab.card("Backlog"), "Messages –");
    await broker.start();
    await tab.shows(tab.card("Backlog"), "Messages 2");
    assert.ok((await lines.count()) > 1, "a line crosses the outage");
  },

  async "the header has the label of a configured cluster"(test) {
    const broker = await test.broker();
    await broker.kill();
    await broker.shell("cmq init own; sed -i '/^cluster:/a\\  label: shop-eu' own/cmq.yaml");
    await broker.start({}, ["--config", "own/cmq.yaml"]);
    const profile = await test.profile({ ignoreHTTPSErrors: true });
    const tab = await test.tab(await broker.consoleAddress(), profile);
    await tab.shows(tab.page.getByRole("banner"), /shop-eu \d+\.\d+/);
    assert.equal(await tab.page.title(), "Overview · shop-eu");
    await tab.checkAccessibility();
  },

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
      "/schedules": "No schedules",
      "/messages": "cmq trace ID",
      "/cluster": "cmq cluster token",
      "/queues/absent": "Queue does not exist",
      "/topics/absent": "Topic does not exist",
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
