"""Batches of up to 128 messages: who may use them, and that the commands do."""

from typing import Any

from api_clients import Key, operator_of
from broker import Broker
from metrics import metric
from process import BINARY, Command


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
        assert refuses(api, 10350, "DeleteMessage", **given, receiptHandle=1, nextNumOfMsg=count)
        assert refuses(api, 10370, "BatchDeleteMessage", **given, **numbered("receiptHandle", range(count)))
    assert refuses(api, 10370, "BatchPublishMessage", topicName="t", anyRange="true", **numbered("msgBody", range(17)))

    assert len(api.must("BatchSendMessage", **wide, **numbered("msgBody", range(128)))["msgList"]) == 128
    messages = api.must("BatchReceiveMessage", **wide, numOfMsg=128)["msgInfoList"]
    assert [int(one["msgBody"]) for one in messages] == list(range(128))
    api.must("BatchSendMessage", **wide, **numbered("msgBody", range(128)))
    handles = numbered("receiptHandle", [one["receiptHandle"] for one in messages])
    messages = api.must("BatchDeleteMessage", **wide, **handles, nextNumOfMsg=128)["next"]["msgInfoList"]
    assert len(messages) == 128
    api.must("BatchDeleteMessage", **wide, **numbered("receiptHandle", [one["receiptHandle"] for one in messages]))
    shown = api.must("GetQueueAttributes", **usual)
    assert (shown["activeMsgNum"], shown["inactiveMsgNum"]) == (0, 0)


def test_streams_have_long_batches(cmq: Command) -> None:
    count = 6400
    lines = "".join(f"{number}\n" for number in range(count))
    broker = Broker(cmq).use()
    cmq("queue", "create", "q", "--visibility-timeout", "10m")
    (cmq.home / "input").write_text(lines)
    ids = cmq.execute("sh", "-c", '"$0" send q --lines < input', BINARY).stdout.split()
    with open(cmq.home / "output", "w+") as output:
        cmq("receive", "q", "--drain", stdout=output)
        output.seek(0)
        assert output.read() == lines

    def requests(action: str, result: str = ".*") -> float:
        return metric(broker.address(), f'cmq_requests_total{{action="{action}",result="{result}"}}') or 0

    assert requests("BatchSendMessage") + requests("SendMessage") < count / 32
    assert not requests("Batch(?:Send|Delete)Message", "error")
    assert cmq("trace", ids[count // 2], "-o", "template={event}").split() == ["send", "receive", "delete"]
