"""`cmq expect --check` gives every matching message to a shell command, whose status decides."""

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from needs import need_modules, need_tools, strace
from process import ROOT
from waiting import TIMEOUT, wait_until

MET, REFUSED, UNMET = 0, 2, 11
STRICT = ["--strict", "--quiet-period=20ms"]
INVOICE = {"id": "a7", "created": 1, "customer": "ann", "currency": "EUR", "items": [{"qty": 2, "price": 5}],
           "total": 10}


@pytest.fixture(autouse=True)
def queue(broker, cmq):
    cmq.environment["PATH"] = f"{cmq.binary.parent}:{Path(sys.executable).parent}:{os.environ['PATH']}"
    cmq("queue", "create", "q")


def bodies_in(file):
    return [json.loads(line)["body"] for line in file.read_text().splitlines()]


def test_the_input_is_that_of_an_export(cmq):
    cmq("send", "q", "skipped")
    cmq("send", "q", "two\nlines", "--attribute=zone=eu")
    cmq("send", "q", "--exact", "--attribute=zone=eu", stdin=b"\xff\x00")
    match = '--match=attributes.zone == "eu"'
    cmq("expect", "q", match, "--check=test -p /dev/stdin && cat /dev/stdin >> got")
    assert (cmq.home / "got").read_text() == cmq("export", "q", match)


@pytest.mark.parametrize("mode", [[], STRICT], ids=["plain", "strict"])
def test_it_gets_late_and_deleted_messages_beyond_the_count(cmq, mode):
    cmq("queue", "create", "jobs")
    cmq("send", "jobs", "--lines", stdin="1\n2\n3\n")
    cmq.start("receive", "q", "--follow", stdout=subprocess.DEVNULL)
    cmq.start("receive", "jobs", "--follow", "--output-to=q", "--", "sh", "-c",
              "until [ -e go ]; do sleep 0.05; done; sleep 0.2; cat")
    cmq("expect", "q", "--count=1", "--within=1m", *mode, "--check=cat > got", "--", "touch", "go")
    assert bodies_in(cmq.home / "got") == ["1", "2", "3"]


def test_it_runs_after_all_watching(cmq):
    cmq("queue", "create", "later")
    (cmq.home / "test.yaml").write_text("[{queue: q, check: cat >> got}, {queue: later, advance: 2h}]")
    cmq("send", "q", "first")
    cmq("schedule", "add", "second", "--every=61m", "--to=q", "second")
    cmq("schedule", "add", "last", "--every=70m", "--to=later", "last")
    cmq("expect", "--file=test.yaml")
    assert bodies_in(cmq.home / "got") == ["first", "second"]


def test_consume_follows_a_passed_check(cmq):
    cmq("send", "q", "delayed", "--delay=1h")
    cmq("send", "q", "ready")
    assert cmq("expect", "q", "--consume", "--check=cat; false", statuses=[UNMET]) == ""
    cmq("expect", "q", "--consume", "--check=cat > got; cmq export q > during")
    assert bodies_in(cmq.home / "got") == bodies_in(cmq.home / "during") == ["delayed", "ready"]
    assert [json.loads(line)["body"] for line in cmq("export", "q").splitlines()] == ["delayed"]


def test_a_later_line_does_not_hide_a_failure(cmq):
    cmq("send", "q", "a")
    cmq("expect", "q", "--check=grep -q missing\ntouch went-on", statuses=[UNMET])
    assert not (cmq.home / "went-on").exists()


def test_it_does_not_run_for_an_unmet_expectation(cmq):
    cmq("send", "q", "a")
    cmq("expect", "q", "--count=2", "--within=10ms", "--check=cat > got", statuses=[UNMET])
    assert not (cmq.home / "got").exists()


@pytest.mark.parametrize("lines", [1, 300], ids=["small", "larger than a pipe"])
def test_the_command_must_read_and_succeed(cmq, lines):
    cmq("send", "q", "--lines", stdin=("x" * 10_000 + "\n") * lines)
    for command, status in {f"test $(wc -l) = {lines}": MET, "cat": MET, "head -c 1": MET, "true": UNMET,
                            "exec <&-; sleep 0.1": UNMET, "cat; exit 3": UNMET, "cat; kill -9 $$": UNMET,
                            "no-such-program": UNMET}.items():
        assert len(cmq("expect", "q", "--check", command, statuses=[status])) < 200


def test_the_end_of_the_output_is_reported(cmq):
    cmq("send", "q", "a")
    (cmq.home / "check").write_text(r"cat; seq 100000; printf '<\033[2J>\377\n' >&2; exit 42")
    errors = cmq.run("expect", "q", "--check=sh check", "--junit=report.xml", statuses=[UNMET]).stderr
    for text in errors, ElementTree.parse(cmq.home / "report.xml").find("testcase/failure").text:
        assert {"99972", "100000"} <= set(text.split()) and "99971" not in text
        assert "42" in text and "[2J>" in text and "\x1b" not in text


def has_ended(cmq):
    status = Path(f"/proc/{int((cmq.home / 'pid').read_text())}/stat")
    try:
        return ") Z " in status.read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


def test_a_timeout_stops_and_fails_the_check(cmq):
    cmq("send", "q", "a")
    errors = cmq.run("expect", "q", "--timeout=4s", "--check=cat; sleep 600 & echo $! > pid; wait",
                     statuses=[UNMET]).stderr
    assert "--timeout" in errors and has_ended(cmq)


def test_a_signal_stops_the_check(cmq):
    cmq("send", "q", "a")
    process = cmq.start("expect", "q", "--consume", "--check=cat; sleep 600 & echo $! > new; mv new pid; wait")
    wait_until("the check", (cmq.home / "pid").exists)
    process.send_signal(signal.SIGTERM)
    assert process.wait(TIMEOUT) == 130 and has_ended(cmq)
    assert cmq("receive", "q") == "a\n"


def test_without_a_wait_for_idleness_it_needs_settle(cmq):
    cmq("send", "q", "a")
    key = cmq.json("key", "create", "--role=admin")
    for within, variables in [("0s", {}), ("1s", {"CMQ_SECRET_ID": key["secret_id"],
                                                  "CMQ_SECRET_KEY": key["secret_key"]})]:
        words = ["expect", "q", "--check=cat", "--fail-on-warning", "--within", within]
        assert "--settle" in cmq.run(*words, "--", "touch", "ran", variables=variables, statuses=[REFUSED]).stderr
        assert not (cmq.home / "ran").exists()
        cmq(*words, "--settle=10ms", variables=variables)


def test_messages_that_cannot_be_kept_are_an_error(cmq):
    cmq("send", "q", "a")
    assert "TMPDIR" in cmq.run("expect", "q", "--check=cat", variables={"TMPDIR": "nowhere"}, statuses=[1]).stderr


def test_small_messages_share_writes(cmq):
    lines = [str(number) for number in range(1_000)]
    cmq("send", "q", "--lines", stdin="\n".join(lines))
    traced = cmq.spawn(strace(), "-qq", "-ewrite", "-EASAN_OPTIONS=detect_leaks=0", "-o", cmq.home / "trace",
                       cmq.binary, "expect", "q", "--check=cat > got", stdout=subprocess.DEVNULL)
    assert traced.wait(TIMEOUT) == MET
    assert bodies_in(cmq.home / "got") == lines
    assert 0 < (cmq.home / "trace").read_text().count(r'"{\"') < 50  # the writes that start with a message


def test_what_would_check_nothing_is_refused(cmq):
    for words in ["--none"], ["--exactly=0"], ["--count=0", "--no-extra"]:
        cmq("expect", "q", "--check=cat", *words, statuses=[REFUSED])
    cmq("expect", "q", "--check", "", statuses=[REFUSED])
    for value in "''", "", "! grep -q secret", "[cat, cat]", r'"cat\0; false"':
        (cmq.home / "test.yaml").write_text(f"- queue: q\n  check: {value}\n")
        cmq("expect", "--file=test.yaml", statuses=[REFUSED])
    (cmq.home / "test.yaml").write_text("- queue: q")
    cmq("expect", "--file=test.yaml", "--check=cat", statuses=[REFUSED])


def test_the_shell_keeps_its_own_variables(cmq):
    cmq("send", "q", "a")
    (cmq.home / "test.yaml").write_text("- queue: ${Q}\n  check: |\n    cat > $HOME/${NAME:-wrong}.${Q}\n")
    cmq("expect", "--file=test.yaml", "--var=Q=q", "--fail-on-warning", variables={"NAME": "got"})
    assert bodies_in(cmq.home / "got.q") == ["a"]


@pytest.mark.parametrize("invoices, failed", [
    ([INVOICE | {"id": "b8", "created": 2}], []),
    ([INVOICE | {"currency": "GBP"}], [0, 1]),
    ([INVOICE | {"customer": "bob"}], [1]),
    ([INVOICE | {"total": 11}, INVOICE], [1, 2]),
    ([INVOICE, "no JSON"], [0, 1, 2]),
])
def test_the_examples(cmq, invoices, failed):
    need_tools("jq", "diff")
    need_modules("jsonschema")
    shutil.copytree(ROOT / "man/examples", cmq.home, dirs_exist_ok=True)
    cmq("queue", "create", "invoices")
    for one in invoices:
        cmq("send", "invoices", one if isinstance(one, str) else json.dumps(one))
    cmq("expect", "--file=checks.yaml", "--junit=report.xml", statuses=[UNMET if failed else MET])
    cases = ElementTree.parse(cmq.home / "report.xml").findall("testcase")
    assert [at for at, case in enumerate(cases) if case.find("failure") is not None] == failed
