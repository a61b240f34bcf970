"""Anchors, aliases and merge keys in seed and expectation files, and filter policies in YAML."""

import json

import pytest


@pytest.fixture
def cmq(file_broker):
    return file_broker.cmq


def apply(cmq, text, *options, status=0):
    (cmq.home / "seed.yaml").write_text(text)
    return cmq.run("apply", "seed.yaml", *options, statuses=[status])


def bodies(cmq, queue):
    return [json.loads(line)["body"] for line in cmq("export", queue).splitlines()]


def subscription(topic, policy):
    return f"topics:\n  {topic}:\n    subscriptions:\n      s:\n        filter_policy: {policy}\n"


def policy_of(cmq, topic):
    return json.loads(cmq.json("subscription", "show", topic, "s")["filter_policy"] or "{}")


def test_own_keys_win_over_merged_ones_and_earlier_maps_over_later_ones(cmq):
    apply(cmq, """
queues:
  slow: &slow  # for mail
    visibility_timeout: &minute 60s
    retention: 1d
  alias: *slow
  brief: &brief {<<: *slow, retention: 1h, delay: *minute}
  own: {retention: 2d, <<: [*slow, *brief]}
  first:
    <<: [*brief, *slow]
  inline: {<<: &usual {delay: 5s, retention: 1h}}
  later: {<<: *usual}
""")
    for name, wanted in {"alias": [60, 86400, 0], "brief": [60, 3600, 60], "own": [60, 172800, 60],
                         "first": [60, 3600, 60], "later": [30, 3600, 5]}.items():
        shown = cmq.json("queue", "show", name)
        assert [shown[key] for key in ("visibility_timeout", "retention", "delay")] == wanted, name


def test_keys_that_begin_with_x_hold_anchors(cmq):
    apply(cmq, """\
x-usual: &usual
  visibility_timeout: 60s
queues:
  mail: *usual
  bills: {<<: *usual, retention: 1d}
""")
    mail, bills = (cmq.json("queue", "show", name) for name in ("mail", "bills"))
    assert (mail["visibility_timeout"], bills["visibility_timeout"], bills["retention"]) == (60, 60, 86400)
    assert mail["retention"] != 86400


def test_only_the_aliases_of_an_x_key_need_variables(cmq):
    text = """\
x-unused: {url: "${UNSET}", tag: "a, b", queues: {ignored: {}}}
x-used: &used ["${WORD}", "${TMPDIR:-/tmp}"]
queues: {x-ray: {messages: *used}}
x-:
"""
    assert "UNSET" not in apply(cmq, text, "--var", "WORD=hello").stderr
    assert bodies(cmq, "x-ray") == ["hello", "${TMPDIR:-/tmp}"]
    assert "ignored" not in cmq("queue", "list", "-o", "plain").split()
    assert "WORD" in apply(cmq, text, "--var", "OTHER=1", status=2).stderr


@pytest.mark.parametrize("text", ["X-a: 1", "x_a: 1", "queues: {bad: {x-a: 1}}", "- x-a: 1"])
def test_other_unknown_keys_are_refused(cmq, text):
    apply(cmq, text, status=2)


def test_a_file_with_only_x_keys_prunes_nothing(cmq):
    apply(cmq, "queues: {kept: {}}")
    apply(cmq, "x-queues: {kept: {}}", "--prune", "--yes", status=2)
    assert "kept" in cmq("queue", "list", "-o", "plain").split()


def test_files_as_pyyaml_writes_them(cmq):
    apply(cmq, """\
queues:
  one: &id001
    messages: &id002
    - 'it''s


      '
    - "caf\\xE9\\_"
  same: *id001
  other:
    messages: *id002
""")
    for name in "one", "same", "other":
        assert bodies(cmq, name) == ["it's\n\n", "caf\xe9\xa0"]
    for count, status in (1, 0), (2, 11):
        (cmq.home / "expect.yaml").write_text(f"""\
- &id001
  match: &id002
  - ~ caf
  queue: one
- *id001
- {{queue: other, match: *id002}}
- {{<<: *id001, queue: same, count: {count}, within: 500ms}}
""")
        cmq.run("expect", "--file", "expect.yaml", statuses=[status])


def test_a_bracket_ends_the_name_of_an_anchor(cmq):
    apply(cmq, "".join(["topics:\n", *(f"  many{number}: {{subscriptions: &a}}\n" for number in range(70))]))


def test_an_anchor_changes_nothing_about_its_value(cmq):
    apply(cmq, 'queues:\n  spelled: &a_long_name_for_an_anchor\n    messages:\n    - &a # why\n      "\\ud83d\\ude00\n'
               '      b: c"\n    - *a\n    - &b "${A}"\n    - *b\n', "--var", "A=x")
    assert bodies(cmq, "spelled") == 2 * ["\U0001f600 b: c"] + 2 * ["x"]
    apply(cmq, "queues:\n  cut:\n    messages:\n    - &a order #18\n", status=2)
    apply(cmq, 'queues:\n  open:\n    messages: &a "x\n  b: {}\n', status=2)


LEVELS = "".join(f"l{level}: &l{level} [{', '.join(9 * [f'*l{level - 1}'])}]\n" for level in range(1, 30))
REFUSED = {
    "cycle": ("queues: &a {bad: *a}", ":1:18:"),
    "merged cycle": ("queues:\n  bad: &a {<<: *a}", ":2:16:"),
    "no anchor": ("queues: {bad: *a}", ":1:15:"),
    "merged scalar": ("queues: {bad: {<<: 5}}", ":1:20:"),
    "merged null": ("queues: {bad: {<<: [{}, ~]}}", ":1:25:"),
    "two merges": ("queues: {bad: {<<: {}, <<: {}}}", ":1:24:"),
    "quoted merge": ("queues: {bad: {'<<': {}}}", ":1:16:"),
    "values": ("l0: &l0 x\n" + LEVELS, "500000"),
    "text": (f"l0: &l0 {'x' * 100_000}\n" + LEVELS, "16 MiB"),
    "keys": (f"l0: &l0 {{{'x' * 1000}: }}\n" + LEVELS, "16 MiB"),
    "depth": ("l0: &l0 x\n" + "".join(f"l{level}: &l{level} [*l{level - 1}]\n" for level in range(1, 65)), "64 deep"),
}


@pytest.mark.parametrize("case", REFUSED)
def test_bad_aliases_change_nothing(cmq, case):
    text, named = REFUSED[case]
    assert named in apply(cmq, text, status=2).stderr
    assert named in cmq.run("expect", "--file", "seed.yaml", statuses=[2]).stderr or case == "quoted merge"
    assert "bad" not in cmq("queue", "list", "-o", "plain").split()


POLICIES = {
    "words": ("{kind: [paid, no, on, 1.2.3, 2030-01-31, inf]}",
              {"kind": ["paid", "no", "on", "1.2.3", "2030-01-31", "inf"]}),
    "quoted": (r"""{tag: ["5", 'true', "null", '', "\"\e\\"], body: ["007"]}""",
               {"tag": ["5", "true", "null", "", '"\x1b\\'], "body": ["007"]}),
    "numbers": ('{7: [5, -0.5, 1.0e+20, {numeric: [">", 0, <=, 9]}]}',
                {"7": [5, -0.5, 1e20, {"numeric": [">", 0, "<=", 9]}]}),
    "constants": ("{gift: [true, False, null, ~, {exists: false}]}",
                  {"gift": [True, False, None, None, {"exists": False}]}),
    "blocks": ('\n          tag:\n          - a,b*\n          - ${N}\n          - "${N}"\n          - |\n            3',
               {"tag": ["a,b*", 3, "3", "3"]}),
    "either": ("{$or: [{a: &one [1]}, {b: *one}]}", {"$or": [{"a": [1]}, {"b": [1]}]}),
}


@pytest.mark.parametrize("topic", POLICIES)
def test_a_policy_in_yaml_keeps_the_types_of_its_values(cmq, topic):
    text, wanted = POLICIES[topic]
    assert apply(cmq, subscription(topic, text), "--var", "N=3").stderr == ""
    assert json.dumps(policy_of(cmq, topic)) == json.dumps(wanted)  # In Python, True equals 1.
    apply(cmq, subscription(topic, text), "--var", "N=3", "--diff")


def test_an_empty_map_removes_the_policy(cmq):
    apply(cmq, subscription("emptied", "{kind: [paid]}"))
    apply(cmq, subscription("emptied", "{}"))
    assert policy_of(cmq, "emptied") == {}


@pytest.mark.parametrize("values", ["[007]", "[+15550100]", "[0x1f]", "[1_000]", "[.5]", "[1e999]", "paid", ""])
def test_a_doubtful_or_invalid_policy_is_refused(cmq, values):
    apply(cmq, subscription("refused", f"{{kind: {values}}}"), status=2)
    assert "refused" not in cmq("topic", "list", "-o", "plain").split()
