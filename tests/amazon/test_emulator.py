"""What scripts expect of an emulator: a chosen port, STS, unsigned requests, CORS and a health page."""

import contextlib
import http.client
import json
import os
import re
import socket
from unittest import mock
from urllib.parse import urlsplit
from xml.etree import ElementTree

import pytest

from broker import Broker
from needs import need_modules
from process import ROOT, Command
from waiting import wait_until

ISOLATED = {"AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
            "AWS_EC2_METADATA_DISABLED": "true"}
PAGE = "http://localhost:3000"
CREATE = "/?Action=CreateQueue&QueueName=planted"
MADE_UP = "AWS4-HMAC-SHA256 Credential=a/20260101/us-east-1/sqs/aws4_request, SignedHeaders=host, Signature=0"


@contextlib.contextmanager
def reserved_port():
    """While the socket is bound the kernel gives its port to nobody else, but the broker may listen there."""
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


@pytest.fixture
def port():
    with reserved_port() as port:
        yield port


def serve(cmq, *options):
    """Returns the endpoint that the broker gives to clients of STS."""
    log = Broker(cmq, "--print-env", *options).ready().log
    return wait_until(log.read_text, lambda: re.search("AWS_ENDPOINT_URL_STS='(.*?)'", log.read_text()))[1]


@pytest.fixture(scope="module")
def at():
    with reserved_port() as port, Command() as cmq:
        endpoint = serve(cmq, "--listen", "127.0.0.1", "--http-port", port, "--name", "queues.example")
        assert urlsplit(endpoint).port == port
        yield endpoint


def ask(at, target, body=None, method=None, **headers):
    """Returns the status, the headers and the body."""
    connection = http.client.HTTPConnection(urlsplit(at).netloc)
    connection.request(method or ("POST" if body else "GET"), target, body,
                       {name.replace("_", "-"): value for name, value in headers.items()})
    response = connection.getresponse()
    return response.status, response.headers, response.read().decode()


def value(at, target, element, body=None, **headers):
    status, _, text = ask(at, target, body, **headers)
    assert status == 200, (target, text)
    return ElementTree.fromstring(text).findtext(f".//{{*}}{element}")


@pytest.mark.parametrize("path", ["/readyz", "/servingz", "/health", "/_localstack/health", "/_localstack/init/ready"])
def test_ready_means_seeded(cmq, port, path):
    at = f"http://127.0.0.1:{port}"

    def is_ready():
        with contextlib.suppress(ConnectionError):
            return ask(at, path)[0] == 200

    (cmq.home / "seed.json").write_text(json.dumps({"queues": {f"q{number}": {} for number in range(150)}}))
    broker = Broker(cmq, "--listen", "127.0.0.1", "--http-port", port, "--queue", "first", "--seed", "seed.json")
    wait_until(path, is_ready)
    assert ask(at, "/?Action=ListQueues")[2].count("<QueueUrl>") == 151
    broker.ready()


def test_sts_tells_the_account(at):
    need_modules("botocore")
    import botocore.session
    with mock.patch.dict(os.environ, ISOLATED, clear=True):
        sts = botocore.session.Session().create_client("sts", "us-east-1", endpoint_url=at, aws_access_key_id="any",
                                                       aws_secret_access_key="key")
    assert sts.get_caller_identity().items() >= {"Account": "000000000000",
                                                 "Arn": "arn:aws:iam::000000000000:root"}.items()
    with pytest.raises(sts.exceptions.ClientError) as refusal:
        sts.get_session_token()
    assert refusal.value.response["Error"]["Code"] == "InvalidAction"


def test_curl_needs_no_signature(at):
    path = urlsplit(value(at, "/?Action=CreateQueue&QueueName=jobs", "QueueUrl")).path
    assert value(at, "/queue/jobs", "MessageId", "Action=SendMessage&MessageBody=hello")
    assert value(at, f"{path}?Action=ReceiveMessage&Version=2012-11-05", "Body") == "hello"
    assert value(at, "/", "TopicArn", "Action=CreateTopic&Name=news") == "arn:aws:sns:us-east-1:000000000000:news"
    assert value(at, "/?Action=GetCallerIdentity&Version=2011-06-15", "Account") == "000000000000"
    assert json.loads(ask(at, "/", "{}", X_Amz_Target="AmazonSQS.ListQueues")[2]) == {"QueueUrls": [at + path]}
    for host in ("localhost:4566", "[::1]:4566", "cmq", "sqs.us-east-1.localhost.localstack.cloud:4566",
                 "host.docker.internal", "Queues.example:80"):
        assert value(at, "/?Action=ListQueues", "QueueUrl", Host=host) == f"http://{host}{path}"
    # The CMQ API still needs its signature.
    assert json.loads(ask(at, "/?Action=CreateQueue&queueName=planted")[2])["code"] != 0


def web_pages_are_refused(at):
    for headers in ({"Origin": "https://page.example"}, {"Origin": "null"}, {"Origin": PAGE + ".page.example"},
                    {"User_Agent": "Mozilla/5.0"}, {"Sec_Fetch_Site": "cross-site"}, {"Referer": "http://page.example"},
                    {"Host": "rebound.example:4566"}, {"Host": "127.0.0.1.rebound.example"},
                    {"Host": "rebound.example", "User_Agent": "Mozilla/5.0", "Authorization": MADE_UP}):
        for status, fields, text in (ask(at, CREATE, **headers), ask(at, "/", CREATE[2:], **headers)):
            assert status == 403 and "Access-Control-Allow-Origin" not in fields, (headers, text)
    assert ask(at, "/_aws/sqs/messages?QueueUrl=jobs", Origin="https://page.example")[0] == 403
    _, fields, _ = ask(at, "/", None, "OPTIONS", Origin="https://page.example", Access_Control_Request_Method="POST")
    assert "Access-Control-Allow-Origin" not in fields
    assert value(at, "/?Action=ListQueues&QueueNamePrefix=planted", "QueueUrl") is None


def an_allowed_page_is_served(at, origin):
    names = "authorization,x-amz-target"
    status, fields, _ = ask(at, "/000000000000/jobs", None, "OPTIONS", Origin=origin,
                            Access_Control_Request_Method="POST", Access_Control_Request_Headers=names)
    assert (status, fields["Access-Control-Allow-Origin"]) == (200, origin)
    assert fields["Access-Control-Allow-Headers"] == names
    for target, expected in (("/?Action=ListQueues", 200), ("/?Action=GetQueueUrl&QueueName=absent", 400)):
        status, fields, _ = ask(at, target, Origin=origin, User_Agent="Mozilla/5.0")
        assert (status, fields["Access-Control-Allow-Origin"]) == (expected, origin)
        assert "x-amzn-query-error" in fields["Access-Control-Expose-Headers"]


def test_no_web_page_is_allowed_by_default(at):
    web_pages_are_refused(at)
    assert ask(at, CREATE, Origin=PAGE)[0] == 403


def test_cors_allows_only_the_named_page(cmq):
    at = serve(cmq, "--cors", PAGE + "/")
    an_allowed_page_is_served(at, PAGE)
    web_pages_are_refused(at)


def test_cors_can_allow_all_pages(cmq):
    an_allowed_page_is_served(serve(cmq, "--cors", "*"), "https://page.example")


def test_the_health_page_lists_the_services(at):
    status, _, text = ask(at, "/_localstack/health")
    assert status == 200 and '"sqs": "running"' in text, text
    assert json.loads(text)["services"] == {"sns": "running", "sqs": "running", "sts": "running"}
    assert all(f'"{service}": "available"' in text for service in ("sns", "sqs", "sts")), text


def test_the_init_pages_say_that_the_seed_is_applied(at):
    for stage, completed in ("ready", "true"), ("READY", "true"), ("boot", "true"), ("shutdown", "false"):
        status, _, text = ask(at, "/_localstack/init/" + stage)
        assert status == 200 and f'"completed": {completed}' in text and json.loads(text)["scripts"] == [], text
    status, _, text = ask(at, "/_localstack/init")
    assert status == 200 and '"READY": true' in text, text
    assert json.loads(text) == {
        "completed": {"BOOT": True, "START": True, "READY": True, "SHUTDOWN": False}, "scripts": []}
    assert [ask(at, "/_localstack/init" + rest)[0] for rest in ("/other", "ready", "/ready/1")] == [404] * 3


def test_the_image_says_when_its_queues_are_ready(cmq):
    settings = {"PATH": cmq.binary.parent, "CMQ_DEV": "true", "CMQ_LISTEN": "127.0.0.1", "CMQ_PORT": "0",
                "CMQ_QUEUE": "jobs", "CMQ_ACCOUNT_ID": "123456789012", "CMQ_STRICT_AWS": "true"}
    output = cmq.home / "output"
    with output.open("w") as file:
        cmq.spawn("/bin/sh", ROOT / "src/packaging/image/usr/bin/cmq-start", "--print-env", variables=settings,
                  stdout=file)
    before = wait_until(output.read_text, lambda: re.match(r"(?s)(.*\n)Ready\.\n", output.read_text()))[1]
    exported = dict(line.split("'")[:2] for line in before.splitlines() if line.startswith("export "))
    assert exported["export CMQ_ACCOUNT_ID="] == "123456789012"
    at = exported["export CMQ_HTTP_ENDPOINT="]
    assert value(at, "/?Action=ListQueues", "QueueUrl") == at + "/123456789012/jobs"
    assert [ask(at, "/123456789012/jobs?Action=PurgeQueue")[0] for _ in range(2)] == [200, 403]


def test_wrong_options_are_refused(cmq, port):
    port = min(port, 65531)
    for options, words in ((["--port", 0, "--cors", "localhost:3000"], "--cors must be"),
                           (["--port", 0, "--cors", PAGE + "/app"], "--cors must be"),
                           (["--port", 0, "--account-id", "123"], "12 digits"),
                           (["--port", port, "--http-port", port], "another listener")):
        assert words in cmq.run("serve", "--dev", "--data", "data", *options, statuses=(2,)).stderr
