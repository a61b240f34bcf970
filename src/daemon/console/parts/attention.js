// Shows the broker's findings, which are those of `cmq doctor`. The page has no rules of its own.

import { h } from "./dom.js";
import { ApiError, explain } from "./errors.js";
import { count, counted } from "./format.js";
import { href, hrefWith, param } from "./router.js";
import { badge, card, commandLine, link } from "./widgets.js";

/** @import { Context, Finding } from "./types.js" */
/** @typedef {{findingList: Finding[], unchecked: string[]}} Diagnosis */

const collapsedMax = 4;
const tones = /** @type {const} */ ({ critical: "bad", warning: "warning", suggestion: "info" });

/** @param {string} reason @returns {Diagnosis} */
const nothingChecked = (reason) => ({ findingList: [], unchecked: [`anything. ${reason}`] });

/**
 * A refusal becomes a diagnosis, too, so that an earlier "all is well" does not stay on the page.
 * @param {Context} context
 * @param {AbortSignal} signal
 * @returns {Promise<Diagnosis>}
 */
export async function diagnose({ api }, signal) {
  try {
    const diagnosis = await api.readIfOffered("Diagnose", {}, signal);
    return diagnosis ?? nothingChecked("A node runs an older release.");
  } catch (error) {
    if (error instanceof ApiError) return nothingChecked(explain(error));
    throw error;
  }
}

/** @param {Finding} finding */
const isProblem = (finding) => finding.severity !== "suggestion";

/** @param {Diagnosis} diagnosis */
const isCalm = ({ findingList, unchecked }) =>
  unchecked.length === 0 && !findingList.some(isProblem);

/** @param {Diagnosis} diagnosis */
export function calmBadge(diagnosis) {
  const { length } = diagnosis.findingList;
  return (
    isCalm(diagnosis) && [
      badge("Nothing needs attention", "good"),
      length > 0 && link(hrefWith({ attention: "all" }), counted(length, "suggestion")),
    ]
  );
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
  const { what, why, remedy, namespace, more } = finding;
  const isElsewhere = namespace !== "" && namespace !== context.namespace;
  return h(
    "li",
    h("span", { title: finding.severity }, badge(finding.finding, tones[finding.severity])),
    h(
      "div",
      { title: isExpanded ? undefined : `${what}: ${why}` },
      isElsewhere && [badge(namespace), " "],
      link(href(pathOf(finding), isElsewhere ? { namespace } : {}), what),
      more > 0 && ` and ${count(more)} more`,
      " ",
      h("span.muted", why),
      isExpanded && remedy && commandLine(remedy.replace("   # ", "\n# ")),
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

/** @param {Context} context @param {Diagnosis} diagnosis */
export function attentionCard(context, diagnosis) {
  const { findingList, unchecked } = diagnosis;
  const isExpanded = param("attention") === "all";
  const shown = isExpanded ? findingList : worstOf(findingList);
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
      unchecked.map((what) =>
        h("li", h("span", badge("not checked", "warning")), h("p", `Could not check ${what}`)),
      ),
      shown.map((finding) => findingItem(context, finding, isExpanded)),
    ),
  );
}
