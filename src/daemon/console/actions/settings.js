// The attributes of queues, topics and subscriptions: how each is shown, edited, and given to cmq.

import { isPushed } from "./subscriptions.js";
import {
  formatDuration,
  formatRate,
  formatSize,
  parseDuration,
  parseList,
  parseRate,
  parseSize,
  parseWhole,
} from "./values.js";

/** @import { Options } from "./command.js" */
/** @import { Field, Values } from "./dialog.js" */
/** @import { Params } from "./signing.js" */

/** @typedef {Record<string, any>} Attributes As the API returns them. */

/**
 * @typedef {object} Setting
 * @property {string} option Of the command; also the name of the field.
 * @property {string} label
 * @property {string} [hint]
 * @property {string} [parameter] Its name in the API.
 * @property {boolean} [isSwitch]
 * @property {boolean} [isList] Whether the command repeats the option for each item.
 * @property {string} [none] What the command takes for an empty field.
 * @property {Partial<Field>} [field] How its field differs from the usual one.
 * @property {(attributes: Attributes) => string} read Returns "" for none.
 * @property {(attributes: Attributes) => string} [override] What is in force instead, if anything.
 * @property {(text: string) => Params} parse
 */

export const forever = 2 ** 31 - 1;

// What the commands give a new object, in place of the API's defaults.
export const topicDefaults = { maxMsgSize: 2 ** 20 };
// A cluster whose format has no automatic history keeps the hour instead.
export const rewindDefaults = { rewindSeconds: 3600, rewindAuto: true };
export const queueDefaults = { ...topicDefaults, ...rewindDefaults, msgRetentionSeconds: forever };
export const noBacklogLimits = { maxMsgHeapNum: 0, maxMsgHeapBytes: 0 };

/**
 * @typedef {object} Unit
 * @property {(value: number) => string} format
 * @property {(text: string, label: string) => number} parse
 */
/** @type {Unit} */
const duration = { format: formatDuration, parse: parseDuration };
/**
 * Returns the unit of a duration whose range excludes one of the usual examples.
 * @param {string} examples
 * @returns {Unit}
 */
const durationLike = (examples) => ({
  format: formatDuration,
  parse: (text, label) => parseDuration(text, label, `a duration such as ${examples}`),
});
/** @type {Unit} */
const size = { format: formatSize, parse: parseSize };
/** @type {Unit} */
const whole = { format: String, parse: parseWhole };
/** @type {Unit} */
const rate = { format: formatRate, parse: parseRate };

/**
 * Returns a unit in which `word` stands for `special`.
 * @param {Unit} unit
 * @param {string} word
 * @param {number} special
 * @returns {Unit}
 */
const or = (unit, word, special) => ({
  format: (value) => (value === special ? word : unit.format(value)),
  parse: (text, label) => (text === word ? special : unit.parse(text, label)),
});

/**
 * @param {string} name In the API.
 * @param {string} option
 * @param {string} label
 * @param {Unit} unit
 * @param {string} hint
 * @returns {Setting}
 */
function numeric(name, option, label, unit, hint) {
  const read = (/** @type {Attributes} */ attributes) => unit.format(attributes[name] ?? 0);
  const parse = (/** @type {string} */ text) => ({ [name]: unit.parse(text, label) });
  return { option, label, hint, parameter: name, read, parse };
}

/**
 * @param {string} name In the API.
 * @param {string} option
 * @param {string} label
 * @returns {Setting}
 */
function onOff(name, option, label) {
  const read = (/** @type {Attributes} */ attributes) => (attributes[name] ? "on" : "off");
  return { option, label, isSwitch: true, read, parse: (text) => ({ [name]: text === "on" }) };
}

/** @type {typeof numeric} */
const optional = (name, option, label, unit, hint) => ({
  ...numeric(name, option, label, or(unit, "", 0), `${hint}; empty for none`),
  none: "0",
});

/** @type {typeof numeric} */
function backlogLimit(name, option, label, unit, range) {
  /** @type {Unit["parse"]} */
  const parse = (text) => {
    const value = unit.parse(text, label);
    if (value === 0) throw new Error(`${label}: write ${range}, or none.`);
    return value;
  };
  const hint = `Beyond it the oldest are dropped; ${range}, or none`;
  return numeric(name, option, label, or({ ...unit, parse }, "none", 0), hint);
}

/** @type {Setting} */
const retryDelay = {
  option: "--retry-delay",
  label: "Retry delay",
  parameter: "retryDelaySeconds maxRetryDelaySeconds",
  hint: "Such as 1s..10m, up to 12h; empty for none",
  none: "0",
  read({ retryDelaySeconds: least, maxRetryDelaySeconds: most }) {
    return least ? `${formatDuration(least)}..${formatDuration(Math.max(least, most))}` : "";
  },
  parse(text) {
    const [, least, most = least] = /^(.*?)(?:\.\.(.*))?$/s.exec(text || "0") ?? [];
    return {
      retryDelaySeconds: parseDuration(least, this.label),
      maxRetryDelaySeconds: parseDuration(most, this.label),
    };
  },
};

/** @type {Setting} */
export const deadLetterQueue = {
  option: "--dead-letter",
  label: "Dead-letter queue",
  parameter: "deadLetterQueueName",
  hint: "Empty for none",
  field: { isHalf: false },
  read: (attributes) => (attributes.deadLetterPolicy ?? attributes).deadLetterQueueName ?? "",
  parse: (text) => ({ deadLetterQueueName: text || undefined }),
};

/**
 * A message becomes a dead letter at either of these.
 * @type {Setting[]}
 */
export const deadLetterLimits = [
  numeric(
    "maxReceiveCount",
    "--max-receives",
    "Maximum receives",
    or(whole, "", 0),
    "Then it is a dead letter; 1 to 1000",
  ),
  numeric(
    "maxTimeToLive",
    "--max-age",
    "Maximum age",
    or(durationLike("5m or 1h30m"), "", 0),
    "Then it is a dead letter; 5m up to the retention",
  ),
];

const maxSize = numeric(
  "maxMsgSize",
  "--max-message-size",
  "Maximum message size",
  size,
  "1KiB to 1MiB",
);
const tracing = onOff("trace", "--trace", "Trace messages");
const dedupByContent = onOff(
  "dedupByContent",
  "--dedup-by-content",
  "Deduplicate by body (SQS, SNS)",
);
const sqsSizes = onOff("sqsSizes", "--sqs-sizes", "Accept 1 MiB (SQS, SNS)");
const maxRate = optional("maxMsgPerHour", "--rate", "Maximum rate", rate, "1/h to 1000000/s");
const maxBurst = optional("maxBurst", "--burst", "Maximum burst", whole, "1 to 1000000, with a rate");
const retention = numeric(
  "msgRetentionSeconds",
  "--retention",
  "Retention",
  or(durationLike("12h or 7d, or forever"), "forever", forever),
  "1m to 3650d, or forever",
);

/** @type {Setting} */
const rewindPeriod = {
  option: "--rewind",
  label: "Rewind period",
  parameter: "rewindSeconds rewindAuto",
  hint: "0s to 15d, at most the retention; or auto: up to 3d, as space allows",
  read: ({ rewindAuto, rewindSeconds = 0 }) => (rewindAuto ? "auto" : formatDuration(rewindSeconds)),
  parse(text) {
    if (text === "auto") return { rewindAuto: true };
    return { rewindSeconds: parseDuration(text, this.label), rewindAuto: false };
  },
};

/** @type {Setting} */
export const filterPolicy = {
  option: "--filter-policy",
  label: "Filter policy",
  parameter: "filterPolicy",
  hint: "JSON, as in SNS; empty for none",
  none: "{}",
  read: (attributes) => attributes.filterPolicy?.trim() ?? "",
  parse: (text) => ({ filterPolicy: text || "{}" }),
};

/** @type {Setting[]} */
const pushSettings = [
  numeric("parallel", "--parallel", "Parallel pushes", whole, "1 to 64; only 1 keeps the order"),
  {
    option: "--retry",
    label: "Retry policy",
    field: {
      choices: { decay: "decay: until the retention ends", backoff: "backoff: three times" },
    },
    read: ({ notifyStrategy }) => (notifyStrategy === "BACKOFF_RETRY" ? "backoff" : "decay"),
    override: ({ snsRetryDelays }) => (snsRetryDelays ? "delivery policy of SNS" : ""),
    parse: (text) => ({
      notifyStrategy: text === "backoff" ? "BACKOFF_RETRY" : "EXPONENTIAL_DECAY_RETRY",
    }),
  },
  onOff("final4xx", "--final-4xx", "Do not retry after a 4xx status"),
];

/** @param {string} protocol */
export const subscriptionSettings = (protocol) => [
  backlogLimit("maxMsgHeapNum", "--max-messages", "Maximum messages", whole, "1 to 1000000000"),
  backlogLimit("maxMsgHeapBytes", "--max-size", "Maximum backlog", size, "1MiB to 1024TiB"),
  retention,
  ...(protocol === "pull" ? [rewindPeriod] : []),
  maxRate,
  maxBurst,
  ...(isPushed(protocol) ? pushSettings : []),
  ...(protocol === "queue" ? [] : [deadLetterLimits[0]]),
];

export const topicSettings = [maxSize, tracing, dedupByContent, sqsSizes];

/** @type {Setting[]} */
export const queueSettings = [
  numeric("visibilityTimeout", "--visibility-timeout", "Visibility timeout", duration, "1s to 12h"),
  numeric("pollingWaitSeconds", "--polling-wait", "Polling wait", durationLike("5s"), "0s to 30s"),
  retention,
  rewindPeriod,
  numeric("delaySeconds", "--delay", "Delay", duration, "0s to 365d, below the retention"),
  retryDelay,
  maxSize,
  numeric("maxMsgHeapNum", "--max-messages", "Maximum messages", whole, "1 to 1000000000"),
  optional("maxInFlight", "--max-in-flight", "Maximum in flight", whole, "1 to 1000000"),
  maxRate,
  maxBurst,
  ...deadLetterLimits,
  deadLetterQueue,
  tracing,
  dedupByContent,
  onOff("dedupByGroup", "--dedup-by-group", "Deduplicate within groups"),
  sqsSizes,
  onOff("sqsRedrive", "--sqs-redrive", "Dead-letter at the next receive (SQS)"),
  onOff("results", "--results", "Keep results for senders"),
];

/**
 * Returns the labels and values to show, without the switches that are off.
 * @param {Setting[]} settings
 * @param {Attributes} attributes
 * @returns {[string, string][]}
 */
export function describe(settings, attributes) {
  return settings
    .filter(
      (setting) => setting === tracing || !setting.isSwitch || setting.read(attributes) === "on",
    )
    .map((setting) => [setting.label, setting.override?.(attributes) || setting.read(attributes)]);
}

/** @param {Setting[]} settings @param {Attributes} attributes @returns {Field[]} */
export function fieldsOf(settings, attributes) {
  return settings.map((setting) => ({
    name: setting.option,
    label: setting.label,
    hint: setting.hint,
    parameter: setting.parameter,
    type: setting.isSwitch ? "checkbox" : "text",
    value: setting.read(attributes),
    isHalf: true,
    ...setting.field,
  }));
}

/**
 * Returns the settings to send.
 * @param {Setting[]} settings
 * @param {Attributes} attributes
 * @param {Values} values
 */
export function changedIn(settings, attributes, values) {
  const changed = settings.filter((each) => values[each.option] !== each.read(attributes));
  // A new size alone would turn this switch off.
  const keepsSqsSizes = changed.includes(maxSize) && values[sqsSizes.option] === "on";
  return keepsSqsSizes ? [...new Set([...changed, sqsSizes])] : changed;
}

/**
 * As with the commands, a shorter retention shortens a named rewind period, unless that is given
 * too. The broker shortens an automatic one by itself.
 * @param {Setting[]} settings @param {Attributes} attributes @param {Values} values
 * @returns {Params}
 */
export function paramsOf(settings, attributes, values) {
  const params = Object.assign({}, ...settings.map((each) => each.parse(values[each.option])));
  const isAuto = params.rewindAuto ?? attributes.rewindAuto;
  if (!isAuto && params.msgRetentionSeconds < attributes.rewindSeconds)
    params.rewindSeconds ??= params.msgRetentionSeconds;
  return params;
}

/**
 * Returns for how many seconds a deleted message can be restored at most.
 * @param {Attributes} attributes
 */
const rewindReach = ({ rewindSeconds = 0, msgRetentionSeconds = forever }) =>
  Math.min(rewindSeconds, msgRetentionSeconds);

/**
 * Returns what saving these values does that their fields do not show.
 * @param {Setting[]} settings @param {Attributes} attributes @param {Values} values
 */
export function sideEffects(settings, attributes, values) {
  const changed = changedIn(settings, attributes, values);
  const { msgRetentionSeconds, maxTimeToLive } = paramsOf(changed, attributes, values);
  const kept = Number(msgRetentionSeconds);
  const notes = [];
  if (kept < rewindReach(attributes) && !changed.includes(rewindPeriod))
    notes.push(`This also shortens the rewind period to ${formatDuration(kept)}.`);
  if (maxTimeToLive && !attributes.maxTimeToLive)
    notes.push("For the messages that are already in the queue, the maximum age counts from now.");
  return notes.join(" ");
}

/** @param {Setting[]} settings @param {Values} values @returns {Options} */
export function optionsOf(settings, values) {
  const valueOf = (/** @type {Setting} */ { option, isList, none = "" }) => {
    const value = isList ? parseList(values[option]) : values[option];
    return value.length > 0 ? value : none;
  };
  return Object.fromEntries(settings.map((setting) => [setting.option, valueOf(setting)]));
}
