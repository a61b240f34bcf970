// Derives rates from the broker's counters, and keeps the last minutes of them for the charts.

/** @import { Queue, Subscription, Topic } from "./types.js" */

/**
 * @typedef {object} Sample Counters as the broker reports them, or the rates derived from two.
 * @property {number} in
 * @property {number} out
 * @property {number} dead
 * @property {number} held Messages that are there; never a rate.
 */
/** @typedef {Sample & {time: number}} Point */
/** @typedef {{id: string, counters: Point, points: Point[]}} Series */

export const windowMs = 5 * 60_000;
const gapMinMs = 10_000;
const stepMinMs = 900; // A shorter step would turn one message into a spike.

/**
 * Returns the number of undeleted messages.
 * @param {Queue} queue
 */
export const heldBy = (queue) => queue.activeMsgNum + queue.inactiveMsgNum + queue.delayMsgNum;

/** @param {Point | undefined} a @param {Point} b */
const isLevel = (a, b) =>
  a?.in === b.in && a.out === b.out && a.dead === b.dead && a.held === b.held;

/** @param {Point[]} points @param {Point} point */
function append(points, point) {
  // A level stretch needs only its ends, which keeps 10,000 idle queues cheap.
  if (isLevel(points.at(-1), point) && isLevel(points.at(-2), point)) points.pop();
  points.push(point);
  const start = point.time - windowMs;
  while (points.length > 1 && points[1].time <= start) points.shift();
  points[0].time = Math.max(points[0].time, start);
}

export class Rates {
  /**
   * By kind and name, as in "queue orders".
   * @type {Map<string, Series>}
   */
  #series = new Map();
  /**
   * The sum over all queues.
   * @type {Point[]}
   */
  total = [];

  /**
   * What has entered a queue and is not there any more has left it.
   * @param {Queue} queue
   */
  addQueue(queue) {
    const [sent, held] = [queue.sentMsgNum ?? 0, heldBy(queue)];
    const counters = { in: sent, out: sent - held, dead: 0, held };
    this.#add(`queue ${queue.queueName}`, queue.queueId, counters);
  }

  /** @param {Topic} topic */
  addTopic(topic) {
    const counters = { in: topic.sentMsgNum ?? 0, out: 0, dead: 0, held: 0 };
    this.#add(`topic ${topic.topicName}`, topic.topicId, counters);
  }

  /** @param {Subscription} subscription */
  addSubscription(subscription) {
    const { msgCount: held, deliveredMsgNum: out, deadLetterMsgNum: dead } = subscription;
    const counters = { in: held + out + dead + subscription.droppedMsgNum, out, dead, held };
    this.#add(
      `subscription ${subscription.subscriptionName}`,
      subscription.subscriptionId,
      counters,
    );
  }

  /**
   * Sums the latest rates of `queues`, and forgets what no longer exists.
   * @param {Queue[]} queues
   */
  addTotal(queues) {
    const time = Date.now();
    const sum = { time, in: 0, out: 0, dead: 0, held: 0 };
    const known = queues.flatMap((queue) => this.latest("queue", queue.queueName) ?? []);
    for (const point of known) {
      sum.in += point.in;
      sum.out += point.out;
      sum.held += point.held;
    }
    if (known.length > 0) append(this.total, sum);
    for (const [key, { counters }] of this.#series)
      if (time - counters.time > windowMs) this.#series.delete(key);
  }

  /** @param {"queue" | "topic" | "subscription"} kind @param {string} name */
  points(kind, name) {
    return this.#series.get(`${kind} ${name}`)?.points ?? [];
  }

  /** @param {"queue" | "topic" | "subscription"} kind @param {string} name */
  latest(kind, name) {
    return this.points(kind, name).at(-1);
  }

  /** @param {string} key @param {string} id Changes with a new queue. @param {Sample} sample */
  #add(key, id, sample) {
    const counters = { ...sample, time: Date.now() };
    const series = this.#series.get(key);
    const stepMs = counters.time - (series?.counters.time ?? 0);
    if (series?.id !== id || stepMs > windowMs || stepMs < 0) {
      this.#series.set(key, { id, counters, points: [] });
    } else if (stepMs >= stepMinMs) {
      // A rewind or a purge turns a counter back.
      const rateOf = (/** @type {keyof Sample} */ name) =>
        (Math.max(counters[name] - series.counters[name], 0) * 1000) / stepMs;
      const point = { ...counters, in: rateOf("in"), out: rateOf("out"), dead: rateOf("dead") };
      // The rates are means over the step, so a long one is drawn level.
      if (series.points.length === 0 || stepMs > gapMinMs)
        series.points.push({ ...point, time: series.counters.time, held: series.counters.held });
      append(series.points, point);
      series.counters = counters;
    }
  }
}
