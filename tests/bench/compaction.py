"""Counts the bytes that one node's compaction writes for a round trip of 1 KiB, while another queue retains a little.

    compaction.py BINARY [--check]

`make bench-cost` runs it. It fills two segments with round trips, and counts the bytes of all body files that are
written. Its budget is BUDGET below.

The busy queue has no rewind. For every 128 of its messages, one passes through a queue that has: 40 a second of 5,120.
The load is fixed in messages, not in time, so the count repeats on a busy machine, too.
tests/simulation/retention.cpp has the same load in virtual time.
"""

import argparse
import contextlib
import sys
import threading

from counts import BODY, TOLERANCE, Command, ProductionBroker, client_for, wait_until
from counts_clients import Tcp

BUDGET = 10.0  # bytes for a round trip; files grow by whole pages, so the count varies a little
BURST, BURSTS_PER_RETAINED = 16, 8
SEGMENTS = 2


class Client(Tcp):
    queue = None

    def request(self, command, field, value):
        return self.tcp.packet(next(self.numbers), command, (field, self.tcp.message((1, self.queue), (2, value))))

    def make_round_trips(self, queue, count):
        self.queue = queue
        self.ask([self.send(BODY) for _ in range(count)])
        answers = self.ask([self.receive() for _ in range(count)])
        self.ask([self.delete(self.message_in(answer)[1]) for answer in answers])


@contextlib.contextmanager
def body_file_sizes(log):
    """Yields the size of every body file that is written meanwhile, also of those that are rewritten."""
    sizes, ended = {}, threading.Event()

    def look():
        for file in log.glob("*.body*"):
            with contextlib.suppress(FileNotFoundError):  # It has just been renamed.
                status = file.stat()
                sizes[file.stem, status.st_ino] = status.st_size

    def watch():
        while not ended.wait(0.01):
            look()
        look()

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield sizes
    finally:
        ended.set()
        watcher.join()


def bytes_per_round_trip(binary):
    with Command(binary) as cmq:
        broker = ProductionBroker(cmq)
        client_for(broker)
        cmq("queue", "create", "busy", "--rewind", "0s")
        cmq("queue", "create", "retaining", "--rewind", "1h")
        wait_until("the broker has written its spare log files", broker.has_spare_log_files)
        log = next(broker.data.glob("**/pool")).parent
        client, round_trips = Client(broker.ports["tcp"], broker.key), 0
        with body_file_sizes(log) as sizes:
            while len({file.stem for file in log.iterdir() if file.suffix in (".seg", ".body")}) <= SEGMENTS:
                for _ in range(BURSTS_PER_RETAINED):
                    client.make_round_trips("busy", BURST)
                client.make_round_trips("retaining", 1)
                round_trips += BURST * BURSTS_PER_RETAINED
            wait_until("the full segments are compacted", lambda: len(list(log.glob("*.seg"))) == 1)
        if len({number for number, _ in sizes}) != SEGMENTS:
            raise RuntimeError(f"expected body files of {SEGMENTS} segments, but saw {sizes}")
        return sum(sizes.values()) / round_trips


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--check", action="store_true", help="fail if the count exceeds its budget by 5 %%")
    options = parser.parse_args()
    written = bytes_per_round_trip(options.binary)
    print(f"compaction beside a retaining queue: {written:.1f} bytes written for a round trip (budget {BUDGET:.1f})")
    return "compaction exceeds its budget by more than 5 %" if options.check and written > BUDGET * TOLERANCE else 0


if __name__ == "__main__":
    sys.exit(main())
