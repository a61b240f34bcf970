"""`*` in a pointer means the same in every command and in the console.

wildcards.json has the cases. Each one names the bodies that match, and the bodies that do not match but fail --none.
"""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

from needs import need_tools
from process import ROOT

REFUSED, NOTHING, UNMET = 2, 4, 11
TABLE = json.loads(Path(__file__).with_name("wildcards.json").read_text())
BODIES = {name: body if isinstance(body, str) else json.dumps(body) for name, body in TABLE["bodies"].items()}
CASES = TABLE["cases"]
IN_CONSOLE = """
import { readFileSync } from "node:fs";
import { parseConditions } from "./conditions.mjs";
const [bodies, filters] = JSON.parse(readFileSync(0, "utf8"));
const select = (matches) => Object.keys(bodies).filter((name) => matches({ msgBody: bodies[name] }));
console.log(JSON.stringify(filters.map(parseConditions).map(select)));
"""


def options_of(case):
    return [f"--match={condition}" for condition in case["match"].split(" && ")]


def names_in(ndjson):
    bodies = [json.loads(line)["body"] for line in ndjson.splitlines()]
    return [name for name, body in BODIES.items() if body in bodies]


def fill(cmq, queue, *bodies):
    cmq("queue", "create", queue)
    cmq("send", queue, "--lines", stdin="\n".join(bodies))


@pytest.fixture(scope="module")
def shared(file_broker):
    """The command, with a queue for each body, and one for all bodies."""
    fill(file_broker.cmq, "all", *BODIES.values())
    for name, body in BODIES.items():
        fill(file_broker.cmq, name, body)
    return file_broker.cmq


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["match"])
def test_commands_select_and_judge_as_the_table_says(shared, case):
    holds, undecided = case["holds"].split(), case.get("undecided", "").split()
    assert names_in(shared("export", "all", *options_of(case), statuses=(0, NOTHING))) == holds

    expected = [{"name": name, "queue": name, "none": True, "within": "0s", "match": case["match"].split(" && ")}
                for name in BODIES]
    (shared.home / "none.yaml").write_text(json.dumps(expected))
    shared("expect", "--file", "none.yaml", "--junit", "none.xml", statuses=(UNMET if holds + undecided else 0,))
    report = ElementTree.parse(shared.home / "none.xml")
    assert {one.get("name") for one in report.iterfind(".//testcase[failure]")} == {*holds, *undecided}


def test_the_console_selects_as_the_table_says(cmq):
    need_tools("node")
    (cmq.home / "conditions.mjs").write_text((ROOT / "src/daemon/console/data/conditions.js").read_text())
    (cmq.home / "select.mjs").write_text(IN_CONSOLE)
    filters = [case["match"] for case in CASES]
    selected = json.loads(cmq.execute("node", "select.mjs", stdin=json.dumps([BODIES, filters])).stdout)
    assert dict(zip(filters, selected)) == {case["match"]: case["holds"].split() for case in CASES}


def test_peek_and_delete_select_only_the_matches(shared):
    case = CASES[0]
    fill(shared, "doomed", *BODIES.values())
    peeked = shared("queue", "peek", "doomed", *options_of(case), "-o", "template={body}")
    assert peeked.splitlines() == [BODIES[name] for name in case["holds"].split()]
    shared("delete", "doomed", *options_of(case))
    assert names_in(shared("export", "doomed")) == [name for name in BODIES if name not in case["holds"].split()]


@pytest.mark.parametrize("queue, condition, named", [
    ("text", "/items/*/qty < 0", '/items/1/qty is "-1"'),
    ("gap", "/items/*/qty != 1", "no /items/1/qty"),
    ("empty", "/items/*/qty < 0", "/items is []"),
    ("positive", "/items[0]/qty == 1", "/items/0/qty"),
    ("positive", "/items[*]/qty == 1", "/items/*/qty"),
    ("positive", "/items/[]/qty == 1", "/items/*/qty"),
    ("envelope", "/items/*/qty < 0", "/Message/items/*/qty < 0"),
])
def test_a_failure_names_the_element_or_the_pointer_that_was_meant(shared, queue, condition, named):
    assert named in shared.run("expect", queue, "--match", condition, "--within", "0s", statuses=(UNMET,)).stderr


@pytest.mark.parametrize("key", ["order_by", "order_per", "unique_by"])
@pytest.mark.parametrize("pointer, status", [("/items/*/qty", REFUSED), ("/*", REFUSED), ("/it*", 0)])
def test_order_and_uniqueness_refuse_a_wildcard(shared, key, pointer, status):
    queue = f"{key}-{len(pointer)}"
    fill(shared, queue, '{"it*": 1, "n": 1}')
    keys = {"order_by": "/n", key: pointer}
    shared("expect", queue, *(f"--{name.replace('_', '-')}={value}" for name, value in keys.items()),
           statuses=(status,))
    (shared.home / "keys.yaml").write_text(json.dumps([{"queue": queue, **keys}]))
    shared("expect", "--file", "keys.yaml", statuses=(status,))


def test_many_large_integers_compare_exactly(shared):
    first = 10 ** 30  # All of these integers round to the same double.
    fill(shared, "large", json.dumps({"n": [{"id": first + step} for step in range(10_000)]}))
    for number, count in ((first + 9_998, 1), (first + 9_999, 0)):
        found = shared("export", "large", "--match", f"/n/*/id > {number}", statuses=(0, NOTHING))
        assert len(found.splitlines()) == count


def test_wildcards_nest_as_deeply_as_a_body_can(shared):
    fill(shared, "deep", "[0," * 500 + "7" + "]" * 500)
    for stars, count in ((499, 0), (500, 1), (20_000, 0)):
        found = shared("export", "deep", "--match", "/*" * stars + " == 7", statuses=(0, NOTHING))
        assert len(found.splitlines()) == count
