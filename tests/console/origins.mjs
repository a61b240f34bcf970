// A page of another origin, in the same browser as a console that is signed in. The broker runs
// with --dev, where programs may use SQS and SNS without a key.

import assert from "node:assert/strict";
import { options } from "./options.mjs";

/** Runs in the other page, and returns whatever it could read. */
async function tryRequests({ origin, calls }) {
  const read = [];
  const attempt = (path, settings) =>
    fetch(origin + path, settings)
      .then((answer) => answer.text())
      .then(
        (text) => read.push(text),
        () => {}, // The browser has refused.
      );
  const headers = {
    "X-Amz-Target": "AmazonSQS.CreateQueue",
    "Content-Type": "application/x-amz-json-1.0",
  };
  await attempt("/", { method: "POST", headers, body: '{"QueueName":"foreign"}' });
  await attempt("/metrics");
  for (const [path, params] of calls) {
    const body = new URLSearchParams(params);
    await attempt(path, { method: "POST", body });
    await attempt(path, {
      method: "POST",
      body,
      mode: "no-cors",
      credentials: "include",
      referrerPolicy: "no-referrer",
    });
    const image = Object.assign(new Image(), {
      referrerPolicy: "no-referrer",
      src: `${origin}${path}?${body}`,
    });
    await new Promise((resolve) => (image.onload = image.onerror = resolve));
    const frame = document.body.appendChild(
      Object.assign(document.createElement("iframe"), { name: `frame-${window.length}` }),
    );
    const form = Object.assign(document.createElement("form"), {
      method: "POST",
      action: origin + path,
      target: frame.name,
    });
    for (const [name, value] of body)
      form.append(Object.assign(document.createElement("input"), { name, value }));
    await new Promise((resolve) => {
      frame.onload = resolve;
      document.body.appendChild(form).submit();
    });
  }
  return read.join("\n");
}

/** Runs in the other page. */
function embedConsole(origin) {
  const frame = Object.assign(document.createElement("iframe"), {
    name: "console",
    src: `${origin}/console/`,
  });
  document.body.append(frame);
  return new Promise((resolve) => (frame.onload = () => resolve()));
}

async function checkWindows(page, origin) {
  await page.evaluate(embedConsole, origin);
  assert.ok(
    !page.frames().some((frame) => frame.url().startsWith(`${origin}/console/`)),
    "the console is in a frame",
  );
  const [popup] = await Promise.all([
    page.context().waitForEvent("page"),
    page.evaluate(
      (origin) => void (window.popup = open(`${origin}/console/#/queues/secrets`)),
      origin,
    ),
  ]);
  await popup.getByRole("button", { name: "Purge" }).waitFor();
  assert.equal(await popup.evaluate(() => opener), null);
  await assert.rejects(
    page.evaluate(() => window.popup.sessionStorage.length),
    /SecurityError|Blocked|null/,
  );
  await popup.close();
}

export const always = {
  async "another page can neither read nor change anything"(test) {
    const broker = await test.broker();
    await broker.apply({ queues: { secrets: { messages: ["confidential"] } } });
    const state = () =>
      broker.shell("cmq apply --export; cmq queue peek secrets -o json; cmq audit -o json");
    const tab = await test.console(broker);
    const before = await state();
    const QueueUrl = `${broker.origin}/000000000000/secrets`;
    const calls = [
      ["/", { Action: "ReceiveMessage", QueueUrl }],
      ["/", { Action: "PurgeQueue", QueueUrl }],
      ["/", { Action: "CreateTopic", Version: "2010-03-31", Name: "foreign" }],
      ["/v2/index.php", { Action: "DeleteQueue", queueName: "secrets", SecretId: broker.key.id }],
    ];
    const port = await test.server((request, response) =>
      response
        .writeHead(200, { "Content-Type": "text/html" })
        .end("<!doctype html><title>Other</title><body>"),
    );
    const page = await tab.page.context().newPage();
    // The last stands for a page whose owner has pointed its name at this machine since it was loaded.
    const rebound = `http://other.test:${broker.ports.http}`;
    const places = [
      [`http://127.0.0.1:${port}/`, broker.origin],
      [`http://other.test:${port}/`, broker.origin],
      [`${rebound}/healthz`, rebound],
    ];
    for (const [address, origin] of options.isShort ? places.slice(0, 1) : places) {
      test.step(`from ${address}`);
      await page.goto(address);
      assert.doesNotMatch(
        await page.evaluate(tryRequests, { origin, calls }),
        /confidential|secrets/,
      );
      if (address === places[0][0] && !options.isShort) await checkWindows(page, origin);
      assert.equal(await state(), before);
    }

    test.step("a program may make the same calls");
    const post = ([path, params]) =>
      fetch(broker.origin + path, { method: "POST", body: new URLSearchParams(params) });
    assert.match(await (await post(calls[0])).text(), /confidential/);
    for (const call of calls.slice(1, 3)) assert.equal((await post(call)).status, 200);
  },
};
