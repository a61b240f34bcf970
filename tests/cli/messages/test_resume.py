"""`cmq send --resume`: whatever the history of a ticket, each line of the input has exactly one job."""

import json
import random
import re
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from waiting import TIMEOUT

SEND = ("send", "q", "--lines", "--ticket=t")


@pytest.fixture
def worker(cmq, broker):
    cmq("queue", "create", "q", "--results=on")
    cmq.start("receive", "q", "--follow", "--parallel=4", "--", "sh", "-c", 'tee -a ran | grep -v "^bad"',
              stderr=subprocess.DEVNULL)


def text_of(lines):
    return "".join(f"{line}\n" for line in lines)


def changed(chance, lines):
    fresh = [f"line{chance.randrange(500)}" for _ in range(chance.choice([1, 20, 60]))]
    return chance.choice([
        lambda: [line for line in lines if chance.random() < 0.6],
        lambda: lines + fresh,
        lambda: sorted(lines + fresh),
        lambda: chance.sample(lines, len(lines)),
        lambda: lines + chance.choices(lines or fresh, k=5),
        lambda: fresh])()


def start_sender(cmq, name, lines, *options):
    (cmq.home / name).write_text(text_of(lines))
    with open(cmq.home / name) as source:
        return cmq.start(*SEND, "--resume", "-o", "ndjson", *options, stdin=source, stdout=subprocess.PIPE,
                         stderr=subprocess.DEVNULL, text=True)


def check_report(printed, lines, is_ordered):
    results = [json.loads(line) for line in printed.splitlines()]
    results = results if is_ordered else sorted(results, key=lambda result: result["line"])
    assert [(one["line"], one["input"], one["output"]) for one in results] == [
        (number, line, line + "\n") for number, line in enumerate(lines, 1)]
    assert len({one["job"] for one in results}) == len(lines)


@pytest.mark.usefixtures("worker")
@pytest.mark.parametrize("seed", range(4))
def test_each_line_has_exactly_one_job(cmq, seed):
    chance, lines, most = random.Random(seed), [f"line{number}" for number in range(300 if seed == 0 else 9)], Counter()
    for _ in range(8):
        lines = changed(chance, lines)
        others = chance.choice([None, None, lines, changed(chance, lines)])
        if chance.random() < 0.4:
            killed = start_sender(cmq, "killed", lines)
            killed.stdout.readline()
            killed.kill()
        is_ordered = chance.random() < 0.7
        inputs = [lines, others] if others is not None else [lines]
        senders = [start_sender(cmq, f"input{at}", its, *[] if is_ordered else ["--unordered"])
                   for at, its in enumerate(inputs)]
        for sender, its in zip(senders, inputs):
            printed = sender.communicate(timeout=TIMEOUT)[0]
            while sender.returncode == 7 and others is not None:  # The other sender came first.
                sender = start_sender(cmq, "again", its)
                printed = sender.communicate(timeout=TIMEOUT)[0]
            assert sender.returncode == 0
            check_report(printed, its, is_ordered)
            most |= Counter(its)
        assert Counter(cmq("results", "q", "t", "-o", "template={input}").split()) == most
    assert Counter((cmq.home / "ran").read_text().split()) == most


@pytest.mark.usefixtures("worker")
def test_the_status_covers_only_this_input(cmq):
    cmq(*SEND, "--attempts=1", stdin="a\nbad\n", statuses=[10])
    done = cmq.run(*SEND, "--resume", stdin="b\na\n")
    assert done.stdout == "b\na\n" and "1 of 2 lines" in done.stderr and "1 other job" in done.stderr
    cmq(*SEND, "--resume", stdin="bad\n", statuses=[1])
    assert cmq(*SEND, "--resume", stdin="") == ""
    assert cmq("send", "q", "a", "--ticket=t", "--resume") == "a\n"
    assert sorted((cmq.home / "ran").read_text().split()) == ["a", "b", "bad"]


@pytest.mark.usefixtures("worker")
@pytest.mark.parametrize("again", ["a\n", "a\nb\n", "", "other\n"])
def test_a_batch_that_has_ended_is_not_taken_for_a_new_one(cmq, again):
    cmq(*SEND, stdin="a\n")
    for more in [], ["--detach"]:
        refused = cmq.run(*SEND, *more, stdin=again, statuses=[7])
        assert refused.stdout == "" and "--resume" in refused.stderr and "--rerun" in refused.stderr
    cmq(*SEND, "--resume", "--rerun", stdin=again, statuses=[2])
    assert cmq(*SEND, "--rerun", stdin=again) == again


@pytest.mark.long("streams")
@pytest.mark.usefixtures("broker")
def test_a_million_lines_resume_in_a_hundred_mebibytes(cmq):
    cmq("queue", "create", "q", "--results=on")
    lines = [f"in/file-{number}" for number in range(1_000_000)]
    cmq(*SEND, "--detach", stdin=text_of(lines), timeout=1800)
    cmq("results", "q", "t", "--cancel", timeout=1800)
    random.Random(1).shuffle(lines)
    sender = start_sender(cmq, "input", lines)
    for _ in range(len(lines) - 1_000):  # The rest does not fit into the pipe, so the sender is still there.
        assert sender.stdout.readline()
    peak = re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{sender.pid}/status").read_text())[1]
    print("peak KiB:", peak)
    assert len(sender.stdout.readlines()) == 1_000
    assert int(peak) < 100 << 10
