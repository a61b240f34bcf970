"""Counts the bytes that one node reads from its files for each byte that it delivers out of order.

    cold_reads.py BINARY [--check]

`make bench-cost` runs it. In a fair queue, one group after the other sends 60 messages of 1 KiB, until they fill a
segment of the log. Consumers then get one message of each group in turn. The count begins after one turn, because
the first read of a commit takes all of it. It includes what the page cache serves. Its budget is BUDGET below.
tests/unit/log/scattered_reads.cpp counts the same for each kind of file.
"""

import argparse
import re
import sys
from pathlib import Path

from counts import BODY, Command, ProductionBroker, client_for, wait_until
from counts_clients import Http

BUDGET = 5.0  # a body file costs up to three pages for seven messages; a kept segment only the entry
GROUPS, MESSAGES_PER_GROUP = 1_100, 60
WARM_UP_TURNS, COUNTED_TURNS = 1, 7  # an entry of the log has up to seven such messages
BURST = 100


def bytes_read(broker: ProductionBroker) -> int:
    return int(re.findall(r"rchar: (\d+)", Path(f"/proc/{broker.process.pid}/io").read_text())[0])


def consume(client: Http, turns: int) -> None:
    for _ in range(turns * GROUPS // BURST):
        messages = [client.message_in(answer) for answer in client.ask([client.receive() for _ in range(BURST)])]
        if any(body != BODY for body, _ in messages):
            raise RuntimeError("a received body differs from the one sent")
        client.ask([client.delete(handle) for _, handle in messages])


def read_per_delivered_byte(binary: str) -> float:
    with Command(binary) as cmq:
        broker = ProductionBroker(cmq)
        client_for(broker)
        cmq("queue", "create", "q", "--fair", "--visibility-timeout", "10m")
        client = Http(broker.ports["http"], broker.key)
        for group in range(GROUPS):
            send = client.request("SendMessage", queueName="q", msgBody=BODY, msgGroup=f"g{group}")
            client.ask([send] * MESSAGES_PER_GROUP)
        log = next(broker.data.glob("**/pool")).parent
        wait_until("the first segment is compacted or kept", lambda: [*log.glob("1.body"), *log.glob("1.kept")])
        client = Http(broker.ports["http"], broker.key)  # The broker closes a silent connection.
        consume(client, WARM_UP_TURNS)
        before = bytes_read(broker)
        consume(client, COUNTED_TURNS)
        return (bytes_read(broker) - before) / (COUNTED_TURNS * GROUPS * len(BODY))


def main() -> str | int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--check", action="store_true", help="fail if the count exceeds its budget")
    options = parser.parse_args()
    count = read_per_delivered_byte(options.binary)
    print(f"backlog of a fair queue: {count:.1f} bytes read for a byte delivered (budget {BUDGET:.1f})")
    return "reads of a backlog exceed their budget" if options.check and count > BUDGET else 0


if __name__ == "__main__":
    sys.exit(main())
