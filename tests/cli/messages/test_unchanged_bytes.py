"""Bodies, attributes and tags reach a file, a program and a webhook as they were sent, or the error names the cause.

SEEDS=n runs more seeds, and SEED=n replays one.
"""

import json
import os
import queue
import random
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import pytest

from process import ROOT, TIMEOUT

SEEDS = [int(os.environ["SEED"])] if "SEED" in os.environ else range(int(os.environ.get("SEEDS", 3)))
BODIES = 8
MIB = 1 << 20
PIECES = ["a", "Zürich", "订单", " ", "\t", "\\n", "-", "{}", "$x", "\r", "\x1b"]
ENDS = [b"", b"\n", b"\r\n", b"\n\n", b"\0"]
PARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


def random_lines(chance: random.Random) -> bytes:
    lines = ["".join(chance.choices(PIECES, k=chance.randint(0, 5))) for _ in range(chance.randint(2, 6))]
    return "".join(line + chance.choice(["\n", "\r\n"]) for line in lines).encode()


def random_binary(chance: random.Random) -> bytes:
    start = chance.choice([b"\xff", b"\0", b"\xff\xfe", b"\xef\xbb\xbf\x80"])
    return start + chance.randbytes(chance.choice([0, 10, 100_000])) + chance.choice(ENDS)


def random_any(chance: random.Random) -> bytes:
    return chance.choice([random_lines(chance), random_binary(chance), b"one line" + chance.choice(ENDS)])


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("make, sending, printing", [
    (random_any, ["--file", "original"], ["--exact"]),
    (random_binary, ["--file", "original"], []),
    (random_lines, [], []),
], ids=["exact", "binary", "lines"])
def test_bytes_reach_a_file_and_a_program(file_broker: Any, seed: int, make: Any, sending: list[str],
                                          printing: list[str]) -> None:
    print(f"SEED={seed}")
    cmq, name, chance = file_broker.cmq, f"{make.__name__}{seed}", random.Random(seed)
    cmq("queue", "create", name)
    for _ in range(BODIES):
        body = make(chance)
        (cmq.home / "original").write_bytes(body)
        for _ in range(2):
            cmq("send", name, *sending, stdin=b"" if sending else body)
        with open(cmq.home / "printed", "wb") as printed:
            assert cmq.run("receive", name, *printing, stdout=printed).stderr == ""
        cmq("receive", name, *printing, "--", "sh", "-c", "cat > read")
        assert (cmq.home / "printed").read_bytes() == body
        assert (cmq.home / "read").read_bytes() == body


def test_a_single_message_in_base64_is_printed_unchanged(file_broker: Any) -> None:
    cmq = file_broker.cmq
    cmq("queue", "create", "coded")
    for body in b"no newline", b"newline\n", b"\xff":
        (cmq.home / "original").write_bytes(body)
        message = cmq("send", "coded", "--base64", "--file", "original").strip()
        assert cmq("queue", "peek", "coded", "--base64", "--id", message, stdin=b"") == body
        assert cmq("receive", "coded", "--base64", stdin=b"") == body
    cmq("send", "coded", "--base64", "--lines", stdin="a\nb\n")
    assert cmq("receive", "coded", "--base64", "--drain") == "a\nb\n"


def test_only_a_single_line_loses_its_newline(file_broker: Any) -> None:
    cmq = file_broker.cmq
    for name in "first", "second":
        cmq("queue", "create", name)
    for text in "a\n", "a\nb\n":
        cmq("send", "first", stdin=text)
    cmq("receive", "first", "--drain", "--output-to", "second", "--", "awk", "1")
    assert cmq("queue", "peek", "second", "-o", "template={body:json}") == '"a"\n"a\\nb\\n"\n'
    assert cmq("queue", "peek", "second", "-o", "template={body}") == "a\na\nb\n"
    assert cmq("receive", "second", "--drain") == "a\na\nb\n"


def test_the_loop_of_the_manual_takes_whole_messages(file_broker: Any) -> None:
    cmq, bodies = file_broker.cmq, ["ship order 7\nto the back door\n", "  a\\b *"]
    section = (ROOT / "man/scripting.md").read_text().split("### In a loop")[1]
    loop = section.split("```")[1].split("\n", 1)[1]
    (cmq.home / "process").write_text('#!/bin/sh\nprintf "[%s]" "$1" >> processed\n')
    (cmq.home / "process").chmod(0o755)
    cmq("queue", "create", "orders")
    for body in bodies:
        cmq("send", "orders", stdin=body)
    cmq.execute("bash", "-c", 'cmq() { "$0" "$@"; }\n' + loop, cmq.binary)
    assert (cmq.home / "processed").read_text() == "".join(f"[{body}]" for body in bodies)
    assert cmq("export", "orders") == ""


def test_options_add_to_the_attributes_of_a_line(file_broker: Any) -> None:
    cmq, full = file_broker.cmq, {f"a{number}": "x" for number in range(7)}
    owns: list[Any] = [None, {"customer": "ann"}, {"region": "us", "price": "free"}, full]
    cmq("queue", "create", "merged")
    cmq("send", "merged", "--ndjson", "--attribute", "region=eu", "--attribute", "price:Number=1",
        stdin="".join(json.dumps({"body": "x", "attributes": own}) + "\n" for own in owns),
        variables={"TRACEPARENT": PARENT})
    given = {"region": "eu", "price": "1", "AWS.Type.price": "Number"}
    trace = {"traceparent": PARENT}
    assert [json.loads(line)["attributes"] for line in cmq("export", "merged").splitlines()] == [
        given | trace, given | trace | owns[1], trace | owns[2], given | full]


def test_a_webhook_reads_tags_and_attributes(file_broker: Any) -> None:
    cmq = file_broker.cmq
    pushed: queue.Queue[Any] = queue.Queue()

    class Hook(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            pushed.put(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    line = {"body": "order 7", "tags": ["订单", "paid, late"], "attributes": {"city": "Zürich"}}
    with HTTPServer(("127.0.0.1", 0), Hook) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            cmq("topic", "create", "hooks")
            cmq("subscribe", "hooks", "web", "--to", f"http://127.0.0.1:{server.server_port}/")
            cmq("publish", "hooks", "--ndjson", "--tag", "eu", stdin=json.dumps(line))
            message = pushed.get(timeout=TIMEOUT)
        finally:
            server.shutdown()
    assert message["msgTag"] == ["订单", "paid, late", "eu"]
    assert message["msgAttributes"] == {"city": "Zürich"}


def test_errors_name_the_cause(file_broker: Any) -> None:
    cmq = file_broker.cmq
    cmq("queue", "create", "causes", "--results", "on")
    cmq("topic", "create", "causes")

    def refusal(*words: str, stdin: bytes = b"") -> bytes:
        return bytes(cmq.run(*words, stdin=stdin, statuses=(2,)).stderr)

    for mode in [], ["--lines"], ["--ticket", "named", "--detach"]:
        encoded = refusal("send", "causes", "--base64", *mode, stdin=b"x" * 900_000)
        assert b"Base64" in encoded and b"1200000" in encoded and b"--max-message-size" not in encoded
        beside = refusal("send", "causes", "--attribute", "a=bc", *mode, stdin=b"x" * (MIB - 2))
        assert b"attributes" in beside and b"--max-message-size" not in beside
    cmq("send", "causes", "--attribute", "a=bc", stdin=b"x" * (MIB - 3))
    cmq("queue", "create", "small", "--max-message-size", "1KiB")
    assert b"--max-message-size" in refusal("send", "small", "--attribute", "a=bc", stdin=b"x" * 1024)

    assert b"%C3%BC" in refusal("subscribe", "causes", "web", "--to", "http://127.0.0.1:1/zürich")
    for option in "--attribute", "--group", "--tag", "--routing-key":
        latin = refusal("publish", "causes", "x", option, os.fsdecode(b"city=Z\xfcrich"))
        assert option.encode() in latin and b"UTF-8" in latin
