// An alarm ends when its cause has, and the audit log finds the key that it shows.

import assert from "node:assert/strict";
import { growCluster } from "./broker.mjs";
import { eventually } from "./waiting.mjs";

async function failureFinding(tab, broker) {
  const { findingList } = await tab.call(broker.key, { Action: "Diagnose" });
  return findingList.find(({ finding }) => finding === "subscription-fails");
}

export const fullRunOnly = {
  async "a webhook's alarm: beside other findings, in a pause, and after its repair"(test) {
    let status = 503;
    const port = await test.server((_, response) =>
      response.writeHead(status, { "Retry-After": 3600 }).end(),
    );
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create full --max-messages 1; cmq send full one
      cmq topic create events; cmq subscribe events hook --to http://127.0.0.1:${port}/
      cmq publish events one`);
    const tab = await test.console(broker);
    await tab.shows(tab.card("Needs attention"), "queue-full", "subscription-fails");
    await tab.shows(tab.main, "A delivery failed");
    assert.match((await failureFinding(tab, broker)).why, /pile up/);

    test.step("a test that succeeds leaves the alarm of a message that still fails");
    await tab.go("/queues/events.hook");
    await tab.button("Test the endpoint").click();
    status = 200;
    await tab.button("Send test", tab.dialog).click();
    await tab.shows(tab.dialog, "The test succeeded");
    status = 503;
    assert.ok(await failureFinding(tab, broker));
    await tab.page.keyboard.press("Escape");

    test.step("a pause is no error, and nothing is retried in it");
    await tab.button("Retry now").waitFor();
    await broker.cmq("subscription", "pause", "events.hook");
    await tab.button("Retry now").waitFor({ state: "detached" });
    await tab.shows(tab.card("Delivery"), /Last error.*503/);
    assert.doesNotMatch(await tab.card("Delivery").innerText(), /paused|Next attempt/i);
    await tab.go("/");
    await tab.showsRow("Subscriptions", { Subscription: /hook paused/, "Last error": /503/ });
    assert.equal(await tab.card("Subscriptions").locator(".problem").count(), 0);
    assert.equal(await failureFinding(tab, broker), undefined);

    test.step("an empty backlog");
    await broker.shell(`cmq subscription delete events.hook --yes
      cmq subscribe events hook --to http://127.0.0.1:${port}/; cmq publish events two`);
    await eventually(async () => assert.ok(await failureFinding(tab, broker)));
    await broker.shell("cmq queue purge events.hook --yes; cmq queue delete full --yes");
    assert.doesNotMatch((await failureFinding(tab, broker)).why, /pile up/);

    test.step("only a test that succeeds ends the alarm");
    await tab.go("/queues/events.hook");
    await tab.button("Test").click();
    await tab.button("Send test", tab.dialog).click();
    await tab.shows(tab.dialog, "The test failed");
    assert.ok(await failureFinding(tab, broker));
    status = 200;
    await tab.button("Send test", tab.dialog).click();
    await tab.shows(tab.dialog, "The test succeeded");
    assert.equal(await failureFinding(tab, broker), undefined);
    await tab.page.keyboard.press("Escape");
    await tab.go("/");
    await tab.shows(tab.main, "Nothing needs attention");
    assert.doesNotMatch(await tab.main.innerText(), /503|A delivery failed/);
  },

  async "a killed leader is down as soon as it has a successor"(test) {
    const nodes = await growCluster(test, [], 3);
    const tab = await test.console(nodes[0]);
    await tab.go("/cluster");
    await eventually(async () => {
      await nodes[0].cmq("cluster", "transfer", "2");
      await tab.shows(tab.main, /Nodes up 3 of 3/i, /Leader Node 2/i);
    });
    await nodes[1].kill();
    // These requests wait for the election, and so get the new leader's first answers.
    const first = eventually(async () => {
      const answer = await tab.call(nodes[0].key, { Action: "DescribeCluster" });
      assert.ok(answer.nodes.some(({ role, number }) => role === "leader" && number !== 2));
      return answer.nodes.find(({ number }) => number === 2);
    });
    const shown = eventually(async () => {
      const text = await tab.main.innerText();
      assert.match(text, /Leader\s+Node [13]/i);
      return text;
    });
    const [dead, text] = await Promise.all([first, shown]);
    assert.deepEqual([dead.state, dead.in_sync], ["down", false]);
    assert.match(text, /Nodes up\s+2 of 3/i);
    assert.doesNotMatch(text, /Node 2 catches up/i);
  },

  async "the audit log finds a description, and the name of a rotated and deleted key"(test) {
    const broker = await test.broker();
    const alice = await broker.createKey("alice", "--allow", "manage:*");
    const deploy = await broker.createKey("--name", "deploy", "--allow", "manage:*");
    const tab = await test.console(broker);
    await tab.call(alice, { Action: "CreateQueue", queueName: "hers" });
    await tab.call(deploy, { Action: "CreateQueue", queueName: "old" });
    const { secret_id: id, secret_key: secret } = await broker.json("key", "rotate", "deploy");
    await tab.call({ id, secret }, { Action: "CreateQueue", queueName: "new" });
    await tab.go("/access/audit");
    const filter = tab.field("Key, as shown under By");
    await filter.fill("Alice");
    await tab.showsColumn("Audit log", "Target", ["hers"]);
    await tab.showsRow("Audit log", { By: RegExp(`^alice${alice.id}`) });
    for (const each of [alice.id, deploy.id, id]) await broker.cmq("key", "delete", each, "--yes");
    await filter.fill("deploy");
    await tab.showsColumn("Audit log", "Target", ["new", "old"]);
    await tab.showsRow("Audit log", { Target: "old", By: RegExp(`^deploy${deploy.id}`) });
    await filter.fill("alice");
    await tab.showsColumn("Audit log", "Target", ["hers"]);
  },
};
