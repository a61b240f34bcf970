// What the console's key may do (man/tenants.md). This only hides buttons; the broker decides.

import { splitSubscription } from "./names.js";

/** @import { Key, Subscription } from "./types.js" */
/** @typedef {"inspect" | "peek" | "send" | "receive" | "manage"} Verb */

export class Rights {
  /** @param {Key} key */
  constructor(key) {
    this.key = key;
    this.isOperator = key.role === "operator";
    this.isAdmin = this.isOperator || key.role === "admin";
    /** Whether the key may make subscriptions, dead-letter links and redrives. */
    this.mayLink = !(key.temporary ?? key.parentKeyId) || key.console;
  }

  /** @param {Verb} verb @param {string} name Of a queue, topic or subscription. */
  may(verb, name) {
    const wanted = (splitSubscription(name)?.topic ?? name).toLowerCase();
    const covers = (/** @type {string} */ pattern) =>
      pattern.endsWith("*") ? wanted.startsWith(pattern.slice(0, -1)) : wanted === pattern;
    return this.isAdmin || this.#patterns(verb).some(covers);
  }

  /**
   * Returns whether the key has `verb` for any name.
   * @param {Verb} verb
   */
  maySome(verb) {
    return this.isAdmin || this.#patterns(verb).length > 0;
  }

  /** @param {string} name Of a dead-letter queue. */
  mayRedrive(name) {
    return this.mayLink && this.may("receive", name) && this.maySome("send");
  }

  /**
   * Without `manage`, a key may delete a subscription that it could have made.
   * @param {Subscription} subscription
   */
  mayUnsubscribe({ subscriptionName: name, protocol, endpoint, deadLetterQueueName: dead }) {
    const mayFeed = protocol === "pull" || (protocol === "queue" && this.may("send", endpoint));
    const mayMake = this.may("receive", name) && mayFeed && (!dead || this.may("send", dead));
    return this.may("manage", name) || mayMake;
  }

  /** @param {Verb} verb */
  #patterns(verb) {
    const enough = verb === "peek" ? [verb, "receive"] : [verb];
    return this.key.allow
      .map((grant) => grant.toLowerCase().split(":"))
      .filter(([granted]) => enough.includes(granted) || verb === "inspect")
      .map(([, pattern]) => pattern);
  }
}
