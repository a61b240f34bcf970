// The worker library sqs-consumer, unchanged, against the broker. CMQ_BINARY is the path of `cmq`.
//
//     cmq with -- node tests/amazon/worker.mjs

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { load } from "./packages.mjs";

const { SQS } = load("@aws-sdk/client-sqs");
const { Consumer } = load("sqs-consumer");

const sqs = new SQS({ maxAttempts: 1 });
const numbers = (count) => Array.from({ length: count }, (_, n) => n);
const advance = (seconds) => execFileSync(process.env.CMQ_BINARY, ["clock", "advance", `${seconds}s`]);

async function createQueue(QueueName, Attributes = {}) {
    return (await sqs.createQueue({ QueueName, Attributes })).QueueUrl;
}

async function attributesOf(QueueUrl) {
    return (await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["All"] })).Attributes;
}

async function sendNumbers(QueueUrl, count, more = () => ({})) {
    const entries = numbers(count).map((n) => ({ Id: `${n}`, MessageBody: `${n}`, ...more(n) }));
    while (entries.length > 0) await sqs.sendMessageBatch({ QueueUrl, Entries: entries.splice(0, 10) });
}

async function checkEmpty(url) {
    const attributes = await attributesOf(url);
    assert.equal(attributes.ApproximateNumberOfMessages, "0");
    assert.equal(attributes.ApproximateNumberOfMessagesNotVisible, "0");
}

// Runs a consumer for each of `settings` until they have deleted `count` messages together.
async function consume(count, ...settings) {
    const consumers = settings.map((each) => Consumer.create(each));
    try {
        await new Promise((resolve, reject) => {
            for (const consumer of consumers) {
                consumer.on("error", reject);
                consumer.on("message_processed", () => --count === 0 && resolve());
                consumer.start();
            }
        });
    } finally {
        for (const consumer of consumers) consumer.stop({ abort: true });
    }
}

const cases = {
    async "batches are handled and deleted"() {
        const queueUrl = await createQueue("batches");
        await sendNumbers(queueUrl, 25);
        const batches = [];
        const handleMessageBatch = async (messages) => {
            batches.push(messages.map((message) => Number(message.Body)));
            return messages;
        };
        await consume(25, { queueUrl, batchSize: 10, handleMessageBatch });
        assert.deepEqual(batches.map((batch) => batch.length), [10, 10, 5]);
        assert.deepEqual(batches.flat().sort((a, b) => a - b), numbers(25));
        await checkEmpty(queueUrl);
    },

    async "a message whose handler keeps failing becomes a dead letter"() {
        const deadUrl = await createQueue("dead");
        const policy = { deadLetterTargetArn: (await attributesOf(deadUrl)).QueueArn, maxReceiveCount: 3 };
        const queueUrl = await createQueue("failing", { RedrivePolicy: JSON.stringify(policy) });
        await sqs.sendMessage({ QueueUrl: queueUrl, MessageBody: "poison" });
        const attempts = [];
        const letters = [];
        const fail = async (message) => {
            attempts.push(message.Attributes.ApproximateReceiveCount);
            throw new Error("cannot handle it");
        };
        const keep = async (message) => {
            letters.push(message.Body);
            return message;
        };
        await consume(
            1,
            { queueUrl, messageSystemAttributeNames: ["All"], terminateVisibilityTimeout: true, handleMessage: fail },
            { queueUrl: deadUrl, handleMessage: keep },
        );
        assert.deepEqual({ attempts, letters }, { attempts: ["1", "2", "3"], letters: ["poison"] });
        await checkEmpty(queueUrl);
    },

    async "heartbeats keep a message hidden for longer than its visibility timeout"() {
        const queueUrl = await createQueue("slow");
        await sqs.sendMessage({ QueueUrl: queueUrl, MessageBody: "slow" });

        // The library has no event for a heartbeat, so its client reports when one begins, with a promise of its end.
        const calls = new EventEmitter();
        const watched = new SQS({ maxAttempts: 1 });
        watched.middlewareStack.add((next, { commandName }) => (request) => {
            const response = next(request);
            calls.emit(commandName, response);
            return response;
        });
        const seenByOthers = [];
        const handleMessage = async (message) => {
            for (const _ of numbers(3)) {
                advance(40);
                await Promise.allSettled(await once(calls, "ChangeMessageVisibilityCommand"));
                seenByOthers.push(...((await sqs.receiveMessage({ QueueUrl: queueUrl })).Messages ?? []));
            }
            return message;
        };
        await consume(1, { queueUrl, sqs: watched, visibilityTimeout: 60, heartbeatInterval: 0.3, handleMessage });
        assert.deepEqual(seenByOthers, []);
        await checkEmpty(queueUrl);
    },

    async "three workers keep the order of each group, even when a handler fails"() {
        const queueUrl = await createQueue("ordered.fifo", { FifoQueue: "true", ContentBasedDeduplication: "true" });
        await sendNumbers(queueUrl, 30, (n) => ({ MessageGroupId: `${n % 3}` }));
        const handled = [];
        const failingOnce = new Set([4, 17]);
        const handleMessage = async (message) => {
            if (failingOnce.delete(Number(message.Body))) throw new Error("not this time");
            handled.push(Number(message.Body));
            return message;
        };
        const worker = { queueUrl, terminateVisibilityTimeout: true, suppressFifoWarning: true, handleMessage };
        await consume(30, worker, worker, worker);
        for (const group of numbers(3)) {
            const inGroup = (n) => n % 3 === group;
            assert.deepEqual(handled.filter(inGroup), numbers(30).filter(inGroup));
        }
        await checkEmpty(queueUrl);
    },
};

let failed = 0;
for (const [title, run] of Object.entries(cases)) {
    try {
        await run();
    } catch (error) {
        console.log(`FAIL  ${title}\n${error.stack}`);
        failed += 1;
    }
}
console.log(`worker: ${Object.keys(cases).length - failed} passed, ${failed} failed`);
process.exit(failed ? 1 : 0);
