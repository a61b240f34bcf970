"""Makes the SQLite records of two batches of `cmq run --ticket`, and continues them. They exist since format 22.

The batches are those of run_batches.py: one has ended, and one was killed, so its record has a write-ahead log. Their
tickets are paths, because only such a batch can be continued in another directory.
"""

import signal
import subprocess

from run_batches import COMMAND, LINES, PROGRAM, input_of, started_jobs
from waiting import TIMEOUT, wait_until

FOLDER = "records"


def words_of(ticket, *options):
    return ["run", "--ticket", f"{FOLDER}/{ticket}.db", "--parallel", "2", *options, "--", *COMMAND]


def prepare(cmq):
    """Installs the program, and forgets which jobs it has run."""
    (cmq.home / "job").write_text(PROGRAM)
    (cmq.home / "job").chmod(0o755)
    (cmq.home / "ran").unlink(missing_ok=True)


def fill(cmq):
    (cmq.home / FOLDER).mkdir()
    prepare(cmq)
    cmq(*words_of("ended"), stdin=input_of("ended"), statuses=(10,))
    prepare(cmq)
    (cmq.home / "hold").touch()
    run = cmq.start(*words_of("killed"), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                    text=True)
    run.stdin.write(input_of("killed"))
    run.stdin.close()
    wait_until("both slots hold a slow job", lambda: len(started_jobs(cmq)) == 6)
    run.kill()
    assert run.wait(TIMEOUT) == -signal.SIGKILL
    (cmq.home / "hold").unlink()


def use(cmq):
    """Resumes and retries each batch. Returns the output of each command, and the jobs that it started."""
    answers = {}
    for ticket in LINES:
        for option in ("--resume", "--retry"):
            prepare(cmq)
            output = cmq(*words_of(ticket, option), stdin=input_of(ticket), statuses=(10,))
            answers[f"{ticket} {option}"] = {"output": output, "started": started_jobs(cmq)}
    return answers
