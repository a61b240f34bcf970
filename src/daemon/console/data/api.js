// Calls the CMQ API of the broker that served this page.

import { ApiError } from "./errors.js";
import { sleep, untilVisible } from "./polling.js";
import { signedForm } from "./signing.js";

/** @import { Credentials, Params } from "./signing.js" */

const url = new URL("../v2/index.php", import.meta.url); // It keeps the prefix of a proxy.
// These answer for all that the key may see; to some, `namespace` would be a filter.
const acrossNamespaces = /^(Describe(Cluster|Node)|Diagnose|GetKey|List(Audit|Keys|Namespaces))$/;
/**
 * The lists from which the broker leaves out the items that the page has, by action.
 * @type {Record<string, string>}
 */
const cachedLists = {
  ListQueue: "queueList",
  ListTopic: "topicList",
  ListSubscriptionByTopic: "subscriptionList",
  Diagnose: "findingList",
};
/**
 * For each action that creates something: the action that looks it up, and the errors that say
 * that it is missing, and that it exists.
 * @type {Record<string, [string, number, number]>}
 */
const creations = {
  CreateQueue: ["GetQueueAttributes", 10100, 10210],
  CreateTopic: ["GetTopicAttributes", 10600, 10550],
  Subscribe: ["GetSubscriptionAttributes", 10560, 10470],
  CreateSchedule: ["ListSchedule", 11080, 11081],
};
/**
 * For each action that deletes something, the error that says that it is gone.
 * @type {Record<string, number>}
 */
const deletions = {
  DeleteQueue: 10100,
  DeleteTopic: 10600,
  Unsubscribe: 10560,
  DeleteSchedule: 11080,
};
const cachedItemsMax = 1000;
const timeoutMs = 20_000;
const throttledAttemptsMax = 4;
const clockToleranceMs = 3_000; // The Date header has whole seconds, and takes time to arrive.

/**
 * Parses an answer. An integer that a double cannot hold becomes a string. The pattern matches
 * only after a member's name, because quotes inside a string are escaped.
 * @param {string} text
 */
function parseAnswer(text) {
  const quoted = text.replace(/([{,]"\w+":)(\d{16,})/g, (whole, name, digits) =>
    Number.isSafeInteger(Number(digits)) ? whole : `${name}"${digits}"`,
  );
  return JSON.parse(quoted);
}

export class Api {
  #credentials;
  #aheadMs = 0;
  #namespace = "";
  /** @type {Map<string, {digest?: string}[]>} */
  #cachedPages = new Map();

  /** @param {Credentials} credentials */
  constructor(credentials) {
    this.#credentials = credentials;
  }

  /**
   * Returns a copy that works in another namespace. What is under way stays in its own.
   * @param {string} namespace
   */
  within(namespace) {
    const api = new Api(this.#credentials);
    api.#aheadMs = this.#aheadMs;
    api.#namespace = namespace;
    return api;
  }

  /** Returns the broker's time in milliseconds. */
  now() {
    return Date.now() + this.#aheadMs;
  }

  /**
   * Makes a change. If the connection drops before the answer, the browser may repeat the request
   * without telling the page. So the refusal that a repeat would get counts as success.
   * @param {string} action
   * @param {Params} params
   */
  async change(action, params) {
    const wasMissing = action in creations && (await this.#exists(action, params)) === false;
    try {
      return await this.#call(action, params);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.number === deletions[action]) return {};
      // The name may also be taken by something that this key cannot see.
      const isTaken = wasMissing && error.number === creations[action][2];
      if (isTaken && (await this.#exists(action, params))) return {};
      if (!error.isUnanswered) throw error;
      throw new ApiError(0, "The broker did not answer, so this may or may not have been done");
    }
  }

  /**
   * Returns whether the key sees the object that `action` creates, or undefined if that is unknown.
   * @param {string} action
   * @param {Params} params
   */
  #exists(action, { queueName, topicName, subscriptionName, scheduleName }) {
    const [lookUp, missing] = creations[action];
    const isSame = (/** @type {{scheduleName: string}} */ each) =>
      each.scheduleName.toLowerCase() === String(scheduleName).toLowerCase();
    return this.#call(lookUp, { queueName, topicName, subscriptionName }).then(
      ({ scheduleList }) => scheduleList?.some(isSame) ?? true,
      (error) => (error.number === missing ? false : undefined), // The change reports any other.
    );
  }

  /**
   * Asks a question, but not while the page is hidden. Waits and repeats it if it is throttled.
   * @param {string} action
   * @param {Params} params
   * @param {AbortSignal} signal
   */
  async read(action, params, signal) {
    for (let attempt = 1; ; attempt++) {
      await untilVisible(signal);
      try {
        if (action in cachedLists) return await this.#readList(action, params, signal);
        return await this.#call(action, params, signal);
      } catch (error) {
        const isThrottled = error instanceof ApiError && error.isThrottled;
        if (!isThrottled || attempt === throttledAttemptsMax) throw error;
      }
      await sleep(1000, signal);
    }
  }

  /** @param {string} action @param {Params} params @param {AbortSignal} signal */
  async #readList(action, params, signal) {
    const [member, page] = [cachedLists[action], `${action} ${params.offset}`];
    const known = this.#cachedPages.get(page) ?? [];
    const knownDigests = known.map((item) => item.digest).join("");
    const answer = await this.#call(action, { ...params, knownDigests }, signal);
    /** @type {(number | object)[]} */
    const given = answer[member];
    const items = given.map((item) => (typeof item === "number" ? known[item] : item));
    this.#cachedPages.set(page, items.slice(0, cachedItemsMax));
    return { ...answer, [member]: items.map((item) => ({ ...item })) }; // Callers may change them.
  }

  /** @param {string} action @param {Params} params @param {AbortSignal} [signal] */
  async #call(action, params, signal) {
    const aheadMs = this.#aheadMs;
    // The broker heeds the parameter only if the action has the prefix.
    const request =
      this.#namespace && !acrossNamespaces.test(action)
        ? { ...params, Action: `namespace:${action}`, namespace: this.#namespace }
        : { ...params, Action: action };
    let answer = await this.#post(request, signal);
    if (answer.code === 4100 && Math.abs(this.#aheadMs - aheadMs) > clockToleranceMs)
      answer = await this.#post(request, signal); // Our clock was wrong.
    if (answer.code !== 0) throw new ApiError(answer.code, answer.message);
    return answer;
  }

  /** @param {Params} params @param {AbortSignal} [signal] */
  async #post(params, signal) {
    const body = await signedForm(this.#credentials, url, params, this.now());
    const timeout = AbortSignal.timeout(timeoutMs);
    const sentAt = Date.now();
    let response, text;
    try {
      response = await fetch(url, {
        method: "POST",
        body,
        signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
      });
      this.#setClock(Date.parse(response.headers.get("Date") ?? ""), sentAt);
      text = await response.text();
    } catch {
      signal?.throwIfAborted();
      throw new ApiError(0, "The broker does not answer"); // Browsers do not reveal the cause.
    }
    signal?.throwIfAborted();
    if (response.status === 413) throw new ApiError(4400, "The request is too large");
    if (!response.ok) throw new ApiError(0, `The server answers with status ${response.status}`);
    return parseAnswer(text);
  }

  /** @param {number} date Of an answer; NaN if it has none. @param {number} sentAt */
  #setClock(date, sentAt) {
    if (Number.isNaN(date)) return;
    const agrees = date > sentAt - clockToleranceMs && date < Date.now() + clockToleranceMs;
    this.#aheadMs = agrees ? 0 : date + 500 - Date.now();
  }
}
