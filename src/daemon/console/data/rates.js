// Derives rates from the broker's counters, and joins them to the hour that its leader remembers.

/** @import { Api } from "./api.js" */
/** @import { Queue, Subscription, Topic } from "./types.js" */

/**
 * @typedef {object} Sample Counters as the broker reports them, or the rates derived from two.
 * @property {number} in
 * @property {number} out Without `dropped`.
 * @property {number} dead
 * @property {number} dropped
 * @property {number} failed Attempts.
 * @property {number} held Messages that are there; never a rate.
 */
/** @typedef {Sample & {time: number, followsGap?: boolean}} Point */
/** @typedef {Partial<Sample> & Record<"in" | "out" | "held" | "ageMs", number>} PastSample */
/** @typedef {"queue" | "topic" | "subscription"} Kind */
/**
 * @typedef {object} Series
 * @property {string} id Changes with a new queue of the same name.
 * @property {Point} counters
 * @property {Point[]} points
 * @property {number} windowMs
 * @property {boolean} [isRecalled] Whether the leader was asked since the latest gap.
 */

export const sparklineMs = 5 * 60_000;
const chartMs = 60 * 60_000;
export const gapMinMs = 15_000; // A longer time between two refreshes was not measured.
const stepMinMs = 900; // A shorter step would turn one message into a spike.

const rateNames = /** @type {const} */ (["in", "out", "dead", "dropped", "failed"]);
const zero = { in: 0, out: 0, dead: 0, dropped: 0, failed: 0, held: 0 };

/** What is dropped for these reasons never came into the queue, so its chart omits it. */
const outsideReasons = ["undecided_transaction", "uncollected_result"];

/**
 * Returns the number of undeleted messages.
 * @param {Queue} queue
 */
export const heldBy = (queue) => queue.activeMsgNum + queue.inactiveMsgNum + queue.delayMsgNum;

/** @param {Point | undefined} a @param {Point} b */
const isLevel = (a, b) =>
  a?.held === b.held && rateNames.every((name) => a[name] === b[name]) && !b.followsGap;

/**
 * Returns the points from `start` on.
 * @param {Point[]} points
 * @param {number} start
 */
export function since(points, start) {
  const first = points.findIndex((point) => point.time > start);
  if (first < 0) return [];
  if (first === 0 || points[first].followsGap) return points.slice(first);
  return [{ ...points[first - 1], time: start }, ...points.slice(first)];
}

/** @param {Series} series @param {Point} point */
function append(series, point) {
  const { points } = series;
  const last = points.at(-1);
  // A level stretch needs only its ends, which keeps 10,000 idle queues cheap.
  if (last && isLevel(last, point) && isLevel(points.at(-2), last)) points.pop();
  points.push(point);
  series.points = since(points, point.time - series.windowMs);
}

/** @param {Point} before @param {Point} after @returns {Point} */
function ratesBetween(before, after) {
  // A rewind or a purge turns a counter back.
  const rateOf = (/** @type {keyof Sample} */ name) =>
    (Math.max(after[name] - before[name], 0) * 1000) / (after.time - before.time);
  return { ...after, ...Object.fromEntries(rateNames.map((name) => [name, rateOf(name)])) };
}

/**
 * Replaces the points of the time that the leader's samples cover.
 * @param {Kind} kind
 * @param {Series | undefined} series
 * @param {PastSample[]} samples The newest first.
 */
function adopt(kind, series, samples) {
  const now = Date.now();
  const counters = samples
    .filter(({ ageMs }, at) => at === 0 || ageMs >= stepMinMs)
    .map(({ ageMs, ...counts }) => ({ ...zero, ...counts, time: now - ageMs }))
    .reverse();
  if (kind === "queue") for (const each of counters) each.out -= each.dropped;
  if (!series || counters.length < 2) return;
  // A rate is the mean of its step, so it is drawn level.
  const past = counters.slice(1).flatMap((after, at) => {
    const [before, point] = [counters[at], ratesBetween(counters[at], after)];
    return [{ ...point, time: before.time, held: before.held }, point];
  });
  const older = series.points.filter((point) => point.time < past[0].time);
  past[0].followsGap = series.points[older.length]?.followsGap;
  series.points = since([...older, ...past], now - series.windowMs);
}

export class Rates {
  /**
   * By kind and name, as in "queue orders". The empty name has the sum of its kind.
   * @type {Map<string, Series>}
   */
  #series = new Map();
  #api;

  /** @param {Api} api */
  constructor(api) {
    this.#api = api;
  }

  /**
   * What has entered a queue and is not there any more was dropped, or has gone out.
   * @param {Queue} queue
   */
  addQueue(queue) {
    const [sent, held] = [queue.sentMsgNum ?? 0, heldBy(queue)];
    const dropped = (queue.dropList ?? [])
      .filter(({ reason }) => !outsideReasons.includes(reason))
      .reduce((sum, { msgNum }) => sum + msgNum, 0);
    const failed = queue.failureSummary?.failedAttemptNum ?? 0;
    const counters = { in: sent, out: sent - held - dropped, dead: 0, dropped, failed, held };
    this.#add(`queue ${queue.queueName}`, queue.queueId, counters);
  }

  /** @param {Topic} topic */
  addTopic(topic) {
    const counters = { ...zero, in: topic.sentMsgNum ?? 0 };
    this.#add(`topic ${topic.topicName}`, topic.topicId, counters);
  }

  /** @param {Subscription} subscription */
  addSubscription(subscription) {
    const { msgCount: held, deliveredMsgNum: out, deadLetterMsgNum: dead } = subscription;
    const dropped = subscription.droppedMsgNum;
    const failed = subscription.failureSummary?.failedAttemptNum ?? 0;
    const counters = { in: held + out + dead + dropped, out, dead, dropped, failed, held };
    this.#add(
      `subscription ${subscription.subscriptionName}`,
      subscription.subscriptionId,
      counters,
    );
  }

  /**
   * Sums the latest rates of `names`, and forgets what no longer exists.
   * @param {Kind} kind
   * @param {string[]} names
   */
  addTotal(kind, names) {
    const sum = { ...zero, time: Date.now() };
    for (const name of names) {
      const series = this.#series.get(`${kind} ${name}`);
      for (const of of rateNames) sum[of] += series?.points.at(-1)?.[of] ?? 0;
      sum.held += series?.counters.held ?? 0;
    }
    this.#add(`${kind} `, "", sum, (_, rates) => rates);
    for (const [key, { counters, windowMs }] of this.#series)
      if (sum.time - counters.time > windowMs) this.#series.delete(key);
  }

  /**
   * Asks the leader for what the page has not measured, if there is any such time.
   * @param {Kind} kind
   * @param {string} name Empty for the sum, which also fills the sparklines.
   * @param {AbortSignal} signal
   */
  async recall(kind, name, signal) {
    const series = this.#series.get(`${kind} ${name}`);
    if (!series || series.isRecalled) return;
    const params = name
      ? { [kind === "topic" ? "topicName" : "queueName"]: name }
      : { allTopics: kind === "topic" };
    const past = await this.#api.read("GetTraffic", params, signal);
    Object.assign(series, { isRecalled: true, windowMs: chartMs });
    for (const each of past.seriesList)
      adopt(kind, this.#series.get(`${kind} ${each.name}`), each.sampleList);
    adopt(kind, series, past.sampleList);
  }

  /** @param {Kind} kind @param {string} name */
  points(kind, name) {
    return this.#series.get(`${kind} ${name}`)?.points ?? [];
  }

  /** @param {Kind} kind @param {string} name */
  latest(kind, name) {
    return this.points(kind, name).at(-1);
  }

  /** @param {string} key @param {string} id @param {Sample} sample */
  #add(key, id, sample, derive = ratesBetween) {
    const counters = { ...sample, time: Date.now() };
    const series = this.#series.get(key);
    const stepMs = counters.time - (series?.counters.time ?? 0);
    if (series?.id !== id || stepMs > series.windowMs || stepMs < 0) {
      this.#series.set(key, { id, counters, points: [], windowMs: sparklineMs });
    } else if (stepMs >= stepMinMs) {
      const { time, held } = series.counters;
      const point = { ...derive(series.counters, counters), followsGap: stepMs > gapMinMs };
      if (point.followsGap) series.isRecalled = false;
      else if (series.points.length === 0) series.points.push({ ...point, time, held });
      append(series, point);
      series.counters = counters;
    }
  }
}
