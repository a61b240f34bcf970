"""A saved response of SQS's ReceiveMessage is refused with a command that sends each of its bodies."""

import json
import os
import re

import pytest

from broker import Broker

BODIES = ["first", '{"Messages":[{"Body":"two\nlines"}]}']
RESPONSE = {"Messages": [{"MessageId": str(number), "Body": body} for number, body in enumerate(BODIES)]}
INDENTED = json.dumps(RESPONSE, indent=4)
CASES = {"cli": (["import"], INDENTED),
         "crlf": (["import"], INDENTED.replace("\n", "\r\n")),
         "compact": (["import"], json.dumps(RESPONSE)),
         "node": (["send", "--ndjson"], json.dumps({"$metadata": {"httpStatusCode": 200}} | RESPONSE, indent="\t")),
         "lines": (["send", "--lines"], INDENTED)}


@pytest.mark.parametrize("case", CASES)
def test_the_advice_sends_each_body(file_broker: Broker, case: str) -> None:
    cmq, (words, text) = file_broker.cmq, CASES[case]
    cmq("queue", "create", case)
    (cmq.home / "FILE").write_text(text)
    refused = cmq.execute("sh", "-c", '"$0" "$@" < FILE', cmq.binary, *words, case, statuses=[2])
    assert "line 1:" in refused.stderr
    advice = re.search(r"jq -c .*--ndjson", refused.stderr)[0]
    cmq.execute("sh", "-c", advice, variables={"PATH": f"{cmq.binary.parent}:{os.environ['PATH']}"})
    assert [message["body"] for message in cmq.json("queue", "peek", case)["messages"]] == BODIES


def test_such_a_response_can_still_be_a_body(file_broker: Broker) -> None:
    cmq, line = file_broker.cmq, json.dumps(RESPONSE)
    cmq("queue", "create", "whole")
    cmq("import", "whole", stdin=json.dumps({"body": line}))
    cmq("send", "whole", "--lines", stdin=line)
    assert [message["body"] for message in cmq.json("queue", "peek", "whole")["messages"]] == [line, line]
