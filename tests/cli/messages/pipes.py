"""Usage: pipes.py CMQ GROUP, in the environment of a broker's clients. The cases of a group run at the same time."""
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from waiting import TIMEOUT, wait_until

CMQ, GROUP = sys.argv[1:]
ABSENT = "nothing reads standard output; waiting"
CASES = []


def case(*variants, group="shell"):
    """Registers a function once for each variant, which is its second argument."""
    def register(function):
        if group == GROUP:
            CASES.extend((function, variant) for variant in variants)
    return register


def cmq(*words, data=b""):
    done = subprocess.run([CMQ, *words], input=data, capture_output=True, timeout=TIMEOUT)
    assert done.returncode == 0, done
    return done


def lines(last, first=1):
    return b"".join(b"%d\n" % number for number in range(first, last + 1))


class Run:
    """A queue in which one counted attempt makes a dead letter, and one script that uses it as $Q."""

    def __init__(self, queue, folder):
        self.queue, self.folder, self.process = queue, Path(folder), None
        self.environment = {**os.environ, "CMQ": CMQ, "Q": queue, "PYTHON": sys.executable}
        cmq("queue", "create", queue + "-dead")
        cmq("queue", "create", queue, "--results=on", "--max-receives=1", "--dead-letter", queue + "-dead",
            "--visibility-timeout=1h")
        os.mkfifo(self.folder / "gate")
        self.gate = os.open(self.folder / "gate", os.O_RDWR)

    def fill(self, count):
        cmq("send", self.queue, "--lines", data=lines(count))

    def start(self, script, **options):
        with open(self.folder / "errors", "w") as errors:
            self.process = subprocess.Popen(
                ["bash", "-o", "pipefail", "-c", script], cwd=self.folder, env=self.environment, bufsize=0,
                stdin=subprocess.DEVNULL, stderr=errors, start_new_session=True,
                **{"stdout": subprocess.PIPE, **options})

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
        return self.process.stdout and self.process.stdout.read()

    def counts(self):
        return tuple(map(int, cmq("queue", "show", self.queue, "-o", "template={ready} {in_flight}").stdout.split()))

    def leaves(self, ready):
        assert self.counts() == (ready, 0), (self.counts(), self.errors())

    def work(self, jobs):
        cmq("receive", self.queue, f"--count={jobs}", "--wait=2m")


@case("--drain", "--count=200", "--until-empty", "--follow", "--drain -- cat",
      "--follow --parallel=3 --keep-together=jobs -- cat")
def reader_dies_without_reading(run, mode):
    run.fill(200)
    run.start(f'"$CMQ" receive $Q {mode} | "$PYTHON" -c "open(\'gate\').readline()"')
    run.says(ABSENT)
    run.open_gate()
    run.ends(1)
    run.leaves(200)


@case("{cmq} | {reader} /dev/stdin", "exec {reader} /dev/stdin < <({cmq})", "exec {reader} <({cmq})",
      "{{ {reader} /dev/stdin; true; }} < <({cmq})")
def reader_is_late(run, script):
    run.fill(200)
    reader = '''"$PYTHON" -c 'import sys; open("gate").readline(); print(open(sys.argv[1]).read(), end="")' '''
    run.start(script.format(cmq='"$CMQ" receive $Q --drain', reader=reader))
    run.says(ABSENT)
    assert sum(run.counts()) == 200
    run.open_gate()
    assert run.ends(0) == lines(200)
    run.leaves(0)


@case("--drain")
def caller_stalls_after_its_first_read(run, mode):
    run.fill(5)
    run.start(f'exec "$CMQ" receive $Q {mode}')
    assert run.process.stdout.readline() == b"1\n"
    run.says("; waiting")
    run.process.send_signal(signal.SIGINT)
    run.ends(130)
    run.leaves(4)


@case('exec "$CMQ" receive $Q --drain', 'exec 3< <("$CMQ" receive $Q --drain); wait $!; cat <&3',
      'exec 3< <("$CMQ" receive $Q --drain); id=$!; read -r < gate & wait $id; kill $!; cat <&3')
def caller_reads_after_the_exit(run, script):
    run.fill(200)
    run.start(script)
    assert run.ends(0) == lines(200)
    assert re.search("200 messages were deleted unread.*--await-reader", run.errors())
    run.leaves(0)


@case("", "-- cat")
def await_reader_waits_for_the_caller(run, program):
    run.fill(3)
    run.start(f'exec "$CMQ" receive $Q --drain --await-reader {program}')
    run.says(ABSENT)
    run.process.send_signal(signal.SIGINT)
    run.ends(130)
    run.leaves(3)


@case("a header")
def reading_the_output_of_others_deletes_nothing(run, header):
    run.fill(1)
    run.start(f'echo {header}; exec "$CMQ" receive $Q --await-reader')
    run.says(ABSENT)
    run.process.stdout.readline()
    run.process.send_signal(signal.SIGINT)
    run.ends(130)
    run.leaves(1)


@case("a trailer")
def later_output_of_others_need_not_be_read(run, trailer):
    run.fill(1)
    run.start(f'"$CMQ" receive $Q --await-reader & read -r < gate; echo {trailer}; echo $! wrote >&2; wait $!')
    run.says(ABSENT)
    run.open_gate()
    run.says("wrote")
    # A write between two looks at the pipe would hide the read. Each pause of the wait is a context switch.
    child = run.errors().split()[-2]

    def pauses():
        return int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", Path(f"/proc/{child}/status").read_text())[1])
    before = pauses()
    wait_until("another look", lambda: pauses() > before + 50)
    assert run.process.stdout.readline() == b"1\n"
    run.ends(0)
    run.leaves(0)


@case(("--await-reader", "cat; true", "not printed", 3), ("", "cat; true", "may be lost", 2),
      ("", "exit 3", "3 of 3 messages failed", 0))
def output_closes_during_a_job(run, variant):
    option, rest, said, left = variant
    run.fill(3)
    run.start(f'exec "$CMQ" receive $Q --drain {option} -- sh -c "echo begun >&2; read x < gate; {rest}"')
    run.says("begun")
    run.process.stdout.close()
    for _ in range(4):
        run.open_gate()
    assert run.process.wait(TIMEOUT) == 1
    run.says(said)
    run.leaves(left)


@case(1, 200_000)
def timeout_ends_the_wait(run, size):
    cmq("queue", "set", run.queue, "--max-message-size=1MiB")
    cmq("send", run.queue, data=b"x" * size)
    run.start('exec "$CMQ" receive $Q --await-reader --timeout 5s')
    run.ends(5)
    run.leaves(1)


@case("", "--unordered")
def unread_results_stay_in_the_broker(run, order):
    run.start(f'seq 300 | "$CMQ" send $Q --lines --results {order} -o "template={{job}}" | '
              '{ read -r; read -r; read -ru 3; } 3< gate')
    run.work(300)
    run.says("no output and no exit status for 300 jobs")
    run.open_gate()
    run.ends(1)
    ticket = re.search("[0-9a-f]{32}", run.errors())[0]
    assert cmq("results", run.queue, ticket, "-o", "template={job}").stdout == lines(300, first=3)


@case("", "--await-reader", "--await-reader --ticket named")
def caller_reads_results_late(run, options):
    run.start(f'exec "$CMQ" send $Q --lines --results {options} -o "template={{job}}" < <(seq 3)')
    run.work(3)
    run.says(ABSENT if options else "3 results were deleted unread")
    assert ("waiting, because of --await-reader" in run.errors()) == ("named" in options)
    assert run.process.communicate(timeout=TIMEOUT)[0] == lines(3)
    assert run.process.returncode == 0
    assert bool(cmq("results", run.queue).stdout) == ("named" in options)


@case("cat")
def worker_does_not_wait_for_its_caller(run, program):
    run.fill(3)
    run.start(f'exec "$CMQ" receive $Q --drain -- {program}')
    assert run.ends(0) == b"123"
    run.says("3 jobs deleted with unread output")
    run.leaves(0)


@case(("-- true", 0, 0), ("--parallel=2 --keep-together=lines -- true", 0, 0), ("-- grep -qv 3", 10, 0),
      ("-- sh -c 'grep 3; true'", 1, 3), ("-- sh -c 'echo x; exit 3'", 1, 5), ("-- yes", 1, 5))
def closed_output_stops_a_worker_only_if_a_job_prints(run, variant):
    program, status, left = variant
    run.fill(5)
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


@case("--runtime=lambda --batch-size=1")
def closed_output_stops_a_warm_function_when_it_prints(run, options):
    run.fill(5)
    run.environment["FUNCTION"] = FUNCTION
    run.start(f'exec "$CMQ" receive $Q --drain {options} -- "$PYTHON" -c "$FUNCTION"')
    assert run.process.stdout.readline() == b"1\n"
    run.process.stdout.close()
    run.open_gate()
    assert run.process.wait(TIMEOUT) == 1
    run.leaves(2)


@case([], ["--base64"])
def exact_prints_what_was_sent(run, coding):
    for body, is_binary in (b"\x1f\x8b\n", True), (b"tar\0\0", True), (b"text\r\n", False):
        (run.folder / "body").write_bytes(body)
        for _ in range(3):
            cmq("send", run.queue, "--file", run.folder / "body", *coding)
        exact = cmq("receive", run.queue, "--exact", *coding)
        assert (exact.stdout, exact.stderr) == (body, b"")
        for command in ["queue", "peek"], ["receive", "--drain"]:
            plain = cmq(*command, run.queue, *coding)
            assert plain.stdout == 2 * (body + b"\n") and plain.stderr.count(b"--exact") == is_binary


@case("--exact --null", "--exact -o json", "--await-reader --no-ack")
def contradictions_are_refused(run, options):
    run.start(f'"$CMQ" receive $Q {options}')
    run.ends(2)
    run.says(options.split()[0])


@case("child.stdout.pipe(process.stdout)", "fs.readSync(fs.openSync('gate', 'r'), Buffer.alloc(1)); "
      "child.stdout.pipe(process.stdout)", group="node")
def node_reads_from_a_socket(run, reader):
    run.fill(20)
    run.start(f'''node -e "const child = child_process.spawn(process.env.CMQ, ['receive', '$Q', '--drain'],
        {{stdio: [0, 'pipe', 2]}}).on('exit', status => process.exitCode = status); {reader}"''')
    if "gate" in reader:
        run.says("20 messages were deleted unread")
        run.open_gate()
    assert run.ends(0) == lines(20)
    run.leaves(0)


@case("| read -ru 3 3< gate", "", group="users")
def user_is_not_root(run, reader):
    run.fill(20)
    for name, value in run.environment.items():
        if name.startswith("CMQ") and os.path.isfile(value):
            run.environment[name] = str(run.folder / name)
            subprocess.run(["cp", value, run.folder / name], check=True)  # Our own write could cause ETXTBSY.
    run.environment["HOME"] = str(run.folder)
    for path in run.folder, *run.folder.iterdir():
        shutil.chown(path, 65534)
    run.start(f'"$CMQ" receive $Q --drain {reader}', user=65534)
    run.says(ABSENT if reader else "20 messages were deleted unread")
    run.open_gate()
    run.ends(1 if reader else 0)
    run.leaves(20 if reader else 0)


def failure_of(number):
    function, variant = CASES[number]
    with tempfile.TemporaryDirectory() as folder:
        run = Run(f"{GROUP}{number}", folder)
        try:
            function(run, variant)
        except (AssertionError, subprocess.TimeoutExpired):
            return f"{function.__name__}: {variant}\n{traceback.format_exc()}"
        finally:
            if run.process and run.process.poll() is None:
                os.killpg(run.process.pid, signal.SIGKILL)
    return ""


with ThreadPoolExecutor(min(len(CASES), 16)) as pool:
    sys.exit("".join(pool.map(failure_of, range(len(CASES)))) or 0)
