// Errors that name the field and what to do, and dialogs that offer what can be done.

import assert from "node:assert/strict";
import { failMessages } from "./broker.mjs";
import { wide } from "./tab.mjs";
import { eventually } from "./waiting.mjs";

/** Fills in the open dialog and confirms it. Its error must have `parts`, and no name of the API. */
async function refuses(tab, confirm, values, ...parts) {
  await tab.fill(values);
  await tab.button(confirm, tab.dialog).click();
  const alert = tab.dialog.getByRole("alert");
  await tab.shows(alert, ...parts);
  assert.doesNotMatch(await alert.innerText(), /[a-z][A-Z]|[Ee]ndpoint/);
}

async function accepts(tab, confirm, values = {}) {
  await tab.fill(values);
  await tab.button(confirm, tab.dialog).click();
  return tab.notice();
}

async function open(tab, path, button) {
  await tab.go(path);
  await tab.button(button).click();
}

const cancel = (tab) => tab.button("Cancel", tab.dialog).click();

/** Starts a webhook. `headersOf(topic)` publishes, and returns the headers of that push. */
async function webhook(test, broker) {
  const seen = [];
  const port = await test.server((request, response) => {
    seen.push(request.headers);
    response.end();
  });
  async function headersOf(topic) {
    const id = await broker.cmq("publish", topic, "x");
    const isIt = (headers) => headers["x-cmq-message-id"] === id;
    return eventually(() => seen.find(isIt) ?? assert.fail("nothing was pushed"));
  }
  return { url: `http://127.0.0.1:${port}/`, headersOf };
}

export const fullRunOnly = {
  async "a bad name, target or schedule is refused with its field and an example"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell("cmq topic create events; cmq subscribe events all --to queue:orders");
    const tab = await test.console(broker);
    await open(tab, "/", "Create queue");
    await refuses(tab, "Create", { Name: "  " }, /^Name:/);
    await cancel(tab);

    for (const [path, press, confirm, values] of [
      ["/topics/events", "Subscribe", "Subscribe", { Name: "a" }],
      ["/queues/events.all", "Edit", "Save", {}],
    ])
      for (const to of ["http://", "http://127.0.0.1:99999/"]) {
        await open(tab, path, press);
        const bad = { ...values, "Deliver to": to };
        await refuses(tab, confirm, bad, "“Deliver to”", "https://HOST/PATH", "65535");
        await cancel(tab);
      }

    await open(tab, "/schedules", "Add schedule");
    await tab.fill({ Name: "the-nightly-report", Queue: "orders", Body: "report ".repeat(40) });
    await refuses(tab, "Add", { When: "5 minutes" }, /^When:/, "5m", "0 3 * * *");
    await refuses(tab, "Add", { When: "5m", "Time zone": "Asia/Tokyo" }, /^Time zone:/, "empty");

    test.step("a long cron expression leaves Remove in view");
    const minutes = Array.from({ length: 30 }, (_, at) => 2 * at).join(",");
    await accepts(tab, "Add", { When: `${minutes} 1,3,5,7,9 * * MON-FRI` });
    const { x, width } = await tab.button("Remove").boundingBox();
    assert.ok(x + width <= wide.width, `Remove ends at ${x + width}`);
    const table = tab.page.getByRole("group", { name: "Schedules table" });
    assert.equal(await table.evaluate((box) => box.scrollWidth - box.clientWidth), 0);
  },

  async "a webhook gets JSON, and takes its secrets to another server only if given again"(test) {
    const broker = await test.broker();
    const [first, second] = [await webhook(test, broker), await webhook(test, broker)];
    await broker.shell(`for topic in made turned moved; do cmq topic create $topic; done
      cmq subscribe turned hook; echo 'X-Key: old' > headers; echo old:old > login
      cmq subscribe moved hook --to ${first.url} --header-file headers --basic-auth-file login`);
    const tab = await test.console(broker);
    await open(tab, "/topics/made", "Subscribe");
    await accepts(tab, "Subscribe", { Name: "hook", "Deliver to": first.url });
    await open(tab, "/queues/turned.hook", "Edit");
    await accepts(tab, "Save", { "Deliver to": first.url });
    for (const topic of ["made", "turned"])
      assert.equal((await first.headersOf(topic))["content-type"], "application/json");

    const secretsAt = async (hook) => {
      const { authorization, "x-key": key } = await hook.headersOf("moved");
      return [key, authorization && atob(authorization.replace("Basic ", ""))];
    };
    const login = "User and password";
    await open(tab, "/queues/moved.hook", "Edit");
    await accepts(tab, "Save", { "Deliver to": `${first.url}v2` });
    assert.deepEqual(await secretsAt(first), ["old", "old:old"]);
    await tab.shows(tab.card("Delivery"), "/v2");
    await tab.button("Edit").click();
    await refuses(tab, "Save", { "Deliver to": second.url }, `“Headers” and “${login}”`);
    await refuses(tab, "Save", { Headers: "X-Key: new" }, `Enter “${login}”`);
    await refuses(tab, "Save", { [login]: "sesame" }, `“${login}”`, "10350");
    await refuses(tab, "Save", { "Remove the user and password": true }, RegExp(`^${login}:`));
    await tab.fill({ "Remove the user and password": false, [login]: "me:sesame " });
    await tab.shows(tab.field("Command", tab.dialog), "--header-file FILE --basic-auth-file FILE");
    assert.doesNotMatch(await tab.dialog.innerText(), /sesame/);
    await accepts(tab, "Save");
    assert.deepEqual(await secretsAt(second), ["new", "me:sesame "]);

    await tab.shows(tab.card("Delivery"), second.url);
    await tab.button("Edit").click();
    await tab.fill({ "Remove the headers": true, "Remove the user and password": true });
    await tab.shows(tab.field("Command", tab.dialog), "--header-file '' --basic-auth-file ''");
    await accepts(tab, "Save", { "Deliver to": first.url });
    assert.deepEqual(await secretsAt(first), [undefined, undefined]);
  },

  async "a redrive names a deleted source, and findings use no names of the API"(test) {
    const broker = await test.broker();
    await broker.shell(`cmq queue create dead; cmq topic create events; cmq subscribe events all
      for queue in orders other; do cmq queue create $queue --dead-letter dead --max-receives 1; done
      cmq send orders one
      ${failMessages("orders", 1)}; cmq queue delete orders --yes`);
    const tab = await test.console(broker);
    const advice = ["1 stayed", "(orders)", "cmq queue drain dead QUEUE"];
    await open(tab, "/queues/dead", "Redrive all");
    await refuses(tab, "Redrive", {}, ...advice);
    await cancel(tab);
    await tab.button("one").last().click();
    await tab.button("Edit message").click();
    await refuses(tab, "Save and redrive", { Action: "Save and redrive", Body: "two" }, ...advice);
    await cancel(tab);
    await tab.card("Messages").getByRole("checkbox").last().check();
    await tab.button("Redrive selected").click();
    await refuses(tab, "Redrive", {}, ...advice);
    await broker.cmq("queue", "create", "orders");
    assert.match(await accepts(tab, "Redrive"), /Moved 1 message/);

    const send = { Action: "SendMessage", queueName: "orders", msgBody: "a", dedupId: "same" };
    const publish = { Action: "PublishMessage", topicName: "events", msgBody: "a" };
    for (const [call, number] of [
      [send, undefined],
      [{ ...send, msgBody: "b" }, 11050],
      [{ ...send, dedupId: "x".repeat(300) }, 10350],
      [{ ...publish, msgTag: ["x".repeat(300)] }, 10350],
    ])
      assert.equal((await tab.call(broker.key, call)).number, number);
    await tab.go("/?attention=all");
    const findings = tab.main.locator("ul.findings");
    await tab.shows(findings, "11050", /deduplication id[^(]*\(10350/, /tags[^(]*\(10350/);
    assert.doesNotMatch(await findings.innerText(), /msgTag|dedupId/);
  },

  async "a subscription offers only the fields and buttons that can work"(test) {
    const broker = await test.broker("--queue", "mine", "--queue", "theirs");
    await broker.shell(`cmq topic create events; cmq subscribe events pull
      cmq subscribe events mine --to queue:mine; cmq subscribe events theirs --to queue:theirs
      cmq subscribe events dead --dead-letter theirs --max-receives 1
      cmq subscribe events hook --to http://127.0.0.1:${await test.server(() => {})}/`);
    const tab = await test.console(broker);
    for (const [name, count] of Object.entries({ mine: 0, pull: 1 })) {
      await open(tab, `/queues/events.${name}`, "Edit");
      await tab.field("Deliver to", tab.dialog).waitFor();
      for (const label of ["Dead-letter queue", "Maximum receives"])
        assert.equal(await tab.field(label, tab.dialog).count(), count);
      await cancel(tab);
    }

    const key = await broker.createKey("app", "--allow", "receive:events", "--allow", "send:mine");
    const own = await test.console(broker, key);
    for (const name of ["theirs", "dead", "hook"]) {
      await own.go(`/queues/events.${name}`);
      assert.equal(await own.button("Delete subscription").count(), 0);
      const call = { Action: "Unsubscribe", topicName: "events", subscriptionName: name };
      assert.equal((await own.call(key, call)).number, 10461);
    }
    for (const name of ["pull", "mine"]) {
      await open(own, `/queues/events.${name}`, "Delete subscription");
      await accepts(own, "Delete");
    }
    await own.showsColumn("Subscriptions", "Subscription", ["dead", "hook", "theirs"]);
  },
};
