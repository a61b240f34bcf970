// Turns the API's errors (man/errors.md) into sentences, and says which of them pass.

/**
 * Tencent's texts are replaced; the broker's own are clear already.
 * @type {Record<number, string>}
 */
const sentences = {
  10020: "A queue name has up to 80 letters, digits, hyphens and underscores, and may end in .fifo",
  10030: "The secret key is wrong",
  10080: "The key has expired or was disabled",
  10092: "The cluster has no leader",
  10093: "The leader did not answer, so this may or may not have been done",
  10094: "A replica is missing, and the cluster requires all of them",
  10100: "The queue does not exist",
  10120: "A message body cannot be empty",
  10210: "A queue with this name exists already",
  10230: "The body is larger than the maximum message size",
  10240: "The queue is full",
  10250: "The broker is throttling requests",
  10270: "The broker does not know this key",
  10450: "The broker does not know this key",
  10460: "The namespace has reached its limit of control requests per second",
  10461: "This key may not do that",
  10470: "A subscription with this name exists already",
  10490: "A subscription has up to five tags",
  10540: "The topic has subscriptions; delete them first",
  10550: "A topic with this name exists already",
  10560: "The subscription does not exist",
  10570: "A URL cannot contain spaces",
  10590:
    "A topic name has up to 256 letters, digits, hyphens and underscores, and may end in .fifo",
  10600: "The topic does not exist",
  10620: "A subscription name is a letter, then up to 63 letters, digits, hyphens and underscores",
  10630: "This broker does not push to private addresses; see push.private_networks in cmq.yaml",
  10650: "The topic has no subscriptions, so nothing was stored",
  10670: "Rewind is off for this queue",
  10680: "That time is in the future, or further back than the queue can be rewound",
  10681: "The queue does not have a message with this id",
  10691: "A routing or binding key has up to 15 dots",
  10692: "The delay must be shorter than the queue's retention, and at most 365 days",
  10710: "This topic filters by routing key, so a binding key is required",
  10720: "A message has up to five tags",
  10730: "No subscription matches the message, so nothing was stored",
};

/**
 * @param {number} number
 * @param {string} text The broker's, which may end in a colon and details.
 */
function sentenceFor(number, text) {
  const isOtherMeaning = number === 10680 && !text.includes("rewind");
  if (number in sentences && !isOtherMeaning) return sentences[number] + (/: .*/s.exec(text) ?? "");
  return text
    .replace(/^request parameters error: /, "bad request: ")
    .replace(/^parameter (\w+) value or length is out of range/, "the value of $1 is out of range");
}

export class ApiError extends Error {
  /**
   * @param {number} code The class of the error, or 0 if the broker did not answer.
   * @param {string} text As in "(10100)queue is not existed, or deleted".
   */
  constructor(code, text) {
    const [, digits, rest = text] = /^\((\d+)\)(.*)$/s.exec(text) ?? [];
    const number = Number(digits ?? 0);
    const sentence = sentenceFor(number, rest);
    super(
      `${sentence.charAt(0).toUpperCase()}${sentence.slice(1)}${number ? ` (${number})` : ""}.`,
    );
    this.code = code;
    this.number = number;
    this.isUnanswered = code === 0;
    this.isThrottled = code === 4420 || code === 4480;
    this.lacksLeader = number === 10092 || number === 10093;
    this.needsUpgrade = (code === 4000 && number === 10430) || number === 11032;
    this.isKeyRefused = code === 4100 || number === 10450;
    this.isTemporary = this.isUnanswered || this.isThrottled || code === 6000 || number === 11153;
  }
}

/**
 * Returns the sentence to show for anything that was thrown.
 * @param {unknown} error
 */
export const explain = (error) => (error instanceof Error ? error.message : String(error));
