"""A watcher that falls behind holds little of the broker's disk, and says what it has missed."""

import re
import signal
import subprocess

import pytest

from waiting import TIMEOUT, wait_until

MIB = 1 << 20


@pytest.fixture
def shop(file_broker):
    file_broker.cmq("reset")
    file_broker.cmq("topic", "create", "shop")
    return file_broker.cmq


def watch(cmq, *more, topic="shop"):
    """Returns a watcher whose output nobody reads yet, and the name of its subscription."""
    watcher = cmq.start("subscribe", topic, *more, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    return watcher, topic + "." + wait_until("it", lambda: cmq("subscription", "list", topic, "-o", "plain").strip())


def publish(cmq, numbers, padding=0):
    cmq("publish", "shop", "--lines", stdin="".join(f"{number} {'x' * padding}\n" for number in numbers))


def read_through(watcher, last):
    numbers = []
    while last not in numbers[-1:]:
        numbers.append(int(watcher.stdout.readline().split()[0]))
    return numbers


def interrupt(watcher):
    """Returns the status, the rest of the output, and the sizes of the reported gaps."""
    watcher.send_signal(signal.SIGINT)
    rest, errors = watcher.communicate(timeout=TIMEOUT)
    assert "not deleted" not in errors
    return watcher.returncode, rest, [int(count) for count in re.findall(r"missed (\d+)", errors)]


@pytest.mark.parametrize("options, count, padding, kept", [
    ([], 10_500, 0, 10_000), ([], 40, MIB // 2 - 10, 32), (["--max-size", "1MiB"], 10, MIB // 4 - 10, 4)])
def test_an_unread_watcher_keeps_only_the_newest_messages(shop, options, count, padding, kept):
    watcher, name = watch(shop, *options)
    publish(shop, range(count), padding)
    assert shop.json("subscription", "show", name)["waiting"] == kept
    assert "messages-dropped" not in shop("doctor", statuses=None)
    printed = read_through(watcher, count - 1)
    assert printed[-kept:] == list(range(count - kept, count))
    status, _, gaps = interrupt(watcher)
    assert (status, sum(gaps)) == (12, count - len(printed))


def test_each_gap_is_reported_when_the_output_reaches_it(shop):
    watcher, _ = watch(shop, "--max-messages", 5)
    for first in 0, 100:
        publish(shop, range(first, first + 100))
        printed = read_through(watcher, first + 99)
        missed = 0
        while missed < 100 - len(printed):
            missed += sum(map(int, re.findall(r"missed (\d+)", watcher.stderr.readline())))
        assert missed == 100 - len(printed) > 0
    assert interrupt(watcher) == (12, "", [])


def test_a_gap_that_the_output_never_reaches_is_reported_at_the_end(shop):
    watcher, name = watch(shop, "--max-messages", 5)
    publish(shop, [0])
    wait_until("a delivery", lambda: shop.json("queue", "show", name)["in_flight"] == 1)
    publish(shop, range(1, 100))
    status, rest, gaps = interrupt(watcher)
    assert status == 12 and 95 - len(rest.splitlines()) <= sum(gaps) <= 94


def test_a_watcher_that_misses_nothing_ends_as_usual(shop):
    shop("topic", "create", "f.fifo")
    watcher, _ = watch(shop, topic="f.fifo")
    for number in range(8):  # The second group overtakes the first.
        shop("publish", "f.fifo", number, "--group", "ab"[number // 4], "--dedup-id", number)
    assert sorted(int(watcher.stdout.readline()) for _ in range(8)) == list(range(8))
    assert interrupt(watcher) == (130, "", [])


def test_only_a_watcher_has_these_limits(shop):
    for options in ["--max-size", "none"], ["--max-messages", "none"], ["--max-messages", 5, "--", "cat"]:
        shop("subscribe", "shop", *options, statuses=[2])
    worker, name = watch(shop, "--", "cat")
    assert shop.json("subscription", "show", name)["max_messages"] == 1_000_000
    assert interrupt(worker)[0] == 130
    shown = '"$0" subscription show shop $("$0" subscription list shop -o plain) -o "template={max_messages}" > limit'
    shop("expect", "--topic", "shop", "--", "sh", "-c", shown + '; "$0" publish shop x', shop.binary)
    assert (shop.home / "limit").read_text() == "1000000\n"
