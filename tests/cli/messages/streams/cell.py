"""One run of one command, in a namespace of its own: the steps from which events.py composes its events."""

import fcntl
import json
import math
import os
import re
import shlex
import signal
import subprocess
import threading
import time
from contextlib import suppress

from judge import Outcome, announces_wait
from sites import PatientCommand
from waiting import TIMEOUT, attempts


def numbers_in(text):
    """Returns the numbers of the whole bodies in a text."""
    return [int(number) for number in re.findall(r"\bm(\d+)-x+-end", text)]


class Reader:
    """The other end of a command's standard output. It reads only when it is told to."""

    def __init__(self, cell, is_caller):
        self.end, self.command_end = os.pipe()
        self.text, self.thread = "", None
        # A command must treat its caller like a sibling that holds the pipe, as in a pipeline.
        self.sibling = None if is_caller else cell.spawn("sleep", 3600, stdin=self.end)
        if self.sibling:
            fcntl.fcntl(self.end, fcntl.F_SETPIPE_SZ, 16384)  # less than the first page of an export

    def read(self, lines=math.inf):
        """Reads in the background, until it has so many lines."""
        def run():
            while self.text.count("\n") < lines and (data := os.read(self.end, 4096 if lines == math.inf else 1)):
                self.text += data.decode()
        if self.end is not None and not self.is_reading():
            self.thread = threading.Thread(target=run, daemon=True)
            self.thread.start()

    def is_reading(self):
        return self.thread and self.thread.is_alive()

    def close(self):
        if self.thread:
            self.thread.join(TIMEOUT)
        if self.sibling:
            self.sibling.kill()
            self.sibling.wait(TIMEOUT)
        if self.end is not None:
            os.close(self.end)
        self.end = None


class Cell(PatientCommand):
    """A command gets the `first` messages, meets the event, and then gets the `rest`.

    Its subclasses in stream_commands.py say where messages come from and where they go.
    """
    traits = ""
    queue = "in"  # the one that an event deletes

    def __init__(self, site, name, command, long_pause):
        super().__init__()
        self.site, self.name, self.command, self.long_pause = site, name, command, long_pause
        self.all = range(1, command.count + 1)
        self.first, self.rest = (self.all[:3], self.all[3:]) if command.count > 1 else ((), self.all)
        self.refused = None  # the number of a message that is too large, or that the program rejects
        self.demands = {}  # for the judge
        self.process = None

    def prepare(self):
        """Creates what the command needs."""

    def offer(self, numbers):
        """Lets the command go on to these messages, without the help of the broker."""

    def supply(self, numbers):
        """Does the part of that which needs the broker."""

    def hold(self):
        """Keeps the command from finishing before the event."""

    def has_begun(self):
        return not self.reader.is_reading() and len(self.arrived()) >= len(self.first)

    def arrived(self):
        return numbers_in(self.reader.text)

    def kept(self):
        return self.stored("in")

    def body(self, number):
        return f"m{number}-{'x' * (2000 if number == self.refused else 20)}-end"

    def lines(self, numbers):
        return "".join(self.body(number) + "\n" for number in numbers)

    def stored(self, queue):
        return numbers_in(self.cmq(f"export {queue}", statuses=(0, 3)))

    def errors(self):
        return (self.home / "errors").read_text()

    def wait(self, holds=lambda: False):
        """Waits until the condition holds or the command has ended. Returns False after the timeout."""
        end = time.monotonic() + TIMEOUT
        for _ in attempts(self.name, pause_max=1, timeout=math.inf):
            if self.process.poll() is not None or holds():
                return True
            if time.monotonic() > end:
                return False

    # The steps of events.

    def begin(self, options="", output="pipeline"):
        """Starts the command with the first messages. One that takes a single message starts with go_on()."""
        with self.site.starting:
            self.set_up(options, output)
            if self.first:
                self.launch()
                self.offer(self.first)
                self.supply(self.first)

    def set_up(self, options, output):
        self.site.cmq(f"namespace create {self.name}")
        key = json.loads(self.site.cmq(f"key create user --role admin --namespace {self.name} -o json"))
        self.environment.update(CMQ_ENDPOINT=self.site.environment["CMQ_ENDPOINT"], CMQ_CA_FILE=self.site.ca_file,
                                CMQ_SECRET_ID=key["secret_id"], CMQ_SECRET_KEY=key["secret_key"])
        self.prepare()
        self.reader = Reader(self, is_caller=output == "caller")
        line, dashes, program = self.command.line.partition(" -- ")
        self.words = shlex.split(f"{line} {options}{dashes}{program}")
        self.variables = {"CMQ_ENDPOINT": self.site.endpoints("tcps" if self.command.has("tcp") else "https")}
        self.is_disk_full = output == "full disk"

    def launch(self):
        with open(self.home / "errors", "w") as errors, open("/dev/full", "w") as full:
            self.process = self.spawn(self.binary, *self.words, variables=self.variables, bufsize=0,
                                      stdin=subprocess.PIPE, stderr=errors,
                                      stdout=full if self.is_disk_full else self.reader.command_end)
        os.close(self.reader.command_end)

    def get_under_way(self, options=""):
        """Starts the command, and returns when it has handled the first messages. The reader then pauses."""
        self.begin(options)
        if not self.first:
            return
        if not self.command.has("quiet"):
            self.reader.read(len(self.first))
        has_begun = self.wait(self.has_begun)
        assert has_begun and not self.process.poll(), f"it failed before the event: {self.errors()}"
        self.hold()

    def go_on(self, reads=True, supplies=True):
        """Lets the command go on to the rest of the messages."""
        if not self.process:
            self.launch()
        if reads:
            self.reader.read()
        self.offer(self.rest)
        self.process.stdin.close()
        if supplies:
            self.supply(self.rest)

    def await_reason(self, reason):
        """The command cannot go on now, and must say why."""
        self.demands["reason"] = reason
        self.wait(lambda: announces_wait(self.errors(), reason))

    def linger(self, seconds):
        """Lets a condition last so long that a command with a time limit would give up."""
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(seconds)

    def must_end(self, **demands):
        self.demands.update(demands)
        self.wait()

    def must_finish(self, **demands):
        """Every message must arrive. A command that follows is then interrupted."""
        due = set(self.all) - {self.refused}
        self.reader.read()
        if self.command.has("follows") and self.wait(lambda: due <= set(self.arrived())):
            self.process.send_signal(signal.SIGINT)
        self.must_end(due=due, **demands)

    def outcome(self):
        status = self.process.poll()
        self.process.kill()
        self.reader.read()
        self.reader.close()
        return Outcome(len(self.all), self.arrived(), self.kept(), status, self.errors(),
                       self.command.has("sends"), self.command.has("takes"), **self.demands)
