"""What `cmq queue purge` asks and reports on a terminal."""

import os
import pty
import re
import select

from broker import Broker
from process import TIMEOUT, Command


def read_until(terminal, end):
    shown = ""
    while not re.search(end, shown):
        assert select.select([terminal], [], [], TIMEOUT)[0], shown
        shown += os.read(terminal, 4096).decode()
    return shown


def numbers_in(text):
    return [int(number) for number in re.findall(r"(\d+) message", text)]


def test_a_purge_asks_once_more_if_the_queue_has_grown():
    with Command() as cmq:
        Broker(cmq).ready().use()
        cmq("queue", "create", "work")
        cmq("send", "work", "--lines", stdin="1\n2\n3\n")
        cmq("receive", "work", "--no-ack")
        ours, theirs = pty.openpty()

        def purge(*words):
            return cmq.start("queue", "purge", "work", *words, stdin=theirs, stdout=theirs, stderr=theirs)

        for last_answer, held, left in (b"n\n", 3, 5), (b"y\n", 5, 0):
            process = purge()
            for count, answer in (held, b"y\n"), (held + 1, last_answer):
                assert numbers_in(read_until(ours, r"\[y/N\]")) == [count, 1]
                cmq("send", "work", "more")
                os.write(ours, answer)
            assert process.wait(TIMEOUT) == (1 if left else 0)
            queue = cmq.json("queue", "show", "work")
            assert queue["ready"] + queue["in_flight"] == left
        assert numbers_in(read_until(ours, r"in flight\.\s")) == [7, 1]

        cmq("send", "work", "--lines", stdin="1\n2\n")
        assert purge("--yes").wait(TIMEOUT) == 0
        assert numbers_in(read_until(ours, r"messages\.")) == [2]
        assert cmq.run("queue", "purge", "work", "--yes").stderr == ""
        os.close(ours)
        os.close(theirs)
