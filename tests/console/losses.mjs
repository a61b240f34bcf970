// The morning after: drops, failed attempts and last errors, and the repair of one subscriber's message.

import assert from "node:assert/strict";
import { growCluster } from "./broker.mjs";
import { options } from "./options.mjs";
import { eventually } from "./waiting.mjs";

const reason = `"'><img src=x onerror=alert(1)>\u202e`;
const shownReason = reason.replace("\u202e", "⟨U+202E⟩");

/** Waits until exactly these lines of the throughput chart rise above zero. */
async function showsLines(tab, wanted) {
  const risen = (lines) =>
    lines
      .filter((line) => [...line.points].some((point) => point.y < 100))
      .map((line) => line.parentElement.getAttribute("class"));
  await eventually(async () => {
    const lines = await tab.card("Throughput").locator("polyline").evaluateAll(risen);
    assert.deepEqual([...new Set(lines)], wanted);
  });
}

/** Forgets what the page has measured, so that its charts come from the leader. */
async function reload(tab) {
  await tab.page.reload();
  await tab.loaded();
}

async function failOnce(tab, broker, queueName) {
  const call = (params) => tab.call(broker.key, { queueName, ...params });
  const { receiptHandle } = await call({ Action: "ReceiveMessage", pollingWaitSeconds: 10 });
  const release = { receiptHandle, visibilityTimeout: 0, reason };
  assert.equal((await call({ Action: "ChangeMessageVisibility", ...release })).code, 0);
}

/** Returns a broker on which the subscription events.mail has a dead letter, and events.log none. */
async function withDeadLetter(test) {
  const broker = await test.broker();
  await broker.shell(`
    cmq queue create failed; cmq topic create events; cmq subscribe events log
    cmq subscribe events mail --dead-letter failed --max-receives 1 --max-messages 2
    cmq publish events typo --attribute kind=invoice
    cmq receive events.log; cmq receive events.mail -- false || true`);
  const tab = await test.console(broker);
  await tab.go("/queues/failed");
  await tab.button("typo").click();
  return { broker, tab };
}

const bodiesIn = (broker, name) => broker.shell(`cmq queue peek ${name} -o plain || [ $? = 4 ]`);

export const always = {
  async "what was dropped last night shows on the overview, the page and the chart"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create orders --retention 1h --retry-delay 10m
      cmq queue create ticks --retention 1h --accept messages-dropped; cmq send ticks stale
      cmq topic create events; cmq subscribe events mail --retention 1h
      seq 300 | cmq send orders --lines; seq 7 | cmq publish events --lines
      sleep 1 # A chart leaves out the leader's samples that are younger than this.`);
    const tab = await test.console(broker);

    test.step("a retrying message has its last error, without a dead-letter queue");
    await failOnce(tab, broker, "orders");
    await tab.go("/queues/orders?state=delayed");
    await tab.showsRow("Messages", { Body: "1", "Last error": shownReason });
    await tab.button("1").click();
    await tab.shows(tab.main.locator(".message"), `Last error ${shownReason}`);
    assert.equal(await tab.main.locator("img").count(), 0);

    test.step("drops are not charted as Out, whether the page or the leader measured them");
    await broker.shell("cmq clock advance 2h; cmq clock advance 9h");
    await showsLines(tab, ["in", "failed", "dropped"]);
    await reload(tab);
    await showsLines(tab, ["in", "failed", "dropped"]);
    await tab.shows(tab.main, /last drop \d+h/, "Dropped 300", "Failed attempts 1");
    const details = ["Counted since its creation", "retention: 300 messages", /Last drop \d+h/];
    await tab.shows(tab.card("Drops and failures"), ...details, "Last failed attempt 11h");
    if (!options.isShort) await tab.checkAccessibility();
    await tab.go("/queues/events.mail");
    await tab.shows(tab.main, /last drop \d+h/, "Dropped 7", "retention: 7 messages");
    await showsLines(tab, ["in", "dropped"]);

    test.step("the overview names all but the queue that accepts drops");
    await tab.go("/");
    const recent = tab.card("Drops in the last 24 hours");
    await tab.shows(recent, "orders 300 messages", "events.mail 7 messages");
    assert.doesNotMatch(await tab.main.innerText(), /Nothing needs attention/);
    assert.equal(await recent.getByRole("listitem").count(), 2);
    await tab.showsRow("Queues", { Queue: /^orders last drop \d+h/, Dropped: "300" });
    await tab.showsRow("Queues", { Queue: "ticks", Dropped: "1" });
    await tab.showsRow("Subscriptions", { Subscription: /^events.mail last drop/, Dropped: "7" });
    await showsLines(tab, ["in", "failed", "dropped"]);
  },

  async "the overview lists a drop once, and a row does not repeat itself"(test) {
    const broker = await test.broker();
    const port = await test.server((request, response) => response.writeHead(503).end());
    await broker.shell(`
      cmq queue create orders --retention 1h; cmq send orders stale; cmq clock advance 61m
      cmq topic create events; cmq subscribe events hook --to http://127.0.0.1:${port}/
      cmq publish events invoice`);
    const tab = await test.console(broker);
    const recent = tab.card("Drops in the last 24 hours");
    await tab.shows(tab.card("Needs attention"), "messages-dropped", "subscription-fails");
    await tab.showsRow("Queues", { Queue: /^orders last drop [^-]*$/ });
    await tab.showsRow("Subscriptions", { Subscription: "events.hook", "Last error": /503/ });
    assert.equal(await recent.count(), 0);

    test.step("once the finding has ended, the card of drops takes its place");
    await broker.cmq("clock", "advance", "2h");
    await tab.shows(recent, "orders 1 message");
    assert.doesNotMatch(await tab.main.innerText(), /messages-dropped/);
  },

  async "one subscriber's dead letter does not go to the others"(test) {
    const { broker, tab } = await withDeadLetter(test);
    assert.equal(await tab.main.locator(".message-tools").getByText(/Edit/).count(), 1);
    await tab.button("Edit message").click();
    await tab.shows(tab.dialog, "The message returns only to events.mail", "cmq queue redrive");
    await tab.fill({ Body: "mended", Action: "Send as a new message" });
    await tab.shows(tab.dialog, "To reach only the subscription events.mail, redrive the message");
    assert.equal(await tab.field("Send to", tab.dialog).inputValue(), "send");
    assert.equal(await tab.field("Name", tab.dialog).inputValue(), "");
    await tab.fill({ "Send to": "A topic", Name: "events" });
    await tab.button("Send", tab.dialog).click();
    await tab.shows(tab.dialog, "Every matching subscription of events will get it");

    test.step("another action keeps the typed body, and has no warning");
    await tab.fill({ Action: "Save and redrive" });
    await tab.button("Save and redrive", tab.dialog).click();
    assert.match(await tab.notice(), /^Edited message \d+\. Moved 1 message back\.$/);
    assert.match(await broker.cmq("export", "events.mail"), /^(?=.*"mended").*"kind":"invoice".*$/);
    assert.deepEqual([await bodiesIn(broker, "events.log"), await bodiesIn(broker, "failed")], ["", ""]);
  },
};

export const fullRunOnly = {
  async "a ticket's failed jobs are no drops, also in a queue that once had some"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create jobs --results on --retention 1h; cmq send jobs stale; cmq clock advance 2d
      cmq clock advance 2d; seq 2 | cmq send jobs --lines --results --ticket night --attempts 1 --detach
      cmq receive jobs --count 2 -- false || true`);
    const tab = await test.console(broker);
    await tab.shows(tab.main, "Nothing needs attention");
    await tab.showsRow("Queues", { Queue: "jobs", Dropped: "1" });
    await tab.go("/queues/jobs");
    await tab.showsRow("Tickets", { Ticket: "night", Failed: "2 failed" });
    assert.doesNotMatch(await tab.main.innerText(), /last drop \d/);
  },

  async "a redrive after an edit is repeated when the subscription has room, also as a command"(test) {
    const { broker, tab } = await withDeadLetter(test);
    await broker.shell("seq 2 | cmq publish events --lines; cmq receive events.log --count 2");
    await tab.button("Edit message").click();
    await tab.checkAccessibility();
    await tab.fill({ Body: "first" });
    await tab.button("Save and redrive", tab.dialog).click();
    await tab.shows(tab.dialog, "The new body is saved, but the redrive failed", "is full");
    assert.equal(await bodiesIn(broker, "failed"), "first");
    await broker.shell("cmq receive events.mail --count 2");
    await tab.fill({ Body: "it's second" });
    await broker.shell(await tab.dialog.locator("code").textContent());
    assert.equal(await bodiesIn(broker, "events.mail"), "it's second");
    assert.equal(await bodiesIn(broker, "events.log"), "");
  },

  async "publishing a subscriber's dead letter to its topic is possible after a warning"(test) {
    const { broker, tab } = await withDeadLetter(test);
    await tab.button("Edit message").click();
    await tab.fill({ Action: "Send as a new message", "Send to": "A topic", Name: "events" });
    await tab.button("Send", tab.dialog).click();
    await tab.button("Send anyway", tab.dialog).click();
    assert.match(await tab.notice(), /The original is deleted/);
    assert.equal(await bodiesIn(broker, "events.log"), "typo");
  },

  async "a webhook's failures outlast a restart, and a drop is recent for a day"(test) {
    const broker = await test.broker();
    const port = await test.server((request, response) => response.writeHead(401).end());
    await broker.shell(`
      cmq topic create events; cmq subscribe events hook --to http://127.0.0.1:${port}/ --final-4xx on
      seq 3 | cmq publish events --lines`);
    const tab = await test.lastingConsole(broker);
    await tab.go("/queues/events.hook");
    const counts = ["Dropped 3", "Failed attempts 3", "last attempt failed: 3 messages"];
    await tab.shows(tab.main, ...counts);
    await showsLines(tab, ["in", "failed", "dropped"]);
    await broker.kill();
    await broker.start();
    await broker.cmq("clock", "advance", "23h");
    await reload(tab);
    await tab.shows(tab.main, "last drop 23h", ...counts);
    await tab.go("/flow");
    await tab.main.locator(".box.subscription.bad").waitFor();
    await tab.go("/");
    await tab.shows(tab.main, "Messages were dropped");
    await tab.checkAccessibility();
    await broker.cmq("clock", "advance", "1h");
    await tab.shows(tab.main, "A delivery failed"); // The webhook has not succeeded since.
    await tab.showsRow("Subscriptions", { Subscription: "events.hook", Dropped: "3" });
  },

  async "a follower shows failures, and a dropped transaction does not reduce Out"(test) {
    const [leader, follower] = await growCluster(test, [], 3);
    await leader.shell(`
      cmq queue create orders --retention 15d; cmq send orders undecided --transaction
      cmq clock advance 10d; seq 2 | cmq send orders --lines`);
    const tab = await test.lastingConsole(follower, leader.key);
    await failOnce(tab, leader, "orders");
    await tab.go("/queues/orders");
    await tab.showsRow("Messages", { Body: "1", "Last error": shownReason });
    await leader.shell("cmq clock advance 6d; cmq receive orders");
    await tab.shows(tab.main, "Failed attempts 1", "undecided_transaction: 1 message");
    await showsLines(tab, ["in", "out", "failed"]);
    await tab.go("/flow");
    await tab.shows(tab.main, "had drops");
  },
};
