"""What the tests of this folder share: a key that calls each API, and the start of brokers and scripts.

Each call of a key returns an Answer, whose `error` is what that API calls it, or None.
"""

import base64
import collections
import hashlib
import hmac
import http.client
import json
import re
import socket
import struct
import time
from unittest import mock
from urllib.parse import urlencode

from broker import Broker
from waiting import TIMEOUT, wait_until

# tcp.py is a program, which takes its broker from the arguments. Its encoders need none.
with mock.patch("sys.argv", ["tcp.py", "127.0.0.1:1", "", "", "0"]):
    from tcp import fields, message, packet

Answer = collections.namedtuple("Answer", "error text content")
VERSIONS = {"cmq": "2019-03-04", "tdmq": "2020-02-17"}
OWN_KEY = "AKIDown", "secret"


def configured_broker(cmq, settings, *more_keys):
    """Starts a broker with plain HTTP, these lines of cmq.yaml, and a key file with OWN_KEY and `more_keys`."""
    cmq("init", "broker")
    keys = [{"id": OWN_KEY[0], "secret_key": OWN_KEY[1]}, *more_keys]
    (cmq.home / "broker/keys.yaml").write_text(f"keys: {json.dumps(keys)}\n")
    (cmq.home / "broker/cmq.yaml").write_text("http_port: 0\nkeys: keys.yaml\n" + settings)
    broker = Broker(cmq, "--config", "broker/cmq.yaml", "--print-env", dev=False).ready()
    wait_until("the endpoint of --print-env", lambda: broker.url() in broker.log.read_text().partition("ENDPOINT=")[2])
    return broker


def operator_of(cmq):
    """Starts a development broker with a verbose log, and returns its key."""
    broker = Broker(cmq, "--verbose").ready()
    return Key(broker.address(), *broker.key)


def run_script(name, broker, *more, key=None, **options):
    """Returns the output of a script of this folder. It gets the address, the id and the secret, and then `more`."""
    return broker.cmq.python(f"tests/api/{name}", broker.ready().address(), *(key or broker.key), *more, **options)


def sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()


def chained_mac(secret, *texts):
    key = secret.encode()
    for text in texts:
        key = hmac.new(key, text.encode(), hashlib.sha256).digest()
    return key.hex()


def dotted(given):
    """`a__1` is the parameter `a.1`."""
    return {name.replace("__", "."): value for name, value in given.items()}


class Key:
    def __init__(self, host, identity, secret):
        self.host, self.id, self.secret = host, identity, secret
        self.http = http.client.HTTPConnection(host, timeout=TIMEOUT)
        self.socket = self.packets = None
        self.opened = time.monotonic()
        self.keeps_connections = False
        self.questions = []  # about transactions, as they arrive between the answers over TCP

    def renew_connections(self):
        """The broker closes those that are idle for long."""
        if self.keeps_connections or time.monotonic() - self.opened < 10:
            return
        self.opened = time.monotonic()
        self.http.close()
        self.socket = self.packets = None

    def post(self, path, body, headers):
        self.renew_connections()
        self.http.request("POST", path, body, headers)
        response = self.http.getresponse()
        return response.status, response.read().decode()

    def sha1(self, text):
        return base64.b64encode(hmac.new(self.secret.encode(), text.encode(), hashlib.sha1).digest()).decode()

    def form(self, method, path, action, **given):
        form = {"Action": action, "Nonce": 1, "SecretId": self.id, "Timestamp": int(time.time()), **dotted(given)}
        pairs = "&".join(f"{name}={form[name]}" for name in sorted(form))
        return urlencode({**form, "Signature": self.sha1(f"{method}{self.host}{path}?{pairs}")})

    def cmq(self, action, **given):
        return self.cmq_answer(self.post("/v2/index.php", self.form("POST", "/v2/index.php", action, **given), {})[1])

    @staticmethod
    def cmq_answer(text):
        content = json.loads(text)
        error = int(re.match(r"\((\d+)\)", content["message"])[1]) if content["code"] else None
        return Answer(error, content["message"], content)

    def must(self, action, **given):
        answer = self.cmq(action, **given)
        assert answer.error is None, (action, given, answer.text)
        return answer.content

    def new_key(self, *grants, **given):
        made = self.must("CreateKey", **given, **{f"allow__{at}": grant for at, grant in enumerate(grants)})
        return Key(self.host, made["key"]["keyId"], made["secretKey"])

    def new_team(self, name, **quotas):
        """Creates a namespace, and returns an admin of it."""
        self.must("CreateNamespace", namespaceName=name, **quotas)
        return self.new_key(namespace=name, role="admin")

    def v3(self, product, action, **given):
        now, body = int(time.time()), json.dumps(given)
        date = time.strftime("%Y-%m-%d", time.gmtime(now))
        scope = f"{date}/{product}/tc3_request"
        request = f"POST\n/\n\ncontent-type:application/json\nhost:{self.host}\n\ncontent-type;host\n{sha256(body)}"
        signature = chained_mac("TC3" + self.secret, *scope.split("/"),
                                f"TC3-HMAC-SHA256\n{now}\n{scope}\n{sha256(request)}")
        content = json.loads(self.post("/", body, {
            "Content-Type": "application/json", "X-TC-Action": action, "X-TC-Timestamp": str(now),
            "X-TC-Version": VERSIONS[product],
            "Authorization": f"TC3-HMAC-SHA256 Credential={self.id}/{scope}, "
                             f"SignedHeaders=content-type;host, Signature={signature}"})[1])["Response"]
        error = content.get("Error", {})
        return Answer(error.get("Code"), error.get("Message"), content)

    def amazon(self, service, body, headers):
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope = f"{now[:8]}/eu-west-1/{service}/aws4_request"
        signed = {"host": self.host, "x-amz-date": now}
        signed.update((name.lower(), value) for name, value in headers.items() if name == "X-Amz-Target")
        lines, names = "".join(f"{name}:{value}\n" for name, value in signed.items()), ";".join(signed)
        request = f"POST\n/\n\n{lines}\n{names}\n{sha256(body)}"
        signature = chained_mac("AWS4" + self.secret, *scope.split("/"),
                                f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{sha256(request)}")
        return self.post("/", body, {
            **headers, "X-Amz-Date": now,
            "Authorization": f"AWS4-HMAC-SHA256 Credential={self.id}/{scope}, "
                             f"SignedHeaders={names}, Signature={signature}"})

    def sqs(self, action, **given):
        status, text = self.amazon("sqs", json.dumps(given),
                                   {"X-Amz-Target": f"AmazonSQS.{action}", "User-Agent": "sdk/1.0 os/linux"})
        content = json.loads(text or "{}")
        if status == 200:
            return Answer(None, None, content)
        return Answer(f"{status} {content['__type'].split('#')[1]}", content["message"], content)

    def sns(self, action, **given):
        status, text = self.amazon("sns", urlencode({"Action": action, "Version": "2010-03-31", **dotted(given)}), {})
        if status == 200:
            return Answer(None, None, text)
        code, explanation = re.search("<Code>(.*)</Code>.*<Message>(.*)</Message>", text, re.S).groups()
        return Answer(f"{status} {code}", explanation, text)

    def introduce(self, address):
        """Opens a TCP connection, and returns the answer to the key."""
        self.opened = time.monotonic()  # A renewal would authenticate once more.
        self.http.close()
        self.socket = socket.create_connection(address.rsplit(":", 1), TIMEOUT)
        self.packets = self.socket.makefile("rb")
        return self.tcp(1020, 199, (1, self.id), (2, self.sha1("test" + self.id)), (3, "test"))

    def connect(self):
        assert self.introduce(self.must("QueryQueueRoute", queueName="any")["addr"][0]).error is None

    def read_packet(self):
        return fields(self.packets.read(struct.unpack("<I", self.packets.read(6)[2:])[0] - 6))

    def exchange(self, command, field, body):
        self.renew_connections()
        if not self.socket:
            self.connect()
        self.socket.sendall(packet(1, command, (field, body)))
        while (reply := self.read_packet())[2] == [1042]:
            self.questions.append(reply)
        return reply

    def tcp(self, command, field, *members):
        reply = self.exchange(command, field, message(*members))
        return Answer(reply[3][0] or None, reply.get(4, [b""])[0].decode(), reply)

    def cmq_over_tcp(self, action, **given):
        return self.cmq_answer(self.exchange(2000, 250, urlencode({"Action": action, **dotted(given)}))[250][0])
