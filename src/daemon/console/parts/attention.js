// Shows the broker's findings, which are those of `cmq doctor`. The page has no rules of its own.

import { h } from "./dom.js";
import { ApiError, explain } from "./errors.js";
import { count, counted } from "./format.js";
import { href, hrefWith, param } from "./router.js";
import { badge, card, commandLine, link } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Context, Finding, Schedule } from "./types.js" */
/** @typedef {{findingList: Finding[], unchecked: string[]}} Diagnosis */

const collapsedMax = 4;
const subjectsMax = 200; // in one request

/** @param {string} reason @returns {Diagnosis} */
const nothingChecked = (reason) => ({ findingList: [], unchecked: [`anything. ${reason}`] });

/**
 * A refusal becomes a diagnosis, too, so that an earlier "all is well" does not stay on the page.
 * @param {Context} context
 * @param {AbortSignal} signal
 * @param {string[]} subject The names whose findings the broker must not leave out.
 * @returns {Promise<Diagnosis>}
 */
export async function diagnose({ api }, signal, subject = []) {
  try {
    return await api.read("Diagnose", { subject }, signal);
  } catch (error) {
    if (error instanceof ApiError) return nothingChecked(explain(error));
    throw error;
  }
}

/** @param {Finding} finding */
const isProblem = (finding) => finding.severity !== "suggestion" || Boolean(finding.attention);

/** @param {Finding} finding */
function kindBadge(finding) {
  const tone = finding.severity === "critical" ? "bad" : isProblem(finding) ? "warning" : "info";
  return h("span", { title: `${finding.severity}: ${finding.what}` }, badge(finding.finding, tone));
}

/** @param {Finding} finding */
const remedyLine = ({ remedy }) => remedy && commandLine(remedy.replace("   # ", "\n# "));

/** @param {string} what */
const uncheckedItem = (what) =>
  h("li", h("span", badge("not checked", "warning")), h("p", `Could not check ${what}`));

/** @param {Diagnosis} diagnosis */
const isCalm = ({ findingList, unchecked }) =>
  unchecked.length === 0 && !findingList.some(isProblem);

/**
 * @param {Context} context
 * @param {Diagnosis} diagnosis
 * @param {string[]} troubles What the page marks in red, with or without a finding.
 */
export function statusBadges({ rights }, diagnosis, troubles) {
  const { length } = diagnosis.findingList;
  const calm = rights.isOperator
    ? badge("Nothing needs attention", "good")
    : badge("No problems that this key can see");
  return [
    troubles.map((trouble) => badge(trouble, "bad")),
    isCalm(diagnosis) && [
      troubles.length === 0 && calm,
      length > 0 && link(hrefWith({ attention: "all" }), counted(length, "suggestion")),
    ],
  ];
}

/** @param {Finding} finding */
function pathOf({ subjectType, subject }) {
  const name = encodeURIComponent(subject);
  /** @type {Record<string, string>} */
  const paths = {
    queue: `/queues/${name}`,
    subscription: `/queues/${name}`,
    topic: `/topics/${name}`,
    schedule: "/schedules",
    namespace: "/access",
    key: "/access/keys",
  };
  return paths[subjectType] ?? "/cluster";
}

/** @param {Context} context @param {Finding} finding @param {boolean} isExpanded */
function findingItem(context, finding, isExpanded) {
  const { what, why, namespace, more } = finding;
  const isElsewhere = namespace !== "" && namespace !== context.namespace;
  return h(
    "li",
    kindBadge(finding),
    h(
      "div",
      { title: isExpanded ? undefined : `${what}: ${why}` },
      isElsewhere && [badge(namespace), " "],
      link(href(pathOf(finding), isElsewhere ? { namespace } : {}), what),
      more > 0 && ` and ${count(more)} more`,
      " ",
      h("span.muted", why),
      isExpanded && remedyLine(finding),
    ),
  );
}

/**
 * Returns the worst problems, but one of each kind before a second of any.
 * @param {Finding[]} findings As the broker sorts them.
 */
function worstOf(findings) {
  const problems = findings.filter(isProblem);
  const firsts = problems.filter((each, at) => each.finding !== problems[at - 1]?.finding);
  const chosen = [...new Set([...firsts, ...problems])].slice(0, collapsedMax);
  return problems.filter((each) => chosen.includes(each));
}

/** @param {Diagnosis} diagnosis */
const shownOf = ({ findingList }) =>
  param("attention") === "all" ? findingList : worstOf(findingList);

/** @param {Context} context @param {Diagnosis} diagnosis */
export function attentionCard(context, diagnosis) {
  const { findingList, unchecked } = diagnosis;
  const isExpanded = param("attention") === "all";
  const shown = shownOf(diagnosis);
  if (shown.length + unchecked.length === 0) return false;
  const total = findingList.reduce((sum, { more }) => sum + 1 + more, 0);
  const note = shown.length < total ? `${count(shown.length)} of ${count(total)}` : count(total);
  const tools = isExpanded
    ? link(hrefWith({ attention: undefined }), "Show less")
    : link(hrefWith({ attention: "all" }), "Show all, with remedies");
  return card(
    isCalm(diagnosis) ? "Suggestions" : "Needs attention",
    total > 0 ? { note, tools } : {},
    h(
      "ul.findings",
      { class: !isExpanded && "collapsed" },
      unchecked.map(uncheckedItem),
      shown.map((finding) => findingItem(context, finding, isExpanded)),
    ),
  );
}

/** @param {Context} context @param {string} type @param {string} name */
const isAbout = (context, type, name) => (/** @type {Finding} */ finding) =>
  finding.namespace === context.namespace &&
  finding.subjectType === type &&
  (type === "schedule" // Only the names of schedules are case-sensitive.
    ? finding.subject === name
    : finding.subject.toLowerCase() === name.toLowerCase());

/**
 * Replaces the failure of each schedule's last run with what would stop a run now.
 * @param {Context} context
 * @param {Schedule[]} schedules
 * @param {AbortSignal} signal
 */
export async function updateFailures(context, schedules, signal) {
  for (let at = 0; at < schedules.length; at += subjectsMax) {
    const some = schedules.slice(at, at + subjectsMax);
    const names = some.map((each) => each.scheduleName);
    const { findingList, unchecked } = await diagnose(context, signal, names);
    for (const schedule of some) {
      const found = findingList.find(isAbout(context, "schedule", schedule.scheduleName));
      if (found || unchecked.length === 0)
        schedule.failure = found?.what.replace(/^schedule ".*?": /, "") ?? "";
    }
  }
  return schedules;
}

/**
 * Returns the names of the queues and subscriptions whose drops `attentionCard` shows.
 * @param {Context} context
 * @param {Diagnosis} diagnosis
 */
export const namesWithShownDrops = (context, diagnosis) =>
  shownOf(diagnosis)
    .filter((each) => each.finding === "messages-dropped" && each.namespace === context.namespace)
    .map((each) => each.subject);

/**
 * Returns a badge for each kind of problem of a row.
 * @param {Context} context
 * @param {Diagnosis} diagnosis
 * @param {string} type
 * @param {string} name
 * @param {(string | false)[]} except The kinds that the row shows by itself.
 */
export const findingBadges = (context, { findingList }, type, name, except) =>
  findingList
    .filter(isAbout(context, type, name))
    .filter((each, at, all) => isProblem(each) && each.finding !== all[at - 1]?.finding)
    .map((each) => !except.includes(each.finding) && [" ", kindBadge(each)]);

/**
 * Returns the buttons for those commands of a remedy that act on the finding's subject. Options
 * could make a command differ from its dialog, except in `set`, where the user enters them.
 * @param {Finding} finding
 * @param {Record<string, Child>} buttons By the verb of a command, such as "resume".
 */
function remedyButtons({ remedy, subject, subjectType }, buttons) {
  const commands = remedy
    .replace(/ --namespace [^\s;]+/g, "")
    .matchAll(/cmq (\w+) (\w+) ([^\s;]+)( -)?/g);
  const verbs = [...commands]
    .filter(([, noun, , name]) => name === subject && (noun === "topic") === (subjectType === "topic"))
    .flatMap(([, , verb, , options]) => (verb === "set" || !options ? verb : []));
  return [...new Set(verbs)].map((verb) => buttons[verb]);
}

/**
 * The findings on the page of their subject, such as a queue.
 * @param {Context} context
 * @param {string} type
 * @param {string} [name] Without it, the page is that of all subjects of the type.
 */
export function ownFindings(context, type, name) {
  /** @type {(finding: Finding) => boolean} */
  const isOwn = name ? isAbout(context, type, name) : (each) => each.subjectType === type;
  /** @type {Diagnosis} */
  let diagnosis = { findingList: [], unchecked: [] };
  /** @type {AbortSignal | undefined} */
  let pending;
  return {
    /**
     * The page does not wait for the answer, which takes seconds while any shard is down.
     * @param {AbortSignal} signal
     */
    request(signal) {
      if (pending === signal) return;
      pending = signal;
      diagnose(context, signal, name ? [name] : []).then(
        (answer) => {
          [diagnosis, pending] = [answer, undefined];
          context.redraw();
        },
        (error) => signal.aborted || reportError(error),
      );
    },
    /** @param {Record<string, Child>} buttons As for `remedyButtons`. */
    draw(buttons) {
      const { unchecked } = diagnosis;
      const findingList = diagnosis.findingList.filter(isOwn);
      if (findingList.length + unchecked.length === 0) return false;
      const items = findingList.map((each) => {
        const text = h("p", h("strong", each.what), " ", h("span.muted", each.why));
        const actions = h("div.actions", remedyButtons(each, buttons));
        return h("li", kindBadge(each), h("div", text, remedyLine(each), actions));
      });
      const title = isCalm({ findingList, unchecked }) ? "Suggestions" : "Needs attention";
      return card(title, {}, h("ul.findings", unchecked.map(uncheckedItem), items));
    },
  };
}
