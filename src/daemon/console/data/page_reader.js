// Reads pages of messages, without downloading the same bodies at each refresh.

/** @import { Api } from "./api.js" */
/** @import { Params } from "./signing.js" */
/** @import { Message, MessagePage } from "./types.js" */

const pagesKept = 4;

/** @param {Message} message */
const identity = ({ sequence, msgId, phase, bodyChecksum }) =>
  `${sequence} ${msgId} ${bodyChecksum} ${phase === "damaged"}`;

export class PageReader {
  /**
   * The latest answers with bodies, by request.
   * @type {Map<string, Message[]>}
   */
  #pages = new Map();
  #api;

  /** @param {Api} api */
  constructor(api) {
    this.#api = api;
  }

  /**
   * @param {string} action PeekMessage, FindMessages or ListTransactions.
   * @param {Params} params
   * @param {AbortSignal} signal
   * @returns {Promise<MessagePage>}
   */
  async read(action, params, signal) {
    const request = JSON.stringify([action, params]);
    const known = new Map(this.#pages.get(request)?.map((message) => [identity(message), message]));
    if (known.size > 0) {
      /** @type {MessagePage} */
      const bare = await this.#api.read(action, { ...params, withBodies: false }, signal);
      const msgInfoList = bare.msgInfoList.flatMap((message) => {
        const old = known.get(identity(message));
        return old ? { ...message, msgBody: old.msgBody, msgBodyBase64: old.msgBodyBase64 } : [];
      });
      if (msgInfoList.length === bare.msgInfoList.length) return { ...bare, msgInfoList };
    }
    const page = await this.#api.read(action, params, signal);
    this.#pages.delete(request);
    this.#pages = new Map([...this.#pages.set(request, page.msgInfoList)].slice(-pagesKept));
    return page;
  }
}
