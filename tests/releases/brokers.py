"""Calls the APIs of a broker, and accepts its pushes. Works with every release."""

import base64
import copy
import hashlib
import hmac
import http.client
import http.server
import json
import threading
import time
from urllib.parse import urlencode

from waiting import TIMEOUT, wait_until


def client_for(broker, key=None):
    """Waits until the broker serves, points the commands at it, and returns a client. Both use `key`, if given."""
    told, key = broker.ready().ports, key or broker.key
    broker.cmq.environment.update(CMQ_ENDPOINT=told["endpoint"], CMQ_CA_FILE=told["ca_file"],
                                  CMQ_SECRET_ID=key[0], CMQ_SECRET_KEY=key[1])
    return Client(told["http"], key)


class Client:
    """Calls the HTTP listener of a development broker."""

    def __init__(self, port, key, now=lambda: int(time.time())):
        self.host = f"127.0.0.1:{port}"
        self.key = key
        self.now = now

    def with_key(self, key):
        other = copy.copy(self)
        other.key = key
        return other

    def request(self, method, path, body=None, headers=None):
        """Returns status and body."""
        connection = http.client.HTTPConnection(self.host, timeout=TIMEOUT)
        try:
            connection.request(method, path, body, headers or {})
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def signed(self, action, method="POST", path="/v2/index.php", **given):
        """Returns the answer to an action of the CMQ API. A list becomes name.0, name.1 and so on."""
        form = {"Action": action, "Nonce": 1, "SecretId": self.key[0], "Timestamp": self.now(),
                "SignatureMethod": "HmacSHA256"}
        for name, value in given.items():
            if isinstance(value, list):
                form.update({f"{name}.{at}": one for at, one in enumerate(value)})
            else:
                form[name] = value
        text = f"{method}{self.host}{path}?" + "&".join(f"{name}={form[name]}" for name in sorted(form))
        form["Signature"] = base64.b64encode(hmac.digest(self.key[1].encode(), text.encode(), hashlib.sha256))
        if method == "GET":
            return json.loads(self.request(method, f"{path}?{urlencode(form)}")[1])
        return json.loads(self.request(method, path, urlencode(form))[1])

    def __call__(self, action, **given):
        """The same for an action that must succeed."""
        answer = self.signed(action, **given)
        if answer["code"] != 0:
            raise RuntimeError(f"{action} {given}: {answer}")
        return answer

    def amazon(self, service, body, headers):
        """A development broker accepts any key of AWS, so the signature only names the service."""
        stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(self.now()))
        authorization = (f"AWS4-HMAC-SHA256 Credential=any/{stamp[:8]}/us-east-1/{service}/aws4_request, "
                         f"SignedHeaders=host;x-amz-date, Signature={'0' * 64}")
        return self.request("POST", "/", body, {"X-Amz-Date": stamp, "Authorization": authorization, **headers})

    def sqs(self, action, **given):
        return self.amazon("sqs", json.dumps(given),
                           {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"})

    def sns(self, action, **given):
        return self.amazon("sns", urlencode({"Action": action, "Version": "2010-03-31", **given}),
                           {"Content-Type": "application/x-www-form-urlencoded"})


class PatientClient(Client):
    """Repeats a request that was refused for lack of a leader, as happens when a busy machine stalls a node."""

    def request(self, *arguments):
        def served():
            status, body = Client.request(self, *arguments)
            is_refused = "no leader, try again" in body or "a shard is unavailable, try again" in body
            return None if is_refused else (status, body)
        return wait_until("the request finds a leader", served)


class Endpoint(http.server.ThreadingHTTPServer):
    """Accepts pushes, and keeps their paths and bodies, and for each path the headers of the last one."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            self.server.headers[self.path] = self.headers
            self.server.pushed.append((self.path, body.decode()))
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_):
            pass

    def __init__(self, port=0):
        super().__init__(("127.0.0.1", port), self.Handler)
        self.pushed = []
        self.headers = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()
