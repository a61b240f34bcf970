"""`cmq doctor` stops reporting a webhook once it works again, is paused, or has a new target."""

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


def findings(cmq: Command) -> dict[str, str]:
    found = json.loads(cmq("doctor", "-o", "json", statuses=None))["findings"]
    return {each["finding"]: each["what"] for each in found}


def is_reported(cmq: Command) -> bool:
    return "subscription-fails" in findings(cmq)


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


def test_a_test_keeps_the_finding_while_a_message_awaits_a_retry(cmq: Command, webhook: Webhook) -> None:
    cmq("publish", "events", "two")
    webhook.status = 200
    cmq("subscription", "test", "events.hook")
    assert is_reported(cmq)
    assert cmq.run("doctor", "--strict", statuses=None).returncode == 1
    cmq("release", "events.hook", "--delayed")
    wait_until("the delivery", lambda: cmq.json("subscription", "show", "events.hook")["delivered"] == 2)
    cmq("doctor")


def test_only_a_new_target_clears_the_last_error(cmq: Command, webhook: Webhook) -> None:
    cmq("subscription", "pause", "events.hook")
    url = f"http://127.0.0.1:{webhook.server_port}/"
    cmq("subscription", "set", "events.hook", "--to", url)
    assert "503" in cmq.json("subscription", "show", "events.hook")["failure"]
    cmq("subscription", "set", "events.hook", "--to", url + "new")
    assert not cmq.json("subscription", "show", "events.hook")["failure"]
    assert list(findings(cmq)) == ["paused"]
    cmq("subscription", "resume", "events.hook")
    wait_until("the finding", lambda: is_reported(cmq))


def test_a_pause_counts_the_messages_that_await_a_retry(cmq: Command, webhook: Webhook) -> None:
    cmq("subscription", "pause", "events.hook")
    assert list(findings(cmq)) == ["paused"]
    assert "1 message" in findings(cmq)["paused"]
    cmq("publish", "events", "two")
    assert "2 messages" in findings(cmq)["paused"]
