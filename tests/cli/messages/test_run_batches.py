"""`cmq run --ticket`: what a batch's record remembers, and what it refuses."""

import json
import os
import signal
import sqlite3
from contextlib import closing

import pytest

from run_steps import (BATCHES, GATED, NOTING, await_end_of_jobs, did, lines, private_mounts, ran, start_gated,
                       start_run, words_in)
from waiting import TIMEOUT, wait_until

STOPS = pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])


def run(cmq, options, jobs, status=0, program=NOTING, ticket="t", **more):
    return cmq.run("run", "--ticket", ticket, *options.split(), "--", *program, stdin=lines(*jobs), statuses=[status],
                   **more)


def interrupt(cmq, number=signal.SIGINT, jobs="abcd"):
    """Leaves the batch `t` with two jobs that have begun."""
    command = start_gated(cmq, "--ticket=t", jobs=jobs)
    (os.killpg if number == signal.SIGINT else os.kill)(command.pid, number)
    assert command.wait(TIMEOUT) == (-number if number == signal.SIGKILL else 130)
    await_end_of_jobs(cmq)
    (cmq.home / "go").touch()


def change(path, sql):
    with closing(sqlite3.connect(path)) as database:
        database.executescript(sql)


@STOPS
def test_a_named_batch_goes_on_when_the_command_is_repeated(cmq, number):
    interrupt(cmq, number)
    assert (run(cmq, "", "abcd", program=GATED).stdout, ran(cmq)) == (did(*"abcd"), list("abcd"))
    assert (run(cmq, "--resume", "abcd", program=GATED).stdout, ran(cmq)) == (did(*"abcd"), [])


@STOPS
def test_jobs_that_have_left_the_input_do_not_run_and_are_named_if_they_had_begun(cmq, number):
    interrupt(cmq, number)
    done = run(cmq, "--resume", "ca", program=GATED)
    assert (done.stdout, ran(cmq)) == (did(*"ca"), list("ac"))
    assert "job 2 (b)" in done.stderr and "(a)" not in done.stderr and "(d)" not in done.stderr


@pytest.mark.parametrize("jobs, runs", [("xab", []), ("a", ["a"])])
def test_another_list_needs_resume(cmq, jobs, runs):
    interrupt(cmq)
    assert "--resume" in run(cmq, "", jobs, 7, GATED).stderr and ran(cmq) == runs


def test_a_job_that_ends_after_ctrl_c_is_not_done_even_with_status_0(cmq):
    """Bash goes on if its tool catches Ctrl-C."""
    (cmq.home / "job").write_text("""
        sh -c 'trap "exit 1" INT; echo $$ >> pids; until [ -e quick ]; do sleep 0.05; done; echo "$0" >> ran' "$1"
        echo "$1" >> progress""")
    command = start_run(cmq, "--ticket=t", "--retry", "-j2", "--", "bash", "job", jobs="123")
    wait_until("two jobs", lambda: len(words_in(cmq, "pids")) == 2)
    os.killpg(command.pid, signal.SIGINT)
    assert (command.wait(TIMEOUT), sorted(words_in(cmq, "progress"))) == (130, list("12"))
    (cmq.home / "quick").touch()
    run(cmq, "--resume", "123", program=("bash", "job"))
    assert ran(cmq) == list("123")


def test_a_job_keeps_its_number_and_its_id(cmq):
    program = ("sh", "-c", 'echo "$1 $2 $CMQ_MESSAGE_ID $CMQ_QUEUE"; [ -e go ]', "sh", "{}", "{#}")
    a, b = run(cmq, "", "ab", 1, program).stdout.splitlines()
    (cmq.home / "go").touch()
    c, *others = run(cmq, "--retry", "cba", program=program).stdout.splitlines()
    assert others == [b, a] and c == f"c 3 {int(a.split()[2]) + 2} run-t"
    assert run(cmq, "--rerun", "ab", program=program).stdout.split()[2] != a.split()[2]


def test_an_ended_batch_is_resumed_retried_or_run_afresh_only_on_request(cmq):
    def outcome(option, jobs, status=0):
        return run(cmq, option, jobs, status).stdout, "".join(ran(cmq))

    (cmq.home / "bad-b").touch()
    (cmq.home / "bad-c").touch()
    assert outcome("", "abc", 10) == (did(*"abc"), "abc")
    assert outcome("", "abc", 7) == outcome("", "abcd", 7) == ("", "")
    assert outcome("--resume", "dab", 10) == (did(*"dab"), "d")
    assert outcome("--resume", "da") == (did(*"da"), "")
    assert outcome("--resume", "aaa") == (did(*"aaa"), "aa")
    (cmq.home / "bad-b").unlink()
    assert outcome("--retry", "eba") == (did(*"eba"), "be")
    assert outcome("--rerun", "ba") == (did(*"ba"), "ab")
    assert outcome("--resume", "d") == (did("d"), "d")


def test_a_rerun_forgets_an_unfinished_batch(cmq):
    interrupt(cmq)
    assert (run(cmq, "--rerun", ["new"]).stdout, ran(cmq)) == (did("new"), ["new"])


def test_a_recorded_result_is_printed_as_it_was(cmq):
    program = ("sh", "-c", r'printf "\377$1"; echo "trouble" >&2; exit "$1"')
    first, second = (json.loads(run(cmq, "--resume -o json", "03", 10, program).stdout) for _ in range(2))
    assert first == second and [one["status"] for one in first["results"]] == [0, 3]


def test_an_old_failure_does_not_halt_and_a_resume_runs_what_a_halt_left(cmq):
    (cmq.home / "bad-a").touch()
    assert (run(cmq, "-j1 --halt=1", "abc", 1).stdout, ran(cmq)) == (did("a"), ["a"])
    assert (run(cmq, "-j1 --halt=1 --resume", "abc", 10).stdout, ran(cmq)) == (did(*"abc"), list("bc"))
    assert run(cmq, "--halt=1 --resume", "d").stdout == did("d")


def test_a_reader_that_leaves_makes_no_job_run_twice(cmq):
    job = 'echo "$1" >> ran; sleep 0.2; echo "$1"'
    script = 'seq 9 | "$0" run --ticket=t --resume --parallel=2 -- sh -c "$1"'
    assert cmq.execute("sh", "-c", f"{script} | head -1; {script}", cmq.binary, job).stdout == lines(*"1123456789")
    assert ran(cmq) == list("123456789")


def test_rows_match_by_the_columns_that_the_command_uses(cmq):
    """A spreadsheet has saved the table again, with its own form of dates."""
    def mail(*rows):
        run(cmq, "--resume --csv --skip-header", ["name,due", *rows], program=(*NOTING, "sh", "{1}"))
        return ran(cmq)

    assert mail("ann,2027-03-04", "bob,2027-03-05") == ["ann", "bob"]
    assert mail("ann,3/4/2027", '"bob",3/5/2027', "eve,3/6/2027") == ["eve"]


def test_lines_match_by_their_attributes_but_not_by_the_trace(cmq):
    def sizes(*values, trace):
        given = [json.dumps({"body": "photo", "attributes": {"size": value}}) for value in values]
        run(cmq, "--resume --ndjson", given, program=("sh", "-c", ': "$1"; echo $CMQ_ATTRIBUTE_SIZE >> ran'),
            variables={"TRACEPARENT": f"00-{trace * 32}-{trace * 16}-01"})
        return ran(cmq)

    assert (sizes("small", trace="1"), sizes("large", "small", trace="2")) == (["small"], ["large"])


def test_the_results_of_another_directory_are_refused(cmq):
    north, south = cmq.home / "north", cmq.home / "south"
    for folder, total in (north, 11), (south, 22):
        folder.mkdir()
        (folder / "sales").write_text(lines(total))

    def totals(folder, option, status=0, ticket="t"):
        return run(cmq, option, ["sales"], status, ["cat"], ticket, cwd=folder)

    assert totals(north, "--resume").stdout == lines(11)
    record = cmq.home / BATCHES / "t.db"
    for option in "", "--resume", "--retry":
        done = totals(south, option, 7)
        assert done.stdout == "" and all(str(path) in done.stderr for path in (north, south, record))
    assert totals(south, "--rerun").stdout == lines(22)
    moved = south.rename(cmq.home / "moved")
    (moved / "sales").unlink()
    assert totals(moved, "--resume", ticket=record).stdout == totals(moved, "--resume").stdout == lines(22)


def test_a_rerun_does_not_take_an_unfinished_batch_from_another_directory(cmq):
    interrupt(cmq)
    (cmq.home / "other").mkdir()
    run(cmq, "--rerun", "a", 7, cwd=cmq.home / "other")


def test_only_a_retry_or_a_rerun_may_change_the_command(cmq):
    (cmq.home / "bad-b").touch()
    run(cmq, "", "ab", 10, (*NOTING, "password", "{}"))
    assert b"password" not in b"".join(path.read_bytes() for path in (cmq.home / BATCHES).iterdir())
    done = run(cmq, "--resume", "ab", 7, ["echo"])
    assert done.stdout == "" and "--retry" in done.stderr and "password" not in done.stderr
    assert run(cmq, "--retry", "ab", program=["echo"]).stdout == lines("did a", "b")
    assert run(cmq, "--resume -j1 --attempts=2", "ab", program=["echo"]).stdout == lines("did a", "b")
    assert run(cmq, "--rerun", "ab", program=["echo", "new"]).stdout == lines("new a", "new b")


def test_a_record_is_private_and_its_place_is_said_once(cmq):
    variables = {"XDG_STATE_HOME": cmq.home / "state"}
    record = cmq.home / "state/cmq/batches/t.db"
    assert str(record) in run(cmq, "--resume", "a", variables=variables).stderr
    assert str(record) not in run(cmq, "--resume", "a", variables=variables).stderr
    assert [path.stat().st_mode & 0o777 for path in (record, record.parent)] == [0o600, 0o700]
    assert sorted(os.listdir(cmq.home)) == ["ran", "state"]


def test_a_name_with_a_slash_is_a_file_that_may_move(cmq):
    (cmq.home / "old").mkdir()
    run(cmq, "", "ab", ticket="./t.db", cwd=cmq.home / "old")
    new = (cmq.home / "old").rename(cmq.home / "new")
    assert run(cmq, "--resume", "abc", ticket="./t.db", cwd=new).stdout == did(*"abc")
    assert sorted(words_in(cmq, "new/ran")) == list("abc") and os.listdir(cmq.home) == ["new"]


def test_without_a_place_for_the_record_nothing_runs(cmq):
    (cmq.home / "file").touch()
    assert "--ticket ./" in run(cmq, "", "a", 2, variables={"XDG_STATE_HOME": cmq.home / "file"}).stderr
    run(cmq, "", "a", 1, ticket="missing/t.db")
    assert ran(cmq) == []


def test_a_batch_ends_with_cmq_with(cmq):
    script = 'for lines in 1 2; do seq $lines | "$0" run --ticket=t --resume -- "$@"; done'
    for _ in range(2):
        assert cmq("with", "--", "sh", "-ec", script, cmq.binary, *NOTING) == did(*"112")
        assert ran(cmq) == list("12")
    assert not (cmq.home / BATCHES).exists()


@pytest.mark.parametrize("option", ["", "--resume", "--rerun"])
def test_a_batch_that_runs_is_locked(cmq, option):
    command = start_gated(cmq, "--ticket=t")
    for ticket in "t", f"{BATCHES}/t.db":
        run(cmq, option, "x", 7, GATED, ticket)
    assert run(cmq, option, "y", ticket="other").stdout == did("y")
    (cmq.home / "go").touch()
    assert (command.communicate(timeout=TIMEOUT)[0], ran(cmq)) == (did(*"abcd"), list("abcdy"))


@pytest.mark.parametrize("option", ["", "--rerun"])
@pytest.mark.parametrize("content", ["x", "notes\n" * 1000, None], ids=["byte", "text", "database"])
def test_a_file_that_is_no_record_is_left_as_it_is(cmq, option, content):
    path = cmq.home / "mine"
    if content:
        path.write_text(content)
    else:
        change(path, "CREATE TABLE job(number); INSERT INTO job VALUES(1)")
    before = path.read_bytes()
    run(cmq, option, "a", 2, ticket="./mine")
    assert path.read_bytes() == before and os.listdir(cmq.home) == ["mine"]


@pytest.mark.parametrize("damage, status", [
    ("UPDATE output SET bytes = 'did x' WHERE piece = 1", 1), ("DELETE FROM output WHERE piece = 1", 1),
    ("UPDATE job SET state = 99", 1), ("PRAGMA user_version = 1000", 7), (None, 1)])
def test_a_damaged_record_gives_no_wrong_output(cmq, damage, status):
    run(cmq, "-j1", "ab", ticket="./t.db")
    ran(cmq)
    if damage:
        change(cmq.home / "t.db", damage)
    else:
        with open(cmq.home / "t.db", "r+b") as record:
            record.seek(4096)
            record.write(b"\xff" * 3 * 4096)
    done = run(cmq, "--resume", "ab", status, ticket="./t.db")
    assert (done.stdout, ran(cmq)) == ("", []) and "t.db" in done.stderr


def test_a_rerun_frees_the_space_but_not_for_a_bad_table(cmq):
    record = cmq.home / "t.db"
    run(cmq, "", [500_000], program=["seq"], ticket=record)
    run(cmq, "--rerun --csv", ['a,"b'], 2, ["seq"], record)
    assert record.stat().st_size > 3_000_000
    run(cmq, "--rerun", [1], program=["seq"], ticket=record)
    assert record.stat().st_size < 100_000


def test_a_job_whose_output_does_not_fit_into_the_record_is_not_done(cmq):
    (cmq.home / "small").mkdir()
    script = """mount -t tmpfs -o size=512k none small
        "$@" < input > /dev/null; echo $?; mount -o remount,size=16m small; "$@" < input | wc -l"""
    (cmq.home / "input").write_text(lines(1, 200_000, 2))
    done = cmq.execute(*private_mounts(), "sh", "-c", script, "sh", cmq.binary, "run", "-j1", "--ticket=small/t.db",
                       "--shell", "echo {} >> ran; seq {}")
    assert (done.stdout, ran(cmq)) == (lines(8, 200_003), ["1", "2", "200000", "200000"])
