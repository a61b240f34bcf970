// Finds the queue that holds a message: where its URL and trace point, or else anywhere. A deleted
// message counts only if no queue has an undeleted one with its id.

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
  /** @type {{queueName: string, message: Message} | undefined} */
  #deleted;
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
      [this.#clues, this.#hasListedAll, this.#deleted] = [clues, false, undefined];
    } else if (this.isOver && this.#deleted) {
      this.#lookIn([this.#deleted.queueName]); // It may have been restored, or have lapsed.
      this.#deleted = undefined;
    }
    for (let requests = 0; requests < requestsMax && !this.isOver; requests++) {
      if (this.#places.length === 0) await this.#listAll(signal);
      else if (await this.#findAt(this.#places[0], signal)) return;
    }
    this.found = this.#deleted;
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
      ...queues.filter((queue) => queue.sentMsgNum).map((queue) => queue.queueName),
    ]);
    [this.#hasListedAll, this.isPartial] = [true, isPartial];
  }

  /** @param {Place} place @param {AbortSignal} signal */
  async #findAt(place, signal) {
    const find = (/** @type {true | undefined} */ withDeleted) =>
      this.#reader.read("FindMessages", { ...place, msgId: [this.#id], withDeleted }, signal);
    const page = await find(true)
      .catch(() => find(undefined)) // A cluster with an older data format refuses `withDeleted`.
      .catch((error) => {
        // A trace outlives the queues and subscriptions that it names.
        if (!(error instanceof ApiError) || error.isTemporary || error.isKeyRefused) throw error;
      });
    const copies = page?.msgInfoList.filter(
      (each) => hasId(each, this.#id) && ["", `${each.msgCopy ?? 0}`].includes(param("copy")),
    );
    const message = copies?.find((each) => each.phase !== "deleted");
    const last = copies?.at(-1);
    if (last && !message) this.#deleted ??= { queueName: place.queueName, message: last };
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
