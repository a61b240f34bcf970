// The console while the broker or its cluster changes under it.

import assert from "node:assert/strict";
import { growCluster } from "./broker.mjs";
import { options } from "./options.mjs";
import { eventually } from "./waiting.mjs";

/** Presses Send until it works, as a person would. The deduplication id makes that safe. */
async function confirmSend(tab) {
  await eventually(async () => {
    await tab.button("Send", tab.dialog).click();
    await tab.notice();
  });
}

async function prepareSend(tab, queue, body) {
  await tab.go(`/queues/${queue}`);
  await tab.button("Send message").click();
  await tab.fill({ Body: body, "Deduplication id": body });
}

const bodiesIn = (broker, queue) => broker.cmq("queue", "peek", queue, "-o", "template={body}");

export const always = {
  async "the page goes on when the leader is killed"(test) {
    const nodes = await growCluster(test, [], 3);
    const [survivor] = nodes;
    await survivor.apply({ queues: { orders: { trace: "on", messages: ["before"] } } });
    const tab = await test.console(survivor);
    await tab.go("/cluster");
    await tab.shows(tab.main, /Nodes up 3 of 3/i, /Zone a.*Zone b.*Zone c/i);
    await tab.shows(tab.card("Nodes"), /Acknowledges in \d+\.\d ms/i);
    // On a busy machine the leadership may move again by itself.
    await eventually(async () => {
      const status = await survivor.json("cluster", "status");
      const leader = status.nodes.find((node) => node.role === "leader");
      if (leader?.number !== 2) await survivor.cmq("cluster", "transfer", "2");
      assert.match(await tab.main.innerText(), /Leader\s+Node 2/i);
    });

    // These nodes share one network, so the test supplies the finding of a broken link.
    const broken = { finding: "link-broken", subjectType: "link", subject: "1-3", namespace: "" };
    const words = { what: "", why: "", remedy: "", severity: "suggestion", more: 0 };
    const diagnosis = { code: 0, findingList: [{ ...broken, ...words }], unchecked: [] };
    const cutLink = (route) =>
      /Action=Diagnose/.test(route.request().postData())
        ? route.fulfill({ json: diagnosis })
        : route.fallback();
    await tab.page.route("**/v2/index.php", cutLink);
    await tab.shows(tab.card("Nodes"), /no link to node 3.*Node 2.*Node 3.*no link to node 1/i);
    await tab.page.unroute("**/v2/index.php", cutLink);

    await prepareSend(tab, "orders", "during");
    await nodes[1].kill();
    await confirmSend(tab);
    await tab.showsColumn("Messages", "Body", ["before", "during"]);
    assert.equal(await bodiesIn(survivor, "orders"), "before\nduring");
    await tab.go("/");
    await tab.follow(tab.link(/node 2\b.* is down/, tab.card("Needs attention")), "/cluster");
    await tab.shows(tab.main, /Nodes up 2 of 3/i, /Leader Node [13]/i);
    if (options.isShort) return;

    await tab.checkAccessibility();
    const screens = { "/flow": "orders", "/access": "default", "/access/audit": "CreateQueue" };
    for (const [path, text] of Object.entries(screens)) {
      await tab.go(path);
      await tab.shows(tab.main, text);
    }

    test.step("without a majority, and with all nodes back");
    await tab.go("/cluster");
    await nodes[2].kill();
    for (const reloads of [false, true]) {
      if (reloads) await tab.page.reload();
      await tab.shows(tab.main, /Nodes reached 1 of 3/i, /Node 2 not connected.*Node 3 not conn/);
      assert.doesNotMatch(await tab.main.innerText(), /in sync/);
    }
    await tab.checkAccessibility();
    await tab.follow(tab.link("Overview", tab.page), "/");
    await tab.shows(tab.card("Needs attention"), "Could not check");
    await tab.shows(tab.main.getByRole("alert"), "The console keeps trying");
    await Promise.all([nodes[1].start(), nodes[2].start()]);
    await tab.main.getByRole("alert").waitFor({ state: "detached" });
    await tab.go("/cluster");
    await tab.shows(tab.main, /Replicas in sync 3 of 3/i);
  },
};

export const fullRunOnly = {
  async "a continuous backup is shown, but not counted as a node or a replica"(test) {
    const broker = await test.broker();
    await broker.shell("read -r line < <(exec cmq backup --follow copy); kill $!");
    const tab = await test.console(broker);
    await tab.go("/cluster");
    await tab.shows(tab.card("Nodes"), /Backups Node 2 backup/i);
    await tab.shows(tab.main, /Nodes up 1 of 1 Replicas in sync 1 of 1/i, "has one node");
  },

  async "a lost connection is shown, and recovers by itself"(test) {
    const broker = await test.broker();
    await broker.apply({ queues: { orders: { messages: ["before"] } } });
    const tab = await test.console(broker);
    await prepareSend(tab, "orders", "during");
    await broker.kill();
    await tab.button("Send", tab.dialog).click();
    await tab.shows(tab.dialog.getByRole("alert"), "may or may not have been done");
    await tab.button("Cancel", tab.dialog).click();
    await tab.shows(tab.main.getByRole("alert"), "Connection lost");
    await tab.showsColumn("Messages", "Body", ["before"]);
    await tab.checkAccessibility();
    await broker.start();
    await broker.cmq("send", "orders", "after");
    await tab.showsColumn("Messages", "Body", ["before", "after"]);
    await tab.main.getByRole("alert").waitFor({ state: "detached" });
  },

  async "a split is shown with its progress, and both shards are usable"(test) {
    const nodes = await growCluster(test, [], 3);
    const [first] = nodes;
    // At this rate the copy lasts until the test raises it.
    await first.cmq(
      "cluster",
      "set",
      "--replicas",
      "3",
      "--copy-rate",
      "1KiB",
      "--split-at-disk",
      "0",
      "--split-at-load",
      "0",
    );
    await growCluster(test, nodes, 6);
    await first.apply({ queues: { ballast: {}, orders: { messages: ["before"] } } });
    // The rate does not limit the newest 32 MiB, which the leader has in memory.
    await first.cmq("bench", "--queue", "ballast", "--count", "999", "--size", "60KiB");
    const tab = await test.console(first);
    await tab.go("/cluster");
    await tab.shows(tab.card("Nodes"), /Shard 1.*Node 3.*Spares.*Node 4/i);

    async function watchCopy() {
      await tab.shows(
        tab.card("In progress"),
        "Split of shard 1 into shard 2",
        /Node [456]: copying/,
      );
      await tab.checkAccessibility();
      await first.cmq("cluster", "set", "--copy-rate", "50MiB");
    }
    await Promise.all([first.cmq("cluster", "split", "--queue", "orders"), watchCopy()]);
    await tab.showsRow("Shards", {
      Shard: "1",
      Stage: "live",
      Leader: /Node [123]/,
      Queues: "1",
      Messages: "999",
    });
    await tab.showsRow("Shards", {
      Shard: "2",
      Stage: "live",
      Leader: /Node [456]/,
      "In sync": "3 of 3",
      Messages: "1",
    });
    await tab.card("In progress").waitFor({ state: "detached" });

    await tab.go("/");
    await tab.showsColumn("Queues", "Ready", ["999", "1"]);
    assert.equal((await tab.call(first.key, { Action: "GetTraffic" })).sampleList[0].held, 1000);
    await prepareSend(tab, "orders", "after");
    await confirmSend(tab);
    await tab.showsColumn("Messages", "Body", ["before", "after"]);
    assert.equal(await bodiesIn(nodes[5], "orders"), "before\nafter");
    await tab.go("/access");
    await tab.showsRow("Namespaces", { Namespace: /^default/, Queues: "2", Shards: "1, 2" });

    test.step("the overview names a shard that is down");
    await Promise.all(nodes.slice(3).map((node) => node.kill()));
    await tab.page.goBack();
    await tab.follow(tab.link("Overview", tab.page), "/");
    await tab.shows(tab.card("Needs attention"), "shard 2 has no leader");
  },
};
