"""Counts the bytes on the wire for each byte of a large JSON body, in both directions over HTTPS.

    wire_bytes.py BINARY [--check]

`make bench-cost` runs it. The bodies have 1 MB, and the loads are one message, a stream, and `cmq bench`.
The commands reach the broker through a relay that counts, so the handshakes and the records of TLS are included.
With --check, as in `make test-long`, the run fails if a byte of a body takes 1.05 bytes or more in either direction.
"""

import argparse
import contextlib
import json
import select
import socket
import socketserver
import sys
import threading
from urllib.parse import urlsplit

from counts import TIMEOUT, Command, ProductionBroker, client_for

BUDGET = 1.05  # of which nothing more is tolerated
STREAM = 16  # messages
ITEM = {"sku": "aaaa-2041", "name": "Blue cotton shirt, size M", "quantity": 2, "price": 19.99}
BODY = json.dumps({"items": [ITEM] * 12_000}, separators=(",", ":")).encode()


class Relay(socketserver.ThreadingTCPServer):
    """Forwards connections to a port, and keeps the size of each piece by its direction."""

    daemon_threads = True

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(self.server.target, TIMEOUT) as broker:
                ways = {self.request: (broker, "to the broker"), broker: (self.request, "from the broker")}
                while ready := select.select(list(ways), [], [], TIMEOUT)[0]:
                    if not (piece := ready[0].recv(1 << 16)):
                        return
                    sink, direction = ways[ready[0]]
                    self.server.pieces.append((direction, len(piece)))
                    sink.sendall(piece)

    def __init__(self, port):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.target, self.pieces = ("127.0.0.1", port), []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def take_counts(self, body_bytes):
        pieces, self.pieces = self.pieces, []
        return [sum(size for way, size in pieces if way == direction) / body_bytes
                for direction in ("to the broker", "from the broker")]


def send_and_receive(cmq, count, send, receive):
    lines = (BODY + b"\n") * count
    cmq("send", "q", *send, stdin=lines)
    if cmq("receive", "q", *receive, stdin=b"") != lines:
        raise RuntimeError("the bodies came back changed")


def counts_of(binary):
    """Yields the name of each load, and its counts to and from the broker."""
    with Command(binary) as cmq:
        client_for(ProductionBroker(cmq))
        cmq("queue", "create", "q", "--max-message-size", "1MiB")
        with Relay(urlsplit(cmq.environment["CMQ_ENDPOINT"]).port) as relay:
            cmq.environment["CMQ_ENDPOINT"] = f"https://127.0.0.1:{relay.server_address[1]}"
            send_and_receive(cmq, 1, [], [])
            yield "one message", relay.take_counts(len(BODY))
            send_and_receive(cmq, STREAM, ["--lines"], ["--drain"])
            yield "a stream", relay.take_counts(STREAM * len(BODY))
            cmq("bench", "--queue", "q", "--senders", 1, "--receivers", 1, "--count", STREAM, "--size", len(BODY))
            yield "cmq bench", relay.take_counts(STREAM * len(BODY))
            relay.shutdown()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--check", action="store_true", help="fail if a count reaches the budget")
    options = parser.parse_args()
    counts = dict(counts_of(options.binary))
    for load, (sent, received) in counts.items():
        print(f"bytes on the wire for a byte of JSON, {load}: {sent:.3f} to the broker, {received:.3f} from it "
              f"(budget {BUDGET})")
    is_within = all(1 <= count < BUDGET for pair in counts.values() for count in pair)
    return "the bytes on the wire are outside their budget" if options.check and not is_within else 0


if __name__ == "__main__":
    sys.exit(main())
