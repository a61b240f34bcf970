"""CMQ's TCP protocol as the public Java client speaks it, byte by byte, with the standard library only.

Usage: tcp.py HOST:PORT SECRET_ID SECRET_KEY 0 TLS-PORT [NODES]
The broker also knows the key AKIDother, with the secret "other".
"""

import asyncio
import base64
import hashlib
import hmac
import json
import ssl
import struct
import sys

from calls import Caller, address, host, secret_id, secret_key


def varint(value):
    value &= (1 << 64) - 1
    out = bytearray()
    while value > 127:
        out.append(value & 127 | 128)
        value >>= 7
    return bytes(out + bytes([value]))


def message(*fields):
    """Fields as (number, value): ints, texts, bytes. None is left out."""
    out = b""
    for number, value in fields:
        if value is None:
            continue
        if isinstance(value, int):
            out += varint(number << 3) + varint(value)
        else:
            value = value.encode() if isinstance(value, str) else value
            out += varint(number << 3 | 2) + varint(len(value)) + value
    return out


def fields(data):
    """number -> list of values."""
    found, at = {}, 0

    def number():
        nonlocal at
        value = shift = 0
        while True:
            byte = data[at]
            at += 1
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value

    while at < len(data):
        tag = number()
        value = number()
        if tag & 7 == 2:
            value, at = data[at:at + value], at + value
        found.setdefault(tag >> 3, []).append(value)
    return found


def packet(seqno, command, *rest):
    body = message((1, seqno), (2, command), *rest)
    return b"\0\0" + struct.pack("<I", len(body) + 6) + body


def introduction(key=secret_key, identity=secret_id, client="10.0.0.5@DEFAULT", method="HmacSHA1"):
    digest = {"HmacSHA1": hashlib.sha1, "HmacSHA256": hashlib.sha256}[method]
    signature = base64.b64encode(hmac.new(key.encode(), (client + identity).encode(), digest).digest())
    return message((1, identity), (2, signature), (3, client), (4, method))


class Connection:
    """Answers may come in any order: each is kept for who waits for its number."""

    def __init__(self):
        self.seqno, self.waiting, self.questions = 0, {}, asyncio.Queue()

    async def open(self, port, tls=None, authenticates=True):
        self.reader, self.writer = await asyncio.open_connection(host, port, ssl=tls)
        self.listening = asyncio.create_task(self.listen())
        if authenticates:
            done = await self.ask(1020, 199, introduction())
            assert done[3] == [0], done
        return self

    async def listen(self):
        try:
            while True:
                head = await self.reader.readexactly(6)
                assert head[:2] == b"\0\0", head
                body = fields(await self.reader.readexactly(struct.unpack("<I", head[2:])[0] - 6))
                if body[2] == [1042]:  # what became of a transaction?
                    self.questions.put_nowait(fields(body[223][0]))
                elif body[1] != [0]:  # 0: the farewell of a broker that stops
                    self.waiting.pop(body[1][0]).set_result(body)
        except (asyncio.IncompleteReadError, ConnectionError):
            for each in self.waiting.values():
                each.set_exception(EOFError())

    def ask(self, command, field=None, body=b""):
        self.seqno += 1
        self.waiting[self.seqno] = asyncio.get_running_loop().create_future()
        self.writer.write(packet(self.seqno, command, *([(field, body)] if field else [])))
        return self.waiting[self.seqno]

    def send(self, queue, *bodies, delay=None):
        single = len(bodies) == 1
        return self.ask(1021 if single else 1022, 200 if single else 201,
                        message((1, queue), *((2, body) for body in bodies), (3, delay)))

    def receive(self, queue, wait=10, hidden=None):
        return self.ask(1023, 202, message((1, queue), (2, wait), (3, hidden)))

    def begin(self, queue, *bodies, query=None):
        return self.ask(1022, 201, message((1, queue), *((2, body) for body in bodies), (4, 1), (5, query)))

    def end(self, queue, **states):
        """`commit` or `rollback`: ids."""
        items = [(2, message((1, one), (2, 1 if name == "commit" else 2))) for name, ids in states.items() for one in ids]
        return self.ask(1041, 221, message((1, queue), *items))

    async def close(self):
        self.writer.close()
        await self.listening


def check(what, is_so):
    print("ok   " if is_so else "WRONG", what)
    if not is_so:
        sys.exit(1)


async def with_messages(tcp, http):
    sent = await tcp.send("q", b"\x00\xff bytes")
    check("a send gets an id", sent[3] == [0] and sent[2] == [1021] and len(sent[29]) == 1)
    got = await tcp.receive("q")
    one = fields(got[26][0])
    check("any bytes come back", one[4] == [b"\x00\xff bytes"] and one[1] == sent[29] and one[8] == [1])
    check("a handle of one protocol is good in the other",
          (await http.ask("DeleteMessage", queueName="q", receiptHandle=one[3][0]))["code"] == 0)
    again = await tcp.ask(1025, 206, message((1, "q"), (2, one[3][0])))
    check("a handle that was used is refused", again[3] == [10260] or again[3][0] != 0)

    sent = await tcp.send("q", "a", "b", "c")
    check("a batch has ids in its order", sent[29] == sorted(sent[29]) and len(sent[29]) == 3)
    got = await tcp.ask(1024, 204, message((1, "q"), (2, 20), (3, 1)))
    all_of = [fields(each) for each in fields(got[27][0])[1]]
    check("a request for 20 messages gets all three", [each[4][0] for each in all_of] == [b"a", b"b", b"c"])
    handles = [each[3][0] for each in all_of]
    part = await tcp.ask(1026, 207, message((1, "q"), (2, handles[0]), (2, 12345)))
    check("of a batch the good ones are deleted", part[3] == [10150] and fields(part[28][0])[1] == [12345])
    packed = await tcp.ask(1026, 207, message((1, "q"), (2, b"".join(map(varint, handles[1:])))))
    check("numbers may come in one field", packed[3] == [0])


async def with_errors(tcp, http):
    none = await tcp.receive("q", 0)
    check("no message has the words of the HTTP API", none[3] == [10200] and none[4] == [b"(10200)no message"])
    for what, asked, code in [
            ("a missing queue", tcp.send("nowhere", "x"), 10100),
            ("a wrong name", tcp.send("no name", "x"), 10020),
            ("no name", tcp.ask(1021, 200, message((2, "x"))), 10390),
            ("no body", tcp.ask(1021, 200, message((1, "q"))), 10390),
            ("an empty body", tcp.send("q", ""), None),
            ("a delay of years", tcp.send("q", "x", delay=10**9), 10692),
            ("a routing key that is no text", tcp.ask(1027, 208, message((1, "t"), (2, "x"), (4, b"a\xff"))), 10360),
            ("a wrong name at the end of a transaction", tcp.end("x" * 70_000, commit=[1]), 10020),
            ("a commit together with its rollback", tcp.end("q", rollback=[1], commit=[1]), 10350),
            ("a command that is none", tcp.ask(1099), 10430),
            ("a message without its field", tcp.ask(1021), 10420)]:
        answer = await asked
        check(f"{what} is refused", answer[3][0] != 0 and code in (None, answer[3][0]) and answer[4])
    check("the connection goes on", (await tcp.ask(1040))[2] == [1040])


async def with_waiting(tcp, http):
    polls = [tcp.receive("q", 20) for _ in range(2000)]
    check("of polls that wait there is a limit", (await tcp.receive("q", 20))[3] == [10250])
    await tcp.ask(1040)
    check("polls that wait delay nobody", (await tcp.send("q", *"abcdefghijkl"))[3] == [0])
    done, left = await asyncio.wait(polls, timeout=5)
    check("each message wakes one of them", len(done) == 12)
    await tcp.close()
    for each in left:
        each.exception()
    other = await Connection().open(port_of["tcp"])
    check("a client that has gone gets nothing", (await other.send("q", "late"))[3] == [0]
          and fields((await other.receive("q"))[26][0])[4] == [b"late"])
    return other


async def with_topics(tcp, http):
    await http.ask("CreateTopic", topicName="news")
    await http.ask("Subscribe", topicName="news", subscriptionName="sport", protocol="queue", endpoint="q",
                   filterTag__0="sport")
    done = await tcp.ask(1028, 209, message((1, "news"), (2, "goal"), (2, "foul"), (3, "sport")))
    check("messages are published with tags", done[3] == [0] and len(done[29]) == 2)
    other = await tcp.ask(1027, 208, message((1, "news"), (2, "rain"), (3, "weather")))
    check("to nobody who does not want them", other[3] == [10730])


async def with_transactions(tcp, http):
    await http.ask("CreateQueue", queueName="tx", maxQueryCount=2)
    first = (await tcp.begin("tx", "a", "b", "c", query=5000))[29]
    check("nobody receives what is sent in a transaction", (await tcp.receive("tx", 0))[3] == [10200])
    ended = await tcp.end("tx", commit=first[:1], rollback=first[1:2])
    states = [(fields(each)[1][0], fields(each)[2][0]) for each in fields(ended[222][0])[2]]
    check("a producer decides", states == [(first[0], 1), (first[1], 2)])
    got = fields((await tcp.receive("tx", 0))[26][0])
    check("what is committed comes, with its id", got[4] == [b"a"] and got[1] == first[:1])
    check("and nothing else", (await tcp.receive("tx", 0))[3] == [10200])
    again = fields(fields((await tcp.end("tx", rollback=first[:1]))[222][0])[2][0])
    check("one that has ended is not known", again[2] == [3])
    check("as many end at once as a batch has", (await tcp.end("tx", commit=range(17)))[3][0] != 0
          and (await tcp.end("tx"))[3][0] != 0)
    listed = (await http.ask("ListTransactions", queueName="tx"))["msgInfoList"]
    check("HTTP shows what waits", [each["msgBody"] for each in listed] == ["c"])
    check("and decides, too", (await http.ask("ConfirmTransaction", queueName="tx", state=1, msgId=first[2]))["code"] == 0
          and fields((await tcp.receive("tx", 0))[26][0])[4] == [b"c"])
    wrong = await http.ask("ConfirmTransaction", queueName="tx", state=2, msgId=first[2])
    check("once", wrong["code"] == 6040 and wrong["errorList"][0]["msgId"] == str(first[2]))

    second = (await tcp.begin("tx", "asked", query=1))[29]
    question = await asyncio.wait_for(tcp.questions.get(), 10)
    check("a silent producer is asked", question == {1: [b"tx"], 2: second})
    await tcp.end("tx", commit=second)
    check("and can answer then", fields((await tcp.receive("tx", 5))[26][0])[4] == [b"asked"])
    gone = await Connection().open(port_of["tcp"])
    orphan = (await gone.begin("tx", "orphan", query=1))[29]
    await gone.close()
    question = await asyncio.wait_for(tcp.questions.get(), 10)
    check("another producer is asked where one has gone", question[2] == orphan)
    await tcp.end("tx", rollback=orphan)
    await tcp.send("tx", "hidden")
    one = fields((await tcp.receive("tx", 0, 1))[26][0])
    check("a receive may say for how long it hides", 0 <= one[6][0] - one[7][0] <= 2)


async def with_two_producers(http):
    """Each knows only about its own messages."""
    await http.ask("CreateQueue", queueName="two", firstQueryInterval=1, maxQueryCount=5)
    shown = await http.ask("GetQueueAttributes", queueName="two")
    check("a queue shows its policy", shown["transaction"] == 1
          and shown["transactionPolicy"] == {"firstQueryInterval": 1, "maxQueryCount": 5})
    check("a FIFO queue takes no transactions",
          "(10790)" in (await http.ask("CreateQueue", queueName="both", fifo="true", transaction=1))["message"])
    both = [await Connection().open(port_of["tcp"]) for _ in range(2)]
    own = {each: (await each.begin("two", "x", query=1))[29] for each in reversed(both)}
    for each in both:
        question = await asyncio.wait_for(each.questions.get(), 10)
        check("a producer is asked about its own message first", question[2] == own[each])
        ended = fields((await each.end("two", commit=own[each] * 2))[222][0])[2]
        check("one that is named twice ends once", [fields(item)[2] for item in ended] == [[1], [1]])
    again = both[0]
    await again.ask(1020, 199, introduction())
    late = (await again.begin("two", "late", query=1))[29]
    check("a second introduction changes nothing",
          (await asyncio.wait_for(again.questions.get(), 10))[2] == late)
    await again.end("two", rollback=late)
    polls = [again.ask(1023, 202, message((1, "two"), (2, 10))) for _ in range(2)]
    check("committed messages come", {fields((await poll)[26][0])[1][0] for poll in polls}
          == {own[each][0] for each in both})
    await http.ask("SetQueueAttributes", queueName="two", pollingWaitSeconds=30)
    waiting = [again.ask(1023, 202, message((1, "two"))) for _ in range(2001)]
    check("too many receives at a time are refused", (await waiting[-1])[3][0] != 0)
    check("and others are still answered", (await again.ask(1040))[2] == [1040])


async def with_silent_producers(http):
    await http.ask("CreateQueue", queueName="silent", firstQueryInterval=1, maxQueryCount=3)
    producers = [await Connection().open(port_of["tcp"]) for _ in range(3)]
    for each in producers:
        await each.end("silent", rollback=(await each.begin("silent", "x", query=900))[29])
    begun = (await producers[0].begin("silent", "x"))[29]
    for each in producers:
        check("each producer is asked in turn", (await asyncio.wait_for(each.questions.get(), 30))[2] == begun)


async def with_endless_check_backs(http):
    await http.ask("CreateQueue", queueName="patient", firstQueryInterval=1, msgRetentionSeconds=2**31 - 1,
                   anyRange="true")
    producer = await Connection().open(port_of["tcp"])
    begun = (await producer.begin("patient", "x"))[29]
    asked = [(await asyncio.wait_for(producer.questions.get(), 30))[2] for _ in range(16)]
    check("a queue that keeps messages forever goes on asking", asked == [begun] * 16)
    await producer.close()


async def with_delay(tcp, http):
    await http.ask("CreateQueue", queueName="delay", delaySeconds=900)
    await tcp.send("delay", "later")
    await tcp.send("delay", "now", delay=0)
    check("a delay of 0 overrides the queue's", fields((await tcp.receive("delay", 0))[26][0])[4] == [b"now"])
    await http.ask("CreateQueue", queueName="strict", delaySeconds=900, fifo="true")
    await tcp.send("strict", "first")
    check("but overtakes nothing in a FIFO queue", (await tcp.send("strict", "second", delay=0))[3] == [0]
          and (await tcp.receive("strict", 0))[3] == [10200])


async def with_order(tcp, http):
    await http.ask("CreateQueue", queueName="order")
    pairs = [(tcp.send("order", str(n)), tcp.receive("order", 0)) for n in range(50)]
    check("a receive finds what was sent just before it", [(await got)[3] for _, got in pairs] == [[0]] * 50)
    begun = (await tcp.begin("order", "x"))[29]
    tcp.end("order", commit=begun)
    check("or committed", (await tcp.receive("order", 0))[3] == [0])
    tcp.send("nowhere", "x")
    check("a send that is refused holds up nothing", (await tcp.receive("order", 0))[3] == [10200])


async def with_slow_producer(http):
    """It is asked while it has megabytes to read."""
    await http.ask("CreateQueue", queueName="slow", maxMsgSize=1 << 20, maxQueryCount=1000)
    slow, other = [await Connection().open(port_of["tcp"]) for _ in range(2)]
    for _ in range(20):
        await other.send("slow", "x" * 1_000_000)
    begun = (await slow.begin("slow", "x", query=1))[29]
    slow.writer.transport.pause_reading()
    polls = [slow.receive("slow") for _ in range(20)]
    await asyncio.sleep(2.5)
    slow.writer.transport.resume_reading()
    await asyncio.gather(*polls)
    check("a producer that was slow to read is still asked",
          (await asyncio.wait_for(slow.questions.get(), 30))[2] == begun)


async def with_another_key(http):
    await http.ask("CreateQueue", queueName="keys", firstQueryInterval=1, maxQueryCount=1000)
    both = await Connection().open(port_of["tcp"])
    poll = both.receive("keys", 3)  # keeps the first session alive
    await both.begin("keys", "x")
    check("a connection may change its key", (await both.ask(1020, 199, introduction("other", "AKIDother")))[3] == [0])
    while not both.questions.empty():
        both.questions.get_nowait()
    await poll
    check("then it hears nothing of the first key's transactions", both.questions.empty())


async def with_strangers():
    stranger = await Connection().open(port_of["tcp"], authenticates=False)
    check("an unauthenticated client gets an error", (await stranger.send("q", "x"))[3] == [306])
    wrong = await stranger.ask(1020, 199, introduction(key="wrong"))
    check("a wrong key is refused", wrong[3][0] not in (0, 307))
    astray = await stranger.ask(1020, 199, introduction(client="cmq for 0123abcd"))
    check("so is a command that is looking for another cluster", astray[3] == [306])
    check("the right one may come later",
          (await stranger.ask(1020, 199, introduction(method="HmacSHA256")))[3] == [0]
          and (await stranger.send("q", "x"))[3] == [0])
    large = await Connection().open(port_of["tcp"], authenticates=False)
    large.writer.write(packet(1, 1040, (99, b"x" * 5000)))
    try:
        await large.ask(1040)
        check("a stranger sends nothing large", False)
    except EOFError:
        pass
    for junk in (b"GET / HTTP/1.1\r\n\r\n", b"\0\0\0\0\0\0", b"\0\0\xff\xff\xff\xffx", b"\0\0\x08\0\0\0\xff\xff"):
        reader, writer = await asyncio.open_connection(host, port_of["tcp"])
        writer.write(junk)
        check(f"{junk[:6]!r} ends the connection", await reader.read() == b"")


async def with_actions(tcp):
    """Ours: any action of the HTTP API in a packet."""
    done = await tcp.ask(2000, 250, b"Action=GetQueueAttributes&queueName=q")
    check("any action comes in a packet", json.loads(done[250][0])["code"] == 0)
    done = await tcp.ask(2000, 250, b"Action=QueryQueueRoute&queueName=q")
    own, *others = json.loads(done[250][0])["addr"]
    nodes = int(sys.argv[6]) if len(sys.argv) > 6 else 1
    check("and a route has a host", own == f"{host}:{port_of['tcp']}" and len(others) == nodes - 1)
    done = await tcp.ask(2000, 250, b"Action=Nothing")
    check("one that is none has its error", json.loads(done[250][0])["code"] == 4000)


port_of = {}


async def main():
    http = await Caller().open()
    await http.ask("CreateQueue", queueName="q")
    route = await http.ask("QueryQueueRoute", queueName="any")
    where, port = route["addr"][0].rsplit(":", 1)
    check("the HTTP API says where to connect", where == host and route["code"] == 0)
    port_of["tcp"] = int(port)
    check("for topics, too", (await http.ask("QueryTopicRoute", topicName="any"))["addr"] == route["addr"])
    tcp = await Connection().open(port_of["tcp"])
    await with_messages(tcp, http)
    await with_errors(tcp, http)
    tcp = await with_waiting(tcp, http)
    await with_topics(tcp, http)
    await with_transactions(tcp, http)
    await with_two_producers(http)
    await with_silent_producers(http)
    await with_endless_check_backs(http)
    await with_delay(tcp, http)
    await with_order(tcp, http)
    await with_slow_producer(http)
    await with_another_key(http)
    await with_actions(tcp)
    await with_strangers()
    tls = ssl.create_default_context()
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    secret = await Connection().open(int(sys.argv[5]), tls)
    check("the same with TLS", (await secret.send("q", "x"))[3] == [0])


# The worked examples of the protocol.
assert packet(9, 1040).hex() == "00000b0000000809109008"
assert packet(1, 1021, (10, 1), (200, message((1, "q1"), (2, "hi")))).hex() == \
    "000018000000080110fd075001c20c080a02713112026869"
assert address
if __name__ == "__main__":
    asyncio.run(main())
