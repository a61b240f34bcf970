// A shop that takes orders. It finds its broker by the variables that cmq sets.
import { createHmac, randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import { request } from "node:https";

const { CMQ_ENDPOINT, CMQ_CA_FILE, CMQ_SECRET_ID, CMQ_SECRET_KEY } = process.env;
const address = CMQ_ENDPOINT.split(",")[0] + "/v2/index.php";
const ca = readFileSync(CMQ_CA_FILE);

/** One request to the broker, signed with our key. */
export async function call(action, fields) {
  const all = {
    ...fields, Action: action, SecretId: CMQ_SECRET_ID, SignatureMethod: "HmacSHA256",
    Timestamp: Math.floor(Date.now() / 1000), Nonce: randomInt(2 ** 31),
  };
  const text = Object.keys(all).sort().map((name) => `${name}=${all[name]}`).join("&");
  all.Signature = createHmac("sha256", CMQ_SECRET_KEY)
    .update("POST" + address.slice("https://".length) + "?" + text).digest("base64");
  const reply = await new Promise((resolve, reject) =>
    request(address, { method: "POST", ca }, resolve).on("error", reject)
      .end(new URLSearchParams(all).toString()));
  const answer = JSON.parse(Buffer.concat(await reply.toArray()));
  if (answer.code !== 0) throw Object.assign(new Error(answer.message), { code: answer.code });
  return answer;
}

export const place = (customer, price) =>
  call("SendMessage", { queueName: "orders", msgBody: JSON.stringify({ customer, price }) });

/** The next order. */
export async function ship() {
  const message = await call("ReceiveMessage", { queueName: "orders", pollingWaitSeconds: 5 });
  await call("DeleteMessage", { queueName: "orders", receiptHandle: message.receiptHandle });
  return JSON.parse(message.msgBody);
}
