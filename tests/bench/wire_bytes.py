"""Counts the bytes on the wire for each byte of a large JSON body, in both directions over HTTPS.

The commands reach the broker through a relay that counts, so the handshakes and the records of TLS are included.
"""

import argparse
import contextlib
import json
import select
import socket
import socketserver
import sys
import tempfile
import threading
from urllib.parse import urlsplit

from counts import PATIENCE, ProductionBroker, Program

BUDGET = 1.05  # of which nothing more is tolerated
STREAM = 16  # messages
ITEM = {"sku": "aaaa-2041", "name": "Blue cotton shirt, size M", "quantity": 2, "price": 19.99}
BODY = json.dumps({"items": [ITEM] * 12_000}, separators=(",", ":")).encode()


class Relay(socketserver.ThreadingTCPServer):
    """Forwards connections to a port, and keeps the size of each piece by its direction."""

    daemon_threads = True

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(self.server.target, PATIENCE) as broker:
                ways = {self.request: (broker, "to the broker"), broker: (self.request, "from the broker")}
                while ready := select.select(list(ways), [], [], PATIENCE)[0]:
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


def send_and_receive(program, count, send, receive):
    lines = (BODY + b"\n") * count
    program.run("send", "q", *send, stdin=lines)
    if program.run("receive", "q", *receive).encode() != lines:
        raise RuntimeError("the bodies came back changed")


def counts_of(binary):
    """Yields the name of each load, and its counts to and from the broker."""
    with tempfile.TemporaryDirectory() as home, Program(binary, home) as program:
        broker = ProductionBroker(program, "data")
        broker.use()
        program.run("queue", "create", "q", "--max-message-size", "1MiB")
        with Relay(urlsplit(program.environment["CMQ_ENDPOINT"]).port) as relay:
            program.environment["CMQ_ENDPOINT"] = f"https://127.0.0.1:{relay.server_address[1]}"
            send_and_receive(program, 1, [], [])
            yield "one message", relay.take_counts(len(BODY))
            send_and_receive(program, STREAM, ["--lines"], ["--drain"])
            yield "a stream", relay.take_counts(STREAM * len(BODY))
            program.run("bench", "--queue", "q", "--senders", 1, "--receivers", 1, "--count", STREAM,
                        "--size", len(BODY))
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
