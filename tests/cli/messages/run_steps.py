"""What the tests of `cmq run` share: jobs that note their runs, and ways to interrupt them."""

import signal
import subprocess
from pathlib import Path

from needs import need_to_run
from waiting import wait_until

NOTING = ("sh", "-c", 'echo "$1" >> ran; echo "did $1"; [ ! -e "bad-$1" ]')
GATED = ("sh", "-c", 'echo $$ >> pids; until [ -e go ]; do sleep 0.05; done; echo "$1" >> ran; echo "did $1"')
BATCHES = ".local/state/cmq/batches"


def lines(*words):
    return "".join(f"{word}\n" for word in words)


def did(*words):
    return lines(*(f"did {word}" for word in words))


def words_in(cmq, name):
    return (cmq.home / name).read_text().split() if (cmq.home / name).exists() else []


def ran(cmq):
    """Returns the jobs that have run since the last call."""
    found = sorted(words_in(cmq, "ran"))
    (cmq.home / "ran").unlink(missing_ok=True)
    return found


def state_of(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return "Z"


def is_running(pid):
    return state_of(pid) != "Z"


def start_run(cmq, *words, jobs, **options):
    """Returns the command, which has its own process group and does not ignore SIGINT, as on a terminal."""
    (cmq.home / "input").write_text(lines(*jobs))
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True, "process_group": 0,
               "preexec_fn": lambda: signal.signal(signal.SIGINT, signal.SIG_DFL), **options}
    with open(cmq.home / "input") as source:
        return cmq.start("run", *words, stdin=source, **options)


def start_gated(cmq, *options, jobs="abcd"):
    """Returns a command of which two jobs run."""
    command = start_run(cmq, "--parallel=2", *options, "--", *GATED, jobs=jobs)
    wait_until("two jobs", lambda: len(words_in(cmq, "pids")) == 2)
    return command


def await_end_of_jobs(cmq):
    wait_until("the jobs to end", lambda: not any(map(is_running, words_in(cmq, "pids"))))


def private_mounts():
    """Returns the words that run a command where it can mount a small file system."""
    words = ["unshare", "--map-root-user", "--mount"]
    need_to_run([*words, "true"], "user and mount namespaces")
    return words
