// Who counts as a consumer of a queue, with real workers.

import assert from "node:assert/strict";
import { eventually } from "./waiting.mjs";

const column = "Consumers (last 5 min)";

/** Starts `cmq receive` in the background, and returns its process id. */
async function startWorker(broker, words) {
  return Number(await broker.shell(`cmq receive ${words} > /dev/null 2>&1 & echo $!`));
}

const namesOf = async (broker, queue) =>
  (await broker.json("queue", "consumers", queue)).consumers.map(({ name }) => name).sort();

export const always = {
  async "a worker that was killed or has ended is no consumer"(test) {
    const broker = await test.broker();
    const queues = ["busy", "ended", "idle", "killed", "plain", "purged"];
    const setup = (name) => ({
      visibility_timeout: "1h",
      messages: name === "idle" ? [] : ["job"],
    });
    await broker.apply({ queues: Object.fromEntries(queues.map((name) => [name, setup(name)])) });
    // The job lasts as long as its worker.
    const job = "sh -c 'while kill -0 $PPID; do sleep 1; done'";
    const workers = [];
    try {
      for (const name of ["killed", "busy", "idle", "purged"])
        workers.push(await startWorker(broker, `${name} --follow --name ${name} -- ${job}`));
      const tab = await test.console(broker);
      for (const Queue of ["busy", "killed", "purged"])
        await tab.showsRow("Queues", { Queue, "In flight": "1", [column]: "1" });
      await tab.showsRow("Queues", { Queue: "idle", [column]: "1" });
      // This worker's job goes on without a lease.
      await broker.cmq("queue", "purge", "purged", "--yes");
      await tab.page.waitForTimeout(1000);
      // The others are silent for longer than the two workers that go.
      await broker.cmq("receive", "plain", "--name", "plain");
      await broker.cmq("receive", "ended", "--drain", "--name", "ended", "--", "cat");
      assert.deepEqual(await namesOf(broker, "ended"), ["ended"]);
      process.kill(workers.shift(), "SIGKILL");

      const counts = { busy: "1", ended: "0", idle: "1", killed: "0", plain: "1", purged: "1" };
      await eventually(async () => {
        const rows = await tab.rows("Queues");
        assert.deepEqual(Object.fromEntries(rows.map((row) => [row.Queue, row[column]])), counts);
      });
      await tab.go("/queues/ended");
      await tab.shows(tab.card("Consumers"), /^Consumers None ?$/i);
      await tab.go("/queues/killed");
      await tab.shows(tab.card("Consumers"), /^Consumers None/i);
      await tab.showsRow("Consumers", { Name: "killed", Holds: "1", "Last seen": /^gone/ });
      await tab.go("/queues/idle");
      await tab.showsRow("Consumers", { Name: "idle", "Last seen": "waiting" });
      for (const name of queues)
        assert.deepEqual(await namesOf(broker, name), name === "ended" ? [] : [name]);
    } finally {
      for (const id of workers) process.kill(id, "SIGKILL");
    }
  },
};

export const fullRunOnly = {
  async "a worker that backs off is still a consumer"(test) {
    const broker = await test.broker("--queue", "jobs");
    const workers = [await startWorker(broker, "jobs --follow --name broken -- false")];
    const entry = async (tab, name) =>
      (await tab.call(broker.key, { Action: "ListConsumers", queueName: "jobs" })).consumerList.find(
        (each) => each.consumerName === name,
      );
    try {
      const tab = await test.console(broker);
      // Each failure doubles the pause, which begins only once a healthy worker is there.
      await broker.shell("seq 30 | cmq send jobs --lines");
      workers.push(await startWorker(broker, "jobs --follow --name slow -- sleep 5"));
      let silence = 0;
      for (let round = 0; round < 120 && silence < 17_000; round++) {
        const broken = await eventually(async () => (await entry(tab, "broken")) ?? assert.fail());
        assert.equal(broken.gone, undefined);
        silence = Date.now() - broken.lastSeenTimeMs;
        await tab.page.waitForTimeout(1000);
      }
      assert.ok(silence >= 17_000, "the worker did not back off");
    } finally {
      for (const id of workers) process.kill(id, "SIGKILL");
    }
  },
};
