"""A subscription that changes to a queue does not wait for what its former target does."""

import http.server
import queue
import threading
from collections.abc import Iterator

import pytest

from broker import Broker
from process import Command
from waiting import TIMEOUT, wait_until


class Webhook(http.server.ThreadingHTTPServer):
    """Answers a push only when the test supplies a status."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.has_push = threading.Event()
        self.statuses: queue.Queue[int] = queue.Queue()


class Handler(http.server.BaseHTTPRequestHandler):
    server: Webhook

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.has_push.set()
        self.send_response(self.server.statuses.get(timeout=TIMEOUT))
        self.send_header("Content-Length", "0")
        self.send_header("Retry-After", "3600")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture
def webhook() -> Iterator[Webhook]:
    with Webhook() as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield server
        server.shutdown()


def receive(cmq: Command) -> str:
    return cmq("receive", "q", "--wait", "30s")


@pytest.mark.parametrize("status", [503, 400], ids=["retried", "final"])
def test_a_late_failure_neither_delays_nor_drops(cmq: Command, broker: Broker, webhook: Webhook, status: int) -> None:
    cmq("topic", "create", "t")
    cmq("queue", "create", "q")
    cmq("subscribe", "t", "s", "--to", f"http://127.0.0.1:{webhook.server_port}/", "--final-4xx", "on")
    cmq("publish", "t", "old")
    assert webhook.has_push.wait(TIMEOUT)
    cmq("subscription", "set", "t.s", "--to", "queue:q", "--final-4xx", "off")
    cmq("publish", "t", "new")
    assert receive(cmq) == "new\n"
    webhook.statuses.put(status)
    assert receive(cmq) == "old\n"
    wait_until("an empty backlog", lambda: cmq.json("subscription", "show", "t.s")["waiting"] == 0)
