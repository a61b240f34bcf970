"""The exact bytes of messages that are printed as JSON."""

import base64
import json
from typing import Any

import pytest

TEXTS = ["plain", '"quoted" \\ /', "".join(map(chr, range(32))), "Zürich £ 订单 😀 \u2028", "é 😀 \x7f", "\x80",
         "x" * 100 + "£\x9f", "\xa0" * 40]


def canonical(line: str) -> str:
    """A line has no blanks, and is ASCII if it would otherwise hold a control character."""
    text = json.dumps(json.loads(line), separators=(",", ":"), ensure_ascii=False)
    has_control = any("\x7f" <= letter <= "\x9f" for letter in text)
    return json.dumps(json.loads(line), separators=(",", ":"), ensure_ascii=has_control)


@pytest.mark.parametrize("name, words", [("exported", ["export"]), ("drained", ["receive", "--drain", "-o", "ndjson"])])
def test_a_line_escapes_what_it_must(file_broker: Any, name: str, words: list[str]) -> None:
    cmq = file_broker.cmq
    messages = [{"body": text} for text in TEXTS]
    messages.append({"body": "b", "group": "g", "attributes": {"a": 'é\n"', "b": "\x85"}})
    messages.append({"body_base64": base64.b64encode(b"\xff\xc2").decode()})
    cmq("queue", "create", name)
    cmq("send", name, "--ndjson", stdin="\n".join(map(json.dumps, messages)))
    lines = cmq(*words, name, stdin=b"").decode().split("\n")[:-1]
    assert lines == [canonical(line) for line in lines]
    for line, message in zip(lines, messages, strict=True):
        assert line.startswith('{"version":1,"id":')
        assert json.loads(line).items() >= message.items()
