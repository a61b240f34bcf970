"""Crowds that would take all memory of a broker that counts only by connection.

Usage: crowds.py HOST:PORT SECRET_ID SECRET_KEY PID HTTPS_URL CLIENTS
Strangers hold back the end of large requests or TLS handshakes; clients ask for large answers and
never read them. Meanwhile others are served, also new clients with large messages, the broker stays
below 400 MiB, and it is small again afterwards. Unfinished hellos push out neither
ordinary handshakes nor the request of a new client.
"""

import asyncio
import ssl
import sys

from calls import Caller, address, host, memory, port, request
from waiting import async_attempts

MiB = 1 << 20
body_bytes = 4 * MiB


async def connect(limit=1 << 16):
    return await asyncio.open_connection(host, int(port), limit=limit)


async def hold_back_last_byte():
    """Sends until the broker has had enough, or all but one byte are there."""
    reader, writer = await connect()
    head = f"POST /v2/index.php HTTP/1.1\r\nHost: {address}\r\nContent-Length: {body_bytes}\r\n\r\n"
    writer.write(head.encode())
    try:
        for _ in range(body_bytes // 65536):
            writer.write(b"x" * 65535)
            await writer.drain()
    except ConnectionError:
        pass
    return reader, writer


async def connect_tls():
    return await asyncio.open_connection(host, int(sys.argv[5].rsplit(":", 1)[1]))


async def hold_back_handshake(sent):
    """The first bytes of the largest ClientHello that OpenSSL takes."""
    reader, writer = await connect_tls()
    hello = b"\x01" + (131_000).to_bytes(3, "big") + bytes(sent - 4)
    try:
        for at in range(0, sent, 16_000):
            record = hello[at:at + 16_000]
            writer.write(b"\x16\x03\x01" + len(record).to_bytes(2, "big") + record)
        await writer.drain()
    except ConnectionError:
        pass
    return reader, writer


class Handshake:
    """A TLS client that goes step by step."""

    def __init__(self, context):
        self.received, self.made = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.received, self.made)

    async def hear(self, step):
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                self.writer.write(self.made.read())
                heard = await self.reader.read(1 << 16)
                assert heard, "the broker has closed the connection"
                self.received.write(heard)

    async def begin(self):
        """Holds back its last message, for which the broker then waits."""
        self.reader, self.writer = await connect_tls()
        await self.hear(self.tls.do_handshake)
        return self

    async def finish(self):
        self.tls.write(request("ListQueue"))
        assert (await self.hear(self.tls.read)).startswith(b"HTTP/1.1 200")
        self.writer.close()


def tls_context(protocols=()):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.set_alpn_protocols([*protocols, "http/1.1"])
    return context


async def refuses_hello_of(kibibytes):
    try:
        handshake = await Handshake(tls_context(["x" * 255] * 4 * kibibytes)).begin()
    except ssl.SSLError as error:
        assert "HANDSHAKE_FAILURE" in error.reason, error
        return True
    await handshake.finish()
    return False


def sized(content, width=2):
    return len(content).to_bytes(width, "big") + content


async def refuses_lists(suites=2, authorities=1, responders=1):
    """Whether an alert answers a hello of TLS 1.2 whose lists have so many items."""
    extensions = {
        5: b"\1" + sized(sized(b"\xa2\2\4\0") * responders) + sized(b""),
        10: sized(b"\0\x17"),  # P-256
        13: sized(b"\4\3\4\1"),  # ECDSA or RSA, with SHA-256
        47: sized(sized(b"\x30\0") * authorities),
    }
    hello = b"\3\3" + bytes(33) + sized((b"\xc0\x2b\xc0\x2f" * suites)[:2 * suites]) + b"\1\0"
    hello += sized(b"".join(bytes([0, kind]) + sized(value) for kind, value in extensions.items()))
    reader, writer = await connect_tls()
    writer.write(b"\x16\3\1" + sized(b"\1" + sized(hello, 3)))
    answer = await reader.readexactly(1)
    writer.close()
    return answer == b"\x15"


async def handshake_crowds():
    assert not await refuses_lists(suites=512, authorities=50, responders=50)
    for one in ({"suites": 513}, {"authorities": 130}, {"responders": 90}):
        assert await refuses_lists(**one), one
    assert not await refuses_hello_of(6)
    assert await refuses_hello_of(17)
    context = tls_context()
    waiting = await asyncio.gather(*(Handshake(context).begin() for _ in range(300)))
    reader, writer = await connect()
    begun = request("SendMessage", queueName="large", msgBody="y" * 500_000)
    writer.write(begun[:-1])
    most = memory() + 96 * MiB
    await crowd("hellos of four bytes", [hold_back_handshake(4) for _ in range(900)], most)
    writer.write(begun[-1:])
    assert (await reader.readline()).startswith(b"HTTP/1.1 200")
    writer.close()
    await crowd("hellos without an end", [hold_back_handshake(128_000) for _ in range(900)], most)
    await asyncio.gather(*(handshake.finish() for handshake in waiting))


async def never_read(queue, statuses):
    """Reads only the status of its first answer."""
    reader, writer = await connect(limit=1)
    try:
        for _ in range(8):
            writer.write(request("PeekMessage", queueName=queue, numOfMsg=100))
            await writer.drain()
        statuses.append(int((await reader.readexactly(len("HTTP/1.1 200")))[-3:]))
    except (ConnectionError, asyncio.IncompleteReadError):
        pass
    return reader, writer


async def read_no_pages():
    reader, writer = await connect(limit=1)
    try:
        for _ in range(60):
            writer.write(f"GET /metrics HTTP/1.1\r\nHost: {address}\r\n\r\n".encode())
            await writer.drain()
    except ConnectionError:
        pass
    return reader, writer


async def send_large():
    """As a client that the broker does not know yet."""
    client = await Caller().open()
    sent = await client.ask("SendMessage", queueName="large", msgBody="y" * 500_000)
    assert sent.get("code") == 0, sent
    client.writer.close()


async def crowd(name, parties, most=400 * MiB):
    """Their peak, as seen while a client sends and receives beside them."""
    peak = 0
    client = await Caller().open()
    joining = asyncio.gather(*parties)
    served = 0
    async for _ in async_attempts(f"20 sends beside the whole crowd: {name}", pause_max=0.01, timeout=300):
        try:
            sent = await client.ask("SendMessage", queueName="small", msgBody="beside a crowd")
            assert sent["code"] == 0, sent
            served += 1
        except (ConnectionError, asyncio.IncompleteReadError, KeyError):
            client = await Caller().open()
        peak = max(peak, memory())
        if joining.done() and served >= 20:
            break
    members = await joining
    await send_large()
    for _, writer in members:
        writer.transport.abort()
    print(f"{name}: at most {peak / MiB:.0f} MiB, {served} sends answered beside them", flush=True)
    assert peak < most, "the memory of a crowd is bounded"


async def is_small_again():
    async for _ in async_attempts(lambda: f"memory to be released; {memory() / MiB:.0f} MiB are in use"):
        if memory() < 60 * MiB:
            return print(f"afterwards: {memory() / MiB:.0f} MiB", flush=True)


async def main():
    client = await Caller().open()
    for queue in ("small", "large"):
        made = await client.ask("CreateQueue", queueName=queue, maxMsgSize=MiB)
        assert made["code"] == 0, made
    for _ in range(4):
        await send_large()
    await handshake_crowds()
    await is_small_again()
    await crowd("strangers", [hold_back_last_byte() for _ in range(500)])
    await is_small_again()
    clients = int(sys.argv[6])
    await crowd("strangers that never read", [read_no_pages() for _ in range(clients * 15 // 4)])
    await is_small_again()
    statuses = []
    await crowd("clients that never read", [never_read("large", statuses) for _ in range(clients)])
    print(f"{statuses.count(503)} of them were refused at once", flush=True)
    assert 503 in statuses, "the crowd reaches the limit on unread answers"
    await is_small_again()


asyncio.run(main())
