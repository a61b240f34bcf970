"""The rows of the grid: every command that moves or follows messages, in each of its modes.

Events and exceptions select commands by name, or by these traits:

    sends    stores messages                     follows  runs until it is interrupted
    takes    deletes what it has passed on       single   handles one message
    prints   passes messages to its reader       quiet    prints nothing before its end
    works    passes messages to a program        tcp      uses the TCP protocol
    topic    publishes to a topic                jobs     collects results
    moves    moves messages between queues       temporary  has a temporary subscription
"""

import fcntl
import json
import re
import signal
import subprocess
import termios
from contextlib import suppress
from typing import NamedTuple

from cell import Cell, numbers_in


class Send(Cell):
    """From standard input to the queue `out`."""
    traits = "sends"
    queue = "out"

    def prepare(self):
        self.cmq("queue create out --max-message-size 1KiB" + (" --fifo" if "--group" in self.command.line else ""))

    def record(self, number):
        if self.command.has("ndjson"):
            return json.dumps({"body": self.body(number)}) + "\n"
        return self.body(number) + ("\0" if "--null" in self.command.line else "\n")

    def offer(self, numbers):
        with suppress(BrokenPipeError):  # The judge learns that the command has ended.
            self.process.stdin.write("".join(map(self.record, numbers)).encode())

    def arrived(self):
        return self.stored("out")

    def kept(self):
        return []


class Import(Send):
    """Stores nothing before its input has ended, so it is under way once it has read the first messages."""

    def has_begun(self):
        return not any(fcntl.ioctl(self.process.stdin, termios.FIONREAD, bytes(4)))


class Publish(Send):
    """From standard input to a subscription. With --ndjson, the refused message is one that matches none."""
    traits = "sends topic"

    def prepare(self):
        self.cmq("topic create news --max-message-size " + ("4KiB" if self.command.has("ndjson") else "1KiB"))
        self.cmq("subscribe news out --tag a")

    def record(self, number):
        if self.command.has("ndjson"):
            tags = ["b" if number == self.refused else "a", str(number)]  # Each message needs its own request.
            return json.dumps({"body": self.body(number), "tags": tags}) + "\n"
        return super().record(number)

    def arrived(self):
        return self.stored("news.out")


class SendJobs(Send):
    """From standard input through a worker to the reader."""
    traits = "sends prints jobs"

    def prepare(self):
        self.cmq("queue create out --max-message-size 1KiB --results on")
        self.start(*"receive out --follow --arg -- echo".split(), stderr=subprocess.DEVNULL)

    arrived = Cell.arrived

    def kept(self):
        tickets = self.cmq("results out -o template={ticket}", statuses=(0, 3)).split()
        return numbers_in("".join(self.cmq(f"results out {ticket}", statuses=(0, 1, 10)) for ticket in tickets))


class Results(Cell):
    """From a named ticket to the reader."""
    traits = "prints jobs"

    def prepare(self):
        self.cmq("queue create in --results on")
        self.cmq("send in --lines --results --ticket batch --detach", self.lines(self.all))

    def supply(self, numbers):
        self.cmq(f"receive in --count {len(numbers)} --arg -- echo")

    def kept(self):
        self.cmq("receive in --drain --arg -- echo", statuses=(0, 3, 4))
        return numbers_in(self.cmq("results in batch", statuses=(0, 3)))


class Print(Cell):
    """From the queue `in` to the reader. A command that follows is idle when the event comes."""
    traits = "prints"

    def prepare(self):
        self.cmq("queue create in")
        if not self.command.has("follows"):
            self.cmq("send in --lines", self.lines(self.all))

    def supply(self, numbers):
        if self.command.has("follows"):
            self.cmq("send in --lines", self.lines(numbers))


class Subscribe(Cell):
    """From a topic to the reader."""
    traits = "prints follows temporary"

    def prepare(self):
        self.cmq("topic create news")

    def launch(self):
        super().launch()
        self.wait(lambda: self.cmq("subscription list news -o ndjson"))

    def supply(self, numbers):
        self.cmq("publish news --lines", self.lines(numbers), statuses=(0, 3, 10))  # The subscriber may have ended.

    def kept(self):
        return []


class Events(Cell):
    """Its messages are the names of new queues."""
    traits = "prints follows"

    def launch(self):
        super().launch()
        self.wait(lambda: "watching" in self.errors())

    def supply(self, numbers):
        for number in numbers:
            self.cmq(f"queue create {self.body(number)}")

    def kept(self):
        return self.all

    def errors(self):
        """It announces an outage as an event."""
        return super().errors() + "".join(f"waiting:{why}" for why in re.findall("broker-lost(.*\n)", self.reader.text))


class Program(Cell):
    """The program `job` prints its message, or adds it to the file `done`. The rest wait while `gate` exists."""
    JOB = """read -r body
        case $body in m[123]-*) ;; *) while [ -e gate ]; do sleep 0.2; done ;; esac
        [ "$1" = quietly ] && exec >> done
        [ ${#body} -lt 1000 ] && echo "$body" 2> /dev/null"""

    def prepare(self):
        super().prepare()
        for name, text in {"job": self.JOB, "gate": "", "done": ""}.items():
            (self.home / name).write_text(text)

    def offer(self, numbers):
        if numbers == self.rest:
            (self.home / "gate").unlink()

    def arrived(self):
        return numbers_in((self.home / "done").read_text() if self.command.has("quiet") else self.reader.text)


class Work(Program, Print):
    """From the queue `in` to a program. The refused message becomes a dead letter."""
    traits = "takes works"

    def prepare(self):
        super().prepare()
        if self.refused:
            self.cmq("queue create dead")
            self.cmq("queue set in --dead-letter dead --max-receives 1")

    def kept(self):
        return self.stored("in") + (self.stored("dead") if self.refused else [])


class WorkOnTopic(Program, Subscribe):
    traits = "works follows temporary"


class Forward(Work):
    """From the queue `in` through a program to the queue `out`."""
    traits = "takes works sends quiet"
    queue = "out"

    def prepare(self):
        super().prepare()
        self.cmq("queue create out")

    arrived = Send.arrived


class Drain(Print):
    """From the queue `in` to the queue `out`. The context `far` has another name for the same nodes."""
    traits = "takes sends moves quiet"
    queue = "out"

    def prepare(self):
        super().prepare()
        self.cmq("queue create out --max-message-size 1KiB")
        self.cmq("context add far --endpoint " + self.site.endpoints("https").replace("127.0.0.1", "localhost"))

    def hold(self):
        """Stops the command between two messages, or a node's outage could lose the answer to a receive."""
        def stops_between_messages():
            self.process.send_signal(signal.SIGSTOP)
            ready = json.loads(self.cmq("queue show in -o json"))["ready"]
            is_between = ready + len(self.arrived()) == len(self.all)
            if not is_between:
                self.process.send_signal(signal.SIGCONT)
            return is_between

        assert self.wait(stops_between_messages), "a message is always on its way"

    def offer(self, numbers):
        self.process.send_signal(signal.SIGCONT)

    arrived = Send.arrived


class Command(NamedTuple):
    name: str
    kind: type
    count: int  # of messages; with more than about 130, requests are pipelined, and an export has a second page
    line: str
    traits: str = ""

    def has(self, selection):
        """In a selection such as "sends !topic, tail", a comma means or, a space and, and ! not."""
        words = {"any", self.name, *self.traits.split(), *self.kind.traits.split()}
        return any(all((word.lstrip("!") in words) != word.startswith("!") for word in choice.split())
                   for choice in selection.split(","))


COMMANDS = [Command(*row) for row in [
    ("send", Send, 1, "send out", "single"),
    ("send-dedup", Send, 1, "send out --dedup-id once", "single"),
    ("send-lines", Send, 60, "send out --lines"),
    ("send-fifo", Send, 60, "send out --null --group g"),
    ("send-tcp", Send, 60, "send out --ndjson", "ndjson tcp"),
    ("send-results", SendJobs, 8, "send out --lines --results"),
    ("send-ticket", SendJobs, 8, "send out --lines --results --ticket batch"),
    ("import", Import, 60, "import out", "ndjson quiet"),
    ("publish", Publish, 1, "publish news --tag a", "single"),
    ("publish-lines", Publish, 60, "publish news --tag a --lines"),
    ("publish-ndjson", Publish, 80, "publish news --ndjson", "ndjson"),
    ("receive", Print, 1, "receive in", "takes single"),
    ("receive-exact", Print, 1, "receive in --exact", "takes single"),
    ("receive-count", Print, 40, "receive in --count 40 -o ndjson", "takes"),
    ("receive-drain", Print, 200, "receive in --drain", "takes"),
    ("receive-empty", Print, 20, "receive in --until-empty", "takes"),
    ("receive-follow", Print, 20, "receive in --follow", "takes follows"),
    ("receive-tcp", Print, 20, "receive in --follow", "takes follows tcp"),
    ("work", Work, 1, "receive in -- sh job", "single"),
    ("work-drain", Work, 8, "receive in --drain -- sh job"),
    ("work-parallel", Work, 8, "receive in --until-empty --parallel 2 --keep-together jobs -- sh job"),
    ("work-follow", Work, 8, "receive in --follow -- sh job", "follows"),
    ("work-quiet", Work, 8, "receive in --follow -- sh job quietly", "follows quiet"),
    ("work-forward", Forward, 8, "receive in --until-empty --output-to out -- sh job"),
    ("subscribe", Subscribe, 8, "subscribe news"),
    ("subscribe-work", WorkOnTopic, 8, "subscribe news -- sh job"),
    ("tail", Print, 8, "tail in -o template={body}", "follows"),
    ("tail-phase", Print, 8, "tail in --phase ready -o ndjson", "follows"),
    ("events", Events, 5, "events --interval 300ms -o plain"),
    ("results", Results, 8, "results in batch"),
    ("export", Print, 130, "export in"),
    ("drain", Drain, 40, "queue drain in out --rate 4"),
    ("drain-far", Drain, 40, "queue drain in out --rate 4 --to-context far"),
]]
