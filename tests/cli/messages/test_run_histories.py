"""Seeded histories of one named batch, with changing lists, Ctrl-C, Ctrl-Z, kill -9 and a full disk.

Their law: no job runs that the input lacks, no job runs again once it is recorded, and the last output is whole.
"""

import os
import random
import shutil
import signal
import sqlite3
import subprocess
from contextlib import closing

import pytest

from run_steps import BATCHES, await_end_of_jobs, lines, private_mounts, ran, start_run, state_of, words_in
from waiting import TIMEOUT, wait_until

# A line is a name and the length of its output. A job that is held stops in the middle of its output.
JOB = """echo $$ >> pids; echo "$1" >> ran
echo "begin $1"; seq "${1#*-}"
while [ -e "hold-$1" ]; do sleep 0.02; done
echo "end $1"; echo "$1" >> ended"""
EVENTS = ["ctrl_c", "ctrl_z", "kill", "kill_all", "full_disk", "nothing"]
# The record is copied to a file system that has only so many more bytes, and back.
ON_SMALL_DISK = """mount -t tmpfs -o size="$0",mode=700 none small && cp -a .local/state/. small || exit 99
XDG_STATE_HOME=$PWD/small "$@"; status=$?
rm -r .local/state && cp -a small .local/state || exit 99
exit $status"""


def output_of(jobs):
    return "".join(lines(f"begin {job}", *range(1, int(job.partition("-")[2]) + 1), f"end {job}") for job in jobs)


class History:
    def __init__(self, cmq, seed):
        self.cmq, self.random = cmq, random.Random(seed)
        self.jobs, self.left_out, self.count, self.recorded = [], [], 0, set()
        (cmq.home / BATCHES).mkdir(parents=True, mode=0o700)
        (cmq.home / "small").mkdir()

    def change_list(self):
        """Each list has new jobs, so that every event finds one to interrupt."""
        returning = [job for job in self.left_out if self.random.random() < 0.5]
        self.left_out = [job for job in self.left_out if job not in returning]
        if self.random.random() < 0.5:
            self.left_out += self.random.sample(self.jobs, len(self.jobs) // 3)
        self.jobs = [job for job in self.jobs if job not in self.left_out] + returning
        for _ in range(self.random.randint(3, 8)):
            self.count += 1
            self.jobs.append(f"{self.count}-{self.random.choices([0, 3, 3_000, 200_000], [8, 8, 4, 1])[0]}")
        if self.random.random() < 0.5:
            self.random.shuffle(self.jobs)

    def read_record(self):
        """Reads a copy, so that the next command finds the files as the last one left them."""
        copy = self.cmq.home / "copy"
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(self.cmq.home / BATCHES, copy)
        with closing(sqlite3.connect(copy / "t.db")) as record:
            if not record.execute("SELECT name FROM sqlite_master").fetchall():
                return set()
            return {body.decode() for body, in record.execute("SELECT body FROM job WHERE outcome = 'succeeded'")}

    def interrupted(self, event, words):
        """Returns the exit status and the output of a command that meets `event` while a job is held."""
        held = self.random.choice([job for job in self.jobs if job not in self.recorded])
        hold = self.cmq.home / f"hold-{held}"
        hold.touch()
        with open(self.cmq.home / "output", "w") as output:
            command = start_run(self.cmq, *words, jobs=self.jobs, stdout=output, stderr=subprocess.DEVNULL)
        wait_until("the held job", lambda: held in words_in(self.cmq, "ran") or command.poll() is not None)
        if event == "ctrl_z":
            os.killpg(command.pid, signal.SIGTSTP)
            wait_until("the command to pause", lambda: state_of(command.pid) == "T")
            hold.unlink()
            os.killpg(command.pid, signal.SIGCONT)
        else:
            number = signal.SIGINT if event == "ctrl_c" else signal.SIGKILL
            (os.kill if event == "kill" else os.killpg)(command.pid, number)
        status = command.wait(TIMEOUT)
        await_end_of_jobs(self.cmq)
        hold.unlink(missing_ok=True)
        assert status == {"ctrl_z": 0, "ctrl_c": 130}.get(event, -signal.SIGKILL)
        return status, (self.cmq.home / "output").read_text()

    def run(self, event, words):
        if event not in ("full_disk", "nothing"):
            return self.interrupted(event, words)
        launcher, statuses = [], [0]
        if event == "full_disk":
            used = sum(path.stat().st_size + 4096 for path in (self.cmq.home / BATCHES).iterdir())
            launcher = [*private_mounts(), "sh", "-c", ON_SMALL_DISK, used + 4096 * self.random.randint(1, 40)]
            statuses = [0, 8]
        done = self.cmq.execute(*launcher, self.cmq.binary, "run", *words, stdin=lines(*self.jobs), statuses=statuses)
        return done.returncode, done.stdout

    def step(self, event):
        self.change_list()
        slots = self.random.randint(1, 4)
        words = ["--ticket=t", self.random.choice(["--resume", "--retry"]), f"-j{slots}", "--", "sh", "-c", JOB]
        status, output = self.run(event, words)
        runs, recorded = ran(self.cmq), self.read_record()
        print(event, status, self.jobs, runs)
        assert set(runs) <= set(self.jobs) - self.recorded and len(runs) == len(set(runs))
        assert self.recorded <= recorded <= set(words_in(self.cmq, "ended"))
        assert len(set(runs) - recorded) <= (slots if status else 0)
        assert status or output == output_of(self.jobs)
        self.recorded = recorded
        (self.cmq.home / "pids").unlink(missing_ok=True)


@pytest.mark.parametrize("seed", [seed if seed < 6 else pytest.param(seed, marks=pytest.mark.long("run"))
                                  for seed in range(100)], ids="seed{:02}".format)
def test_a_history_keeps_the_law(cmq, seed):
    history = History(cmq, seed)
    events = EVENTS + history.random.choices(EVENTS, k=2)
    history.random.shuffle(events)
    for event in [*events, "nothing"]:
        history.step(event)
