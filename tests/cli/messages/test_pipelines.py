"""Stages that pass their output on, a wait for all of them, and a queue in which only the newest message waits."""

import re
import shlex
import subprocess
from pathlib import Path

import pytest

from process import ROOT
from waiting import TIMEOUT, wait_until


@pytest.fixture
def stages(file_broker):
    cmq = file_broker.cmq
    cmq("reset")
    for name in "a", "b":
        cmq("queue", "create", name)
    return cmq


def peek(cmq, queue):
    return cmq.json("queue", "peek", queue, "--count=1000")["messages"]


def test_the_output_has_the_attributes_of_its_job(stages):
    parent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
    stages("send", "a", "x", "--attribute", "batch=7", "--attribute", "n:Number=1", variables={"TRACEPARENT": parent})
    (job,) = peek(stages, "a")
    stages("receive", "a", "--output-to", "b", "--", "echo", "y")
    (output,) = peek(stages, "b")
    assert output["attributes"] == job["attributes"] and output["attributes"]["traceparent"] == parent


def test_each_line_becomes_a_message_in_order(stages):
    stages("send", "a", "300", "--attribute", "batch=7")
    stages("receive", "a", "--output-to", "b", "--lines", "--arg", "--", "sh", "-c", r'seq "$1"; printf "\nend\r\n"')
    rows = peek(stages, "b")
    assert [row["body"] for row in rows] == [*map(str, range(1, 301)), "end"]
    assert all(row["attributes"] == {"batch": "7"} for row in rows)
    stages("receive", "a", "--lines", "--", "cat", statuses=[2])


def test_no_line_is_sent_if_one_is_too_large(stages):
    stages("queue", "set", "b", "--max-message-size", "1KiB")
    stages("send", "a", "x")
    stages("receive", "a", "--output-to", "b", "--lines", "--", "sh", "-c", "seq 200; printf %2000s x", statuses=[1])
    assert [stages.json("queue", "show", name)["ready"] for name in "ab"] == [1, 0]


@pytest.mark.parametrize("row", [r"Z\374rich", r"a\000b"])
def test_no_line_is_sent_if_one_is_not_text(stages, row):
    stages("send", "a", "x")
    done = stages.run("receive", "a", "--output-to", "b", "--lines", "--", "printf", rf"good\n\n{row}\n", statuses=[1])
    assert "line 3" in done.stderr
    assert [stages.json("queue", "show", name)["ready"] for name in "ab"] == [1, 0]


def test_short_lines_take_little_memory(stages):
    """The small target stops the worker after its first part, when it has checked all four million lines."""
    def peak_with(lines):
        stages("send", "a", "x")
        worker = stages.start("receive", "a", "--output-to", "b", "--lines", "--", "sh", "-c",
                              f"yes abc | head -n {lines}", stderr=subprocess.DEVNULL)
        wait_until("the first part", lambda: stages.json("queue", "show", "b")["ready"] == 5)
        status = Path(f"/proc/{worker.pid}/status").read_text()
        worker.kill()
        worker.wait(TIMEOUT)
        stages("receive", "b", "--drain")
        return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) << 10

    stages("queue", "set", "a", "--visibility-timeout", "1h")
    stages("queue", "set", "b", "--max-messages", "5")
    assert peak_with(4_000_000) - peak_with(10) < 150 << 20


def test_a_repeat_stores_no_row_twice_and_a_small_queue_takes_all(stages):
    stages("queue", "set", "a", "--visibility-timeout", "2s")
    stages("queue", "set", "b", "--max-messages", "5")
    stages("send", "a", "x")
    work = ("receive", "a", "--wait=2m", "--output-to", "b", "--lines", "--", "seq", "12")
    first = stages.start(*work, stderr=subprocess.DEVNULL)
    wait_until("the first part", lambda: stages.json("queue", "show", "b")["ready"] == 5)
    first.kill()
    second = stages.start(*work, stderr=subprocess.DEVNULL)
    assert stages("receive", "b", "--count=12", "--wait=2m").split() == [str(number) for number in range(1, 13)]
    assert second.wait(TIMEOUT) == 0
    stages("receive", "b", statuses=[4])


def test_a_wait_for_several_queues_misses_no_message_between_them(stages):
    """The message goes from b to a, against the order of the looks, and back, five times."""
    count_down = ("--follow", "--", "sh", "-c", 'read n; sleep 0.05; [ $n = 0 ] && touch ended || echo $((n - 1))')
    workers = [stages.start("receive", source, "--output-to", target, *count_down) for source, target in ("ab", "ba")]
    stages("send", "b", "10")
    stages("wait", "a", "b")
    assert (stages.home / "ended").exists()
    for worker in workers:
        worker.kill()
    stages("wait", "a", "missing", statuses=[3])


@pytest.mark.parametrize("sending, notices", [([], 0), (["--ticket=t", "--detach"], 1)])
def test_a_worker_with_batches_says_once_why_jobs_run_alone(stages, sending, notices):
    stages("queue", "set", "a", "--results=on")
    stages("send", "a", "--lines", *sending, stdin="x\n" * 9)
    done = stages.run("receive", "a", "--drain", "--batch-size=5", "--", "wc", "-l")
    assert len(done.stderr.splitlines()) == notices


def test_two_queues_for_one_worker_are_refused_with_advice(stages):
    assert "--priorities --fair" in stages.run("receive", "a", "b", statuses=[2]).stderr


def test_a_message_supersedes_the_waiting_ones_of_its_group(stages):
    def push(body, group="deploy", **options):
        return stages("send", "f", body, "--group", group, "--supersede", **options)

    stages("queue", "create", "f", "--fifo")
    push("running")
    handle = stages("receive", "f", "--no-ack", "-o", "template={handle}").strip()
    push("other", group="docs")
    ids = [push(body).strip() for body in ("old", "newer", "newest")]
    assert [(one["body"], one["id"]) for one in peek(stages, "f")][2:] == [("newest", ids[2])]
    stages("delete", "f", handle)
    assert sorted(stages("receive", "f", "--drain").split()) == ["newest", "other"]

    racing = [stages.start("send", "f", number, "--group=deploy", "--supersede", stdout=subprocess.PIPE, text=True)
              for number in range(8)]
    newest = max(int(sender.communicate(timeout=TIMEOUT)[0]) for sender in racing)
    assert [sender.returncode for sender in racing] == [0] * 8
    assert [one["id"] for one in peek(stages, "f")] == [str(newest)]

    key = stages.json("key", "create", "sender", "--allow", "send:f")
    push("refused", statuses=[6], variables={
        "CMQ_SECRET_ID": key["secret_id"], "CMQ_SECRET_KEY": key["secret_key"], "CMQ_SECRET_KEY_FILE": None})
    push("refused", group="", statuses=[2])
    stages("send", "a", "x", "--group=deploy", "--supersede", statuses=[2])
    assert len(peek(stages, "f")) == 1


def pipeline_of_the_manual():
    """Returns its seed file, and the lines that start its workers."""
    page = (ROOT / "man/jobs.md").read_text().partition("## A pipeline")[2]
    seed = re.search(r"(?s)```yaml\n(.*?)```", page)[1]
    workers = re.findall(r"(?m)^(cmq receive .*?) &$", page)
    assert len(workers) == 3
    return seed, [shlex.split(line)[1:] for line in workers]


def test_the_pipeline_of_the_manual_loads_every_row_once_through_kills(cmq, broker):
    seed, commands = pipeline_of_the_manual()
    cmq("apply", "-", stdin=seed)
    scripts = {
        "fetch": 'sleep 0.05; echo "$1"',
        "split": 'read page; sleep 0.05; seq -f "$page-%g" 20',
        "load": 'sleep 0.02; while read key; do [ -e "rows/$key" ] || echo "$key" > "rows/$key"; done'}
    for name, script in scripts.items():
        (cmq.home / name).write_text(f"#!/bin/sh\n{script}\n")
        (cmq.home / name).chmod(0o755)
    rows = cmq.home / "rows"
    rows.mkdir()
    processes = [cmq.start(*words, stderr=subprocess.DEVNULL) for words in commands]
    pages = []
    for victim in range(4):
        loaded = len(list(rows.iterdir()))
        batch = [f"page{victim}{number}" for number in range(12)]
        pages += batch
        cmq("send", "pages", "--lines", stdin="".join(f"{page}\n" for page in batch))
        wait_until("more rows", lambda: len(list(rows.iterdir())) > loaded)
        if victim < 3:
            processes[victim].kill()
            processes[victim] = cmq.start(*commands[victim], stderr=subprocess.DEVNULL)
        else:
            broker.kill()
            broker.start().use()
        cmq("clock", "advance", "31s")
    cmq("wait", "pages", "documents", "rows")
    cmq("expect", "failed", "--none", "--within", "0s")
    assert sorted(file.name for file in rows.iterdir()) == sorted(
        f"{page}-{number}" for page in pages for number in range(1, 21))
