// What single screens show about deleted messages, rotated keys, webhooks, bad values and lost nodes.

import assert from "node:assert/strict";
import { growCluster } from "./broker.mjs";

export const always = {
  async "the trace of a deleted message shows its body"(test) {
    const broker = await test.broker();
    await broker.apply({ queues: { traced: { trace: "on" }, plain: {}, other: {} } });
    const tab = await test.console(broker);
    for (const queue of ["traced", "plain"]) {
      const id = await broker.cmq("send", queue, "invoice 17");
      await tab.go(`/messages/${id}`);
      await tab.shows(tab.card("Content"), `ready in ${queue}`);
      await broker.cmq("receive", queue);
      await tab.shows(tab.card("Content"), `deleted in ${queue}`, "invoice 17", /Rewindable until/i);
      await tab.page.reload();
      await tab.shows(tab.card("Content"), `deleted in ${queue}`, "invoice 17");
      const find = { Action: "FindMessages", queueName: queue, msgId: [id] };
      assert.deepEqual((await tab.call(broker.key, find)).msgInfoList, []);
      await broker.cmq("queue", "set", queue, "--rewind", "0s", "--yes");
      await tab.shows(tab.card("Content"), "The body was not found");
    }
  },

  async "a rotated key shows the name of its successor"(test) {
    const broker = await test.broker();
    const ids = [(await broker.createKey("--name", "billing", "--role", "admin")).id];
    await broker.createKey("--name", "other", "--role", "admin");
    while (ids.length < 3) ids.push((await broker.json("key", "rotate", "billing")).secret_id);
    const tab = await test.console(broker);
    await tab.go("/access/keys");
    await tab.showsRow("Keys", { Key: RegExp(`^${ids[0]}billing.*${ids[1]}$`) });
    await tab.showsRow("Keys", { Key: RegExp(`^${ids[1]}billing.*${ids[2]}$`) });
    await tab.showsRow("Keys", { Key: `${ids[2]}billing` });
  },

  async "a failing webhook with a backlog offers a test"(test) {
    const broker = await test.broker();
    const port = await test.server((_, response) => response.writeHead(500).end());
    await broker.apply({ topics: { news: {} } });
    await broker.cmq("subscribe", "news", "hook", "--to", `http://127.0.0.1:${port}/`);
    await broker.cmq("publish", "news", "one");
    const tab = await test.console(broker);
    await tab.go("/queues/news.hook");
    await tab.button("Test the endpoint", tab.card("Needs attention")).click();
    await tab.button("Send test", tab.dialog).click();
    await tab.shows(tab.dialog, "Status 500");
  },

  async "the examples in the error for a setting are valid"(test) {
    const broker = await test.broker();
    await broker.apply({ queues: { dead: {} } });
    const tab = await test.console(broker);
    const options = {
      Retention: "--retention",
      "Polling wait": "--polling-wait",
      "Visibility timeout": "--visibility-timeout",
      "Maximum age": "--dead-letter dead --max-age",
      "Maximum message size": "--max-message-size",
    };
    await tab.go("/queues/dead");
    let made = 0;
    for (const [label, option] of Object.entries(options)) {
      await tab.button("Edit").click();
      await tab.fill({ [label]: "7 days" });
      await tab.button("Save", tab.dialog).click();
      const alert = tab.dialog.getByRole("alert");
      await tab.shows(alert, `${label}: write`);
      for (const example of (await alert.innerText()).match(/\b\d\w+/g))
        await broker.shell(`cmq queue create q${made++} ${option} ${example}`);
      await tab.page.reload();
    }
  },
};

export const fullRunOnly = {
  async "Cluster names the other nodes when its own has died"(test) {
    const nodes = await growCluster(test, [], 1);
    const tab = await test.console(nodes[0]);
    await tab.go("/cluster");
    await growCluster(test, nodes, 3);
    const later = await test.console(nodes[1]);
    await tab.shows(tab.card("Nodes"), "Node 3");
    await nodes[0].kill();
    const [first, second, third] = nodes.map(({ ports }) => `:${new URL(ports.endpoint).port}`);
    await tab.shows(tab.card("Other nodes"), "Node 2", second, "Node 3", third);
    assert.doesNotMatch(await tab.card("Other nodes").innerText(), /Node 1/);
    await tab.checkAccessibility();

    test.step("the screen is opened only afterwards");
    await nodes[1].kill();
    await later.go("/cluster");
    await later.shows(later.card("Other nodes"), "Node 1", first);
  },
};
