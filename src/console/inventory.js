// Lists the queues, topics and subscriptions of the namespace, in a bounded number of requests.

/** @import { Params } from "./signing.js" */
/** @import { Context, Queue, Subscription, Topic } from "./types.js" */

/**
 * @typedef {object} Inventory
 * @property {Queue[]} queues
 * @property {Topic[]} topics
 * @property {Subscription[]} subscriptions
 * @property {boolean} isPartial Whether a list has more than `listedMax` entries.
 */

const pageSize = 1000;
const pagesMax = 10;
export const listedMax = pageSize * pagesMax;

/**
 * @param {Context} context
 * @param {string} action
 * @param {Params} params
 * @param {string} member The list in the answer.
 * @param {AbortSignal} signal
 */
async function list({ api }, action, params, member, signal) {
  const items = [];
  for (let pages = 0; pages < pagesMax; pages++) {
    const page = await api.read(
      action,
      { ...params, offset: items.length, limit: pageSize },
      signal,
    );
    items.push(...page[member]);
    if (items.length >= page.totalCount || page[member].length === 0)
      return { items, isPartial: false };
  }
  return { items, isPartial: true };
}

/**
 * @param {Context} context
 * @param {AbortSignal} signal
 * @param {string} [searchWord] Lists only the names that contain it.
 * @returns {Promise<Inventory>}
 */
export async function loadInventory(context, signal, searchWord) {
  const { rates } = context;
  const counts = { withCounts: true, searchWord };
  const queues = await list(context, "ListQueue", counts, "queueList", signal);
  for (const queue of queues.items) rates.addQueue(queue);
  rates.addTotal(queues.items);
  const topics = await list(context, "ListTopic", counts, "topicList", signal);
  for (const topic of topics.items) rates.addTopic(topic);
  const subscriptions = await listSubscriptions(context, { allTopics: true, searchWord }, signal);
  for (const subscription of subscriptions.items) rates.addSubscription(subscription);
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
 * @returns {Promise<Subscription[]>}
 */
export async function loadSubscriptions(context, topicName, signal) {
  const { items } = await listSubscriptions(context, { topicName }, signal);
  for (const subscription of items) {
    subscription.subscriptionName = `${topicName}.${subscription.subscriptionName}`;
    context.rates.addSubscription(subscription);
  }
  return items;
}

/** @param {Context} context @param {Params} params @param {AbortSignal} signal */
const listSubscriptions = (context, params, signal) =>
  list(context, "ListSubscriptionByTopic", params, "subscriptionList", signal);
