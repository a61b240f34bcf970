// Turns the API's errors (man/errors.md) into sentences, and says which of them pass.
// No other file of the console reads the text of an error.

import { sentences } from "./error_sentences.js";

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

/**
 * Returns the counts in "would drop 3 messages and 1 result", by the word that follows each.
 * @param {string} text
 * @returns {Map<string, number>}
 */
const countsIn = (text) =>
  new Map(Array.from(text.matchAll(/(\d+) (\w+?)s?\b/g), ([, count, kind]) => [kind, +count]));

export class ApiError extends Error {
  /**
   * @param {number} code The class of the error, or 0 if the broker did not answer.
   * @param {string} text As in "(10100)queue is not existed, or deleted".
   */
  constructor(code, text) {
    const [, digits, rest = text] = /^\((\d+)\)(.*)$/s.exec(text) ?? [];
    const number = Number(digits ?? 0);
    const sentence = sentenceFor(number, rest);
    const wouldDrop = number === 11180; // It is shown as a question, without its number.
    const suffix = number && !wouldDrop ? ` (${number})` : "";
    super(`${sentence.charAt(0).toUpperCase()}${sentence.slice(1)}${suffix}.`);
    this.code = code;
    this.number = number;
    this.isUnanswered = code === 0;
    this.isThrottled = code === 4420 || code === 4480;
    this.lacksLeader = number === 10092 || number === 10093;
    this.losses = wouldDrop ? countsIn(rest) : undefined;
    this.exposesSecrets = number === 11181;
    this.isMissing = [10100, 10560, 10600].includes(number);
    this.lacksRange = (number === 10350 || number === 10500) && !rest.includes(": ");
    this.isKeyRefused = code === 4100 || number === 10450;
    this.isTemporary = this.isUnanswered || this.isThrottled || code === 6000 || number === 11153;
  }
}

/**
 * Returns the sentence to show for anything that was thrown.
 * @param {unknown} error
 */
export const explain = (error) => (error instanceof Error ? error.message : String(error));
