"""Prints the MessageId of a broker's first message, which is too large for Tencent's default.

Run it with `cmq with --queue jobs`.
"""

import os
import subprocess

from raw import call

endpoint, body = os.environ["AWS_ENDPOINT_URL_SQS"], "x" * 100_000
queue = call(endpoint, "GetQueueUrl", QueueName="jobs")["QueueUrl"]
sent = call(endpoint, "SendMessage", QueueUrl=queue, MessageBody=body)
[message] = call(endpoint, "ReceiveMessage", QueueUrl=queue)["Messages"]
assert (message["MessageId"], message["Body"]) == (sent["MessageId"], body)
own = subprocess.run([os.environ["CMQ_BINARY"], "send", "jobs", body], capture_output=True, encoding="utf-8")
assert own.returncode == 0, own.stderr
print(sent["MessageId"])
