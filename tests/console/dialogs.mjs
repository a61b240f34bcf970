// One dialog is one change however often it is confirmed, and consent is for the number shown.

import assert from "node:assert/strict";
import { failMessages, growCluster } from "./broker.mjs";
import { withNginx } from "./proxies.mjs";
import { eventually } from "./waiting.mjs";

const bodiesIn = (broker, name) => broker.shell(`cmq queue peek ${name} -o plain || [ $? = 4 ]`);
const alertOf = (tab) => tab.dialog.getByRole("alert");

async function open(tab, path, label, values = {}) {
  await tab.go(path);
  await tab.button(label).first().click();
  await tab.fill(values);
}

/** Presses a button of the dialog, and returns the notice. */
async function confirm(tab, label) {
  await tab.button(label, tab.dialog).click();
  return tab.notice();
}

/** Presses a button of the dialog. The broker executes `action`, but the page gets no answer. */
async function loseAnswer(tab, label, action, meanwhile = () => {}) {
  const lose = async (route) => {
    const params = new URLSearchParams(route.request().postData());
    if (params.get("Action") !== action || params.has("refuseLoss")) return route.fallback();
    await route.fetch();
    await meanwhile();
    return route.abort("connectionreset");
  };
  await tab.page.route("**/v2/index.php", lose);
  await tab.button(label, tab.dialog).click();
  await tab.shows(alertOf(tab), "may or may not");
  await tab.page.unroute("**/v2/index.php", lose);
}

/** Presses "Save anyway", and waits until the dialog asks again. */
async function isAskedAgain(tab, ...texts) {
  await tab.button("Save anyway", tab.dialog).click();
  await tab.shows(alertOf(tab), "growing", ...texts);
}

export const fullRunOnly = {
  async "a second press after a lost answer stores nothing twice"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell(`
      cmq topic create news; cmq subscribe news all; cmq queue create failed
      cmq queue create jobs --dead-letter failed --max-receives 1`);
    const tab = await test.console(broker);
    await open(tab, "/queues/orders", "Send message", { Body: "one" });
    await loseAnswer(tab, "Send", "SendMessage");
    await tab.fill({ Body: "two" });
    await loseAnswer(tab, "Send", "SendMessage");
    await tab.fill({ Body: "one" });
    assert.match(await confirm(tab, "Send"), /already sent/);
    assert.equal(await bodiesIn(broker, "orders"), "one\ntwo");

    test.step("another dialog sends another message, unless the user gives the id");
    for (const [id, notice] of [
      ["", /^Sent/],
      ["mine", /^Sent/],
      ["mine", /already sent/],
    ]) {
      await open(tab, "/queues/orders", "Send message", { Body: "one", "Deduplication id": id });
      assert.match(await confirm(tab, "Send"), notice);
    }
    assert.equal(await bodiesIn(broker, "orders"), "one\ntwo\none\none");

    test.step("publish");
    await open(tab, "/topics/news", /^Publish/, { Body: "extra" });
    await loseAnswer(tab, "Publish", "PublishMessage");
    assert.match(await confirm(tab, "Publish"), /already sent/);
    assert.equal(await bodiesIn(broker, "news.all"), "extra");

    test.step("send as a new message, where the checkbox is no part of the message");
    await open(tab, "/queues/news.all", "extra");
    await tab.button("Edit message").click();
    const deletes = "Then delete the original";
    await tab.fill({ Action: "Send as a new message", Name: "jobs", [deletes]: false });
    await loseAnswer(tab, "Send", "SendMessage");
    await tab.fill({ [deletes]: true });
    assert.match(await confirm(tab, "Send"), /already sent.*is deleted/);
    assert.equal(await bodiesIn(broker, "jobs"), "extra");

    test.step("save and redrive");
    await broker.shell(failMessages("jobs", 1));
    await open(tab, "/queues/failed", "extra");
    await tab.button("Edit message").click();
    await tab.fill({ Action: "Save and redrive", Body: "mended" });
    await loseAnswer(tab, "Save and redrive", "RedriveMessagesById");
    assert.match(await confirm(tab, "Save and redrive"), /already left failed/);
    assert.equal(await bodiesIn(broker, "jobs"), "mended");

    test.step("after the send, the dialog keeps what it sent, and repeats only the deletion");
    await open(tab, "/queues/jobs", "mended");
    await tab.button("Edit message").click();
    await tab.fill({ Action: "Send as a new message", Name: "failed", Body: "copy" });
    await tab.page.route("**/v2/index.php", async (route) => {
      const isSend = route.request().postData().includes("Action=SendMessage");
      if (isSend) await tab.fill({ Body: "late" });
      return route.fallback();
    });
    await loseAnswer(tab, "Send", "DeleteMessagesById");
    assert.equal(await tab.dialog.locator(".field :enabled").count(), 0);
    assert.equal(await tab.dialog.getByLabel("Body", { exact: true }).inputValue(), "copy");
    assert.match(await tab.dialog.getByRole("group").innerText(), /^cmq delete jobs [^&|]*$/);
    assert.match(await confirm(tab, "Send"), /^Sent.*already left/);
    assert.equal(await bodiesIn(broker, "failed"), "copy");
  },

  async "a loss that has grown is shown once more, and Edit says what else it does"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq topic create news; cmq subscribe news all --rewind 1d; seq 2 | cmq publish news --lines
      cmq queue create orders --rewind 1d; seq 5 | cmq send orders --lines
      cmq receive orders --count 2; cmq clock advance 3h; cmq queue create failed`);
    const tab = await test.console(broker);
    const publish = (count) => broker.shell(`seq ${count} | cmq publish news --lines`);
    const limit = async () => {
      const target = { topicName: "news", subscriptionName: "all" };
      const found = await tab.call(broker.key, { Action: "GetSubscriptionAttributes", ...target });
      return found.maxMsgHeapNum;
    };
    await open(tab, "/queues/news.all", "Edit", { Retention: "5h" });
    await tab.shows(tab.dialog, "rewind period to 5h");
    await tab.fill({ Retention: "forever", "Maximum messages": "2" });
    await tab.button("Save", tab.dialog).click();
    await tab.shows(alertOf(tab), "drop 1 message");
    await publish(200);
    await isAskedAgain(tab, "drop 201 messages");
    assert.equal(await limit(), 0);
    await publish(1);
    await confirm(tab, "Save anyway");
    assert.equal(await limit(), 2);

    test.step("the notes follow the values");
    const [shortens, fromNow] = [/rewind period to 2h/, /counts from now/];
    const notes = async () => {
      const text = await tab.dialog.innerText();
      return [shortens.test(text), fromNow.test(text)];
    };
    const age = { "Maximum age": "1h", "Dead-letter queue": "failed" };
    await open(tab, "/queues/orders", "Edit");
    for (const [values, wanted] of [
      [{ Retention: "2d" }, [false, false]],
      [{ Retention: "soon" }, [false, false]],
      [{ Retention: "2h", ...age }, [true, true]],
      [{ "Rewind period": "2h", "Maximum age": "", "Dead-letter queue": "" }, [false, false]],
      [{ "Rewind period": "1d" }, [true, false]],
    ]) {
      await tab.fill(values);
      assert.deepEqual(await notes(), wanted);
    }

    test.step("history counts, and each kind of loss is compared by itself");
    await tab.button("Save", tab.dialog).click();
    await tab.shows(alertOf(tab), "drop 3 messages and 2 rewindable");
    await broker.cmq("receive", "orders");
    await isAskedAgain(tab, "drop 2 messages and 3 rewindable");
    await tab.checkAccessibility();
    await tab.button("Cancel", tab.dialog).click();

    test.step("a loss that has shrunk is not asked about again");
    await broker.shell("cmq queue set orders --rewind 0s --yes");
    await tab.shows(tab.card("Settings"), /Rewind period 0s/i);
    await open(tab, "/queues/orders", "Edit", { Retention: "2h" });
    await tab.button("Save", tab.dialog).click();
    await tab.shows(alertOf(tab), "drop 2 messages");
    await broker.cmq("receive", "orders");
    await confirm(tab, "Save anyway");

    test.step("a maximum age that was there before does not start again");
    await broker.shell("cmq queue set orders --dead-letter failed --max-age 1h");
    await tab.shows(tab.card("Settings"), /Maximum age 1h/i);
    await open(tab, "/queues/orders", "Edit", { "Maximum age": "30m" });
    assert.deepEqual(await notes(), [false, false]);
  },

  async "the leader is lost in the middle of a Send, a Save and a Redrive"(test) {
    const [first, second] = await growCluster(test, [], 3);
    await first.shell(`
      cmq queue create failed; cmq queue create orders --dead-letter failed --max-receives 1
      cmq topic create news; cmq subscribe news all; seq 3 | cmq publish news --lines`);
    const tab = await test.console(first);
    const leader = async (node) =>
      (await node.json("cluster", "status")).nodes.find(({ role }) => role === "leader")?.number;

    /** The leader dies between a change and its answer, so the next leader gets the repeat. */
    async function loseLeader(label, action) {
      test.step(action);
      await eventually(async () => {
        if ((await leader(first)) !== 1) await first.cmq("cluster", "transfer", "1");
        assert.equal(await leader(first), 1);
      });
      await loseAnswer(tab, label, action, () => first.kill());
      await eventually(async () => assert.ok((await leader(second)) > 1));
      await first.start();
      await eventually(() => first.cmq("queue", "list"));
    }

    await open(tab, "/queues/orders", "Send message", { Body: "once" });
    await loseLeader("Send", "SendMessage");
    assert.match(await confirm(tab, "Send"), /already sent/);
    assert.equal(await bodiesIn(first, "orders"), "once");

    await open(tab, "/queues/news.all", "Edit", { "Maximum messages": "3" });
    await tab.button("Save", tab.dialog).click();
    await tab.shows(alertOf(tab), "drop 1 message");
    await loseLeader("Save anyway", "SetSubscriptionAttributes");
    await confirm(tab, "Save");
    await first.cmq("publish", "news", "4");
    assert.equal(await bodiesIn(first, "news.all"), "2\n3\n4");

    await first.shell(`cmq send orders more; ${failMessages("orders", 2)}`);
    await open(tab, "/queues/failed", "Redrive all");
    await loseLeader("Redrive", "MoveMessages");
    assert.match(await confirm(tab, "Redrive"), /Moved 0 /);
    assert.equal(await bodiesIn(first, "orders"), "once\nmore");
    assert.equal(await bodiesIn(first, "failed"), "");
  },

  async "a send and a save are one change over HTTPS behind nginx"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell(`
      cmq queue set orders --rewind 1h; seq 2 | cmq send orders --lines; cmq receive orders`);
    const { hash } = new URL(await broker.consoleAddress());
    const profile = await test.profile({ ignoreHTTPSErrors: true });
    const visit = async (origin) => {
      // Under this name, only HTTPS gives the page the cryptography that it needs.
      const address = `${origin.replace("127.0.0.1", "broker.internal")}/cmq/console/${hash}`;
      const tab = await test.tab(address, profile);
      await tab.loaded();

      test.step("nginx answers with 502 for a message that the broker has stored");
      await open(tab, "/queues/orders", "Send message", { Body: "once" });
      await broker.cmq("chaos", "--lose-next", "1", "--action", "SendMessage");
      await tab.button("Send", tab.dialog).click();
      await tab.shows(alertOf(tab), "may or may not");
      assert.match(tab.problems.shift(), /502/);
      assert.match(await confirm(tab, "Send"), /already sent/);
      assert.equal(await bodiesIn(broker, "orders"), "2\nonce");

      test.step("history is counted through the proxy");
      await open(tab, "/queues/orders", "Edit", { "Rewind period": "0s" });
      await tab.button("Save", tab.dialog).click();
      await tab.shows(alertOf(tab), "drop 1 rewindable");
      await broker.cmq("receive", "orders");
      await isAskedAgain(tab, "drop 2 rewindable");
      await confirm(tab, "Save anyway");
      await tab.shows(tab.card("Settings"), /Rewind period 0s/i);
      await tab.page.close();
    };
    const upstreams = { "/cmq/": `${broker.ports.endpoint}/` };
    await withNginx(broker.home, upstreams, visit, `${broker.data}/identity`);
  },
};
