"""What ordinary programs get from a worker, which messages are then deleted, and the worker's exit status."""

import hashlib
import itertools
import json
import os
import pty
import signal
import socket
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from needs import need_tools
from waiting import TIMEOUT, wait_until

NUMBERS = itertools.count()
MODES = {"plain": [], "arg": ["--arg"], "batch": ["--batch-size=10"]}
LINES = "1\n2\n3\n"
# For the bodies 1, 2 and 3, an outcome is the output, the exit status, and how many messages are left. A text alone is
# the output of a run that deletes all and exits with 0. The files 1, 2 and 3 contain their names times 11.
FILES = "11\n22\n33\n"
FAILS, UNREAD = ("", 1, 3), ("", 2, 3)


def sh(script):
    return ["sh", "-c", script, "sh"]


def python(script):
    return [sys.executable, "-c", "import sys; " + script]


def sums(*texts, names="---"):
    return "".join(f"{hashlib.sha256(text.encode()).hexdigest()}  {name}\n" for text, name in zip(texts, names))


# The program, and its outcome when it runs plain, with --arg, and in batches.
PROGRAMS = [
    (["cat"], LINES, FILES, LINES),
    (["true"], "", "", UNREAD),
    (["false"], FAILS, FAILS, FAILS),
    (["echo"], "\n\n\n", LINES, ("\n", 2, 3)),
    (["wc", "-l"], "1\n1\n1\n", "1 1\n1 2\n1 3\n", "3\n"),
    (["wc", "-c"], "2\n2\n2\n", "3 1\n3 2\n3 3\n", "6\n"),
    (["sort", "-r"], LINES, FILES, "3\n2\n1\n"),
    (["sed", "s/^/+/"], "+1\n+2\n+3\n", "+11\n+22\n+33\n", "+1\n+2\n+3\n"),
    (["awk", "{ sum += $1 } END { print sum }"], LINES, FILES, "6\n"),
    (["head", "-n1"], LINES, FILES, "1\n"),  # It reads ahead, so nothing shows that it skips two.
    (["grep", "[12]"], ("1\n2\n", 10, 1), ("11\n22\n", 10, 1), "1\n2\n"),
    (["grep", "-cE", "[0-9]{2}"], ("0\n0\n0\n", 1, 3), "1\n1\n1\n", ("0\n", 1, 3)),
    (["sha256sum"], sums("1\n", "2\n", "3\n"), sums("11\n", "22\n", "33\n", names="123"), sums(LINES)),
    (["xargs", "echo", "got"], "got 1\ngot 2\ngot 3\n", "got 1\ngot 2\ngot 3\n", "got 1 2 3\n"),
    (["xargs", "-I{}", "echo", "x{}"], "x1\nx2\nx3\n", "", "x1\nx2\nx3\n"),
    (["jq", "-c", "[., {}]"], "[1,{}]\n[2,{}]\n[3,{}]\n", "[11,{}]\n[22,{}]\n[33,{}]\n", "[1,{}]\n[2,{}]\n[3,{}]\n"),
    (["cp", "{}", "out"], UNREAD, "", UNREAD),  # An unfilled placeholder is refused before any run.
    (["curl", "-sf", "--noproxy", "*", "--data-binary", "@-", "URL"], LINES, None, LINES),
    (sh('read l && echo "$l"'), LINES, FAILS, ("1\n", 1, 3)),
    (sh('while read l; do echo "$l"; done'), LINES, "", LINES),
    (sh('printf %s "$(cat)" | wc -c'), "1\n1\n1\n", "0\n0\n0\n", "5\n"),
    (sh('cat >/dev/null; echo "$#"'), "0\n0\n0\n", "1\n1\n1\n", "0\n"),
    (sh("cat /dev/stdin"), LINES, "", LINES),
    (sh('cat > "out$CMQ_MESSAGE_ID" && [ -n "$CMQ_MESSAGE_ID" ]'), "", "", ""),
    (["bash", "-c", 'mapfile -t all; echo "${#all[@]}"', "bash"], "1\n1\n1\n", "0\n0\n0\n", "3\n"),
    (python("print(sys.stdin.read().split(), sys.argv[1:])"), "['1'] []\n['2'] []\n['3'] []\n",
     "[] ['1']\n[] ['2']\n[] ['3']\n", "['1', '2', '3'] []\n"),
    (python("handler = print"), "", "", UNREAD),
    (["node", "-p", "require('fs').readFileSync(0).length + ' ' + process.argv.slice(1)", "--"], "2 \n2 \n2 \n",
     "0 1\n0 2\n0 3\n", "6 \n"),
]


class Echo(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture(scope="module")
def url():
    with HTTPServer(("127.0.0.1", 0), Echo) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


class Queue:
    def __init__(self, cmq, folder):
        self.cmq, self.folder, self.name = cmq, folder, f"q{next(NUMBERS)}"
        cmq("queue", "create", self.name, "--results=on")

    def __call__(self, command, *words, **options):
        """Runs a command on this queue."""
        return self.cmq.run(*command.split(), self.name, *words, cwd=self.folder, **options)

    def fill(self, lines=LINES):
        self("send", "--lines", stdin=lines)
        return self

    def drain(self, *words):
        """Returns the outcome, as in PROGRAMS."""
        done = self("receive", "--drain", *words, statuses=None)
        return done.stdout, done.returncode, self.count("ready")

    def count(self, key):
        return int(self("queue show", "-o", f"template={{{key}}}").stdout)


@pytest.fixture
def queue(file_broker, tmp_path):
    return Queue(file_broker.cmq, tmp_path)


# With --arg, curl would take each body for a host.
@pytest.mark.parametrize("program, mode, outcome", [
    pytest.param(program, mode, outcome, id=f"{' '.join(program)[-40:]}-{mode}")
    for program, *outcomes in PROGRAMS for mode, outcome in zip(MODES, outcomes) if outcome is not None])
def test_ordinary_programs(queue, url, program, mode, outcome):
    need_tools(program[0])
    for name in "123":
        (queue.folder / name).write_text(name * 2 + "\n")
    words = [url if word == "URL" else word for word in program]
    assert queue.fill().drain(*MODES[mode], "--", *words) == ((outcome, 0, 0) if isinstance(outcome, str) else outcome)
    assert queue.count("in_flight") == 0


@pytest.mark.parametrize("body, options, gets", [
    (b"line", [], b"line\n"), (b"line", ["--exact"], b"line"), (b"line\n", [], b"line\n"), (b"a\nb", [], b"a\nb\n"),
    (b"a\nb", ["--exact"], b"a\nb"),
    (b"\xff\xd8", [], b"\xff\xd8"), (b"a\0b", [], b"a\0b"), (b"bGluZQ==", ["--base64"], b"line")])
def test_only_text_gets_a_newline(queue, body, options, gets):
    queue("send", "--exact", stdin=body)
    assert queue("receive", *options, "--", "cat", stdin=b"").stdout == gets


@pytest.mark.parametrize("words", [
    ["--exact", "--batch-size=2", "--", "cat"], ["--exact", "--lambda-event", "--", "cat"],
    ["--exact", "--arg", "--", "echo"], ["--batch-size=2", "--", *sh("cat > $CMQ_MESSAGE_ID.$CMQ_MESSAGE_GROUP")],
    ["--batch-size=2", "--", *sh("cat > $CMQ_DEAD_LETTER_FROM")], ["--lambda-event", "--", *python("handler = print")],
    ["--batch-size=2", "--", "true"]])
def test_a_refusal_uses_up_no_attempt(queue, words):
    assert queue.fill().drain(*words) == UNREAD
    assert queue("queue peek", "-o", "template={receives}").stdout == "0\n0\n0\n"


def test_a_partly_read_event_fails(queue):
    assert queue.fill().drain("--lambda-event", "--", *sh("dd bs=1 count=9 >/dev/null")) == FAILS


def test_a_body_that_no_pipe_holds_runs_alone_and_counts_as_read(queue):
    line = "x" * (1 << 20) + "\n"
    assert queue.fill(line * 2).drain("--batch-size=1000", "--", *sh("wc -l < /dev/stdin")) == ("1\n1\n", 0, 0)


def test_a_batch_of_lines_ends_at_what_a_pipe_holds(queue):
    queue.fill(("x" * 3000 + "\n") * 500)
    assert queue.drain("--batch-size=1000", "--", "true") == ("", 2, 500)
    assert queue.drain("--batch-size=1000", "--", "wc", "-l") == ("349\n151\n", 0, 0)


@pytest.mark.parametrize("status", [0, 1])
@pytest.mark.parametrize("number", ["Ctrl-C", signal.SIGINT, signal.SIGTERM])
def test_only_ctrl_c_releases_a_job_that_exits_with_0(queue, number, status):
    terminal, ours = pty.openpty()
    script = f"trap 'exit {status}' INT; touch begun; until [ -e go ]; do sleep 0.05; done; exit {status}"
    worker = queue.fill("1\n").cmq.spawn(
        "sh", "-c", 'exec 3<>"$0" && exec "$@"', os.ttyname(ours), queue.cmq.binary, "receive", queue.name, "--follow",
        "--", *sh(script), cwd=queue.folder, start_new_session=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    wait_until("the job", (queue.folder / "begun").exists)
    if number == "Ctrl-C":
        os.write(terminal, b"\x03")
    else:
        worker.send_signal(number)
        (queue.folder / "go").touch()
    assert worker.wait(TIMEOUT) == 130
    is_done = number != "Ctrl-C" and status == 0
    left = queue("queue peek", "-o", "template={phase} {receives}", statuses=[0, 4]).stdout
    assert left == ("" if is_done else "ready 0\n")


@pytest.mark.parametrize("response, outcome", [('{"batchItemFailures": []}', (1, 3)), ('{"statusCode": 200}', (0, 0))])
def test_a_response_that_is_encoded_twice_cannot_hide_failures(queue, response, outcome):
    program = [*sh('cat >/dev/null; printf "%s\\n" "$1"'), json.dumps(response)]
    assert queue.fill().drain("--lambda-event", "--", *program)[1:] == outcome


@pytest.mark.parametrize("row, outcome", [
    ('b.jpg,"Rome, day 2"', ("", 1, 1)), ('b.jpg,"Rome"', ("", 1, 1)), ('b.jpg,"Rome" by night', '"Rome" by night\n'),
    ('b.jpg,5" disk', '5" disk\n')])
def test_colsep_does_not_take_a_quoted_cell_for_text(queue, row, outcome):
    got = queue.fill(row).drain("--replace", "--colsep=,", "--", "echo", "{2}")
    assert got == ((outcome, 0, 0) if isinstance(outcome, str) else outcome)


def read_terminal(terminal, until):
    text = b""
    os.set_blocking(terminal, False)

    def has_it():
        nonlocal text
        try:
            text += os.read(terminal, 65536)
        except BlockingIOError:
            pass
        return until in text

    wait_until(until.decode(), has_it)
    return text


def test_a_terminal_hears_once_of_an_ignored_body(queue):
    terminal, ours = pty.openpty()
    queue.fill()("receive", "--drain", "--parallel=2", "--", "true", stderr=ours)
    os.write(ours, b"the end")
    assert read_terminal(terminal, b"the end").count(b"--arg") == 1
    assert queue.fill()("receive", "--drain", "--", "true").stderr == ""


def test_the_terminal_hears_of_a_wait_if_nothing_reads_the_errors_either(queue):
    terminal, ours = pty.openpty()
    queue.fill()
    # Opening a terminal makes it the controlling one of a new session.
    process = queue.cmq.spawn("sh", "-c", 'exec 3<>"$0" && exec "$@"', os.ttyname(ours), queue.cmq.binary, "receive",
                              queue.name, stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
    read_terminal(terminal, b"--no-await-reader")
    assert process.communicate(timeout=TIMEOUT)[0] == b"1\n" and process.returncode == 0


@pytest.mark.parametrize("reads, status, left", [(True, 0, 2), (False, 1, 3)])
def test_a_socket_that_hangs_up_has_read_unless_it_left_bytes(queue, reads, status, left):
    ours, theirs = socket.socketpair()
    queue.fill()
    with ours, theirs:
        process = queue.cmq.start("receive", queue.name, stdout=theirs)
        ours.settimeout(TIMEOUT)
        assert ours.recv(100, 0 if reads else socket.MSG_PEEK) == b"1\n"
    assert (process.wait(TIMEOUT), queue.count("ready")) == (status, left)


def test_a_drain_is_not_displaced_by_the_leases_of_a_dead_worker(queue):
    queue.fill("".join(f"{number}\n" for number in range(1, 9)))
    handles = queue("receive", "--count=2", "--no-ack", "-o", "template={handle}").stdout.split()
    script = f'read n; echo $n; [ $n != 3 ] || for h in {" ".join(handles)}; do "$0" release {queue.name} $h; done >&2'
    assert queue.drain("--", "sh", "-c", script, queue.cmq.binary) == ("3\n1\n2\n4\n5\n6\n7\n8\n", 0, 0)


def test_a_drain_stops_at_the_first_newer_message(queue):
    script = f'read n; echo $n; [ $n != 1 ] || {{ "$0" receive {queue.name}; "$0" send {queue.name} new; }} >/dev/null'
    assert queue.fill().drain("--", "sh", "-c", script, queue.cmq.binary) == ("1\n3\n", 0, 1)
    assert queue("queue peek", "-o", "template={body} {receives}").stdout == "new 0\n"


@pytest.mark.parametrize("urgent, outcome", [(2, ("1\nu\nu\n2\n3\n", 0, 0)), (4, ("1\nu\nu\nu\n", 10, 3))])
def test_a_drain_takes_only_so_many_newer_messages_of_a_higher_priority(queue, urgent, outcome):
    queue("queue delete", "--yes")
    queue("queue create", "--priorities")
    send = f'yes u | head -{urgent} | "$0" send {queue.name} --lines --priority 9 >/dev/null'
    assert queue.fill().drain("--", "sh", "-c", f"read n; echo $n; [ $n != 1 ] || {send}", queue.cmq.binary) == outcome


def test_a_job_that_no_program_ran_is_unreported(queue):
    queue("send", "--lines", "--ticket=t", "--detach", stdin="a\nb\n")
    queue("receive")
    queue("receive", "--", "cat")
    for words in [], ["--retry"]:
        done = queue("results", "t", "--failed", *words, "-o", "template={input} {outcome}", statuses=[10])
        assert done.stdout == "a unreported\n" and "--rerun" in done.stderr


@pytest.mark.parametrize("ticket", [["--ticket=t"], ["--results"]])
def test_a_cancelled_job_keeps_its_output(queue, ticket):
    sender = queue.cmq.start("send", queue.name, "job", *ticket)
    script = f'echo so far; echo oops >&2; "$0" cancel --running {queue.name} $CMQ_MESSAGE_ID >/dev/null; sleep 100'
    printed = queue("receive", "--wait=1m", "--", "sh", "-c", script, queue.cmq.binary, statuses=[1]).stdout
    assert sender.wait(TIMEOUT) == 1
    assert printed == ("so far\n" if ticket == ["--results"] else "")
    if not printed:
        shown = queue("results", "t", "-o", "template={outcome} {status} {output}{stderr}", statuses=[1]).stdout
        assert shown.split() == "cancelled 143 so far oops".split()


def test_a_worker_that_stops_advises_no_rewind(queue):
    done = queue.fill()("receive", "--follow", "--", *sh("cat; kill $PPID"), statuses=[130])
    assert done.stdout == "1\n" and "rewind" not in done.stderr
