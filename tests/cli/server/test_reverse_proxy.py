"""Clients behind nginx: with its default settings, which replace the Host header, and with those of the manual."""

import http.client
import json
import os
import re
import shutil
import socket
from contextlib import closing
from urllib.parse import parse_qs

import pytest

from broker import Broker
from needs import need, need_modules
from process import ROOT, Command
from waiting import TIMEOUT, wait_until

PATH = "/v2/index.php"
UNAUTHENTICATED, BAD_SIGNATURE, MISDIRECTED, BAD_GATEWAY = 6, 10030, 421, 502


def start_nginx(cmq: Command, upstreams: dict[str, str]) -> str:
    """Returns the address of an nginx with these upstreams, by location."""
    locations = "".join(f"location {path} {{ proxy_pass {to}; }}" for path, to in upstreams.items())
    return start_with_locations(cmq, locations)


def start_with_locations(cmq: Command, locations: str, settings: str = "") -> str:
    """Returns the address of an nginx with these blocks, and `settings` in `http`. It logs each form to `forms.log`."""
    program = shutil.which("nginx", path=f"{ROOT}/build/nginx:{os.environ['PATH']}:/usr/sbin")
    need(program, "the nginx of make deps")
    with socket.socket() as reserved:  # nginx cannot choose a free port, but can share one that does not listen.
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{reserved.getsockname()[1]}"
        folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (cmq.home / "nginx.conf").write_text(f"""
            daemon off; master_process off; pid nginx.pid; events {{}}
            http {{ {folders} log_format forms '$status $http_x_cmq_signed_for $request_body';
                    access_log forms.log forms; {settings} server {{ listen {address}; {locations} }} }}""")
        cmq.spawn(program, "-p", cmq.home, "-c", "nginx.conf", "-e", "stderr")
        wait_until("nginx to listen", (cmq.home / "nginx.pid").exists)
    return address


def post(address: str, path: str, form: str, signed_for: str | None) -> int:
    """Returns the number of the error, or else the HTTP status."""
    connection = http.client.HTTPConnection(address, timeout=TIMEOUT)
    connection.request("POST", path, form, {"X-Cmq-Signed-For": signed_for} if signed_for else {})
    response = connection.getresponse()
    message = json.loads(response.read()).get("message", "")
    connection.close()
    return int(message[1:message.index(")")]) if message.startswith("(") else response.status


@pytest.mark.parametrize("prefix, listener", [("", "http"), ("", "https"), ("/a+b", "http")])
def test_commands_work(cmq: Command, broker: Broker, prefix: str, listener: str) -> None:
    address = start_nginx(cmq, {f"{prefix}/": f"{broker.url(listener)}/"})
    cmq.environment["CMQ_ENDPOINT"] = f"http://{address}{prefix and prefix + PATH}"
    cmq("queue", "create", "orders")
    cmq("send", "orders", "one")
    assert cmq("receive", "orders") == "one\n"
    lines = "".join(f"{number}\n" for number in range(200))
    cmq("send", "orders", "--lines", stdin=lines)
    assert sorted(cmq("receive", "orders", "--until-empty").split()) == sorted(lines.split())
    assert cmq.json("bench", "--count", 50, "--senders", 1, "--receivers", 1)["sent"] == 50
    if not prefix:
        cmq("health")
        cmq("reset")
        assert cmq.json("queue", "list")["queues"] == []
    assert " refused " not in broker.log.read_text()
    cmq("queue", "list", variables={"CMQ_SECRET_KEY_FILE": None, "CMQ_SECRET_KEY": "wrong"}, statuses=[UNAUTHENTICATED])


def test_a_signature_is_valid_only_at_its_cluster(cmq: Command) -> None:
    key = {"CMQ_SECRET_ID": "AKIDshared", "CMQ_SECRET_KEY": "the-same-secret-at-both-brokers"}
    ours, other = (Broker(cmq, name=name, variables=key).ready() for name in ("ours", "other"))
    address = start_nginx(cmq, {"/ours/": f"{ours.url()}/", "/other/": f"{other.url()}/"})
    cmq.environment.update(key)
    log = cmq.home / "forms.log"
    for name in "ours", "other":
        cmq("queue", "list", "--endpoint", f"http://{address}/{name}{PATH}")
    wait_until("two refusals and two answers", lambda: log.read_text().count("\n") == 4)
    (status, _, first), (_, our_id, form), _, (_, other_id, _) = (line.split() for line in log.read_text().splitlines())
    assert int(status) == MISDIRECTED and "SignedAddress" not in parse_qs(first)
    assert parse_qs(form)["SignedAddress"] == [f"{address}/ours{PATH}"]
    assert post(address, f"/ours{PATH}", form, our_id) == 200
    for route in (address, f"/other{PATH}"), (other.address(), PATH):
        for signed_for, refusal in (None, BAD_SIGNATURE), (other_id, BAD_SIGNATURE), (our_id, MISDIRECTED):
            assert [post(*route, one, signed_for) for one in (first, form)] == [refusal, refusal]


@pytest.fixture
def production(cmq: Command) -> Broker:
    """A broker that checks the signatures of SQS, as a development broker does not."""
    need_modules("boto3")
    cmq("init", "broker", "--name", "broker.internal")
    (cmq.home / "broker/keys.yaml").write_text("keys:\n  - {id: AKIDown, secret_key: secret}\n")
    (cmq.home / "broker/cmq.yaml").write_text("http_port: 0\nhttps_port: 0\nkeys: keys.yaml\n"
                                              "tls: {certificate: identity/certificate.pem, key: identity/key.pem}\n")
    cmq.environment.update(CMQ_SECRET_ID="AKIDown", CMQ_SECRET_KEY="secret")
    return Broker(cmq, "--config", "broker/cmq.yaml", "--port", "0", dev=False).ready()


def sqs_at(address: str):
    import boto3
    from botocore.config import Config
    return boto3.Session("AKIDown", "secret", region_name="us-east-1").client(
        "sqs", endpoint_url=f"http://{address}", config=Config(proxies={}, retries={"max_attempts": 0}))


def start_with_recipe(cmq: Command, broker: Broker, page: str, ca_of: str = "broker",
                      name: str = "broker.internal") -> str:
    """Returns the address of an nginx with the block of `page`. It trusts the CA in the directory `ca_of`, expects
    `name` in the broker's certificate, and logs its errors to `errors.log`."""
    [block] = re.findall(r"(?s)```nginx\n(.*?)```", (ROOT / "man" / page).read_text())
    block = block.replace("broker.internal:7800", name).replace("/etc/nginx/cmq-ca.pem", f"{ca_of}/identity/ca.pem")
    return start_with_locations(cmq, block,
                                f"error_log errors.log; upstream {name} {{ server {broker.address('https')}; }}")


def status_of(address: str, path: str) -> int:
    with closing(http.client.HTTPConnection(address, timeout=TIMEOUT)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


def test_the_console_and_its_api_work_behind_the_block_of_the_manual(cmq: Command, production: Broker) -> None:
    address = start_with_recipe(cmq, production, "monitoring.md")
    assert status_of(address, "/cmq/console/") == 200
    assert cmq.json("queue", "list", "--endpoint", f"http://{address}/cmq{PATH}")["queues"] == []


@pytest.mark.parametrize("page, path", [("configuration.md", "/console/"), ("monitoring.md", "/cmq/console/")])
@pytest.mark.parametrize("mistake, reason", [({"ca_of": "other"}, "certificate verify error"),
                                             ({"name": "other.internal"}, "certificate does not match")])
def test_the_blocks_of_the_manual_verify_the_broker(cmq: Command, production: Broker, page: str, path: str,
                                                    mistake: dict[str, str], reason: str) -> None:
    cmq("init", "other", "--name", "broker.internal")
    assert status_of(start_with_recipe(cmq, production, page, **mistake), path) == BAD_GATEWAY
    assert reason in (cmq.home / "errors.log").read_text()


def test_sqs_and_commands_work_behind_the_block_of_the_manual(cmq: Command, production: Broker) -> None:
    address = start_with_recipe(cmq, production, "configuration.md")
    sqs = sqs_at(address)
    url = sqs.create_queue(QueueName="orders")["QueueUrl"]
    assert url == f"http://{address}/000000000000/orders"
    body = "é" * (1 << 19)  # 1 MiB, and three times as much in a request
    sqs.send_message(QueueUrl=url, MessageBody=body)
    assert sqs.receive_message(QueueUrl=url)["Messages"][0]["Body"] == body
    cmq("send", "orders", "one", "--endpoint", f"http://{address}")
    assert sqs.receive_message(QueueUrl=url)["Messages"][0]["Body"] == "one"


@pytest.mark.parametrize("setting, shown", [("", "{broker}"), ("proxy_set_header Host 'a&lt;';", "a&lt;")])
def test_a_refusal_names_the_host_that_arrived(cmq: Command, production: Broker, setting: str, shown: str) -> None:
    sqs = sqs_at(start_with_locations(cmq, f"location / {{ proxy_pass {production.url()}; {setting} }}"))
    with pytest.raises(sqs.exceptions.ClientError) as refusal:
        sqs.list_queues()
    error = refusal.value.response["Error"]
    assert error["Code"] == "SignatureDoesNotMatch"
    assert f'"{shown.format(broker=production.address())}"' in error["Message"]
