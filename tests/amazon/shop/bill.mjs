// The shop with sqs-consumer. Bob's card is declined once. BUG plants one of the bugs that test_shops.py lists.

import { setTimeout as sleep } from "node:timers/promises";
import { load } from "../packages.mjs";

const { SQS } = load("@aws-sdk/client-sqs");
const { Consumer } = load("sqs-consumer");

const bug = process.env.BUG;
const sqs = new SQS({ endpoint: process.env.AWS_ENDPOINT_URL_SQS });
const urlOf = async (QueueName) => (await sqs.getQueueUrl({ QueueName })).QueueUrl;
const held = [];

async function send(queue, ...bodies) {
    for (const MessageBody of bodies) await sqs.sendMessage({ QueueUrl: await urlOf(queue), MessageBody });
}

async function record(number) {
    const steps = bug === "swaps-steps" && number === 2 ? [2, 1] : [1, 2];
    let Entries = steps.map((step) => ({ Id: `${step}`, MessageBody: JSON.stringify({ number, step }) }));
    while (Entries.length > 0) {
        const { Failed = [] } = await sqs.sendMessageBatch({ QueueUrl: await urlOf("history"), Entries });
        if (bug === "ignores-failed") return;
        Entries = Entries.filter((entry) => Failed.some(({ Id }) => Id === entry.Id));
    }
}

function invoiceFor(order) {
    const has = (name) => order.customer === "bob" && bug === name;
    const items = [{ qty: 3, price: 5 }, { qty: has("negative-quantity") ? -2 : 2, price: 4 }];
    const total = items.reduce((sum, { qty, price }) => sum + qty * price, has("wrong-total") ? 1 : 0);
    return JSON.stringify({ ...order, currency: has("no-currency") ? undefined : "EUR", items, total });
}

async function bill(customer, invoice) {
    if (customer === "bob" && bug.startsWith("drops")) return;
    if (customer === "bob" && bug === "reorders") held.push(invoice);
    else if (customer === "eve" && bug.endsWith("doubles")) await send("invoices", invoice, invoice);
    else if (customer === "eve" && bug === "wrong-queue") await send("refunds", invoice);
    else await send("invoices", invoice, ...held);
}

async function handleMessage(message) {
    const { customer, number } = JSON.parse(message.Body);
    const isFirst = message.Attributes.ApproximateReceiveCount === "1";
    if ((customer === "bob" && isFirst) || bug === "starts-late-and-fails") throw new Error(`cannot charge ${customer}`);
    await record(number);
    await bill(customer, invoiceFor({ customer, number }));
    if (customer === "eve" && isFirst && bug === "crashes-before-deleting") process.kill(process.pid, "SIGKILL");
    return message;
}

await sleep({ "never-starts": 3_600_000, "starts-late-and-fails": 3_000 }[bug] ?? 0);
const consumer = Consumer.create({
    queueUrl: await urlOf("orders.fifo"),
    messageSystemAttributeNames: ["All"],
    shouldDeleteMessages: bug !== "never-deletes",
    suppressFifoWarning: true,
    handleMessage,
});
for (const event of ["error", "processing_error"]) consumer.on(event, (error) => console.error(error.message));
consumer.on("message_processed", (message) => {
    if (bug !== "dies" || JSON.parse(message.Body).customer !== "eve") return;
    console.error("out of memory");
    process.exit(3);
});
consumer.start();
