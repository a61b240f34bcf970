"""Calls to a broker over asyncio, with the standard library only; for the other scripts here.

Their first arguments are HOST:PORT SECRET_ID SECRET_KEY PID. With PID 0 the broker's memory is not measured.
"""

import asyncio
import base64
import hashlib
import hmac
import json
import random
import re
import sys
import time
from urllib.parse import quote_plus

address, secret_id, secret_key, pid = sys.argv[1:5]
host, port = address.rsplit(":", 1)


def request(action, **given):
    parameters = {"Action": action, "Nonce": random.randint(1, 65535), "SecretId": secret_id,
                  "Timestamp": int(time.time()), "SignatureMethod": "HmacSHA1"}
    parameters.update({key.replace("__", "."): value for key, value in given.items()})
    text = f"POST{address}/v2/index.php?" + "&".join(f"{k}={parameters[k]}" for k in sorted(parameters))
    parameters["Signature"] = base64.b64encode(
        hmac.new(secret_key.encode(), text.encode(), hashlib.sha1).digest()).decode()
    body = "&".join(quote_plus(k) + "=" + quote_plus(str(v)) for k, v in parameters.items())
    return (f"POST /v2/index.php HTTP/1.1\r\nHost: {address}\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


async def answer(reader):
    head = await reader.readuntil(b"\r\n\r\n")
    size = int(re.search(rb"(?i)content-length: *(\d+)", head)[1])
    return await reader.readexactly(size)


class Caller:
    """One connection, one request at a time."""

    async def open(self):
        self.reader, self.writer = await asyncio.open_connection(host, int(port))
        return self

    async def ask(self, action, **given):
        self.writer.write(request(action, **given))
        return json.loads(await answer(self.reader))

    async def text(self, path):
        self.writer.write(f"GET {path} HTTP/1.1\r\nHost: {address}\r\n\r\n".encode())
        return (await answer(self.reader)).decode()


async def parked(caller):
    return float(re.search(r"^cmq_parked_polls(?:{[^}]*})? (\S+)", await caller.text("/metrics"), re.M)[1])


def memory(kind="VmRSS"):
    if pid == "0":
        return 0
    with open(f"/proc/{pid}/status") as status:
        return int(re.search(rf"{kind}:\s+(\d+)", status.read())[1]) * 1024
