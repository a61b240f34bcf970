// What the console states about a broker is so, and stays current.

import assert from "node:assert/strict";
import { eventually } from "./waiting.mjs";

async function submit(tab, press, confirm, values) {
  await tab.button(press).click();
  await tab.fill(values);
  await tab.button(confirm, tab.dialog).click();
}

const long = "x".repeat(300);
const schedule = { Name: "a", Queue: "orders", Body: "x" };
/** The page, two buttons and valid values; then each field, a bad value, and a part of its range. */
const refusals = [
  [
    ["/queues/orders", "Send message", "Send", { Body: "x" }],
    ["Attributes", `${long}=1`, "256"],
    ["Group", long, "128"],
  ],
  [
    ["/queues/orders", "Edit", "Save", {}],
    ["Visibility timeout", "13h", "12h"],
    ["Retry delay", "1s..400d", "12h"],
    ["Maximum rate", "1000001/s", "1000000/s"],
  ],
  [
    ["/topics/events", "Subscribe", "Subscribe", { Name: "a" }],
    ["Tags", long, "16"],
  ],
  [
    ["/topics/routed", "Subscribe", "Subscribe", { Name: "a" }],
    ["Binding keys", long, "64"],
  ],
  [
    ["/topics/routed", /^Publish/, "Publish", { Body: "x" }],
    ["Routing key", long, "64"],
  ],
  [
    ["/schedules", "Add schedule", "Add", schedule],
    ["When", "0s", "1s to 365d"],
  ],
];

export const fullRunOnly = {
  async "a repaired webhook is not failing, and a red row is not called calm"(test) {
    const broker = await test.broker();
    const port = await test.server(({ url }, response) =>
      response.writeHead(url === "/new" ? 200 : 500).end(),
    );
    await broker.shell(`cmq topic create events
      cmq subscribe events mail --to http://127.0.0.1:${port}/old; cmq publish events one`);
    const tab = await test.console(broker);
    await tab.shows(tab.card("Subscriptions"), /\b500\b/);
    await tab.page.route("**/v2/index.php", (route) =>
      /Action=Diagnose/.test(route.request().postData())
        ? route.fulfill({ json: { code: 0, findingList: [], unchecked: [] } })
        : route.fallback(),
    );
    await tab.shows(tab.main, "A delivery failed");
    await broker.shell(`cmq queue purge events.mail --yes
      cmq subscription set events.mail --to http://127.0.0.1:${port}/new
      cmq subscription test events.mail`);
    await tab.shows(tab.main, "Nothing needs attention");
    const viewer = await test.console(broker, await broker.createKey("v", "--allow", "inspect:*"));
    await viewer.shows(viewer.main, "that this key can see");
  },

  async "failed jobs mark a cut input, and show the latest reason"(test) {
    const broker = await test.broker();
    const fail = (status) =>
      broker.shell(`cmq receive jobs --count 1 -- sh -c 'exit ${status}' || true`);
    await broker.shell(`cmq queue create dead
      cmq queue create jobs --results on --max-receives 1 --dead-letter dead
      cmq send jobs ${"x".repeat(60)} --ticket night --detach`);
    await fail(41);
    const tab = await test.console(broker);
    await tab.go("/queues/jobs?ticket=night");
    await tab.showsRow("Failed jobs", { Input: `${"x".repeat(48)}…`, Reason: /41/ });
    let resolve;
    const hasFailedAgain = new Promise((given) => (resolve = given));
    await tab.page.route("**/v2/index.php", (route) => hasFailedAgain.then(() => route.fallback()));
    await broker.shell("cmq results jobs night --retry --detach");
    await fail(42);
    resolve();
    await tab.showsRow("Failed jobs", { Reason: /42/ });
  },

  async "the filter takes whole ids, and Newest skips deleted messages"(test) {
    const broker = await test.broker("--queue", "orders");
    const ids = (await broker.shell("seq -f 'm%g' 300 | cmq send orders --lines")).split("\n");
    await broker.cmq("delete", "orders", ...ids.slice(240).flatMap((id) => ["--id", id]));
    const tab = await test.console(broker);
    await tab.go("/queues/orders");
    await tab.link("Newest", tab.card("Messages")).click();
    await tab.showsColumn("Messages", "Id", ids.slice(190, 240));
    await tab.go(`/queues/orders?filter=${ids[0].slice(0, 4)}`);
    await tab.shows(tab.card("Messages"), "Found 0 in 240");
    await tab.go(`/queues/orders?filter=${ids[7]}`);
    await tab.showsColumn("Messages", "Id", [ids[7]]);
    await tab.field("Filter messages").fill("/total>100");
    await tab.shows(tab.card("Messages"), "not a condition");
  },

  async "dialogs shorten the rewind period, and show types and choices"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create orders --rewind 1h; cmq send orders one --attribute n:Number=1`);
    const tab = await test.console(broker);
    const alert = tab.dialog.getByRole("alert");
    await tab.go("/queues/orders");
    await submit(tab, "Edit", "Save", { Retention: "10m" });
    await tab.notice();
    const queue = await tab.call(broker.key, { Action: "GetQueueAttributes", queueName: "orders" });
    assert.equal(queue.rewindSeconds, 600);

    await tab.page.setViewportSize({ width: 800, height: 560 });
    await tab.button("one").click();
    await tab.button("Edit message").click();
    await tab.fill({ Action: "Send as a new message" });
    assert.equal(await tab.field("Attributes", tab.dialog).inputValue(), "n:Number=1");
    await tab.fill({ Attributes: "n=many\nAWS.Type.n=Number" });
    await tab.button("Send", tab.dialog).click();
    await tab.shows(alert, "must be a number");
    const isInSight = (box) => {
      const { x, y } = box.getBoundingClientRect();
      return document.elementFromPoint(x + 5, y + 5) === box;
    };
    assert.ok(await tab.field("Then delete the original", tab.dialog).evaluate(isInSight));
  },

  async "an error names the field as the dialog does, and its range"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell("cmq topic create events; cmq topic create routed --by-routing-key");
    const tab = await test.console(broker);
    const alert = tab.dialog.getByRole("alert");
    for (const [[path, press, confirm, valid], ...fields] of refusals) {
      await tab.go(path);
      for (const [label, value, range] of fields) {
        await submit(tab, press, confirm, { ...valid, [label]: value });
        await tab.shows(alert, `“${label}”`, range);
        assert.doesNotMatch(await alert.innerText(), /[a-z][A-Z]/);
        await tab.button("Cancel", tab.dialog).click();
      }
    }
  },

  async "the tile of a named node has the numbers that findings use"(test) {
    const broker = await test.broker();
    await broker.kill();
    await broker.shell("cmq init own");
    await broker.start({ CMQ_NODE_NAME: "alpha" }, ["--config", "own/cmq.yaml"]);
    const profile = await test.profile({ ignoreHTTPSErrors: true });
    const tab = await test.tab(await broker.consoleAddress(), profile);
    await tab.loaded();
    await tab.go("/cluster");
    await tab.shows(tab.card("Nodes"), "Node 1 (alpha)", /Disk reserve \d/);
  },

  async "pauses and the names of keys are shown"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell(`cmq topic create events; cmq subscribe events all --to queue:orders
      cmq queue pause orders; cmq queue pause events.all`);
    const key = await broker.createKey("--name", "deploy", "--allow", "manage:*");
    const tab = await test.console(broker);
    await tab.call(key, { Action: "CreateQueue", queueName: "made" });
    await tab.showsRow("Queues", { Queue: "made", "Consumers (last 5 min)": /./ });
    await tab.go("/flow");
    for (const name of ["all", "orders"])
      await eventually(async () =>
        assert.match(await tab.field("Flow diagram").textContent(), RegExp(`${name}, paused`)),
      );
    await tab.go("/access/audit?key=deploy");
    await tab.showsColumn("Audit log", "Action", ["CreateQueue"]);
    await tab.showsRow("Audit log", { By: /^deploy/ });
  },
};
