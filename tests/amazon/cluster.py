"""SQS over HTTPS on three nodes, of which the leader is killed. Run it with `cmq with --nodes 3`."""

import json
import os
import signal
from pathlib import Path

from client import cmq
from raw import ask, call, signed

leader, one, other = os.environ["CMQ_ENDPOINT"].split(",")
queue = call(one, "CreateQueue", QueueName="jobs.fifo", Attributes={"FifoQueue": "true", "VisibilityTimeout": "600"},
             tags={"team": "a"})["QueueUrl"]
assert queue.startswith(one)
entries = [{"Id": str(n), "MessageBody": str(n), "MessageGroupId": "g", "MessageDeduplicationId": str(n)}
           for n in range(10)]
sent = call(other, "SendMessageBatch", QueueUrl=queue, Entries=entries)["Successful"]
receive = {"QueueUrl": queue, "MaxNumberOfMessages": 4, "ReceiveRequestAttemptId": "first"}
first = call(one, "ReceiveMessage", **receive)
assert [message["Body"] for message in first["Messages"]] == list("0123")
assert [message["MessageId"] for message in first["Messages"]] == [entry["MessageId"] for entry in sent[:4]]
assert not sent[0]["MessageId"].startswith("00000000-")

cmq("cluster", "transfer", "1")
os.kill(int(Path(os.environ["CMQ_WITH"], "1/lock").read_text().split()[0]), signal.SIGKILL)


def retried(at, action, **parameters):
    """As SDKs do: they try again after a status of 500 or more."""
    for _ in range(100):
        status, text = ask(signed(at, action, parameters))
        if status < 500:
            break
    assert status == 200, (action, status, text)
    return json.loads(text)


assert retried(other, "ReceiveMessage", **receive) == first
assert retried(one, "SendMessageBatch", QueueUrl=queue, Entries=entries)["Successful"] == sent
for message in first["Messages"]:
    retried(other, "DeleteMessage", QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
rest = retried(one, "ReceiveMessage", QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]
assert [message["Body"] for message in rest] == list("456789")
for node in (one, other):
    assert retried(node, "ListQueueTags", QueueUrl=queue) == {"Tags": {"team": "a"}}
