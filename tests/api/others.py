"""Clients of other protocols see an error, and never take it for success.

Usage: others.py HTTP_HOST:PORT HTTPS_HOST:PORT
"""

import http.client
import json
import socket
import ssl
import sys
import xml.etree.ElementTree

plain, secure = sys.argv[1:3]
failures = 0


def check(name, good, seen):
    global failures
    print(("ok    " if good else "FAIL  ") + name + ("" if good else f"  saw {seen!r}"))
    failures += 0 if good else 1


def ask(method, target, body=None, at=plain, **headers):
    connection = http.client.HTTPConnection(at, timeout=60)
    connection.request(method, target, body, {key.replace("_", "-"): value for key, value in headers.items()})
    answer = connection.getresponse()
    return answer.status, answer.getheader("Content-Type"), answer.read().decode()


def greet(data, at=plain):
    """All that comes back until the broker closes."""
    with socket.create_connection(at.rsplit(":", 1), timeout=60) as connection:
        connection.sendall(data)
        return b"".join(iter(lambda: connection.recv(4096), b""))


status, kind, text = ask("POST", "/", "Action=ListQueues&Version=2012-11-05", Origin="https://page.example")
code = xml.etree.ElementTree.fromstring(text).find(".//{http://queue.amazonaws.com/doc/2012-11-05/}Code")
check("SQS from a web page", status == 403 and code.text == "MissingAuthenticationToken", (status, text))
status, kind, text = ask("POST", "/", "{}", X_Amz_Target="DynamoDB_20120810.ListTables",
                         Authorization="AWS4-HMAC-SHA256 Credential=x/20260101/us-east-1/dynamodb/aws4_request")
check("another service of Amazon's", status == 400 and "cmq broker" in json.loads(text)["message"], (status, text))
status, kind, text = ask("GET", "/")
check("a browser", status == 200 and kind.startswith("text/plain") and "cmq broker" in text, (status, text))

for name, greeting in (("Redis", b"*1\r\n$7\r\nCOMMAND\r\n"), ("AMQP", b"AMQP\0\0\x09\x01"),
                       ("MQTT", b"\x10\x10\0\x04MQTT\x04\x02\0\x3c\0\x04test"), ("a line", b"PING\r\n")):
    answer = greet(greeting)
    check(name, answer.startswith(b"HTTP/1.1 400 ") and b"not an HTTP request" in answer, answer)

for body in (None, "x" * 300_000):
    status, kind, text = ask("POST" if body else "GET", "/v2/index.php", body, at=secure)
    check("HTTP to the HTTPS port", status == 400 and f"use https://{secure}" in text, (status, text))
try:
    ssl.create_default_context().wrap_socket(socket.create_connection(plain.rsplit(":", 1)), server_hostname="x")
    check("HTTPS to the HTTP port", False, "a handshake")
except ssl.SSLError as error:
    check("HTTPS to the HTTP port", True, error)
sys.exit(1 if failures else 0)
