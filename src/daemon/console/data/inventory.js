// Lists the queues, topics and subscriptions of the namespace, in a bounded number of requests.

/** @import { Api } from "./api.js" */
/** @import { Params } from "./signing.js" */
/** @import { Context, Namespace, Queue, Schedule, Subscription, Topic } from "./types.js" */

/**
 * @typedef {object} Inventory
 * @property {Queue[]} queues
 * @property {Topic[]} topics
 * @property {Subscription[]} subscriptions
 * @property {boolean} isPartial Whether a list has more than `listedMax` entries.
 */

const pageSize = 1000;
const schedulePageSize = 50;
const pagesMax = 10;
export const listedMax = pageSize * pagesMax;

/**
 * @template Item
 * @param {{api: Api}} context
 * @param {{action: string, member: string, params: Params}} request `member` holds the list.
 * @param {(item: Item) => void} record Gets each item as it arrives, so that its rate is exact.
 * @param {AbortSignal} signal
 */
async function list({ api }, { action, member, params }, record, signal) {
  /** @type {Item[]} */
  const items = [];
  for (let pages = 0; pages < pagesMax; pages++) {
    const page = await api.read(
      action,
      { limit: pageSize, ...params, offset: items.length },
      signal,
    );
    page[member].forEach(record);
    items.push(...page[member]);
    if (items.length >= page.totalCount || page[member].length === 0)
      return { items, isPartial: false };
  }
  return { items, isPartial: true };
}

const queueList = { action: "ListQueue", member: "queueList" };
const topicList = { action: "ListTopic", member: "topicList" };
const subscriptionList = { action: "ListSubscriptionByTopic", member: "subscriptionList" };

/**
 * @param {Context} context
 * @param {AbortSignal} signal
 * @param {string} [searchWord] Lists only the names that contain it.
 * @returns {Promise<Inventory>}
 */
export async function loadInventory(context, signal, searchWord) {
  const { rates } = context;
  const params = { withCounts: true, searchWord };
  const queues = await list(context, { ...queueList, params }, rates.addQueue.bind(rates), signal);
  const topics = await list(context, { ...topicList, params }, rates.addTopic.bind(rates), signal);
  if (!searchWord) {
    rates.addTotal(
      "queue",
      queues.items.map((queue) => queue.queueName),
    );
    rates.addTotal(
      "topic",
      topics.items.map((topic) => topic.topicName),
    );
  }
  const ofAll = { ...subscriptionList, params: { allTopics: true, searchWord } };
  const subscriptions = await list(context, ofAll, rates.addSubscription.bind(rates), signal);
  return {
    queues: queues.items,
    topics: topics.items,
    subscriptions: subscriptions.items,
    isPartial: queues.isPartial || topics.isPartial || subscriptions.isPartial,
  };
}

/**
 * Returns all subscriptions of one topic.
 * @param {Context} context
 * @param {string} topicName
 * @param {AbortSignal} signal
 */
export async function loadSubscriptions(context, topicName, signal) {
  const record = (/** @type {Subscription} */ subscription) => {
    subscription.subscriptionName = `${topicName}.${subscription.subscriptionName}`;
    context.rates.addSubscription(subscription);
  };
  const request = { ...subscriptionList, params: { topicName } };
  return (await list(context, request, record, signal)).items;
}

/**
 * A namespace has at most 1,000.
 * @param {Context} context
 * @param {AbortSignal} signal
 */
export async function loadSchedules({ api }, signal) {
  /** @type {Map<string, Schedule>} */
  const all = new Map();
  for (let offset = 0; all.size === offset; offset += schedulePageSize) {
    const page = await api.read("ListSchedule", { offset, limit: schedulePageSize }, signal);
    for (const schedule of page.scheduleList) all.set(schedule.scheduleName, schedule);
  }
  return [...all.values()];
}

/**
 * Names the subscriptions and schedules that send to a queue, as far as the key may list them.
 * @param {Context} context
 * @param {string} queueName
 * @param {AbortSignal} signal
 */
export async function loadFeeders(context, queueName, signal) {
  const request = { ...subscriptionList, params: { allTopics: true } };
  /** @type {[{items: Subscription[], isPartial: boolean} | undefined, Schedule[] | undefined]} */
  const [subscriptions, schedules] = await Promise.all([
    list(context, request, () => {}, signal).catch(() => undefined),
    loadSchedules(context, signal).catch(() => undefined),
  ]);
  const names = [
    ...(subscriptions?.items ?? [])
      .filter(({ protocol, endpoint }) => protocol === "queue" && endpoint === queueName)
      .map((each) => `subscription ${each.subscriptionName}`),
    ...(schedules ?? [])
      .filter((each) => each.queueName === queueName)
      .map((each) => `schedule ${each.scheduleName}`),
  ];
  return { names, isPartial: !subscriptions || subscriptions.isPartial || !schedules };
}

/** @param {Api} api @param {AbortSignal} signal */
export async function loadNamespaceNames(api, signal) {
  const request = { action: "ListNamespaces", member: "namespaceList", params: { limit: 200 } };
  /** @type {{items: Namespace[]}} */
  const { items } = await list({ api }, request, () => {}, signal);
  return items.map((namespace) => namespace.namespaceName);
}
