"""The clients of counts.py. Each writes a burst of signed requests for the queue `q`, and checks the answers."""

import hashlib
import hmac
import http.client
import importlib
import itertools
import json
import socket
import struct
import sys
import time

from waiting import TIMEOUT


class Client:
    listener = "http"

    def __init__(self, port, key):
        self.host, self.key = f"127.0.0.1:{port}", key
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def script(self, name):
        """Imports a script of tests/api, which takes its broker from the arguments."""
        sys.argv[1:] = [self.host, *self.key, "0"]
        return importlib.reload(importlib.import_module(name))

    def ask(self, requests):
        self.socket.sendall(b"".join(requests))
        return [self.read_answer() for _ in requests]

    def read_answer(self):
        status = self.input.readline()
        answer = json.loads(self.input.read(int(http.client.parse_headers(self.input)["Content-Length"])) or "{}")
        if not status.startswith(b"HTTP/1.1 200") or answer.get("code"):
            raise RuntimeError(f"the broker refused a request: {answer}")
        return answer


class Tcp(Client):
    listener = "tcp"

    def __init__(self, port, key):
        super().__init__(port, key)
        self.tcp, self.numbers = self.script("tcp"), itertools.count(1)
        self.ask([self.tcp.packet(next(self.numbers), 1020, (199, self.tcp.introduction(key[1], key[0])))])

    def request(self, command, field, value):
        return self.tcp.packet(next(self.numbers), command, (field, self.tcp.message((1, "q"), (2, value))))

    def read_answer(self):
        size, = struct.unpack("<2xI", self.input.read(6))
        answer = self.tcp.fields(self.input.read(size - 6))
        if answer[3] != [0]:
            raise RuntimeError(f"the broker refused a request: {answer}")
        return answer

    def send(self, body):
        return self.request(1021, 200, body)

    def receive(self):
        return self.request(1023, 202, 10)

    def delete(self, handle):
        return self.request(1025, 206, handle)

    def message_in(self, answer):
        message = self.tcp.fields(answer[26][0])
        return message[4][0].decode(), message[3][0]


class Http(Client):
    def __init__(self, port, key):
        super().__init__(port, key)
        self.request = self.script("calls").request

    def send(self, body):
        return self.request("SendMessage", queueName="q", msgBody=body)

    def receive(self):
        return self.request("ReceiveMessage", queueName="q", pollingWaitSeconds=10)

    def delete(self, handle):
        return self.request("DeleteMessage", queueName="q", receiptHandle=handle)

    def message_in(self, answer):
        return answer["msgBody"], answer["receiptHandle"]


class Sqs(Client):
    def request(self, action, **members):
        body = json.dumps({"QueueUrl": f"http://{self.host}/000000000000/q", **members}).encode()
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        headers = {"Content-Type": "application/x-amz-json-1.0", "Host": self.host, "X-Amz-Date": now,
                   "X-Amz-Target": f"AmazonSQS.{action}"}
        headers.update({"Authorization": self.authorization(headers, body, now), "Content-Length": len(body)})
        head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        return f"POST / HTTP/1.1\r\n{head}\r\n".encode() + body

    def authorization(self, headers, body, now):
        names, scope = ";".join(headers).lower(), f"{now[:8]}/us-east-1/sqs/aws4_request"
        lines = "".join(f"{name.lower()}:{value}\n" for name, value in headers.items())
        canonical = f"POST\n/\n\n{lines}\n{names}\n{hashlib.sha256(body).hexdigest()}"
        to_sign = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
        mac = f"AWS4{self.key[1]}".encode()
        for part in (*scope.split("/"), to_sign):
            mac = hmac.digest(mac, part.encode(), "sha256")
        return f"AWS4-HMAC-SHA256 Credential={self.key[0]}/{scope}, SignedHeaders={names}, Signature={mac.hex()}"

    def send(self, body):
        return self.request("SendMessage", MessageBody=body)

    def receive(self):
        return self.request("ReceiveMessage", WaitTimeSeconds=10)

    def delete(self, handle):
        return self.request("DeleteMessage", ReceiptHandle=handle)

    def message_in(self, answer):
        message, = answer["Messages"]
        return message["Body"], message["ReceiptHandle"]


CLIENTS = {"tcp": Tcp, "http": Http, "sqs": Sqs}


def connect(protocol, broker):
    kind = CLIENTS[protocol]
    return kind(broker.ports[kind.listener], broker.key)
