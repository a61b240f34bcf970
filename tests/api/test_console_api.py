"""The console without a browser: its files, `cmq console`, and what the API offers for it.

Usage: console.py BINARY [unittest's arguments]
"""

import html
import http.client
import http.server
import json
import os
import pty
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path
from urllib.parse import parse_qs, unquote, urlsplit

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/releases"))

from brokers import Broker, Client, Program, wait_until  # noqa: E402

BINARY = sys.argv.pop(1)
TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
BROWSER = {"User-Agent": "Mozilla/5.0"}


def fetch(host, path, method="GET", body=None, headers=None):
    connection = http.client.HTTPConnection(host)
    try:
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


def client_at(address):
    """Returns a client with the host and the key of a console's address."""
    parts = urlsplit(address)
    fragment = parse_qs(parts.fragment)
    return Client(parts.port, (fragment["id"][0], fragment["key"][0]), lambda: int(time.time()))


class InHome(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.program = self.enterContext(Program(BINARY, self.home))

    def cmq(self, line, **options):
        return self.program.run(*line.split(), **options)

    def failure(self, line):
        """Returns the exit status and the error text of a command that prints nothing else."""
        process = self.program.start(*line.split(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        out, err = process.communicate()
        self.assertEqual(out, "")
        return process.returncode, err


class WithBroker(InHome):
    def setUp(self):
        super().setUp()
        self.broker = Broker(self.program, "data", "--port", "0")
        self.api = self.broker.use()


class Files(WithBroker):
    def test_every_source_is_served_with_its_type_and_a_strict_policy(self):
        folder = ROOT / "src/daemon/console"
        sources = [file for file in folder.rglob("*") if file.suffix in TYPES]
        pages = {"/console/": folder / "index.html", **{f"/console/{file.name}": file for file in sources}}
        for path, file in pages.items():
            status, fields, body = fetch(self.api.host, path)
            self.assertEqual((status, fields.get_content_type(), body), (200, TYPES[file.suffix], file.read_bytes()))
            policy = fields["Content-Security-Policy"]
            for rule in ("default-src 'none'", "frame-ancestors 'none'", "require-trusted-types-for 'script'"):
                self.assertIn(rule, policy)
            self.assertNotRegex(policy, r"unsafe|\*|http|data:")
            self.assertEqual([fields[name] for name in ("X-Content-Type-Options", "Referrer-Policy", "Cache-Control")],
                             ["nosniff", "no-referrer", "no-cache"])
        status, fields, _ = fetch(self.api.host, "/console")
        self.assertEqual((status, fields["Location"]), (302, "console/"))
        self.assertEqual(fetch(self.api.host, "/console/", "HEAD")[::2], (200, b""))
        for path in ("/console/absent.js", "/console/../data.json", "/console//index.html", "/consoles/"):
            self.assertEqual(fetch(self.api.host, path)[0], 404, path)
        self.assertIn("cmq console", self.broker.log.read_text())

    def test_only_a_browser_is_led_from_the_root_to_the_console(self):
        status, fields, _ = fetch(self.api.host, "/", headers={"Accept": "text/html,*/*;q=0.8"})
        self.assertEqual((status, fields["Location"]), (302, "console/"))
        self.assertIn(b"This is a cmq broker", fetch(self.api.host, "/", headers={"Accept": "*/*"})[2])

    def test_a_signed_address_must_be_the_one_that_was_signed(self):
        self.api("ListQueue", SignedAddress=f"{self.api.host}/v2/index.php")
        self.assertIn("(10030)", self.api.signed("ListQueue", SignedAddress="proxy.test/v2/index.php")["message"])
        for address in ("a?b", "a" * 513):
            self.assertIn("SignedAddress", self.api.signed("ListQueue", SignedAddress=address)["message"])

    def test_the_apis_keep_every_path(self):
        for method in ("GET", "POST"):
            self.assertEqual(self.api.signed("ListQueue", method, "/console/")["code"], 0)
        self.cmq("queue create console")
        self.assertIn(b"<MessageId>", fetch(self.api.host, "/console?Action=SendMessage&MessageBody=hello")[2])
        self.assertEqual(self.cmq("receive console"), "hello\n")


class Command(WithBroker):
    def on_terminal(self, **variables):
        """Returns what `cmq console` writes to a terminal."""
        self.program.environment.update(variables)
        ours, theirs = pty.openpty()
        with open(ours, "rb", buffering=0) as terminal:
            self.assertEqual(self.program.start("console", stdout=theirs, stderr=theirs).wait(), 0)
            os.write(theirs, b"\0")
            os.close(theirs)
            shown = b""
            while not shown.endswith(b"\0"):
                shown += terminal.read(4096)
        return shown.decode()

    def test_a_development_broker_is_opened_over_plain_http_with_a_temporary_key(self):
        printed = self.program.json("console", "--ttl", "10m")
        self.assertTrue(printed["url"].startswith(f"http://{self.api.host}/console/#id="), printed)
        key = client_at(printed["url"])("GetKey")["keyList"][0]
        self.assertEqual((key["keyId"], key["parentKeyId"], key["role"], key["console"]),
                         (printed["key_id"], self.api.key[0], "operator", True))
        self.assertAlmostEqual(key["expireTimeMs"] - key["createTimeMs"], 600_000, delta=1000)
        self.assertNotIn(self.api.key[1], unquote(printed["url"]))
        tcp = self.cmq(f"console --endpoint tcp://127.0.0.1:{self.broker.ready()['tcp']}")
        self.assertEqual(client_at(tcp.strip()).host, self.api.host)

    def test_the_key_can_do_no_more_than_its_parent(self):
        self.cmq("queue create orders")
        parent = self.program.json("key", "create", "--allow", "inspect:*")
        self.broker.use((parent["secret_id"], parent["secret_key"]))
        page = client_at(self.cmq("console").strip())
        self.assertEqual(page("ListQueue")["totalCount"], 1)
        self.assertIn("(10461)", page.signed("SendMessage", queueName="orders", msgBody="x")["message"])
        self.assertIn("(10461)", page.signed("CreateKey", role="admin")["message"])
        self.broker.use(page.key)
        status, error = self.failure("console")
        self.assertEqual(status, 6)
        self.assertIn("only a permanent key", error)
        self.api("DeleteKey", keyId=parent["secret_id"])
        self.assertNotEqual(page.signed("ListQueue")["code"], 0)

    def test_the_browser_gets_a_private_file_and_no_secret(self):
        browser = self.home / "browser"
        browser.write_text('#!/bin/sh\n{ printf "%s\\n" "$@"; env; } >seen.new && mv seen.new seen\n')
        browser.chmod(0o755)
        shown = self.on_terminal(BROWSER=f"no-such-browser:{browser} --new-tab %s",
                                 XDG_STATE_HOME=str(self.home / "my state #1"))
        wait_until("the browser has run", (self.home / "seen").exists)
        seen = (self.home / "seen").read_text()
        option, file_address = seen.splitlines()[:2]
        file = Path(unquote(urlsplit(file_address).path))
        self.assertEqual((option, file.stat().st_mode & 0o777), ("--new-tab", 0o600))
        page = client_at(html.unescape(re.search(r'content="0;url=([^"]*)"', file.read_text())[1]))
        self.assertEqual(page("ListQueue")["code"], 0)
        self.assertIn(f"opened http://{self.api.host}/console/", shown)
        for secret in (page.key[1], self.api.key[1]):
            self.assertNotIn(secret, seen + shown)

    def test_without_a_browser_the_address_is_printed(self):
        self.assertRegex(self.on_terminal(), r"^http://\S+/console/#id=\S+&key=")
        self.assertRegex(self.on_terminal(BROWSER="no-such-browser"), r"could not start a browser.*\s+http://\S+&key=")


class Elsewhere(InHome):
    def serve(self, settings):
        self.cmq("init broker")
        with open(self.home / "broker/cmq.yaml", "a") as file:
            file.write(settings)
        self.program.start("serve", "--config", "broker/cmq.yaml", "--port", "0", "--port-file", "told.json",
                           stderr=subprocess.DEVNULL)
        wait_until("the broker starts", (self.home / "told.json").exists)
        told = json.loads((self.home / "told.json").read_text())
        self.program.environment.update({f"CMQ_{name.upper()}": told[name]
                                         for name in ("endpoint", "ca_file", "secret_id", "secret_key_file")})
        return told["endpoint"]

    def test_a_configured_broker_is_opened_over_https(self):
        endpoint = self.serve("")
        self.assertTrue(self.cmq("console").startswith(f"{endpoint}/console/#id="))

    def check_is_off(self):
        status, error = self.failure("console")
        self.assertEqual(status, 3)
        self.assertIn("turned off", error)
        self.assertEqual(len(self.program.json("key", "list")["keys"]), 1)

    def test_a_setting_turns_it_off(self):
        self.serve("console: false\n")
        self.check_is_off()

    def test_an_option_or_its_variable_turns_it_off(self):
        for name, options, variables in (("a", ["--no-console"], {}), ("b", [], {"CMQ_NO_CONSOLE": "true"})):
            self.program.environment = {"HOME": str(self.home), **variables}
            broker = Broker(self.program, name, "--port", "0", *options)
            api = broker.use()
            self.check_is_off()
            self.assertEqual(fetch(api.host, "/console/index.html")[0], 404)
            self.assertNotIn("cmq console", broker.log.read_text() + api.request("GET", "/")[1])

    def test_a_broker_without_the_page_is_named(self):
        class Older(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_error(404)

            def log_message(self, *_):
                pass

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Older))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.program.environment.update(CMQ_SECRET_ID="id", CMQ_SECRET_KEY="key")
        for scheme, expected, words in (("http", 3, "older release"), ("tcp", 2, "only TCP")):
            status, error = self.failure(f"console --endpoint {scheme}://127.0.0.1:{server.server_port}")
            self.assertEqual(status, expected, error)
            self.assertIn(words, error)


class OtherOrigins(WithBroker):
    def test_what_a_page_can_send_changes_nothing_and_cannot_be_read(self):
        presigned = ("&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Signature=0&X-Amz-SignedHeaders=host"
                     "&X-Amz-Credential=any/20260101/us-east-1/sqs/aws4_request")
        forms = ("Action=CreateQueue&queueName=planted", "Action=CreateQueue&QueueName=planted",
                 "Action=CreateTopic&Name=planted&Version=2010-03-31",
                 "Action=CreateQueue&QueueName=planted" + presigned)
        for marks in ({"Origin": "http://localhost:3000"}, {"Origin": "null"}, {"Host": "rebound.example"}, BROWSER):
            for path in ("/", "/v2/index.php", "/console/"):
                answers = [fetch(self.api.host, path, "OPTIONS", None,
                                 {**marks, "Access-Control-Request-Method": "POST"})]
                for form in forms:
                    answers.append(fetch(self.api.host, f"{path}?{form}", headers=marks))
                    answers.append(fetch(self.api.host, path, "POST", form, {**marks, "Content-Type": "text/plain"}))
                self.assertFalse([name for _, fields, _ in answers for name in fields if "Access-Control" in name])
        self.assertEqual((self.api("ListQueue")["totalCount"], self.api("ListTopic")["totalCount"]), (0, 0))

    def test_a_rebound_name_does_not_reveal_queues_in_the_metrics(self):
        def names_queue(headers):
            return b"payroll" in fetch(self.api.host, "/metrics", headers=headers)[2]

        self.cmq("queue create payroll")
        wait_until("the metrics name the queue", lambda: names_queue({}))
        self.assertTrue(names_queue(BROWSER))
        self.assertTrue(names_queue({"Host": "broker.example"}))
        self.assertFalse(names_queue({"Host": "rebound.example", **BROWSER}))


class Api(WithBroker):
    def matches(self, line):
        return self.cmq(f"topic match {line} -o plain").split()

    def test_a_match_names_who_would_get_a_message_and_stores_nothing(self):
        for line in ("topic create news", "topic create shop --by-routing-key"):
            self.cmq(line)
        self.assertEqual(self.matches("news"), [])
        for line in ("news all", "news sport --tag sport", 'news cheap --filter-policy {"price":[{"numeric":["<",5]}]}',
                     'news north --filter-policy {"store":["north"]} --filter-scope body',
                     "shop orders --binding-key order.*"):
            self.cmq(f"subscribe {line}")
        self.assertEqual(self.matches("news"), ["all"])
        self.assertEqual(self.matches("news --tag sport --attribute price:Number=3"), ["all", "sport", "cheap"])
        self.assertEqual(self.matches('news {"store":"north"}'), ["all", "north"])
        self.assertEqual(self.matches("shop --routing-key order.paid"), ["orders"])
        self.assertEqual(self.matches("shop --routing-key order.paid.late"), [])
        for line, status in (("shop", 2), ("news --tag " + "x" * 17, 2), ("absent", 3)):
            self.assertEqual(self.failure(f"topic match {line}")[0], status, line)
        topic = self.api("GetTopicAttributes", topicName="news")
        self.assertEqual((topic["msgCount"], topic["sentMsgNum"]), (0, 0))

    def test_a_peek_can_leave_out_the_bodies(self):
        self.cmq("queue create bare")
        self.cmq("send bare hello --group ann")
        [message] = self.api("PeekMessage", queueName="bare")["msgInfoList"]
        self.assertEqual(message.pop("msgBody"), "hello")
        self.assertEqual(self.api("PeekMessage", queueName="bare", withBodies="false")["msgInfoList"], [message])

    def test_each_phase_is_on_the_first_page_behind_any_number_of_others(self):
        def first(phase):
            found = self.api("PeekMessage", queueName="long", phase=phase, numOfMsg=1)["msgInfoList"]
            return [message["msgBody"] for message in found]

        self.cmq("queue create long --rewind 1h --visibility-timeout 1h")
        self.cmq("send long --lines", stdin=b"held\n" + b"many\n" * 5000)
        self.cmq("send long --delay 1h later")
        self.assertEqual(first("delayed"), ["later"])
        self.cmq("receive long --no-ack")
        self.cmq("receive long --count 5000")
        self.cmq("send long last")
        self.assertEqual([first(phase) for phase in ("inflight", "deleted", "delayed", "ready")],
                         [["held"], ["many"], ["later"], ["last"]])

    def check_lists(self, api):
        queue = api("ListQueue", withCounts="true", searchWord="orders")["queueList"][0]
        self.assertEqual((queue["deadLetterQueueName"], queue["sentMsgNum"]), ("failed", 2))
        self.assertEqual(api("GetQueueAttributes", queueName="orders")["sentMsgNum"], 2)
        topic = api("ListTopic", withCounts="true", limit=1000)["topicList"][0]
        self.assertEqual((topic["topicName"], topic["sentMsgNum"], topic["subscriptionCount"]), ("news", 2, 2))
        self.assertEqual(api("GetTopicAttributes", topicName="news")["sentMsgNum"], 2)
        copied, chosen = api("ListSubscriptionByTopic", topicName="news")["subscriptionList"]
        self.assertEqual((copied["filterTag"], chosen["hasFilterPolicy"], chosen["deadLetterQueueName"]),
                         (["a"], True, "failed"))
        self.assertEqual(api("MatchSubscriptions", topicName="news", msgTag=["a"])["subscriptionList"], [copied])

    def fill(self):
        for line in ("queue create failed", "queue create orders --dead-letter failed --max-receives 3",
                     "topic create news", "subscribe news copied --tag a --to queue:orders",
                     'subscribe news chosen --filter-policy {"a":["b"]} --dead-letter failed --max-receives 3'):
            self.cmq(line)
        self.api("BatchPublishMessage", topicName="news", msgBody=["one", "two"], msgTag=["a"])

    def check_traffic(self, api):
        def ends(**what):
            samples = api("GetTraffic", **what)["sampleList"]
            return [(sample["in"], sample["out"], sample["held"]) for sample in (samples[-1], samples[0])]

        for what in ({}, {"queueName": "orders"}):
            self.assertEqual(ends(**what), [(0, 0, 0), (2, 0, 2)])
        for what in ({"allTopics": "true"}, {"topicName": "news"}):
            self.assertEqual(ends(**what), [(0, 0, 0), (2, 0, 0)])
        self.assertEqual(ends(queueName="news.copied"), [(0, 0, 0), (2, 2, 0)])
        self.assertEqual([series["name"] for series in api("GetTraffic")["seriesList"]], ["orders"])

    def test_traffic_and_nodes_are_shown_as_far_as_the_key_may_see(self):
        self.fill()
        self.check_traffic(self.api)
        self.assertIn("(10100)", self.api.signed("GetTraffic", queueName="absent")["message"])
        key = self.program.json("key", "create", "--allow", "inspect:failed")
        narrow = self.broker.use((key["secret_id"], key["secret_key"]))
        traffic, node = narrow("GetTraffic"), narrow("DescribeNode")
        self.assertEqual((traffic["sampleList"][0]["in"], traffic["seriesList"]), (0, []))
        self.assertEqual((node["key"]["namespaceName"], node["key"]["allow"]), ("default", ["inspect:failed"]))
        self.assertIn(node["version"], self.cmq("--version"))
        self.assertNotIn("nodeList", node)

    def test_counts_and_links_survive_a_restart(self):
        self.fill()
        self.broker.stop()
        self.check_lists(Broker(self.program, "data", "--port", "0").use())

    def test_every_node_answers_for_the_whole_cluster(self):
        def both_nodes(api):
            nodes = api.signed("DescribeCluster", withHealth="true").get("nodes", [])
            return sum("disk_low" in node for node in nodes) == 2 and nodes

        self.fill()
        second = Broker(self.program, "second", "--port", "0", "--join", self.program.environment["CMQ_ENDPOINT"],
                        "--token", self.cmq("cluster token").strip())
        for api in (self.api, second.use(self.api.key)):
            for node in wait_until("both nodes report", lambda: both_nodes(api)):
                self.assertGreater(node["disk_free_bytes"], node["disk_reserve_bytes"])
                self.assertGreater(node["certificate_expires"], time.time())
                self.assertFalse(node["disk_low"])
            self.check_lists(api)
            self.assertEqual(api("GetTraffic")["sampleList"][0]["in"], 2)
        self.assertNotIn("disk_low", api("DescribeCluster")["nodes"][0])


if __name__ == "__main__":
    unittest.main()
