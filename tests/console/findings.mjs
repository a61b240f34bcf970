// Findings where they belong, tickets and failed jobs, and what a refresh downloads.

import assert from "node:assert/strict";
import { failMessages } from "./broker.mjs";
import { eventually } from "./waiting.mjs";

const phone = { width: 390, height: 844 };

const numberedQueues = (length, settings) =>
  Object.fromEntries(Array.from({ length }, (_, at) => [`q${at + 1}`, settings]));

/** Opens the dialog of a finding's button, confirms it, and waits until the finding is gone. */
async function repair(tab, label, values = {}) {
  const findings = tab.card("Needs attention");
  await tab.button(label, findings).click();
  await tab.fill(values);
  await tab.dialog.locator("button.primary").click();
  await tab.notice();
  await findings.waitFor({ state: "detached" });
}

export const always = {
  async "a finding is on its queue's row and page, and its button repairs it"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create failed
      cmq queue create convert --results on --max-receives 1 --dead-letter failed
      cmq send convert absent.png --results --ticket friday --detach
      cmq receive convert -- sh -c 'echo "<b>no such file</b>" >&2; exit 3' || true`);
    const tab = await test.console(broker);
    await tab.showsRow("Queues", { Queue: /^failed .*dead-letters$/ });
    await tab.showsRow("Queues", { Queue: "convert" });
    await tab.go("/queues/failed");
    await tab.shows(tab.card("Needs attention"), "holds 1 message", "cmq queue redrive failed");
    await tab.page.setViewportSize(phone);
    await tab.button("absent.png").click();
    await tab.shows(tab.field("Standard error"), "<b>no such file</b>");
    for (const text of ["ready", "<b>no such file</b>"]) {
      const { x, width } = await tab.main.getByText(text, { exact: true }).last().boundingBox();
      assert.ok(x >= 0 && x + width <= phone.width, `"${text}" ends at ${x + width}`);
    }
    await repair(tab, "Redrive them");
    assert.equal((await broker.json("queue", "show", "convert")).ready, 1);
  },

  async "Retry queues the failed jobs of a ticket, and names a dead letter that remains"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create failed
      cmq queue create convert --retention 4d --results on --max-receives 1 --dead-letter failed
      cmq send convert undecided --transaction; cmq clock advance 16d
      seq 3 | cmq send convert --lines --results --ticket friday --halt 2 --detach
      cmq receive convert --count 2 -- false || true
      cmq edit failed "$(cmq queue peek failed -o 'template={id}' | tail -1)" mended`);
    const tab = await test.console(broker);
    await tab.go("/queues/convert");
    await tab.button("Retry", tab.card("Tickets")).click();
    await tab.shows(tab.dialog, "cmq results convert friday", "--retry --detach --halt 2");
    await tab.dialog.locator("button.primary").click();
    assert.match(await tab.notice(), /Queued 3 jobs again.*: job 2 \(message \d+ in failed\)\./);
    await tab.showsRow("Tickets", { Ticket: "friday", Failed: "0", Waiting: "3" });
    await tab.go("/queues/failed");
    await tab.button("Redrive all").click();
    await tab.dialog.locator("button.primary").click();
    assert.match(await tab.notice(), /Moved 1 message back. Skipped 1 uncommitted transaction/);
  },
};

export const fullRunOnly = {
  async "findings of many queues, of subscriptions, and of another namespace"(test) {
    const broker = await test.broker();
    await broker.apply({ queues: numberedQueues(130, { max_messages: 1, messages: ["one"] }) });
    const tab = await test.console(broker);
    const { findingList } = await tab.call(broker.key, { Action: "Diagnose" });
    const omitted = Object.keys(numberedQueues(130)).find(
      (name) => !findingList.some(({ subject }) => subject === name),
    );
    await tab.go(`/?search=${omitted}`);
    await tab.showsRow("Queues", { Queue: `${omitted} queue-full` });
    await tab.go(`/queues/${omitted}`);
    await tab.shows(tab.card("Needs attention"), `"${omitted}" is full`);
    await tab.checkAccessibility();
    await repair(tab, "Change settings", { "Maximum messages": "100" });

    test.step("a subscription");
    await broker.shell(`
      cmq topic create news; cmq subscribe news all
      cmq subscription pause news.all; cmq publish news one`);
    await tab.go("/queues/news.all");
    await repair(tab, "Resume deliveries");

    test.step("the same name in another namespace, and a key that may only inspect");
    await broker.shell("cmq namespace create team; cmq queue create q1 --namespace team");
    await tab.go("/?namespace=team");
    await tab.showsColumn("Queues", "Queue", ["q1"]);
    await tab.go("/queues/q1");
    await tab.button("Change settings").waitFor();
    const viewer = await test.console(broker, await broker.createKey("--allow", "inspect:*"));
    await viewer.go("/queues/q1");
    await viewer.shows(viewer.card("Needs attention"), "queue-full");
    assert.equal(await viewer.main.getByRole("button").count(), 0);
  },

  async "a suggestion with `attention` is not shown as all being well"(test) {
    const broker = await test.broker("--queue", "orders");
    const tab = await test.console(broker);
    await tab.shows(tab.main, "Nothing needs attention");
    await broker.shell(`
      cmq queue set orders --visibility-timeout 12h
      cmq send orders one; ${failMessages("orders", 1)}
      cmq receive orders --no-ack; cmq clock advance 8h`);
    await tab.shows(tab.card("Needs attention"), "no-progress");
    await tab.showsRow("Queues", { Queue: "orders no-progress" });
    assert.doesNotMatch(await tab.main.innerText(), /Nothing needs attention/);
    const { findingList } = await tab.call(broker.key, { Action: "Diagnose" });
    assert.ok(findingList.every(({ severity }) => severity === "suggestion"));
  },

  async "a ticket shows its failed jobs, also behind one that still runs"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create convert --results on --visibility-timeout 1h
      seq 310 | cmq send convert --lines --results --ticket friday --attempts 1 --detach
      cmq receive convert --no-ack
      cmq receive convert --count 309 --parallel 4 \\
        -- sh -c 'n=$(cat); [ $n -le 258 ] || { echo "cannot read $n" >&2; exit 3; }' || true`);
    const tab = await test.console(broker);
    await tab.go("/queues/convert");
    await tab.showsRow("Tickets", { Ticket: "friday", Done: "257", Waiting: "1" });
    await tab.link("52 failed").click();
    const failures = tab.card("Failed jobs");
    await tab.shows(failures, "cannot read 259", "Found 50 up to job 308");
    await tab.link("Next", failures).click();
    await tab.shows(failures, "cannot read 309", "cannot read 310", "Found 2");
    await tab.checkAccessibility();
    const calls = await tab.nextRefresh("GetQueueAttributes");
    const readsResults = ({ Action, running }) => Action === "ReadTicket" && !running;
    assert.ok(!calls.some(readsResults), "results are read again");
    await broker.cmq("results", "convert", "friday", "--delete");
    await failures.waitFor({ state: "detached" });
  },

  async "a refresh of 5,000 queues is small, and sorting and search cover them all"(test) {
    const broker = await test.broker();
    const topics = { news: { subscriptions: numberedQueues(60, {}) } };
    await broker.apply({ queues: numberedQueues(5000, {}), topics });
    const tab = await test.console(broker);
    const sizes = [];
    const record = (response) => sizes.push(Number(response.headers()["content-length"]));
    tab.page.on("response", record);
    await tab.go("/?queues-sort=Ready");
    await broker.shell("cmq queue delete q2 --yes; cmq send q4321 one");
    await eventually(async () => assert.equal((await tab.rows("Queues"))[0].Queue, "q4321"));
    await tab.shows(tab.card("Queues"), "1–50 of 4,999");
    await tab.field("Search").fill("q4999");
    await tab.showsColumn("Queues", "Queue", ["q4999"]);
    assert.ok(Math.max(...sizes) < 6000, `the answers have ${sizes} bytes`);
    for (const call of [
      { Action: "ListQueue", knownDigests: "short" },
      { Action: "ListQueue", knownDigests: "12345678".repeat(1001) },
      { Action: "Diagnose", subject: Array(201).fill("q1") },
    ])
      assert.match((await tab.call(broker.key, call)).message, /(knownDigests|subject) is out of/);
  },
};
