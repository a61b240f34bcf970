"""`cmq doctor` stops reporting a webhook once a test or a delivery has succeeded."""

import http.server
import json
import threading
from collections.abc import Iterator

import pytest

from broker import Broker
from process import Command
from waiting import wait_until


class Webhook(http.server.ThreadingHTTPServer):
    status = 503


class Handler(http.server.BaseHTTPRequestHandler):
    server: Webhook

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(self.server.status)
        self.send_header("Content-Length", "0")
        self.send_header("Retry-After", "3600")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture
def webhook(cmq: Command, broker: Broker) -> Iterator[Webhook]:
    """The endpoint of the subscription events.hook, which has failed on one message."""
    with Webhook(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        cmq("topic", "create", "events")
        cmq("subscribe", "events", "hook", "--to", f"http://127.0.0.1:{server.server_port}/")
        cmq("publish", "events", "one")
        wait_until("the finding", lambda: is_reported(cmq))
        yield server
        server.shutdown()


def is_reported(cmq: Command) -> bool:
    findings = json.loads(cmq("doctor", "-o", "json", statuses=None))["findings"]
    return any(each["finding"] == "subscription-fails" for each in findings)


def test_a_successful_test_ends_the_finding(cmq: Command, broker: Broker, webhook: Webhook) -> None:
    cmq("queue", "purge", "events.hook", "--yes")
    assert cmq.run("subscription", "test", "events.hook", statuses=None).returncode != 0
    assert cmq.run("doctor", statuses=None).returncode == 1
    webhook.status = 200
    cmq("subscription", "test", "events.hook")
    cmq("doctor")
    broker.kill()
    broker.start()
    broker.use()
    cmq("doctor")
    shown = cmq.json("subscription", "show", "events.hook")
    assert not shown["failure"] and shown["delivered"] == 0


def test_a_test_keeps_the_backlog_and_the_next_failure_counts(cmq: Command, webhook: Webhook) -> None:
    webhook.status = 200
    cmq("subscription", "test", "events.hook")
    assert not is_reported(cmq)
    webhook.status = 503
    cmq("release", "events.hook", "--delayed")
    wait_until("the finding", lambda: is_reported(cmq))
    webhook.status = 200
    cmq("release", "events.hook", "--delayed")
    wait_until("the delivery", lambda: cmq.json("subscription", "show", "events.hook")["delivered"] == 1)
    cmq("doctor")
