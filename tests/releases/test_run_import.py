"""`cmq run --ticket` takes over the batches that 0.8.0 left in a broker (run_batches.py), and runs no job again."""

import pytest

from broker import Broker
from run_batches import COMMAND, DATA, LINES, input_of, started_jobs
from stored import extract_batches


@pytest.fixture
def batches(cmq):
    """The home directory of the archive, with its stopped development broker."""
    cmq.callback(cmq, "stop", statuses=None)
    return extract_batches(cmq)["batches"]


def run(cmq, ticket, *options, status=10, given=None):
    """Returns the finished command, and the numbers of the jobs that it started."""
    (cmq.home / "ran").unlink(missing_ok=True)
    done = cmq.run("run", "--ticket", ticket, *options, "--", *COMMAND, stdin=given or input_of(ticket),
                   statuses=[status])
    return done, started_jobs(cmq)


def whole_output(batch):
    return "".join(job.get("output", f"job {job['job']}: {job['input']}\n") for job in batch["jobs"])


def unfinished(batch):
    return [job["job"] for job in batch["jobs"] if job["state"] in ("waiting", "begun")]


def is_broker_running(cmq):
    return cmq.run("queue", "list", statuses=[0, 9]).returncode == 0


@pytest.mark.parametrize("is_running", [False, True], ids=["stopped", "running"])
def test_only_the_unfinished_jobs_run(cmq, batches, is_running):
    if is_running:
        Broker(cmq, "--dev", dev=False).ready()
    done, started = run(cmq, "killed")
    assert (done.stdout, started) == (whole_output(batches["killed"]), unfinished(batches["killed"]))
    assert all(f"cmq queue delete run-{ticket}" in done.stderr for ticket in LINES)
    assert is_broker_running(cmq) == is_running
    if is_running:
        assert cmq.json("queue", "show", "run-killed")["ready"] == len(started)
    assert run(cmq, "ended", status=7)[1] == []
    done, started = run(cmq, "ended", "--resume")
    assert (done.stdout, started) == (whole_output(batches["ended"]), [])
    assert run(cmq, "ended", "--retry")[1] == [3]


def test_jobs_keep_their_numbers_and_the_first_command_supplies_the_directory(cmq, batches):
    done, started = run(cmq, "killed", "--resume", given="new\nlate 9\nfirst\n", status=0)
    assert (done.stdout, started) == ("job 13: new\njob 9: late 9\njob 1: first\n", [9, 13])
    assert "slow second" in done.stderr
    cmq("run", "--ticket=killed", "--resume", "--", "echo", stdin="first\n", statuses=[7])
    cmq("run", "--ticket=killed", "--retry", "--", "echo", stdin="first\n", statuses=[7], cwd=cmq.home / ".config")


def test_a_broker_is_asked_only_once_and_no_record_is_overwritten(cmq, batches):
    assert run(cmq, "ended", "--rerun", given="other\n", status=0)[1] == [1]
    assert run(cmq, "fresh", given="a\n", status=0)[1] == [1]
    (cmq.home / DATA).rename(cmq.home / "gone")
    assert run(cmq, "later", given="a\n", status=0)[1] == [1]
    assert run(cmq, "killed")[1] == unfinished(batches["killed"])
    assert run(cmq, "ended", "--resume", given="other\nfirst\n", status=0)[1] == [2]
    assert not (cmq.home / DATA).exists()


def test_a_job_in_flight_holds_back_only_its_own_batch(cmq, batches):
    Broker(cmq, "--dev", dev=False).ready()
    handle = cmq("receive", "run-killed", "--no-ack", "-o", "template={handle}").strip()
    cmq("extend", "run-killed", handle, "--for", "1h")
    done, started = run(cmq, "killed", status=7)
    assert started == [] and "--rerun" in done.stderr
    assert run(cmq, "fresh", given="a\n", status=0)[1] == [1]
    assert run(cmq, "ended", "--resume")[1] == []
    cmq("release", "run-killed", handle)
    assert run(cmq, "killed")[1] == unfinished(batches["killed"])


def test_an_unreachable_broker_is_an_error_with_a_way_out(cmq, batches):
    cmq.environment.update(CMQ_ENDPOINT="https://127.0.0.1:1", CMQ_SECRET_ID="AKIDx", CMQ_SECRET_KEY="x")
    done, started = run(cmq, "killed", status=9)
    assert started == [] and "--rerun" in done.stderr and "--ticket ./killed.db" in done.stderr
    assert run(cmq, "./killed.db", given="a\n", status=0)[1] == [1]
    assert run(cmq, "killed", "--rerun", given="a\n", status=0)[1] == [1]
    assert run(cmq, "killed", "--resume", given="a\n", status=0)[1] == []


@pytest.mark.usefixtures("broker")
def test_a_queue_of_that_name_without_the_ticket_is_no_batch(cmq):
    cmq("queue", "create", "run-plain")
    cmq("queue", "create", "run-other", "--results=on")
    cmq("send", "run-other", "stray", "--ticket=friday", "--detach")
    for ticket in "plain", "other":
        assert cmq("run", "--ticket", ticket, "--", "echo", stdin="a\n") == "a\n"
