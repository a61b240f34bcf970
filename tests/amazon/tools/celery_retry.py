"""A Celery worker runs a task that fails once and is retried.

    cmq with -- TOOLS/bin/python tests/amazon/tools/celery_retry.py

The worker imports this file, too. Each attempt reports to the queue "attempts".
"""

import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

import boto3
from celery import Celery

import waiting
from loopback import ENDPOINT, isolate

app = Celery("celery_retry", broker=f"sqs://test:test@{urlsplit(ENDPOINT).netloc}")
app.conf.broker_transport_options = {"region": "us-east-1", "is_secure": False, "wait_time_seconds": 1}
app.conf.task_acks_late = True


@app.task(name="add", bind=True, autoretry_for=(ConnectionError,), default_retry_delay=1)
def add(task, a, b):
    sqs = boto3.client("sqs", endpoint_url=ENDPOINT)
    url = sqs.get_queue_url(QueueName="attempts")["QueueUrl"]
    if task.request.retries == 0:
        sqs.send_message(QueueUrl=url, MessageBody="failed")
        raise ConnectionError("the first attempt fails")
    sqs.send_message(QueueUrl=url, MessageBody=f"retry {task.request.retries}: {a + b}")


def unfinished_tasks(sqs):
    url = sqs.get_queue_url(QueueName="celery")["QueueUrl"]
    attributes = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
    return sum(int(count) for name, count in attributes.items() if name.startswith("ApproximateNumberOfMessages"))


def main():
    sqs = boto3.client("sqs", endpoint_url=ENDPOINT)
    url = sqs.create_queue(QueueName="attempts", Attributes={"VisibilityTimeout": "43200"})["QueueUrl"]
    add.delay(2, 3)
    words = [sys.executable, "-B", "-m", "celery", "--app", "celery_retry", "worker", "--concurrency", "1"]
    with subprocess.Popen(words, cwd=Path(__file__).parent) as worker:
        try:
            attempts = []
            for _ in waiting.attempts("the task to be retried and finished", pause_max=0.2):
                assert worker.poll() is None, "the worker has ended"
                attempts += [message["Body"] for message in sqs.receive_message(QueueUrl=url).get("Messages", [])]
                if len(attempts) >= 2 and unfinished_tasks(sqs) == 0:
                    break
        finally:
            worker.terminate()
    assert attempts == ["failed", "retry 1: 5"], attempts
    assert not sqs.receive_message(QueueUrl=url).get("Messages")
    print("Celery: the task was retried once, and deleted")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as home:
        isolate(home)
        main()
