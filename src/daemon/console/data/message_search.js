// Finds the queue that holds a message: where its URL and trace point, or else anywhere.

import { ApiError } from "./errors.js";
import { loadInventory } from "./inventory.js";
import { hasId } from "./names.js";
import { PageReader } from "./page_reader.js";
import { heldBy } from "./rates.js";
import { param } from "./router.js";

/** @import { Context, Message, TraceEvent } from "./types.js" */

/** @typedef {{queueName: string, startSequence: number}} Place */

const requestsMax = 100; // The next refresh continues the search.

export class MessageSearch {
  /** @type {{queueName: string, message: Message} | undefined} */
  found;
  /** Whether the namespace has more queues than can be listed. */
  isPartial = false;
  /**
   * Where to look next. A message that was found is in the first.
   * @type {Place[]}
   */
  #places = [];
  #hasListedAll = false;
  #clues = "";
  #context;
  #reader;
  #id;

  /** @param {Context} context @param {string} id */
  constructor(context, id) {
    this.#context = context;
    this.#reader = new PageReader(context.api);
    this.#id = id;
  }

  get isOver() {
    return this.#hasListedAll && this.#places.length === 0;
  }

  /** @param {TraceEvent[]} trace @param {AbortSignal} signal */
  async advance(trace, signal) {
    const clues = JSON.stringify([param("queue"), param("copy"), trace.at(-1)?.time]);
    if (clues !== this.#clues) {
      const traced = trace.filter(({ event }) => event !== "publish").map((each) => each.queueName);
      this.#lookIn([param("queue"), ...traced.reverse()]);
      [this.#clues, this.#hasListedAll] = [clues, false];
    }
    for (let requests = 0; requests < requestsMax && !this.isOver; requests++) {
      if (this.#places.length === 0) await this.#listAll(signal);
      else if (await this.#findAt(this.#places[0], signal)) return;
    }
    this.found = undefined;
  }

  /** @param {string[]} names */
  #lookIn(names) {
    this.#places = [...new Set(names)]
      .filter((name) => name && this.#context.rights.may("peek", name))
      .map((queueName) => ({ queueName, startSequence: 0 }));
  }

  /** @param {AbortSignal} signal */
  async #listAll(signal) {
    const { queues, subscriptions, isPartial } = await loadInventory(this.#context, signal);
    this.#lookIn([
      ...queues.filter(heldBy).map((queue) => queue.queueName),
      ...subscriptions.filter((each) => each.msgCount).map((each) => each.subscriptionName),
    ]);
    [this.#hasListedAll, this.isPartial] = [true, isPartial];
  }

  /** @param {Place} place @param {AbortSignal} signal */
  async #findAt(place, signal) {
    const page = await this.#reader
      .read("FindMessages", { ...place, msgId: [this.#id] }, signal)
      .catch((error) => {
        // A trace outlives the queues and subscriptions that it names.
        if (!(error instanceof ApiError) || error.isTemporary || error.isKeyRefused) throw error;
      });
    const message = page?.msgInfoList.find(
      (each) => hasId(each, this.#id) && ["", `${each.msgCopy ?? 0}`].includes(param("copy")),
    );
    if (message) {
      this.found = { queueName: place.queueName, message };
      this.#hasListedAll = false; // It may move to any queue from here.
    } else if (page?.nextSequence === undefined) {
      this.#places.shift();
    } else {
      place.startSequence = page.nextSequence;
    }
    return message !== undefined;
  }
}
