"""Requests as the shipped SDKs put them on the wire; for the other scripts here.

Their first arguments are HOST:PORT SECRET_ID SECRET_KEY. Written against the contract with the
standard library only, so that it shares no code with cmq.
"""

import base64
import hashlib
import hmac
import http.client
import json
import os
import random
import sys
import time
from urllib.parse import quote, quote_plus

host, secret_id, secret_key = sys.argv[1:4]
failures = 0
# tests/cluster/routing.cpp says so if subscriptions lead to another shard, where messages arrive a little later.
links_cross = "CMQ_TEST_LINKS_CROSS" in os.environ


def check(name, good, seen=None):
    global failures
    print(("ok    " if good else "FAIL  ") + name + ("" if good else f"  saw {seen!r}"))
    failures += 0 if good else 1


def signature(method, path, parameters, digest, drop_at=False):
    pairs = []
    for key in sorted(parameters):
        value = str(parameters[key])
        if drop_at and value.startswith("@"):
            continue
        pairs.append(key.replace("_", ".") + "=" + value)
    text = method + host + path + "?" + "&".join(pairs)
    return base64.b64encode(hmac.new(secret_key.encode(), text.encode(), digest).digest()).decode()


class Style:
    """How one SDK words a request."""

    def __init__(self, method="POST", path="/v2/index.php", wire_path=None, digest=hashlib.sha1,
                 name="HmacSHA1", headers=None, nonce=lambda: random.randint(1, 2**63 - 1),
                 extra=None, drop_at=False, encode=quote_plus):
        self.__dict__.update(locals())

    def text(self, action, unsigned=None, **given):
        """The form of a request, signed. `a__1` is the parameter `a.1`."""
        parameters = {"Action": action, "Nonce": self.nonce(), "SecretId": secret_id,
                      "Timestamp": int(time.time())}
        if self.name:
            parameters["SignatureMethod"] = self.name
        parameters.update(self.extra or {})
        parameters.update({key.replace("__", "."): value for key, value in given.items()})
        parameters["Signature"] = signature(self.method, self.path, parameters, self.digest, self.drop_at)
        parameters.update(unsigned or {})
        return "&".join(self.encode(str(k)) + "=" + self.encode(str(v)) for k, v in parameters.items())

    def call(self, action, connection=None, **given):
        text = self.text(action, **given)
        own = connection or http.client.HTTPConnection(host, timeout=60)
        target = self.wire_path or self.path
        own.putrequest(self.method, target + ("?" + text if self.method == "GET" else ""), skip_accept_encoding=True)
        body = b"" if self.method == "GET" else text.encode()
        if body:
            own.putheader("Content-Length", str(len(body)))
        for key, value in (self.headers or {}).items():
            own.putheader(key, value)
        own.endheaders(body)
        answer = own.getresponse()
        content = answer.read()
        self.last = (answer.status, answer.getheader("Content-Type"))
        if not connection:
            own.close()
        return json.loads(content)


python = Style(extra={"RequestClient": "SDK_Python_1.3"}, drop_at=True)
php = Style(headers={"Expect": "100-continue", "Content-Type": "application/x-www-form-urlencoded"},
            nonce=lambda: random.randint(1, 65535), drop_at=True, extra={"RequestClient": "SDK_PHP_1.3"})
php_get = Style(method="GET", wire_path="/v2/index.php/v2/index.php", extra={"RequestClient": "SDK_PHP_1.3"})
java = Style(headers={"Content-Type": "*/*;charset=utf-8"}, extra={"RequestClient": "SDK_JAVA_1.3"},
             digest=hashlib.sha256, name="HmacSHA256")
java_control = Style(digest=hashlib.sha256, name="sha256")
go = Style(path="/", headers={"Content-Type": "application/x-www-form-urlencoded"},
           extra={"RequestClient": "SDK_GO_1.2.0", "clientRequestId": 42})
netkiddy = Style(extra={"RequestClient": "SDK_GO_1.3"}, encode=lambda s: quote(s, safe=" ").replace(" ", "%20"))
xutl = Style(digest=hashlib.sha256, name="HmacSHA256", headers={"Content-Type": "application/x-www-form-urlencoded"})
node = Style(nonce=lambda: random.randint(0, 9999), headers={"Content-Type": "application/x-www-form-urlencoded"})
bare = Style(name=None)


def row(code, message, answer, used=""):
    """An answer must be this row of the error table, word for word."""
    good = (answer.get("code"), answer.get("message")) == (code, message) and isinstance(answer["requestId"], str)
    check(f"{code} {message}{used and ', ' + used}", good, answer)


styles = {"python": python, "php": php, "php get": php_get, "java": java, "java control": java_control,
          "go": go, "netkiddy": netkiddy, "xutl": xutl, "node": node, "no method named": bare}
