"""Generates the pages of commands, the completions, and the tables between <!-- generated: NAME --> and <!-- end -->.

    generate.py BINARY          writes them
    generate.py --check BINARY  fails if any is stale

What the binary prints is taken from the binary. The APIs' errors and the limits come from the source.
"""

import re
import sys
import textwrap
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests/releases"), str(ROOT / "tests/support")]

from broker import Broker  # noqa: E402
from brokers import client_for  # noqa: E402
from constants import limits  # noqa: E402
from interface import sections  # noqa: E402
from process import Command  # noqa: E402

STRINGS = r'((?:"[^"]*"\s*)+)'
# Findings whose alerts read other metrics than cmq_findings.
COVERED_BY_METRICS = ["node-down", "shard-down", "shard-recovering"]
# The labels of the metrics that may have no sample on a new broker.
UNSAMPLED = {
    "cmq_findings": ["finding", "severity"],
    "cmq_follower_ack_seconds": ["follower"],
    "cmq_link_seconds": ["from", "to", "state"],
    "cmq_namespace_(quota|throttled_total)": ["namespace", "name", "resource"],
    "cmq_queue_dropped_total": ["namespace", "queue", "reason"],
    "cmq_shard_.*|cmq_outbox_messages": ["shard"],
    "cmq_spares": [],
}
# The errors whose text on the wire does not say enough. The table adds the sentence that commands print.
EXPLAINED = {10080, 10094, 10240, 10250, 10450, 10461, 10620, 10630, 10670, 10691}


def escaped(text):
    """Returns plain text as the Markdown of a table cell.

    Options, variables and what is in backticks become code.
    """
    parts = re.split(r"(`[^`]*`|(?<![\w-])(?:--[a-z][a-z-]*|CMQ_[A-Z_]+)(?!\w))", " ".join(text.split()))
    parts[::2] = [re.sub(r"[\\*<]", r"\\\g<0>", plain) for plain in parts[::2]]
    parts[1::2] = [code(span.strip("`")) for span in parts[1::2]]
    return "".join(parts).replace("|", "\\|")


def code(text):
    return f"`{text}`" if text else ""


def table(header, rows):
    rows = list(rows)
    if not rows:
        sys.exit(f"no rows for the table with the columns {header}")
    lines = ["| " + " | ".join(map(str, row)) + " |" for row in [header, *rows]]
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]]) + "\n"


def tagged(section):
    """Returns the label and the text of each tagged paragraph in a section of a manual page."""
    return re.findall(r"^\.TP\n\.BI? (.*)\n((?:[^.].*\n?)*)", section, re.M)


def exit_codes(cmq):
    codes = cmq.json("help", "exit-codes")["exit_codes"]
    return table(["Status", "Meaning"], ([one["status"], escaped(one["meaning"])] for one in codes))


def server_keys(pages):
    for label, text in tagged(sections(pages / "cmq.yaml.5")["KEYS"]):
        key, value = re.fullmatch(r'(.*): " (.*)"', label).groups()
        meaning, default = re.fullmatch(r"(.*?)(?: \(default: ([^()]*)\))?", text.strip()).groups()
        yield code(key), escaped(value), code(default), escaped(meaning)


def client_variables(pages):
    return ([code(name), escaped(text)] for name, text in tagged(sections(pages / "cmq.1")["ENVIRONMENT"]))


def serve_variables(pages):
    """Returns a paragraph with the names. The page says that each is named after its option."""
    names = []
    for label, text in tagged(sections(pages / "cmq-serve.1")["OPTIONS"]):
        for name in re.findall(r"\[(CMQ_\w+)\]$", text.strip()):
            if name != "CMQ_" + label.split()[0].lstrip("-").replace("-", "_").upper():
                sys.exit(f"{name} is not named after its option, as man/configuration.md says")
            names.append(code(name))
    if not names:
        sys.exit("cmq serve has no variables")
    return textwrap.fill(", ".join(names), 125) + "\n"


def labels_of(name, page):
    if samples := re.findall(rf"^{name}(?:_count)?(?:\{{(.*)\}})? ", page, re.M):
        return list(dict.fromkeys(re.findall(r'(\w+)="[^"]*"', " ".join(samples))))
    for pattern, labels in UNSAMPLED.items():
        if re.fullmatch(pattern, name):
            return labels
    sys.exit(f"{__file__}: {name} has no sample; add its labels to UNSAMPLED")


def metrics(cmq):
    broker = Broker(cmq, "--queue", "orders")
    page = client_for(broker).request("GET", "/metrics")[1]
    broker.stop()
    types = dict(re.findall(r"^# TYPE (\w+) (\w+)", page, re.M))
    for name, meaning in sorted(re.findall(r"^# HELP (\w+) (.*)", page, re.M)):
        if re.match("cmq_(https|tcps?)_", name):  # The page says that all listeners have the same metrics.
            continue
        yield code(name), types[name], ", ".join(map(code, labels_of(name, page))), escaped(meaning)


def alerts():
    rules = (ROOT / "man/examples/alerts.yml").read_text()
    for name, summary in re.findall(r'(?s)- alert: (\w+).*?summary: "?([^\n"]*)', rules):
        yield code(name), escaped(re.sub(r"\{\{ \$labels\.(\w+) \}\}", lambda label: label[1].upper(), summary))


def alert_rules():
    """Returns alerts.yml, in which CmqFinding leaves out every finding that another rule selects."""
    others, last = (ROOT / "man/examples/alerts.yml").read_text().split("- alert: CmqFinding\n")
    names = COVERED_BY_METRICS + "|".join(re.findall(r'finding=~?"(.*?)"', others)).split("|")
    lines = textwrap.wrap(" ".join(dict.fromkeys(names)), 95, break_on_hyphens=False)
    matchers = ",".join(f'\n          finding!~"{line.replace(" ", "|")}"' for line in lines)
    return others + "- alert: CmqFinding\n" + re.sub(r'(?s)\n +finding!~.*?(?=\})', matchers, last)


def error_rows():
    """Yields number, code, exit status, text, sentence, remedy and the console's sentence of each error."""
    exits = (ROOT / "src/toolkit/cli/errors.h").read_text()
    source = (ROOT / "src/common/api/error_table.cpp").read_text()
    rows = re.findall(r'(\d{4}),\s+(\d{5}),\s+(Code::\w+),((?:\s*"[^"]*",?)+)\}', source)
    if len(rows) != source.count("Code::"):
        sys.exit(f"{__file__} cannot read every row of error_table.cpp")
    for outer, number, status, rest in rows:
        name = re.search(rf"(?s)case {status}:.*?exit_code::(\w+)", exits)[1]
        texts = ["".join(re.findall(r'"([^"]*)"', text)) for text in re.findall(STRINGS, rest)]
        yield number, outer, re.search(rf"int {name} = (\d+)", exits)[1], *texts, *[""] * (4 - len(texts))


def cmq_errors():
    """The table leaves out the remedy or list of causes with which a message ends."""
    for *numbers, text, sentence, _, _ in sorted(error_rows()):
        message = escaped(re.split(r"; |: (?:cmq|it|its|they) |, (?:please|try|you|rewind|because) ", text)[0])
        message = message.replace("%s", "NAME")
        yield *numbers, f"{message} *({escaped(sentence)})*" if int(numbers[0]) in EXPLAINED else message


def console_sentences():
    """The console appends what follows a colon in the broker's text, so it shows a text with a colon as it is."""
    lines = [f'  {number}: "{own or sentence}",\n' for number, _, _, text, sentence, _, own in sorted(error_rows())
             if (own or sentence) and ": " not in text]
    return ("// Generated from src/common/api/error_table.cpp by `make manual`.\n\n"
            "/** @type {Record<number, string>} */\nexport const sentences = {\n" + "".join(lines) + "};\n")


def v3_errors():
    numbers = {}
    for number, name in re.findall(r'Name\{(\d+), "(.*)"\}', (ROOT / "src/daemon/protocol/v3.cpp").read_text()):
        numbers.setdefault(name, []).append(number)
    return ([code(name), ", ".join(sorted(numbers[name]))] for name in sorted(numbers))


def amazon_errors():
    source = (ROOT / "src/daemon/amazon/failure.h").read_text()
    known, rows = {}, []  # A kind may take its names from an earlier one.
    for kind, text in re.findall(r'(\w+)\{((?:"|\w+\.name)(?:[^{}]|\{\})*)\}', source):
        fields = [field.strip(' \n"{}') for field in text.split(",")]
        row = [known.get(field, field) for field in fields] + [""] * (4 - len(fields))
        known.update({f"{kind}.name": row[0], f"{kind}.query": row[2]})
        rows.append(row)
    for name, status, query, sns in sorted(rows):
        yield code(name), status or 400, code(query), code(sns)


def tables(cmq, pages):
    return {
        "exit-codes": exit_codes(cmq),
        "cmq-errors": table(["Number", "Code", "Exit status", "Message"], cmq_errors()),
        "v3-errors": table(["Name", "Numbers"], v3_errors()),
        "amazon-errors": table(["Name", "HTTP status", "In the Query protocol", "In SNS"], amazon_errors()),
        "server-keys": table(["Key", "Value", "Default", "Meaning"], server_keys(pages)),
        "client-variables": table(["Variable", "Meaning"], client_variables(pages)),
        "serve-variables": serve_variables(pages),
        "metrics": table(["Metric", "Type", "Labels", "Meaning"], metrics(cmq)),
        "alerts": table(["Alert", "Summary"], alerts()),
        "limits": limits(),
    }


def generated(binary):
    """Returns the right text of each file; None for one that should not exist."""
    files = {file: None for folder in ("man/man1", "completions") for file in (ROOT / folder).iterdir()}
    with Command(binary) as cmq:
        for command, pattern, folder in (("man", "*.1", "man/man1"), ("completions", "*", "completions")):
            cmq("docs", command, command)
            files.update({ROOT / folder / file.name: file.read_text() for file in (cmq.home / command).glob(pattern)})
        texts = tables(cmq, cmq.home / "man")
    files[ROOT / "src/daemon/console/data/error_sentences.js"] = console_sentences()
    files[ROOT / "man/examples/alerts.yml"] = alert_rules()
    unused = set(texts)

    def fill(match):
        unused.discard(match[2])
        return match[1] + texts[match[2]]

    for page in (ROOT / "man").glob("*.md"):
        files[page] = re.sub(r"(?ms)^(<!-- generated: (\S+) -->\n).*?(?=^<!-- end -->)", fill, page.read_text())
    if unused:
        sys.exit(f"no page has these tables: {sorted(unused)}")
    return files


def main(arguments):
    checks = arguments[0] == "--check"
    stale = {file: text for file, text in generated(arguments[-1]).items()
             if text != (file.read_text() if file.exists() else None)}
    for file, text in sorted(stale.items()):
        print(f"{file.relative_to(ROOT)}: {'stale; run: make manual' if checks else 'updated'}")
        if checks:
            continue
        if text is None:
            file.unlink()
        else:
            file.write_text(text)
    return 1 if checks and stale else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
