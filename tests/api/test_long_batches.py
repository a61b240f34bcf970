"""Batches of up to 128 messages: who may use them, and that the commands do."""

import os
from typing import Any

import pytest

from api_clients import Key, metric, operator_of
from broker import Broker
from process import BINARY, Command
from waiting import wait_until

PREVIOUS_BINARY = os.environ.get("CMQ_PREVIOUS_BINARY") or BINARY.with_name("cmq_previous")


def numbered(name: str, values: Any) -> dict[str, Any]:
    return {f"{name}.{at}": value for at, value in enumerate(values)}


def refuses(api: Key, module: int, action: str, **given: Any) -> bool:
    return str(api.cmq(action, **given).content["message"]).startswith(f"({module})")


def test_only_any_range_lifts_the_limit(cmq: Command) -> None:
    api = operator_of(cmq)
    api.must("CreateQueue", queueName="q")
    api.must("CreateTopic", topicName="t")
    api.must("Subscribe", topicName="t", subscriptionName="s", protocol="queue", endpoint="q")
    usual, wide = {"queueName": "q"}, {"queueName": "q", "anyRange": "true"}
    for given, count in (usual, 17), (wide, 129):
        assert refuses(api, 10370, "BatchSendMessage", **given, **numbered("msgBody", range(count)))
        assert refuses(api, 10350, "BatchReceiveMessage", **given, numOfMsg=count)
        assert refuses(api, 10370, "BatchDeleteMessage", **given, **numbered("receiptHandle", range(count)))
    assert refuses(api, 10370, "BatchPublishMessage", topicName="t", anyRange="true", **numbered("msgBody", range(17)))

    assert len(api.must("BatchSendMessage", **wide, **numbered("msgBody", range(128)))["msgList"]) == 128
    messages = api.must("BatchReceiveMessage", **wide, numOfMsg=128)["msgInfoList"]
    assert [int(one["msgBody"]) for one in messages] == list(range(128))
    api.must("BatchDeleteMessage", **wide, **numbered("receiptHandle", [one["receiptHandle"] for one in messages]))
    shown = api.must("GetQueueAttributes", **usual)
    assert (shown["activeMsgNum"], shown["inactiveMsgNum"]) == (0, 0)


@pytest.mark.parametrize("format_version", [19, 20])
def test_streams_have_long_batches_only_in_format_20(format_version: int) -> None:
    count = 6400
    lines = "".join(f"{number}\n" for number in range(count))
    with Command(BINARY if format_version == 20 else PREVIOUS_BINARY) as host:
        broker = Broker(host).use()
        host("queue", "create", "q", "--visibility-timeout", "10m")
        (host.home / "input").write_text(lines)
        ids = host.execute("sh", "-c", '"$0" send q --lines < input', BINARY).stdout.split()
        with open(host.home / "output", "w+") as output:
            host.execute(BINARY, "receive", "q", "--drain", stdout=output)
            output.seek(0)
            assert output.read() == lines

        def requests(action: str, result: str = ".*") -> float:
            return metric(broker.address(), f'cmq_requests_total{{action="{action}",result="{result}"}}') or 0

        wait_until("a new metrics page", lambda: requests("BatchDeleteMessage"))
        sends = requests("BatchSendMessage") + requests("SendMessage")
        assert sends < count / 32 if format_version == 20 else sends >= count / 16
        assert not requests("Batch(?:Send|Delete)Message", "error")
        if format_version == 20:  # A development broker does not trace the batches of a stream.
            host("trace", ids[count // 2], statuses=[4])


def test_format_19_refuses_long_batches_and_imports_in_order() -> None:
    with Command(PREVIOUS_BINARY) as old:
        broker = Broker(old).use()
        api = Key(broker.address(), *broker.key)
        old("queue", "create", "q", "--fifo", "--dedup-by-group", "on")
        assert refuses(api, 10370, "BatchSendMessage", queueName="q", anyRange="true", **numbered("msgBody", range(17)))
        lines = "".join(f'{{"body":"{number}","group":"g{number % 3}"}}\n' for number in range(30))
        assert not old.execute(BINARY, "import", "q", stdin=lines).stderr
        assert old("queue", "peek", "q", "--count", "30", "-o", "template={body}").split() == list(map(str, range(30)))
