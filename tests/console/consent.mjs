// New objects keep their messages, and nothing is dropped or delivered uncommitted without consent.

import assert from "node:assert/strict";
import { failMessages } from "./broker.mjs";

const isSaved = ({ Action }) => /^(Set|Unbind)/.test(Action);
const bodiesIn = (broker, name) => broker.shell(`cmq queue peek ${name} -o plain || [ $? = 4 ]`);

/** Opens a dialog, fills it in, and presses the button that runs it. */
async function submit(tab, path, press, values = {}) {
  await tab.go(path);
  await tab.button(press).click();
  await tab.fill(values);
  await tab.dialog.locator("button.primary").click();
}

/** Makes the queue orders, the topic news and its subscription news.all. */
async function createAll(tab) {
  for (const [path, press, Name] of [
    ["/", "Create queue", "orders"],
    ["/", "Create topic", "news"],
  ]) {
    await submit(tab, path, press, { Name });
    await tab.notice();
  }
  await submit(tab, "/topics/news", "Subscribe", { Name: "all" });
  return tab.notice();
}

/** Returns the retention and the limits of what `createAll` has made. */
async function limitsOf(tab, { key }) {
  const call = (Action, params) => tab.call(key, { Action, ...params });
  const queue = await call("GetQueueAttributes", { queueName: "orders", anyRange: true });
  const topic = await call("GetTopicAttributes", { topicName: "news" });
  const all = await call("GetSubscriptionAttributes", { topicName: "news", subscriptionName: "all" });
  return {
    retentions: [queue, topic, all].map((each) => each.msgRetentionSeconds),
    sizes: [queue.maxMsgSize, topic.maxMsgSize],
    backlog: [all.maxMsgHeapNum, all.maxMsgHeapBytes],
  };
}

const defaults = { retentions: [2 ** 31 - 1, 86_400, 2 ** 31 - 1], sizes: [2 ** 20, 2 ** 20] };

/** Edits a queue or subscription. The change must wait for consent to `warning`. */
async function saveAnyway(tab, broker, name, values, warning) {
  const settings = () => broker.cmq("apply", "--export");
  const before = await settings();
  await submit(tab, `/queues/${name}`, "Edit", values);
  await tab.shows(tab.dialog.getByRole("alert"), warning);
  assert.equal(await settings(), before);
  await tab.button("Save anyway", tab.dialog).click();
  await tab.notice();
  assert.notEqual(await settings(), before);
}

/** "Redrive all" must leave an uncommitted transaction, and a selection must deliver it. */
async function checkRedrive(tab, broker) {
  await broker.shell(`
    cmq queue create failed; cmq queue create bank --max-receives 1 --dead-letter failed --retention 1d
    cmq send bank undecided --transaction; cmq clock advance 16d
    cmq send bank paid; ${failMessages("bank", 1)}`);
  await submit(tab, "/queues/failed", "Redrive all");
  assert.match(await tab.notice(), /Moved 1 message .*Skipped 1 uncommitted/);
  assert.equal(await bodiesIn(broker, "bank"), "paid");
  await tab.showsColumn("Messages", "Body", ["undecided"]);
  await tab.main.getByRole("row").last().getByRole("checkbox").check();
  await tab.button("Redrive selected").click();
  await tab.shows(tab.dialog, "delivers 1 uncommitted");
  await tab.button("Redrive", tab.dialog).click();
  assert.match(await tab.notice(), /including 1 uncommitted/);
  assert.equal(await bodiesIn(broker, "bank"), "paid\nundecided");
}

/** Returns the rewind period of a queue or subscription in seconds, and whether it is automatic. */
async function rewindOf(tab, { key }, queueName) {
  const found = await tab.call(key, { Action: "GetQueueAttributes", queueName });
  return [found.rewindSeconds, found.rewindAuto ?? false];
}

export const always = {
  async "history is automatic until a period is named, and its size and start are shown"(test) {
    const broker = await test.broker();
    const tab = await test.console(broker);
    await createAll(tab);
    await broker.shell(`
      cmq send orders 12345; cmq publish news 12345; cmq clock advance 3h
      cmq receive orders; cmq receive news.all`);
    for (const name of ["orders", "news.all"]) {
      test.step(name);
      assert.deepEqual(await rewindOf(tab, broker, name), [259_200, true]);
      await tab.go(`/queues/${name}`);
      await tab.shows(tab.main, /Rewindable 1 ?5 B/i, /complete since 3h/i, /Rewind period auto/i);

      await submit(tab, `/queues/${name}`, "Edit", { Retention: "2d" });
      await tab.notice();
      assert.equal((await rewindOf(tab, broker, name))[1], true);
      await tab.shows(tab.card("Settings"), /Retention 2d/i);
      await submit(tab, `/queues/${name}`, "Edit", { "Rewind period": "2d" });
      await tab.notice();
      assert.deepEqual(await rewindOf(tab, broker, name), [172_800, false]);

      await broker.shell(name === "orders" ? "cmq send orders x" : "cmq publish news x");
      await broker.cmq("receive", name);
      await tab.shows(tab.card("Settings"), /Rewind period 2d/i);
      await saveAnyway(tab, broker, name, { "Rewind period": "auto" }, "rewindable");
      assert.equal((await rewindOf(tab, broker, name))[1], true);
    }
  },

  async "new objects keep their messages, and a change that drops some asks first"(test) {
    const broker = await test.broker();
    const tab = await test.console(broker);
    assert.doesNotMatch(await createAll(tab), /19/);
    assert.deepEqual(await limitsOf(tab, broker), { ...defaults, backlog: [0, 0] });
    await broker.shell("seq 5 | cmq publish news --lines");
    await tab.go("/queues/news.all");
    await tab.shows(tab.card("Settings"), /messages none.*backlog none.*Retention forever/i);

    test.step("consent holds only for the values that were asked about");
    await submit(tab, "/queues/news.all", "Edit", { "Maximum messages": "4" });
    await tab.shows(tab.dialog.getByRole("alert"), "drop 2 messages");
    await tab.fill({ "Maximum messages": "2" });
    await tab.button("Save", tab.dialog).click();
    await tab.shows(tab.dialog.getByRole("alert"), "drop 4 messages");
    assert.deepEqual((await limitsOf(tab, broker)).backlog, [0, 0]);
    await tab.button("Save anyway", tab.dialog).click();
    await tab.notice();
    const checks = tab.calls.filter(isSaved).map((call) => call.refuseLoss);
    assert.deepEqual(checks, ["true", "true", "true", undefined]);
    await broker.cmq("publish", "news", "6");
    assert.equal(await bodiesIn(broker, "news.all"), "5\n6");
  },
};

export const fullRunOnly = {
  async "messages and results are counted, and a refused change is refused whole"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create failed; cmq queue create orders --dead-letter failed --max-receives 5
      seq 5 | cmq send orders --lines
      cmq topic create news; cmq subscribe news a; seq 3 | cmq publish news --lines
      cmq queue create jobs --results on; cmq send jobs x --results --ticket friday --detach
      cmq receive jobs -- cat; cmq clock advance 3h`);
    const tab = await test.console(broker);
    await saveAnyway(tab, broker, "news.a", { Retention: "2h" }, "drop 3 messages");
    await saveAnyway(tab, broker, "jobs", { "Keep results for senders": false }, "drop 1 result");

    test.step("a change that drops nothing is not asked about");
    await submit(tab, "/queues/orders", "Edit", { Retention: "4h" });
    await tab.notice();
    await tab.shows(tab.card("Settings"), /Retention 4h/i);
    const values = { Retention: "2h", "Dead-letter queue": "" };
    await saveAnyway(tab, broker, "orders", values, "drop 5 messages");
    assert.equal(await bodiesIn(broker, "orders"), "");
    await tab.button("Rewind").click();
    await tab.fill({ "Rewind to": "yesterday 9:30" });
    await tab.shows(tab.dialog, "The earliest possible time is");
  },

  async "a redrive delivers an uncommitted transaction only if it is selected"(test) {
    const broker = await test.broker();
    await checkRedrive(await test.lastingConsole(broker), broker);
  },

  async "giving up the pushes of a failing webhook asks first"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq topic create news; cmq subscribe news hook --to http://127.0.0.1:1/; seq 3 | cmq publish news --lines
      until cmq subscription show news.hook -o 'template={failure}' | grep -q '[a-z]'; do sleep 0.1; done`);
    const tab = await test.console(broker);
    const values = { "Do not retry after a 4xx status": true };
    await saveAnyway(tab, broker, "news.hook", values, "drop 3 messages");
  },
};
