"""Walks the arguments that exclude each other, as the manual pages list them from their declarations."""

import re

VALUES = {"DURATION": "1s", "N": "1", "TIME": "0"}
REQUIRED = {"run": []}  # Every other command takes a queue or a topic.


def declarations_in(page):
    """Returns the words that give each argument, and the pairs of arguments that exclude each other."""
    text = re.sub(r"\\f[BIRP]|\\[&%:]", "", page.read_text()).replace("\\-", "-")
    words, pairs = {}, []
    for label, explanation in re.findall(r"(?m)^\.TP\n(?:\.B )?(.*)\n(.*)", text):
        name, *value = re.sub(r"^-\w, ", "", label.strip('"')).split()
        name = name.removesuffix("...")
        words[name] = [name, *(VALUES.get(one, "plain" if name == "--output" else one.split("|")[0]) for one in value)]
        if listed := re.search(r"; not with ((?:(?:, )?(?:--[-a-z\d]+|[A-Z]+))+)(?:$| \(default)", explanation):
            pairs += [(name, other) for other in listed[1].split(", ")]
    return {**words, "PROGRAM": ["--", "true"]}, pairs


def test_each_declared_pair_is_refused_by_name(cmq):
    cmq("docs", "man", "man")
    walked = set()
    for page in (cmq.home / "man").glob("cmq-*.1"):
        command = page.stem.removeprefix("cmq-")
        words, pairs = declarations_in(page)
        for pair in pairs:
            given = [word for name in sorted(pair, key="PROGRAM".__eq__) for word in words[name]]
            refused = cmq.run(*command.split("-"), *REQUIRED.get(command, ["q"]), *given, statuses=[2])
            assert re.match(rf"cmq: {pair[0]}\S* cannot be used with {pair[1]}", refused.stderr), refused.stderr
            walked.add((command, *sorted(pair)))
    assert walked >= {("send", "--rerun", "--resume"), ("send", "--file", "BODY"), ("receive", "--drain", "--follow"),
                      ("receive", "--no-ack", "PROGRAM"), ("results", "--cancel", "--delete"),
                      ("run", "--csv", "--exact")}


def test_an_empty_value_excludes_nothing(cmq, broker):
    cmq("queue", "create", "q", "--results=on")
    cmq("send", "q", "x", "--ticket=t", "--detach", "--dedup-id=")
    assert cmq("receive", "q") == "x\n"
