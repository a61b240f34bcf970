"""A development broker and a function's runtime API keep other users of the machine out."""

import contextlib
import http.client
import json
import os
import signal
import socket
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlencode

import pytest

from broker import Broker
from needs import need, need_modules, need_to_run, need_tools, preloading, strace
from process import Command
from waiting import TIMEOUT, wait_until

ROOT_USER, NOBODY, OWNER = 0, 65534, 1234
LIST = "/?Action=ListQueues"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]


@pytest.fixture(autouse=True)
def is_root() -> None:
    need(os.geteuid() == ROOT_USER, "root")
    need_tools("setpriv")


@pytest.fixture(scope="module")
def sandbox() -> Iterator[dict[str, str]]:
    """The variables that take sock_diag away from a program of any user."""
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        yield preloading("sandbox", Path(folder))


@pytest.fixture(params=["sock_diag", "proc"])
def system(request: pytest.FixtureRequest, sandbox: dict[str, str]) -> dict[str, str]:
    return sandbox if request.param == "proc" else {}


@contextlib.contextmanager
def connected(user: int, port: int, host: str = "127.0.0.1") -> Iterator[socket.socket]:
    """A socket belongs to the user who created it."""
    os.seteuid(user)
    try:
        client = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    finally:
        os.seteuid(ROOT_USER)
    with client:
        client.settimeout(TIMEOUT)
        client.connect((host, port))
        yield client


def ask(client: socket.socket, target: str, body: str | None = None, **headers: str) -> tuple[int, str]:
    connection = http.client.HTTPConnection("127.0.0.1")
    connection.sock = client
    connection.request("GET" if body is None else "POST", target, body, FORM | headers)
    response = connection.getresponse()
    return response.status, response.read().decode()


def ask_as(user: int, broker: Broker, target: str, body: str | None = None, **headers: str) -> tuple[int, str]:
    with connected(user, broker.ports["http"]) as client:
        return ask(client, target, body, **headers)


def made_up(key_id: str) -> str:
    return f"AWS4-HMAC-SHA256 Credential={key_id}/20260101/us-east-1/sqs/aws4_request, SignedHeaders=host, Signature=0"


def public_copy(cmq: Command) -> Command:
    """Returns a copy of the binary that every user can run."""
    cmq.home.chmod(0o755)
    copy = cmq.home / "cmq"
    copy.write_bytes(cmq.binary.read_bytes())
    copy.chmod(0o755)
    return cmq.enter_context(Command(copy))


def test_another_user_needs_the_key(cmq: Command, broker: Broker) -> None:
    cmq("queue", "create", "q")
    cmq("send", "q", "confidential")
    receive = "/000000000000/q?Action=ReceiveMessage"
    for target, headers in ((receive, {}), (receive, {"Authorization": made_up("test")}),
                            ("/_aws/sqs/messages/us-east-1/000000000000/q", {}), ("/?Action=ListTopics", {})):
        status, text = ask_as(NOBODY, broker, target, **headers)
        assert status == 403 and "AWS_ACCESS_KEY_ID" in text and "--listen" in text and broker.key[1] not in text
    assert ask_as(NOBODY, broker, receive, Authorization=made_up(broker.key[0]))[0] in (400, 403)
    forged = urlencode({"SecretId": broker.key[0], "Signature": "A" * 43 + "=", "Timestamp": 1})
    for body in "", forged:
        assert ask_as(NOBODY, broker, "/_cmq/reset", body)[0] == 403
    assert "confidential" in ask_as(ROOT_USER, broker, receive, Authorization=made_up("test"))[1]


def test_another_user_with_the_key_is_served(cmq: Command, broker: Broker) -> None:
    need_modules("boto3")
    cmq("queue", "create", "q")
    key = dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), broker.key))
    script = f"import boto3; print(boto3.client('sqs', 'us-east-1', endpoint_url='{broker.url()}').list_queues())"
    assert "/000000000000/q" in cmq.execute(*AS_NOBODY, sys.executable, "-c", script, variables=key, cwd="/").stdout
    other = public_copy(cmq)
    os.chown(other.home, NOBODY, NOBODY)
    access = dict(zip(("CMQ_ENDPOINT", "CMQ_SECRET_ID", "CMQ_SECRET_KEY"), (broker.url(), *broker.key)))
    other.execute(*AS_NOBODY, other.binary, "reset", variables=access)
    assert cmq.json("queue", "list")["queues"] == []


def test_health_paths_stay_open(broker: Broker) -> None:
    for path in "/healthz", "/readyz", "/_localstack/health", "/_localstack/init/ready":
        assert ask_as(NOBODY, broker, path)[0] == 200


def test_a_token_url_stays_open(cmq: Command, broker: Broker) -> None:
    cmq("topic", "create", "t")
    with socket.create_server(("127.0.0.1", 0)) as hook:
        hook.settimeout(TIMEOUT)
        subscribe = {"Action": "Subscribe", "TopicArn": "arn:aws:sns:us-east-1:000000000000:t", "Protocol": "http",
                     "Endpoint": f"http://127.0.0.1:{hook.getsockname()[1]}/"}
        assert ask_as(ROOT_USER, broker, "/", urlencode(subscribe))[0] == 200
        with hook.accept()[0] as push, push.makefile("rb") as request:
            request.readline()
            size = int(http.client.parse_headers(request)["Content-Length"])
            url = json.loads(request.read(size))["SubscribeURL"]
    status, text = ask_as(NOBODY, broker, url[url.index("/", len("http://")):])
    assert status == 200 and "<SubscriptionArn>" in text


@pytest.mark.parametrize("host", ["127.0.0.1", "::1", "::ffff:127.0.0.1"])
def test_the_own_user_and_root_need_no_key(cmq: Command, host: str, system: dict[str, str]) -> None:
    need(host == "127.0.0.1" or os.path.exists("/proc/net/if_inet6"), "IPv6")
    owner = public_copy(cmq)
    os.chown(owner.home, OWNER, OWNER)
    as_owner = ["setpriv", f"--reuid={OWNER}", f"--regid={OWNER}", "--clear-groups"]
    broker = Broker(owner, launcher=as_owner, variables=system).ready()
    for user, status in (OWNER, 200), (ROOT_USER, 200), (NOBODY, 403):
        with connected(user, broker.ports["http"], host) as client:
            assert [ask(client, LIST)[0], ask(client, LIST)[0], ask(client, "/_cmq/reset", "")[0]] == [status] * 3


def test_a_system_that_cannot_tell_says_so(cmq: Command, sandbox: dict[str, str]) -> None:
    broker = Broker(cmq, variables=sandbox | {"NO_PROC_NET": "1"}).use()
    for headers in {}, {"Authorization": made_up("test")}:
        status, text = ask_as(ROOT_USER, broker, LIST, **headers)
        assert status == 403 and "cannot tell" in text and "AWS_ACCESS_KEY_ID" in text
    status, text = ask_as(ROOT_USER, broker, "/_cmq/reset", "")
    assert status == 403 and "cannot tell" in text
    cmq("reset")


def test_the_user_nobody_is_trusted_outside_a_user_namespace(cmq: Command, system: dict[str, str]) -> None:
    owner = public_copy(cmq)
    os.chown(owner.home, NOBODY, NOBODY)
    broker = Broker(owner, launcher=AS_NOBODY, variables=system).ready()
    assert [ask_as(user, broker, LIST)[0] for user in (NOBODY, OWNER)] == [200, 403]


def test_an_unmapped_user_is_not_taken_for_nobody(cmq: Command, system: dict[str, str]) -> None:
    as_nobody = ["unshare", f"--map-user={NOBODY}", f"--map-group={NOBODY}"]
    need_to_run([*as_nobody, "true"], "user namespaces")
    broker = Broker(cmq, launcher=as_nobody, variables=system).use()
    status, text = ask_as(OWNER, broker, LIST)
    assert status == 403 and "cannot tell" in text
    cmq("queue", "create", "q")
    client, = (one["client"] for one in cmq.json("audit")["records"] if one["target"] == "q")
    assert not client.endswith(":0")  # Port 0 is the Unix socket.


def test_a_named_listener_admits_everybody(cmq: Command) -> None:
    broker = Broker(cmq, "--listen", "localhost").ready()
    assert [ask_as(NOBODY, broker, LIST)[0], ask_as(NOBODY, broker, "/_cmq/reset", "")[0]] == [200, 200]


def test_a_closed_socket_is_not_taken_for_roots(cmq: Command, system: dict[str, str]) -> None:
    broker = Broker(cmq, variables=system).use()
    broker.process.send_signal(signal.SIGSTOP)
    os.waitpid(broker.process.pid, os.WUNTRACED)
    with connected(NOBODY, broker.ports["http"]) as client:
        client.sendall(b"GET /?Action=CreateQueue&QueueName=planted HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
    broker.process.send_signal(signal.SIGCONT)
    wait_until("the refusal in the log", lambda: " refused " in broker.log.read_text())
    assert cmq.json("queue", "list")["queues"] == []


def test_the_kernel_is_asked_once_for_a_connection_that_needs_it(cmq: Command) -> None:
    trace = cmq.home / "trace"
    no_leak_check = "-EASAN_OPTIONS=detect_leaks=0"  # It fails in a traced process.
    broker = Broker(cmq, launcher=[strace(), "-Dfqq", "-esocket", no_leak_check, "-o", trace]).use()
    cmq("queue", "list", "--endpoint", broker.url())
    with connected(ROOT_USER, broker.ports["http"]) as client:
        assert ask(client, "/healthz")[0] == 200
        assert trace.read_text().count("NETLINK_SOCK_DIAG") == 0
        assert [ask(client, LIST)[0] for _ in range(5)] == [200] * 5
        assert trace.read_text().count("NETLINK_SOCK_DIAG") == 1


def test_the_runtime_api_serves_only_the_workers_user(cmq: Command, broker: Broker, system: dict[str, str]) -> None:
    need_tools("curl")
    cmq("queue", "create", "q")
    cmq("send", "q", "confidential")
    (cmq.home / "bootstrap").write_text(f"""
        api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime/invocation
        {" ".join(AS_NOBODY)} curl -qs -w '\\n%{{http_code}}' $api/next > other
        id=$(curl -qs -o own -D - $api/next | tr -d '\\r' | sed -n 's/^Lambda-Runtime-Aws-Request-Id: //p')
        curl -qs -d null $api/$id/response
        curl -qs $api/next""")
    cmq("receive", "q", "--runtime", "lambda", "--", "sh", "bootstrap", variables=system)
    refused = (cmq.home / "other").read_text()
    assert refused.endswith("\n403") and "confidential" not in refused
    assert "confidential" in (cmq.home / "own").read_text()
