"""Makes two batches with `cmq run --ticket` of 0.8.0, which kept them in the development broker, and opens them again.

The archive b6b660ed-batches is a user's home directory: the stopped development broker in its usual place, the context
that names it, and the program `job`. That program appends "NUMBER LINE" to the file `ran` whenever it starts; the
archive lacks that file. `batches` in expected.json has these keys for each ticket:

    queue, command, lines   where the batch is, the words after `--`, and the input
    started                 the numbers of the jobs whose program started
    jobs                    for each line: `job`, `input`, `state` (see STATES), and if it ended, `status` and `output`
"""

import base64
import json
import signal
import subprocess

from objects import read_tickets
from waiting import TIMEOUT, wait_until

DATA, CONTEXTS = ".local/state/cmq/dev", ".config/cmq/contexts.yaml"
FILES = (".config", ".local", "job")
STATES = {"w": "waiting", "b": "begun", "s": "succeeded", "f": "failed"}
COMMAND = ["./job", "{#}", "{}"]
PROGRAM = """#!/bin/sh
echo "$1 $2" >> ran
case $2 in
    bad*) echo "half of $2"; echo "cannot convert $2" >&2; exit 3 ;;
    silent) exit ;;
    long) seq 20000 ;;
    slow*) while [ -e hold ]; do sleep 0.1; done ;;
esac
echo "job $1: $2"
"""
LINES = {
    "ended": ["first", "two words", "bad third", "gr\u00fc\u00dfe", "silent", "twice", "long", "twice"],
    "killed": ["first", "slow second", "third", "bad fourth", "fifth", "slow sixth",
               *(f"late {at}" for at in range(7, 13))],
}


def words_of(ticket):
    return ["run", "--ticket", ticket, "--parallel", "2", "--", *COMMAND]


def input_of(ticket):
    return "".join(f"{line}\n" for line in LINES[ticket])


def started_jobs(cmq):
    ran = cmq.home / "ran"
    return sorted(int(line.split()[0]) for line in ran.read_text().splitlines()) if ran.exists() else []


def kill_midway(cmq):
    """Kills the command while both slots hold a slow job, and waits until the leases have ended."""
    (cmq.home / "hold").touch()
    run = cmq.start(*words_of("killed"), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL, text=True)
    run.stdin.write(input_of("killed"))
    run.stdin.close()
    wait_until("six jobs have started", lambda: len(started_jobs(cmq)) == 6)
    wait_until("four jobs have ended, and the input is complete", lambda: cmq(
        "results", "run-killed", "-o", "template={done} {failed} {complete}").split() == ["3", "1", "true"])
    run.kill()
    assert run.wait(TIMEOUT) == -signal.SIGKILL
    wait_until("the leases end", lambda: cmq.json("queue", "show", "run-killed")["in_flight"] == 0)


def fill(cmq):
    """Returns the jobs that started, by ticket. The first command starts the development broker."""
    (cmq.home / "job").write_text(PROGRAM)
    (cmq.home / "job").chmod(0o755)
    cmq.callback(cmq, "stop", statuses=None)
    cmq(*words_of("ended"), stdin=input_of("ended"), statuses=(10,))
    started = {"ended": started_jobs(cmq)}
    (cmq.home / "ran").unlink()
    kill_midway(cmq)
    cmq("stop")
    return started | {"killed": started_jobs(cmq)}


def move_home(cmq, former):
    """The context names the broker's files by absolute paths."""
    contexts = cmq.home / CONTEXTS
    contexts.write_text(contexts.read_text().replace(former, str(cmq.home)))


def show(cmq, api):
    """Returns the answers of `cmq results` and of the API about both batches. Changes nothing."""
    shown = {}
    for ticket in LINES:
        queue = f"run-{ticket}"
        listed = json.loads(cmq("results", queue, "-o", "ndjson"))
        shown[ticket] = {"listed": {key: value for key, value in listed.items() if key != "age"},
                         "tickets": read_tickets(api, queue),
                         "digests": api("ListJobDigests", queueName=queue, ticket=ticket),
                         "messages": api("PeekMessage", queueName=queue, numOfMsg=100)["msgInfoList"]}
    results = cmq("results", "run-ended", "ended", "-o", "ndjson", statuses=(10,))
    shown["ended"]["results"] = [json.loads(line) for line in results.splitlines()]
    return shown


def summary_of(ticket, shown, started):
    """Returns the entry of `batches`."""
    results = {one["job"]: one for one in shown["tickets"][0]["resultList"]}
    jobs = [{"job": number, "input": line, "state": STATES[state]}
            for number, (line, state) in enumerate(zip(LINES[ticket], shown["digests"]["states"], strict=True), 1)]
    for job in jobs:
        if result := results.get(job["job"]):
            job.update(status=result["exitStatus"], output=base64.b64decode(result["outputBase64"]).decode())
    return {"queue": f"run-{ticket}", "command": COMMAND, "lines": LINES[ticket], "started": started, "jobs": jobs}
