"""Nothing is lost or changed in a pipe whose reader is late, stalls or dies."""

import itertools
import os
import re
import select
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from needs import need_tools
from waiting import TIMEOUT, wait_until

pytestmark = pytest.mark.concurrent(at_most=16)
ABSENT = "nothing reads standard output; waiting"


def lines(last, first=1):
    return b"".join(b"%d\n" % number for number in range(first, last + 1))


class Run:
    """A queue in which one counted attempt makes a dead letter, and one script that uses it as $Q."""
    numbers = itertools.count()

    def __init__(self, broker, messages=0):
        self.cmq, self.queue = broker.cmq, f"q{next(self.numbers)}"
        self.folder = Path(self.cmq.enter_context(tempfile.TemporaryDirectory()))
        self.variables = {"CMQ": self.cmq.binary, "Q": self.queue, "PYTHON": sys.executable}
        self.cmq("queue", "create", self.queue + "-dead")
        self.cmq("queue", "create", self.queue, "--results=on", "--max-receives=1", "--dead-letter",
                 self.queue + "-dead", "--visibility-timeout=1h")
        os.mkfifo(self.folder / "gate")
        self.gate = os.open(self.folder / "gate", os.O_RDWR)
        if messages:
            self.cmq("send", self.queue, "--lines", stdin=lines(messages))

    def start(self, script, stdout=subprocess.PIPE, **options):
        with open(self.folder / "errors", "w") as errors:
            self.process = self.cmq.spawn("bash", "-o", "pipefail", "-c", script, variables=self.variables, bufsize=0,
                                          cwd=self.folder, stdout=stdout, stderr=errors, start_new_session=True,
                                          **options)
        self.cmq.callback(lambda: self.process.poll() is None and os.killpg(self.process.pid, signal.SIGKILL))

    def read_line(self):
        assert select.select([self.process.stdout], [], [], TIMEOUT)[0], self.errors()
        return self.process.stdout.readline()

    def open_gate(self):
        """Ends one `read < gate`."""
        os.write(self.gate, b"\n")

    def errors(self):
        return (self.folder / "errors").read_text()

    def says(self, text):
        wait_until(text, lambda: text in self.errors() or self.process.poll() is not None)
        assert text in self.errors(), self.errors()

    def ends(self, status):
        """Reads the output only after the exit, and returns it."""
        assert self.process.wait(TIMEOUT) == status, (self.process.returncode, self.errors())
        return self.process.communicate(timeout=TIMEOUT)[0]

    def counts(self):
        return tuple(map(int, self.cmq("queue", "show", self.queue, "-o", "template={ready} {in_flight}").split()))

    def leaves(self, ready):
        assert self.counts() == (ready, 0), (self.counts(), self.errors())

    def work(self, jobs):
        self.cmq("receive", self.queue, f"--count={jobs}", "--wait=2m", "--", "true")


@pytest.mark.parametrize("mode", ["--drain", "--count=200", "--until-empty", "--follow", "--drain -- cat",
                                  "--follow --parallel=3 --keep-together=jobs -- cat"])
def test_reader_dies_without_reading(file_broker, mode):
    run = Run(file_broker, messages=200)
    run.start(f'"$CMQ" receive $Q {mode} | "$PYTHON" -c "open(\'gate\').readline()"')
    run.says(ABSENT)
    run.open_gate()
    run.ends(1)
    run.leaves(200)


@pytest.mark.parametrize("script", [
    "{cmq} | {reader} /dev/stdin", "exec {reader} /dev/stdin < <({cmq})", "exec {reader} <({cmq})",
    "{{ {reader} /dev/stdin; true; }} < <({cmq})"], ids=["pipeline", "redirected", "argument", "group"])
def test_reader_is_late(file_broker, script):
    run = Run(file_broker, messages=200)
    reader = '''"$PYTHON" -c 'import sys; open("gate").readline(); print(open(sys.argv[1]).read(), end="")' '''
    run.start(script.format(cmq='"$CMQ" receive $Q --drain', reader=reader))
    run.says(ABSENT)
    assert sum(run.counts()) == 200
    run.open_gate()
    assert run.ends(0) == lines(200)
    run.leaves(0)


def test_caller_stalls_after_its_first_read(file_broker):
    run = Run(file_broker, messages=5)
    run.start('exec "$CMQ" receive $Q --drain')
    assert run.read_line() == b"1\n"
    run.says("; waiting")
    run.process.send_signal(signal.SIGINT)
    run.ends(130)
    run.leaves(4)


@pytest.mark.parametrize("script", [
    'exec "$CMQ" receive $Q --drain', 'exec 3< <("$CMQ" receive $Q --drain); wait $!; cat <&3',
    'exec 3< <("$CMQ" receive $Q --drain); id=$!; read -r < gate & wait $id; kill $!; cat <&3'],
    ids=["python", "shell", "shell-with-a-child"])
def test_caller_reads_after_the_exit(file_broker, script):
    run = Run(file_broker, messages=200)
    run.start(script.replace("--drain", "--drain --no-await-reader"))
    assert run.ends(0) == lines(200)
    assert not run.errors()
    run.leaves(0)


@pytest.mark.parametrize("option", ["", "--await-reader"], ids=["default", "named"])
@pytest.mark.parametrize("program", ["", "-- cat"], ids=["printing", "worker"])
def test_caller_is_awaited(file_broker, option, program):
    run = Run(file_broker, messages=3)
    run.start(f'exec "$CMQ" receive $Q --drain {option} {program}')
    run.says(ABSENT)
    run.says("--no-await-reader")
    run.process.send_signal(signal.SIGINT)
    run.ends(130)
    run.leaves(3)


def test_reading_the_output_of_others_deletes_nothing(file_broker):
    run = Run(file_broker, messages=1)
    run.start('echo a header; exec "$CMQ" receive $Q --await-reader')
    run.says(ABSENT)
    run.read_line()
    run.process.send_signal(signal.SIGINT)
    run.ends(130)
    run.leaves(1)


def test_later_output_of_others_need_not_be_read(file_broker):
    run = Run(file_broker, messages=1)
    run.start('"$CMQ" receive $Q --await-reader & read -r < gate; echo a trailer; echo $! wrote >&2; wait $!')
    run.says(ABSENT)
    run.open_gate()
    run.says("wrote")
    # A write between two looks at the pipe would hide the read. Each pause of the wait is a context switch.
    child = run.errors().split()[-2]

    def pauses():
        return int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", Path(f"/proc/{child}/status").read_text())[1])
    before = pauses()
    wait_until("another look", lambda: pauses() > before + 50)
    assert run.read_line() == b"1\n"
    run.ends(0)
    run.leaves(0)


@pytest.mark.parametrize("option, rest, said, left", [
    ("", "cat; true", "not printed", 3), ("--no-await-reader", "cat; true", "may be lost", 2),
    ("", "exit 3", "3 of 3 messages failed", 0)], ids=["awaited", "not-awaited", "failing"])
def test_output_closes_during_a_job(file_broker, option, rest, said, left):
    run = Run(file_broker, messages=3)
    run.start(f'exec "$CMQ" receive $Q --drain {option} -- sh -c "echo begun >&2; read x < gate; {rest}"')
    run.says("begun")
    run.process.stdout.close()
    for _ in range(4):
        run.open_gate()
    assert run.process.wait(TIMEOUT) == 1
    run.says(said)
    run.leaves(left)


@pytest.mark.parametrize("size", [1, 200_000])
def test_timeout_ends_the_wait(file_broker, size):
    run = Run(file_broker)
    run.cmq("queue", "set", run.queue, "--max-message-size=1MiB")
    run.cmq("send", run.queue, stdin=b"x" * size)
    run.start('exec "$CMQ" receive $Q --await-reader --timeout 5s')
    run.ends(5)
    run.leaves(1)


@pytest.mark.parametrize("order", ["", "--unordered"], ids=["ordered", "unordered"])
def test_unread_results_stay_in_the_broker(file_broker, order):
    run = Run(file_broker)
    run.start(f'seq 300 | "$CMQ" send $Q --lines --results {order} -o "template={{job}}" | '
              '{ read -r; read -r; read -ru 3; } 3< gate')
    run.work(300)
    wait_until("all results", lambda: run.cmq("results", run.queue, "-o", "template={done}") == "300\n")
    run.open_gate()
    run.ends(1)
    ticket = re.search("[0-9a-f]{32}", run.errors())[0]
    assert run.cmq("results", run.queue, ticket, "-o", "template={job}", stdin=b"") == lines(300, first=3)


@pytest.mark.parametrize("options", ["--no-await-reader", "", "--await-reader --ticket named"],
                         ids=["not-awaited", "awaited", "named"])
def test_caller_reads_results_late(file_broker, options):
    run = Run(file_broker)
    run.start(f'exec "$CMQ" send $Q --lines --results {options} -o "template={{job}}" < <(seq 3)')
    run.work(3)
    if options == "--no-await-reader":
        run.process.wait(TIMEOUT)
    else:
        run.says(ABSENT)
    assert ("waiting, because of --await-reader" in run.errors()) == ("named" in options)
    assert run.process.communicate(timeout=TIMEOUT)[0] == lines(3)
    assert run.process.returncode == 0
    assert bool(run.cmq("results", run.queue)) == ("named" in options)


@pytest.mark.parametrize("words, output", [("--no-await-reader -- cat", b"1\n2\n3\n"), ("-- true", b"")],
                         ids=["told-so", "quiet"])
def test_worker_does_not_wait_for_its_caller(file_broker, words, output):
    run = Run(file_broker, messages=3)
    run.start(f'echo a header; exec "$CMQ" receive $Q --drain {words}')
    assert run.ends(0) == b"a header\n" + output
    run.leaves(0)


def test_program_keeps_a_file(file_broker):
    run = Run(file_broker, messages=1)
    run.start('"$CMQ" receive $Q -- test -f /dev/stdout > output')
    run.ends(0)


@pytest.mark.parametrize("program, status, left", [
    ("-- true", 0, 0), ("--parallel=2 --keep-together=lines -- true", 0, 0), ("-- grep -qv 3", 10, 0),
    ("-- sh -c 'grep 3; true'", 1, 3), ("-- sh -c 'echo x; exit 3'", 1, 5), ("-- yes", 1, 5)])
def test_closed_output_stops_a_worker_only_if_a_job_prints(file_broker, program, status, left):
    run = Run(file_broker, messages=5)
    reading, writing = os.pipe()
    os.close(reading)
    run.start(f'"$CMQ" receive $Q --drain {program}', stdout=writing)
    run.ends(status)
    assert ("standard output is closed" in run.errors()) == (left > 0)
    run.leaves(left)


FUNCTION = """
import http.client, json, os
api = http.client.HTTPConnection(os.environ["AWS_LAMBDA_RUNTIME_API"])
while True:
    api.request("GET", "/2018-06-01/runtime/invocation/next")
    event = api.getresponse()
    body = json.load(event)["Records"][0]["body"]
    if body in "14":
        print(body, flush=True)
    if body == "1":
        open("gate").readline()
    api.request("POST", f"/2018-06-01/runtime/invocation/{event.headers['Lambda-Runtime-Aws-Request-Id']}/response", "")
    api.getresponse().read()
"""


def test_closed_output_stops_a_warm_function_when_it_prints(file_broker):
    run = Run(file_broker, messages=5)
    run.variables["FUNCTION"] = FUNCTION
    run.start('exec "$CMQ" receive $Q --drain --runtime=lambda --batch-size=1 -- "$PYTHON" -c "$FUNCTION"')
    assert run.read_line() == b"1\n"
    run.process.stdout.close()
    run.open_gate()
    assert run.process.wait(TIMEOUT) == 1
    run.leaves(2)


@pytest.mark.parametrize("coding", [[], ["--base64"]], ids=["plain", "base64"])
def test_exact_prints_what_was_sent(file_broker, coding):
    run = Run(file_broker)
    for body, is_binary in (b"\x1f\x8b\n", True), (b"tar\0\0", True), (b"text\r\n", False):
        (run.folder / "body").write_bytes(body)
        for _ in range(3):
            run.cmq("send", run.queue, "--file", run.folder / "body", *coding)
        exact = run.cmq.run("receive", run.queue, "--exact", *coding, stdin=b"")
        assert (exact.stdout, exact.stderr) == (body, b"")
        for command in ["queue", "peek"], ["receive", "--drain"]:
            plain = run.cmq.run(*command, run.queue, *coding, stdin=b"")
            assert plain.stdout == 2 * (body + b"\n" * is_binary)
            assert plain.stderr.count(b"-o raw") == is_binary


@pytest.mark.parametrize("options", ["--exact --null", "--exact -o json", "--await-reader --no-await-reader",
                                     "--no-await-reader --output-to $Q-dead -- cat"])
def test_contradictions_are_refused(file_broker, options):
    run = Run(file_broker)
    run.start(f'"$CMQ" receive $Q {options}')
    run.ends(2)
    run.says(options.split()[0])


@pytest.mark.parametrize("reader", [
    "child.stdout.pipe(process.stdout)",
    "fs.readSync(fs.openSync('gate', 'r'), Buffer.alloc(1)); child.stdout.pipe(process.stdout)"], ids=["early", "late"])
def test_node_reads_from_a_socket(file_broker, reader):
    need_tools("node")
    run = Run(file_broker, messages=20)
    run.start(f'''node -e "const child = child_process.spawn(process.env.CMQ, ['receive', '$Q', '--drain'],
        {{stdio: [0, 'pipe', 2]}}).on('exit', status => process.exitCode = status); {reader}"''')
    if "gate" in reader:
        run.says(ABSENT)
        run.open_gate()
    assert run.ends(0) == lines(20)
    run.leaves(0)


def test_timeout_hides_nothing(file_broker):
    run = Run(file_broker, messages=50_000)
    run.start('"$CMQ" receive $Q --follow --timeout 300ms > output')
    run.ends(5)
    assert "reader" not in run.errors()
    run.leaves(50_000 - (run.folder / "output").read_bytes().count(b"\n"))


def test_purge_before_the_delete_is_no_error(file_broker):
    run = Run(file_broker, messages=1)
    run.start('exec "$CMQ" receive $Q')
    run.says(ABSENT)
    run.cmq("queue", "purge", run.queue, "--yes")
    assert run.read_line() == b"1\n"
    run.ends(0)
    assert "again" not in run.errors()


@pytest.mark.parametrize("words, is_quiet", [("--drain", True), ("-- cat", True), ("", False)])
def test_empty_queue_is_no_news_for_cron(file_broker, words, is_quiet):
    run = Run(file_broker)
    run.start(f'"$CMQ" receive $Q {words}')
    run.ends(4)
    assert (not run.errors()) == is_quiet
