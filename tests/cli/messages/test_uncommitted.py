"""A transaction that was never committed reaches no consumer, unless a redrive names it."""

import json

import pytest

from broker import CLIENT_VARIABLES, Broker
from waiting import wait_until


@pytest.fixture
def dead(cmq, broker):
    """Fills the queue "dead" with an uncommitted transaction between two other messages, and returns its id."""
    for name in "dead", "aside":
        cmq("queue", "create", name)
    cmq("queue", "create", "q", "--dead-letter=dead", "--max-receives=1", "--retention=1d")
    cmq("send", "dead", "before")
    name = cmq("send", "q", "undecided", "--transaction").strip()
    cmq("clock", "advance", "16d")
    wait_until("the dead letter", lambda: cmq("queue", "show", "dead", "-o", "template={ready}") == "2\n")
    cmq("send", "dead", "after")
    return name


@pytest.mark.parametrize("verb", ["drain", "copy"])
@pytest.mark.parametrize("is_remote", [False, True])
def test_a_drain_and_a_copy_skip_it(cmq, dead, verb, is_remote):
    there = []
    if is_remote:
        ports = Broker(cmq, name="other").ready().ports
        cmq("context", "add", "there", variables={variable: ports[key] for variable, key in CLIENT_VARIABLES.items()})
        there = ["--context", "there"]
        cmq("queue", "create", "aside", *there)
    moved = cmq.run("queue", verb, "dead", "aside", *["--to-context", "there"] * is_remote, statuses=[10])
    assert "--id" in moved.stderr
    assert cmq("receive", "aside", "--drain", *there) == "before\nafter\n"
    cmq("queue", "redrive", "dead", "--id", dead)
    assert cmq("receive", "q") == "undecided\n"


@pytest.mark.usefixtures("dead")
def test_an_export_marks_it_and_an_import_then_stores_nothing(cmq):
    exported = cmq("export", "dead")
    lines = [json.loads(line) for line in exported.splitlines()]
    assert [line.get("uncommitted") for line in lines] == [None, True, None]
    (cmq.home / "file").write_text(exported)
    assert "line 2" in cmq.run("import", "aside", stdin=exported, statuses=[2]).stderr
    cmq.execute("sh", "-c", '"$0" import aside < file', cmq.binary, statuses=[2])
    cmq("receive", "aside", statuses=[4])

    cmq("send", "aside", "--ndjson", stdin=exported, statuses=[10])
    assert cmq("receive", "aside", "--drain") == "before\nafter\n"
    del lines[1]["uncommitted"]
    cmq("import", "aside", stdin="".join(json.dumps(line) + "\n" for line in lines))
    assert cmq("receive", "aside", "--drain") == "before\nundecided\nafter\n"


@pytest.mark.parametrize("selection", [[], ["--match", "~ ."]])
def test_a_redrive_that_skips_it_is_partial(cmq, dead, selection):
    cmq("queue", "redrive", "dead", "--dry-run", *selection)
    assert cmq.json("queue", "redrive", "dead", *selection, statuses=[10])["uncommitted"] == 1
    cmq("queue", "redrive", "dead", "--id", dead)
    cmq("queue", "redrive", "dead", *selection)
