// Sends, receives and deletes a message without an SDK, using the current context and the queue "orders".
const { createHmac } = require("node:crypto"), { request } = require("node:https");
const { execFileSync } = require("node:child_process"), { readFileSync } = require("node:fs");

const broker = JSON.parse(execFileSync("cmq", ["context", "show", "--reveal", "-o", "json"]));
const address = broker.endpoint.split(",")[0] + "/v2/index.php", ca = readFileSync(broker.ca_file);

function call(action, fields) {
  fields = { ...fields, Action: action, SecretId: broker.secret_id, SignatureMethod: "HmacSHA256",
             Timestamp: Math.floor(Date.now() / 1000), Nonce: Math.floor(Math.random() * 1e9) };
  const text = Object.keys(fields).sort().map((key) => `${key}=${fields[key]}`).join("&");
  fields.Signature = createHmac("sha256", broker.secret_key)
    .update("POST" + address.slice("https://".length) + "?" + text).digest("base64");
  return new Promise((resolve, reject) => request(address, { method: "POST", ca }, async (answer) =>
    resolve(JSON.parse(Buffer.concat(await answer.toArray())))).on("error", reject)
    .end(new URLSearchParams(fields).toString()));
}

(async () => {
  await call("SendMessage", { queueName: "orders", msgBody: "hello from Node.js" });
  const message = await call("ReceiveMessage", { queueName: "orders", pollingWaitSeconds: 5 });
  console.log(message.msgBody);
  await call("DeleteMessage", { queueName: "orders", receiptHandle: message.receiptHandle });
})();
