"""What cases are written with: calls, queues and topics with fresh names, the clock, and checks of every digest."""

import hashlib
import itertools
import json
import os
import secrets
import subprocess

from errors import Refusal
from waiting import wait_until

ACCOUNT = "000000000000"
KiB, MiB = 1 << 10, 1 << 20

# Only a case that is about to fail waits this long.
ARRIVAL_SECONDS = 10


def only(*drivers):
    """Marks a case that the other drivers cannot express."""
    def mark(case):
        case.drivers = drivers
        return case
    return mark


def within_a_shard(why):
    """Marks a case that does not hold for a link between shards. man/shards.md lists the differences."""
    def mark(case):
        case.why_within_a_shard = why
        return case
    return mark


class CurrentCase:
    """What crossing.py learns about a case, and the names that it gives the case in order to make its links cross."""

    def __init__(self):
        self.begin()

    def begin(self, crossing_names=()):
        self.links_cross, self.crossing_names = bool(crossing_names), iter(crossing_names)
        self.names, self.commands, self.seeded_links = [], [], []


current = CurrentCase()


def fresh_name():
    current.names.append(next(current.crossing_names, f"n{secrets.token_hex(6)}"))
    return current.names[-1]


def await_outboxes(have_delivered):
    """Waits for a condition if links cross shards. Within a shard it does not: messages must be there at once."""
    if current.links_cross:
        wait_until("the messages to cross", have_delivered)


def arn_of(service, name):
    return f"arn:aws:{service}:{os.environ['AWS_REGION']}:{ACCOUNT}:{name}"


def cmq(*words):
    """Returns what the command prints."""
    current.commands.append(words)
    done = subprocess.run([os.environ["CMQ_BINARY"], *words], capture_output=True, encoding="utf-8")
    assert done.returncode == 0, f"cmq {' '.join(words)}: exit status {done.returncode}: {done.stderr}"
    return done.stdout


def advance(seconds):
    """Moves the broker's clock. Real time passes too, so cases stay some seconds short of what must not yet happen."""
    cmq("clock", "advance", f"{seconds}s")


def string(value, data_type="String"):
    return {"DataType": data_type, "StringValue": value}


def number(value):
    return string(str(value), "Number")


def binary(value, data_type="Binary"):
    return {"DataType": data_type, "BinaryValue": value}


def as_strings(attributes):
    """Returns attributes of a queue, topic or subscription as the API takes them: all but strings in JSON."""
    return {name: value if isinstance(value, str) else json.dumps(value) for name, value in attributes.items()}


def numbered(entries):
    """Returns the entries of a batch, each with its position as its Id."""
    return [{"Id": str(position), **entry} for position, entry in enumerate(entries)]


def md5_of_attributes(attributes):
    """Returns the digest that the SQS developer guide defines under "Message metadata"; None without attributes."""
    def with_length(data):
        return len(data).to_bytes(4, "big") + data

    digest = hashlib.md5()
    for name, value in sorted(attributes.items()):
        digest.update(with_length(name.encode()) + with_length(value["DataType"].encode()))
        if "BinaryValue" in value:
            digest.update(b"\2" + with_length(value["BinaryValue"]))
        else:
            digest.update(b"\1" + with_length(value["StringValue"].encode()))
    return digest.hexdigest() if attributes else None


def check_sent(message, result):
    assert result["MessageId"]
    assert result["MD5OfMessageBody"] == hashlib.md5(message["MessageBody"].encode()).hexdigest()
    for kind in ("MessageAttributes", "MessageSystemAttributes"):
        assert result.get(f"MD5Of{kind}") == md5_of_attributes(message.get(kind, {})), f"MD5Of{kind}"


def check_received(message):
    assert message["MessageId"] and message["ReceiptHandle"]
    assert message["MD5OfBody"] == hashlib.md5(message["Body"].encode()).hexdigest()
    assert message.get("MD5OfMessageAttributes") == md5_of_attributes(message.get("MessageAttributes", {}))


def bodies(messages):
    return [message["Body"] for message in messages]


class Client:
    """The argument of every case."""

    def __init__(self, driver):
        self.driver = driver
        self.calls = []

    def call(self, service, action, parameters):
        try:
            response = self.driver.call(service, action, parameters)
        except Refusal as refusal:
            self.calls.append((action, parameters, refusal))
            raise
        self.calls.append((action, parameters, response))
        return response

    def last_calls(self):
        return [f"  {action} {given!s:.400}\n    -> {result!s:.900}" for action, given, result in self.calls[-3:]]

    def sqs(self, action, **parameters):
        return self.call("sqs", action, parameters)

    def sns(self, action, **parameters):
        return self.call("sns", action, parameters)

    def pages(self, service, action, key, **parameters):
        """Returns the list `key` of each page."""
        response = self.call(service, action, parameters)
        token = response.get("NextToken")
        rest = self.pages(service, action, key, **{**parameters, "NextToken": token}) if token else []
        return [response.get(key, []), *rest]

    def listed(self, service, action, key, **parameters):
        return list(itertools.chain(*self.pages(service, action, key, **parameters)))

    def queue(self, name=None, **attributes):
        given = {"Attributes": as_strings(attributes)} if attributes else {}
        return Queue(self, self.sqs("CreateQueue", QueueName=name or fresh_name(), **given)["QueueUrl"])

    def fifo_queue(self, **attributes):
        return self.queue(f"{fresh_name()}.fifo", FifoQueue=True, **{"ContentBasedDeduplication": True, **attributes})

    def existing_queue(self, name):
        return Queue(self, self.sqs("GetQueueUrl", QueueName=name)["QueueUrl"])

    def topic(self, name=None, **attributes):
        given = {"Attributes": as_strings(attributes)} if attributes else {}
        return Topic(self, self.sns("CreateTopic", Name=name or fresh_name(), **given)["TopicArn"])

    def fifo_topic(self, **attributes):
        return self.topic(f"{fresh_name()}.fifo", FifoTopic=True, **{"ContentBasedDeduplication": True, **attributes})


class Queue:
    def __init__(self, client, url):
        self.client, self.url = client, url
        self.name = url.rsplit("/", 1)[1]
        self.arn = arn_of("sqs", self.name)

    def call(self, action, **parameters):
        return self.client.sqs(action, QueueUrl=self.url, **parameters)

    def attributes(self, *names):
        return self.call("GetQueueAttributes", AttributeNames=list(names or ["All"])).get("Attributes", {})

    def set(self, **attributes):
        self.call("SetQueueAttributes", Attributes=as_strings(attributes))

    def counts(self):
        """Returns how many messages are ready, in flight and delayed."""
        attributes = self.attributes()
        return tuple(int(attributes[f"ApproximateNumberOfMessages{which}"]) for which in ("", "NotVisible", "Delayed"))

    def arrived(self, count):
        """Returns this queue once it has `count` messages that may come from another shard."""
        await_outboxes(lambda: sum(self.counts()) >= count)
        return self

    def send(self, body="hello", **parameters):
        message = {"MessageBody": body, **parameters}
        result = self.call("SendMessage", **message)
        check_sent(message, result)
        return result

    def batch(self, action, entries):
        """Returns the results of the entries that succeeded and the codes of those that failed, both by position."""
        response = self.call(action, Entries=numbered(entries))
        successful, failed = response.get("Successful", []), response.get("Failed", [])
        assert sorted(int(result["Id"]) for result in successful + failed) == list(range(len(entries)))
        assert all(result["SenderFault"] is True for result in failed)
        return ({int(result["Id"]): result for result in successful},
                {int(result["Id"]): result["Code"] for result in failed})

    def send_batch(self, entries):
        successful, failed = self.batch("SendMessageBatch", entries)
        for position, result in successful.items():
            check_sent(entries[position], result)
        return successful, failed

    def send_all(self, texts, **parameters):
        for begin in range(0, len(texts), 10):
            _, failed = self.send_batch([{"MessageBody": text, **parameters} for text in texts[begin:begin + 10]])
            assert not failed

    def receive_with(self, **parameters):
        """Receives with no other parameters than these."""
        messages = self.call("ReceiveMessage", **parameters).get("Messages", [])
        for message in messages:
            check_received(message)
        return messages

    def receive(self, count=10, **parameters):
        """Receives with all attributes."""
        return self.receive_with(MaxNumberOfMessages=count, AttributeNames=["All"], MessageAttributeNames=["All"],
                                 **parameters)

    def receive_one(self, **parameters):
        messages = self.receive(1, **parameters)
        assert len(messages) == 1, "expected one message"
        return messages[0]

    def in_flight(self, body="hello", **parameters):
        """Sends a message and returns it as received."""
        self.send(body, **parameters)
        return self.receive_one()

    def delete(self, message):
        self.call("DeleteMessage", ReceiptHandle=message["ReceiptHandle"])

    def hide(self, message, seconds):
        self.call("ChangeMessageVisibility", ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=seconds)

    def drain(self, expected=0):
        """Receives and deletes until the queue is empty and `expected` messages have arrived. Returns all of them."""
        drained = []
        while messages := self.receive(WaitTimeSeconds=ARRIVAL_SECONDS if len(drained) < expected else 0):
            _, failed = self.batch("DeleteMessageBatch", [{"ReceiptHandle": m["ReceiptHandle"]} for m in messages])
            drained += messages
            assert not failed and len(drained) <= 1000
        return drained


class Topic:
    def __init__(self, client, arn):
        self.client, self.arn = client, arn
        self.name = arn.rsplit(":", 1)[1]

    def call(self, action, **parameters):
        return self.client.sns(action, TopicArn=self.arn, **parameters)

    def attributes(self):
        return self.call("GetTopicAttributes")["Attributes"]

    def subscriptions(self):
        return self.client.listed("sns", "ListSubscriptionsByTopic", "Subscriptions", TopicArn=self.arn)

    def subscribe(self, queue=None, **attributes):
        """Subscribes `queue`, or a new one."""
        queue = queue or self.client.queue()
        given = {"Attributes": as_strings(attributes)} if attributes else {}
        response = self.call("Subscribe", Protocol="sqs", Endpoint=queue.arn, **given)
        return Subscription(self.client, response["SubscriptionArn"], queue)

    def raw_queue(self, queue=None, **attributes):
        """Subscribes `queue`, or a new one, with raw delivery. Returns the queue."""
        return self.subscribe(queue, RawMessageDelivery=True, **attributes).queue

    def publish(self, message="hello", **parameters):
        return self.call("Publish", Message=message, **parameters)


class Subscription:
    def __init__(self, client, arn, queue):
        self.client, self.arn, self.queue = client, arn, queue

    def call(self, action, **parameters):
        return self.client.sns(action, SubscriptionArn=self.arn, **parameters)

    def attributes(self):
        return self.call("GetSubscriptionAttributes")["Attributes"]

    def set(self, **attributes):
        for name, value in as_strings(attributes).items():
            self.call("SetSubscriptionAttributes", AttributeName=name, AttributeValue=value)
