// The console and a real worker: Stop, Edit, Purge and Retry know that a program is running.

import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "./waiting.mjs";

/** Notes its process id in a file that is named after the body, and waits for the file "go". */
const program = `sh -c 'echo $$ > "pid-$(cat)"; until [ -e go ]; do sleep 0.2; done; echo done'`;

function isAlive(pid) {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    if (error.code !== "ESRCH") throw error;
    return false;
  }
}

/** Returns the process id of the program that runs `body`, once it has started. */
const pidOf = (broker, body) =>
  eventually(() => {
    const path = join(broker.home, `pid-${body}`);
    const pid = existsSync(path) ? Number(readFileSync(path, "utf8")) : 0;
    assert.ok(pid > 0, `${body} has not started`);
    return pid;
  });

const hasEnded = (pid) => eventually(() => assert.ok(!isAlive(pid), `process ${pid} still runs`));

/** Runs `steps` beside `cmq receive WORDS`, and ends that worker and its programs afterwards. */
async function withWorker(broker, words, steps) {
  const worker = Number(
    await broker.shell(`cmq receive ${words} -- ${program} > worker.log 2>&1 & echo $!`),
  );
  try {
    await steps();
  } finally {
    writeFileSync(join(broker.home, "go"), "");
    if (isAlive(worker)) process.kill(worker);
    await eventually(() => {
      // Nothing may collect the exit status of an orphan.
      const path = `/proc/${worker}/stat`;
      assert.ok(!existsSync(path) || /\) Z /.test(readFileSync(path, "utf8")));
    });
  }
}

export const fullRunOnly = {
  async "a stage of a pipeline is stopped, not deleted, and Edit warns"(test) {
    const broker = await test.broker();
    await broker.shell("cmq queue create stage; cmq queue create next; cmq send stage hangs");
    const tab = await test.console(broker);
    const bodies = () => broker.shell("cmq queue peek stage -o 'template={body}' | xargs");
    await tab.go("/queues/stage");

    test.step("the job starts while a dialog is open");
    await tab.button("hangs").click();
    await tab.button("Edit message").click();
    await tab.fill({ Action: "Send as a new message", Body: "mended" });
    await withWorker(broker, "stage --follow --output-to next", async () => {
      const pid = await pidOf(broker, "hangs");
      await tab.button("Send", tab.dialog).click();
      await tab.shows(tab.dialog.getByRole("alert"), "both will run");
      assert.equal(await bodies(), "hangs");
      await tab.button("Send anyway", tab.dialog).click();
      await tab.notice();
      assert.equal(await bodies(), "hangs mended");

      test.step("the buttons of a running message");
      await tab.button("Stop").waitFor();
      await tab.button("Release").click();
      await tab.shows(tab.dialog, "both will run");
      await tab.button("Cancel", tab.dialog).click();
      assert.equal(await tab.button("Delete").count(), 0);
      await tab.button("Edit message").click();
      await tab.shows(tab.dialog, "both will run");
      assert.equal(await tab.field("Then delete the original", tab.dialog).count(), 0);
      await tab.button("Cancel", tab.dialog).click();

      test.step("Stop ends the program, and Delete spares the job that starts next");
      await tab.field("Select all on this page").check();
      await tab.button("Delete selected").click();
      await tab.shows(tab.dialog, "Delete 1 message");
      const other = await test.console(broker);
      await other.go("/queues/stage");
      await other.button("hangs").click();
      await other.button("Stop").click();
      await other.shows(other.dialog, "deletes the message", "--output-to");
      assert.doesNotMatch(await other.dialog.innerText(), /group/);
      await other.button("Stop", other.dialog).click();
      await other.notice();
      await hasEnded(pid);
      await pidOf(broker, "mended");
      await tab.button("Delete", tab.dialog).click();
      assert.match(await tab.notice(), /Deleted nothing.* 1 job/);
      assert.equal(await bodies(), "mended");
    });
  },

  async "a consumer without a program keeps Delete, and so does a backlog"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell(`cmq send orders held; cmq receive orders --no-ack
      cmq topic create news; cmq subscribe news all; cmq publish news hangs`);
    const tab = await test.console(broker);
    await tab.go("/queues/orders");
    await tab.button("held").click();
    for (const name of ["Delete", "Release"]) await tab.button(name).waitFor();
    await tab.button("Release").click();
    assert.doesNotMatch(await tab.dialog.innerText(), /both will run/);
    await tab.button("Cancel", tab.dialog).click();
    await withWorker(broker, "news.all --follow", async () => {
      await pidOf(broker, "hangs");
      await tab.go("/queues/news.all");
      await tab.button("hangs").click();
      await tab.button("Delete").click();
      await tab.shows(tab.dialog, "programs go on");
    });
  },

  async "a ticket stops a job, and a purge counts again and keeps attempts"(test) {
    const broker = await test.broker();
    await broker.shell(`cmq queue create jobs --results on
      printf '%s\\n' a b c d | cmq send jobs --lines --ticket night --detach`);
    const tab = await test.console(broker);
    await withWorker(broker, "jobs --follow --parallel 2", async () => {
      const [first, second] = [await pidOf(broker, "a"), await pidOf(broker, "b")];
      await tab.go("/queues/jobs?ticket=night");
      await tab.showsRow("Running jobs", { Input: "a", "Running for": /^[1-9]\d*s$/ });
      await tab.checkAccessibility();
      await tab.button("Stop", tab.card("Running jobs")).first().click();
      await tab.button("Stop", tab.dialog).click();
      await tab.notice();
      await hasEnded(first);
      await tab.showsColumn("Running jobs", "Input", ["b", "c"]);

      test.step("the queue grows between the preview and the press");
      await tab.button("Purge").click();
      await tab.shows(tab.dialog, "It holds 3 messages", /go on, with 2 messages/, "--output-to");
      let resolve;
      const isPressed = new Promise((given) => (resolve = given));
      await tab.page.route("**/v2/index.php", (route) => isPressed.then(() => route.fallback()));
      await broker.shell("seq 1000 | cmq send jobs --lines");
      await tab.button("Purge", tab.dialog).click();
      resolve();
      await tab.shows(tab.dialog.getByRole("alert"), "1,003");
      assert.equal((await broker.json("queue", "show", "jobs")).ready, 1001);
      await broker.cmq("send", "jobs", "late");
      await tab.button("Purge anyway", tab.dialog).click();
      assert.match(await tab.notice(), /about 1,004 messages.* 2 messages in flight/);
      assert.ok(isAlive(second));

      test.step("Retry counts the jobs that were running at the purge");
      await tab.button("Retry").click();
      await tab.shows(tab.dialog, "4 jobs", "2 jobs", "both will run");
    });
    const template = "template={input} {outcome} {attempts} {may_not_have_run:json}";
    assert.deepEqual(
      (await broker.shell(`cmq results jobs night -o '${template}' || true`)).split("\n"),
      ["a cancelled 1 false", "b gone 1 true", "c gone 1 true", "d gone 0 false"],
    );
  },

  async "Retry says whether a worker is there"(test) {
    const broker = await test.broker();
    await broker.shell(`cmq queue create jobs --results on
      cmq send jobs a --ticket night --detach; cmq queue purge jobs --yes`);
    const tab = await test.console(broker);
    await tab.go("/queues/jobs");
    await tab.button("Retry").click();
    await tab.shows(tab.dialog, "1 job", "No worker");
    assert.doesNotMatch(await tab.dialog.innerText(), /both will run/);
    await withWorker(broker, "jobs --follow", () =>
      eventually(async () => assert.doesNotMatch(await tab.dialog.innerText(), /No worker/)),
    );
    test.step("the worker has ended");
    await tab.shows(tab.dialog, "No worker");
    await tab.button("Retry", tab.dialog).click();
    assert.match(await tab.notice(), /Queued 1 job.* No worker/);
  },

  async "Stop in a FIFO queue warns of the next message of the group"(test) {
    const broker = await test.broker();
    await broker.shell(`cmq queue create jobs --fifo --results on
      cmq send jobs a --group g --ticket night --detach`);
    const tab = await test.console(broker);
    const warns = async (within) => {
      await tab.button("Stop", within).click();
      await tab.shows(tab.dialog, "next message of its group");
      await tab.button("Cancel", tab.dialog).click();
    };
    await withWorker(broker, "jobs --follow", async () => {
      await pidOf(broker, "a");
      await tab.go("/queues/jobs?ticket=night");
      await warns(tab.card("Running jobs"));
      await tab.button("a").click();
      await warns(tab.card("Messages"));
      const id = await broker.shell("cmq queue peek jobs -o 'template={id}'");
      await tab.go(`/messages/${id}?queue=jobs`);
      await warns(tab.card("Content"));
    });
  },

  async "Back keeps edited text, and closes an unedited dialog"(test) {
    const tab = await test.console(await test.broker("--queue", "orders"));
    await tab.go("/queues/orders");
    await tab.button("Send message").click();
    await tab.page.goBack();
    await tab.dialog.waitFor({ state: "detached" });
    await tab.go("/queues/orders");
    await tab.button("Send message").click();
    await tab.fill({ Body: "typed" });
    await tab.page.goBack();
    await tab.dialog.getByRole("alert").waitFor();
    assert.equal(await tab.field("Body", tab.dialog).inputValue(), "typed");
    await tab.button("Discard", tab.dialog).click();
    await tab.dialog.waitFor({ state: "detached" });
  },

  async "Escape keeps edited text, in any dialog"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.cmq("send", "orders", "first");
    const tab = await test.console(broker);
    const escape = () => tab.page.keyboard.press("Escape");
    await tab.go("/queues/orders");
    await tab.button("first").click();
    for (const [press, label] of [
      ["Edit message", "Body"],
      ["Send message", "Attributes"],
      ["Edit", "Retention"],
    ]) {
      await tab.button(press).click();
      await tab.dialog.waitFor();
      await escape();
      await tab.dialog.waitFor({ state: "detached" });
      await tab.button(press).click();
      await tab.fill({ [label]: "typed" });
      for (let times = 0; times < 3; times++) await escape();
      await tab.dialog.getByRole("alert").waitFor();
      assert.equal(await tab.field(label, tab.dialog).inputValue(), "typed");
      await tab.button("Discard", tab.dialog).click();
      await tab.dialog.waitFor({ state: "detached" });
    }
    assert.equal(await broker.cmq("receive", "orders"), "first");
  },
};
