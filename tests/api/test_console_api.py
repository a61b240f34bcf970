"""The console without a browser: its files, `cmq console`, and what the API offers for it."""

import html
import http.client
import http.server
import json
import os
import pty
import re
import threading
import time
from pathlib import Path
from urllib.parse import parse_qs, unquote, urlsplit

import pytest

from api_clients import Key
from broker import Broker
from process import ROOT
from waiting import TIMEOUT, wait_until

TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
BROWSER = {"User-Agent": "Mozilla/5.0"}


@pytest.fixture
def api(broker):
    return Key(broker.address(), *broker.key)


def fetch(host, path, method="GET", body=None, headers=None):
    connection = http.client.HTTPConnection(host, timeout=TIMEOUT)
    try:
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


def key_in(address):
    """Returns the key of a console's address, which calls that host."""
    parts = urlsplit(address)
    fragment = parse_qs(parts.fragment)
    return Key(parts.netloc, fragment["id"][0], fragment["key"][0])


def as_key(identity, secret):
    return {"CMQ_SECRET_ID": identity, "CMQ_SECRET_KEY": secret, "CMQ_SECRET_KEY_FILE": None}


def error_of(cmq, line, status, **options):
    """Returns the error text of a command that ends with `status`, and prints nothing else."""
    done = cmq.run(*line.split(), statuses=[status], **options)
    assert done.stdout == ""
    return done.stderr


def run_lines(cmq, *lines):
    for line in lines:
        cmq(*line.split())


def test_every_source_is_served_with_its_type_and_a_strict_policy(broker, api):
    folder = ROOT / "src/daemon/console"
    sources = [file for file in folder.rglob("*") if file.suffix in TYPES]
    pages = {"/console/": folder / "index.html", **{f"/console/{file.name}": file for file in sources}}
    for path, file in pages.items():
        status, fields, body = fetch(api.host, path)
        assert (status, fields.get_content_type(), body) == (200, TYPES[file.suffix], file.read_bytes()), path
        policy = fields["Content-Security-Policy"]
        for rule in ("default-src 'none'", "frame-ancestors 'none'", "require-trusted-types-for 'script'"):
            assert rule in policy
        assert not re.search(r"unsafe|\*|http|data:", policy)
        assert [fields[name] for name in ("X-Content-Type-Options", "Referrer-Policy", "Cache-Control")] == [
            "nosniff", "no-referrer", "no-cache"]
    status, fields, _ = fetch(api.host, "/console")
    assert (status, fields["Location"]) == (302, "console/")
    assert fetch(api.host, "/console/", "HEAD")[::2] == (200, b"")
    for path in ("/console/absent.js", "/console/../data.json", "/console//index.html", "/consoles/"):
        assert fetch(api.host, path)[0] == 404, path
    assert "cmq console" in broker.log.read_text()


def test_only_a_browser_is_led_from_the_root_to_the_console(api):
    status, fields, _ = fetch(api.host, "/", headers={"Accept": "text/html,*/*;q=0.8"})
    assert (status, fields["Location"]) == (302, "console/")
    assert b"This is a cmq broker" in fetch(api.host, "/", headers={"Accept": "*/*"})[2]


def test_a_signed_address_must_be_the_one_that_was_signed(api):
    api.must("ListQueue", SignedAddress=f"{api.host}/v2/index.php")
    assert api.cmq("ListQueue", SignedAddress="proxy.test/v2/index.php").error == 10030
    for address in ("a?b", "a" * 513):
        assert "SignedAddress" in api.cmq("ListQueue", SignedAddress=address).text


def test_the_apis_keep_every_path(cmq, api):
    for answer in (fetch(api.host, "/console/?" + api.form("GET", "/console/", "ListQueue")),
                   fetch(api.host, "/console/", "POST", api.form("POST", "/console/", "ListQueue"))):
        assert json.loads(answer[2])["code"] == 0
    cmq("queue", "create", "console")
    assert b"<MessageId>" in fetch(api.host, "/console?Action=SendMessage&MessageBody=hello")[2]
    assert cmq("receive", "console") == "hello\n"


def test_a_development_broker_is_opened_over_plain_http_with_a_temporary_key(cmq, broker, api):
    printed = cmq.json("console", "--ttl", "10m")
    assert printed["url"].startswith(f"http://{api.host}/console/#id=")
    key = key_in(printed["url"]).must("GetKey")["keyList"][0]
    assert (key["keyId"], key["parentKeyId"], key["role"], key["console"]) == (
        printed["key_id"], api.id, "operator", True)
    assert key["expireTimeMs"] - key["createTimeMs"] == pytest.approx(600_000, abs=1000)
    assert api.secret not in unquote(printed["url"])
    assert key_in(cmq("console", "--endpoint", broker.url("tcp")).strip()).host == api.host


def test_the_key_can_do_no_more_than_its_parent(cmq, api):
    cmq("queue", "create", "orders")
    parent = cmq.json("key", "create", "--allow", "inspect:*")
    page = key_in(cmq("console", variables=as_key(parent["secret_id"], parent["secret_key"])).strip())
    assert page.must("ListQueue")["totalCount"] == 1
    assert page.cmq("SendMessage", queueName="orders", msgBody="x").error == 10461
    assert page.cmq("CreateKey", role="admin").error == 10461
    assert "only a permanent key" in error_of(cmq, "console", 6, variables=as_key(page.id, page.secret))
    api.must("DeleteKey", keyId=parent["secret_id"])
    assert page.cmq("ListQueue").error


def on_terminal(cmq, **variables):
    """Returns what `cmq console` writes to a terminal."""
    ours, theirs = pty.openpty()
    with open(ours, "rb", buffering=0) as terminal:
        cmq.run("console", stdout=theirs, stderr=theirs, variables=variables)
        os.write(theirs, b"\0")
        os.close(theirs)
        shown = b""
        while not shown.endswith(b"\0"):
            shown += terminal.read(4096)
    return shown.decode()


def test_the_browser_gets_a_private_file_and_no_secret(cmq, api):
    browser = cmq.home / "browser"
    browser.write_text('#!/bin/sh\n{ printf "%s\\n" "$@"; env; } >seen.new && mv seen.new seen\n')
    browser.chmod(0o755)
    shown = on_terminal(cmq, BROWSER=f"no-such-browser:{browser} --new-tab %s", XDG_STATE_HOME=cmq.home / "my state #1",
                        **as_key(api.id, api.secret))
    wait_until("the browser has run", (cmq.home / "seen").exists)
    seen = (cmq.home / "seen").read_text()
    option, file_address = seen.splitlines()[:2]
    file = Path(unquote(urlsplit(file_address).path))
    assert (option, file.stat().st_mode & 0o777) == ("--new-tab", 0o600)
    page = key_in(html.unescape(re.search(r'content="0;url=([^"]*)"', file.read_text())[1]))
    page.must("ListQueue")
    assert f"opened http://{api.host}/console/" in shown
    for secret in page.secret, api.secret:
        assert secret not in seen + shown


def test_without_a_browser_the_address_is_printed(cmq, broker):
    assert re.search(r"^http://\S+/console/#id=\S+&key=", on_terminal(cmq))
    assert re.search(r"could not start a browser.*\s+http://\S+&key=", on_terminal(cmq, BROWSER="no-such-browser"))


def serve_configured(cmq, settings=""):
    cmq("init", "broker")
    with open(cmq.home / "broker/cmq.yaml", "a") as file:
        file.write(settings)
    return Broker(cmq, "--config", "broker/cmq.yaml", "--port", "0", dev=False).use()


def check_is_off(cmq):
    assert "turned off" in error_of(cmq, "console", 3)
    assert len(cmq.json("key", "list")["keys"]) == 1


def test_a_configured_broker_is_opened_over_https(cmq):
    endpoint = serve_configured(cmq).ports["endpoint"]
    assert cmq("console").startswith(f"{endpoint}/console/#id=")


def test_a_setting_turns_it_off(cmq):
    serve_configured(cmq, "console: false\n")
    check_is_off(cmq)


@pytest.mark.parametrize("options, variables", [(["--no-console"], {}), ([], {"CMQ_NO_CONSOLE": "true"})],
                         ids=["option", "variable"])
def test_an_option_or_its_variable_turns_it_off(cmq, options, variables):
    broker = Broker(cmq, *options, variables=variables).use()
    check_is_off(cmq)
    assert fetch(broker.address(), "/console/index.html")[0] == 404
    assert "cmq console" not in broker.log.read_text() + fetch(broker.address(), "/")[2].decode()


def test_a_broker_without_the_page_is_named(cmq):
    class Proxy(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(404)

    server = cmq.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Proxy))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    cmq.callback(server.shutdown)
    cmq.environment.update(as_key("id", "key"))
    for scheme, status, words in (("http", 3, "has no console"), ("tcp", 2, "only TCP")):
        assert words in error_of(cmq, f"console --endpoint {scheme}://127.0.0.1:{server.server_port}", status)


def test_what_a_page_of_another_origin_can_send_changes_nothing_and_cannot_be_read(api):
    presigned = ("&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Signature=0&X-Amz-SignedHeaders=host"
                 "&X-Amz-Credential=any/20260101/us-east-1/sqs/aws4_request")
    forms = ("Action=CreateQueue&queueName=planted", "Action=CreateQueue&QueueName=planted",
             "Action=CreateTopic&Name=planted&Version=2010-03-31", "Action=CreateQueue&QueueName=planted" + presigned)
    for marks in ({"Origin": "http://localhost:3000"}, {"Origin": "null"}, {"Host": "rebound.example"}, BROWSER):
        for path in ("/", "/v2/index.php", "/console/"):
            answers = [fetch(api.host, path, "OPTIONS", None, {**marks, "Access-Control-Request-Method": "POST"})]
            for form in forms:
                answers.append(fetch(api.host, f"{path}?{form}", headers=marks))
                answers.append(fetch(api.host, path, "POST", form, {**marks, "Content-Type": "text/plain"}))
            assert not [name for _, fields, _ in answers for name in fields if "Access-Control" in name]
    assert (api.must("ListQueue")["totalCount"], api.must("ListTopic")["totalCount"]) == (0, 0)


def test_a_rebound_name_does_not_reveal_queues_in_the_metrics(cmq, api):
    def names_queue(headers):
        return b"payroll" in fetch(api.host, "/metrics", headers=headers)[2]

    cmq("queue", "create", "payroll")
    wait_until("the metrics name the queue", lambda: names_queue({}))
    assert names_queue(BROWSER)
    assert names_queue({"Host": "broker.example"})
    assert not names_queue({"Host": "rebound.example", **BROWSER})


def test_a_match_names_who_would_get_a_message_and_stores_nothing(cmq, api):
    def matches(line):
        return cmq("topic", "match", *line.split(), "-o", "plain").split()

    run_lines(cmq, "topic create news", "topic create shop --by-routing-key")
    assert matches("news") == []
    for line in ("news all", "news sport --tag sport", 'news cheap --filter-policy {"price":[{"numeric":["<",5]}]}',
                 'news north --filter-policy {"store":["north"]} --filter-scope body',
                 "shop orders --binding-key order.*"):
        cmq("subscribe", *line.split())
    assert matches("news") == ["all"]
    assert matches("news --tag sport --attribute price:Number=3") == ["all", "sport", "cheap"]
    assert matches('news {"store":"north"}') == ["all", "north"]
    assert matches("shop --routing-key order.paid") == ["orders"]
    assert matches("shop --routing-key order.paid.late") == []
    for line, status in (("shop", 2), ("news --tag " + "x" * 17, 2), ("absent", 3)):
        error_of(cmq, f"topic match {line}", status)
    topic = api.must("GetTopicAttributes", topicName="news")
    assert (topic["msgCount"], topic["sentMsgNum"]) == (0, 0)


def test_a_peek_can_leave_out_the_bodies(cmq, api):
    run_lines(cmq, "queue create bare", "send bare hello --group ann")
    [message] = api.must("PeekMessage", queueName="bare")["msgInfoList"]
    assert message.pop("msgBody") == "hello"
    assert api.must("PeekMessage", queueName="bare", withBodies="false")["msgInfoList"] == [message]


def test_each_phase_is_on_the_first_page_behind_any_number_of_others(cmq, api):
    def first(phase):
        found = api.must("PeekMessage", queueName="long", phase=phase, numOfMsg=1)["msgInfoList"]
        return [message["msgBody"] for message in found]

    cmq("queue", "create", "long", "--rewind", "1h", "--visibility-timeout", "1h")
    cmq("send", "long", "--lines", stdin="held\n" + "many\n" * 5000)
    cmq("send", "long", "--delay", "1h", "later")
    assert first("delayed") == ["later"]
    run_lines(cmq, "receive long --no-ack", "receive long --count 5000", "send long last")
    assert [first(phase) for phase in ("inflight", "deleted", "delayed", "ready")] == [
        ["held"], ["many"], ["later"], ["last"]]


@pytest.fixture
def filled(cmq, api):
    run_lines(cmq, "queue create failed", "queue create orders --dead-letter failed --max-receives 3",
              "topic create news", "subscribe news copied --tag a --to queue:orders",
              'subscribe news chosen --filter-policy {"a":["b"]} --dead-letter failed --max-receives 3')
    api.must("BatchPublishMessage", topicName="news", msgBody__0="one", msgBody__1="two", msgTag__0="a")


def check_lists(api):
    queue = api.must("ListQueue", withCounts="true", searchWord="orders")["queueList"][0]
    assert (queue["deadLetterQueueName"], queue["sentMsgNum"]) == ("failed", 2)
    assert api.must("GetQueueAttributes", queueName="orders")["sentMsgNum"] == 2
    topic = api.must("ListTopic", withCounts="true", limit=1000)["topicList"][0]
    assert (topic["topicName"], topic["sentMsgNum"], topic["subscriptionCount"]) == ("news", 2, 2)
    assert api.must("GetTopicAttributes", topicName="news")["sentMsgNum"] == 2
    copied, chosen = api.must("ListSubscriptionByTopic", topicName="news")["subscriptionList"]
    assert (copied["filterTag"], chosen["hasFilterPolicy"], chosen["deadLetterQueueName"]) == (["a"], True, "failed")
    assert api.must("MatchSubscriptions", topicName="news", msgTag__0="a")["subscriptionList"] == [copied]


def test_traffic_and_nodes_are_shown_as_far_as_the_key_may_see(cmq, api, filled):
    def ends(**what):
        samples = api.must("GetTraffic", **what)["sampleList"]
        return [(sample["in"], sample["out"], sample["held"]) for sample in (samples[-1], samples[0])]

    assert ends() == ends(queueName="orders") == [(0, 0, 0), (2, 0, 2)]
    assert ends(allTopics="true") == ends(topicName="news") == [(0, 0, 0), (2, 0, 0)]
    assert ends(queueName="news.copied") == [(0, 0, 0), (2, 2, 0)]
    assert [series["name"] for series in api.must("GetTraffic")["seriesList"]] == ["orders"]
    assert api.cmq("GetTraffic", queueName="absent").error == 10100
    narrow = api.new_key("inspect:failed")
    traffic, node = narrow.must("GetTraffic"), narrow.must("DescribeNode")
    assert (traffic["sampleList"][0]["in"], traffic["seriesList"]) == (0, [])
    assert (node["key"]["namespaceName"], node["key"]["allow"]) == ("default", ["inspect:failed"])
    assert node["version"] in cmq("--version")
    assert "nodeList" not in node


def test_counts_and_links_survive_a_restart(broker, filled):
    broker.stop()
    check_lists(Key(broker.start().ready().address(), *broker.key))


def test_every_node_answers_for_the_whole_cluster(cmq, broker, api, filled):
    def both_nodes(key):
        nodes = key.cmq("DescribeCluster", withHealth="true").content.get("nodes", [])
        return sum("disk_low" in node for node in nodes) == 2 and nodes

    second = Broker(cmq, "--join", broker.url("https"), "--token", cmq("cluster", "token").strip(), name="second")
    for key in api, Key(second.ready().address(), *broker.key):
        for node in wait_until("both nodes report", lambda: both_nodes(key)):
            assert node["disk_free_bytes"] > node["disk_reserve_bytes"]
            assert node["certificate_expires"] > time.time()
            assert not node["disk_low"]
        check_lists(key)
        assert key.must("GetTraffic")["sampleList"][0]["in"] == 2
    assert "disk_low" not in key.must("DescribeCluster")["nodes"][0]
