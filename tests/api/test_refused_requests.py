"""Refused requests of every API appear in the diagnosis of their own namespace, with exact counts."""

import itertools
from types import SimpleNamespace

import pytest

from api_clients import Key, operator_of
from broker import Broker
from process import Command

ARN = "arn:aws:sns:eu-west-1:000000000000:"
names = (f"q{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def operator():
    with Command() as cmq:
        yield operator_of(cmq)


@pytest.fixture(scope="module")
def keys(operator):
    team, rival = operator.new_team("team"), operator.new_team("rival")
    return SimpleNamespace(operator=operator, team=team, rival=rival, forged=Key(team.host, team.id, "wrong"),
                           reader=operator.new_key("inspect:other", namespace="team"))


def reported(key, name=None):
    return [f"{one['what']}; {one['why']}" for one in key.must("Diagnose")["findingList"]
            if one["finding"].endswith("-refused") and name in (None, one["subject"])]


def check(team, words, ask, **attributes):
    """Makes a request twice, to a new queue or topic. With `words` None, nothing may be reported."""
    name = next(names)
    team.must("CreateQueue", queueName=name, **attributes)
    team.must("CreateTopic", topicName=name, filterType=2)
    team.must("Subscribe", topicName=name, subscriptionName="sub", protocol="pull", bindingKey__0="order.paid")
    answers = [ask(name), ask(name)]
    found = reported(team, name)
    assert len(found) == 1 and words in found[0] if words else not found, (words, found, answers)


@pytest.mark.parametrize("protocol", ["cmq", "cmq_over_tcp"])
def test_the_cmq_api(keys, protocol):
    team, call = keys.team, getattr(keys.team, protocol)
    check(team, "2 sends", lambda name: call("SendMessage", queueName=name))
    check(team, "2 sends", lambda name: call("SendMessage", queueName=name, msgBody="m" * 2000), maxMsgSize=1024)
    check(team, "2 receives", lambda name: call("BatchReceiveMessage", queueName=name, numOfMsg=9999))
    check(team, "2 publish", lambda name: call("PublishMessage", topicName=name, msgBody=""))
    check(team, '"order.payed"',
          lambda name: call("PublishMessage", topicName=name, msgBody="m", routingKey="order.payed"))
    check(team, None, lambda name: call("ReceiveMessage", queueName=name))
    check(team, None, lambda name: call("SetQueueAttributes", queueName=name, visibilityTimeout="x"))


def test_the_other_apis(keys):
    team = keys.team

    def batch(name, *bodies):
        entries = [{"Id": f"e{at}", "MessageBody": body} for at, body in enumerate(bodies)]
        return team.sqs("SendMessageBatch", QueueUrl=name, Entries=entries)

    check(team, "2 sends", lambda name: team.tcp(1021, 200, (1, name), (2, "")))
    check(team, "2 sends", lambda name: team.v3("tdmq", "SendCmqMsg", QueueName=name, MsgContent="m", DelaySeconds=-1))
    check(team, "2 sends", lambda name: team.sqs("SendMessage", QueueUrl=name, MessageBody="m", DelaySeconds=901))
    check(team, "2 sends", lambda name: batch(name, "good", "\0"))
    check(team, "3 sends", lambda name: batch(name, "one", "two"), maxMsgHeapNum=1, anyRange="true")
    check(team, "2 receives", lambda name: team.sqs("ReceiveMessage", QueueUrl=name, MaxNumberOfMessages=11))
    check(team, "2 publish", lambda name: team.sns("Publish", TopicArn=ARN + name, Message=""))


def test_the_requests_of_other_keys(keys):
    team, reader = keys.team, keys.reader
    check(team, "(10461)", lambda name: reader.cmq("SendMessage", queueName=name, msgBody="m"))
    check(team, "the log names its key", lambda name: reader.cmq("ReceiveMessage", queueName=name))
    check(team, "2 receives", lambda name: reader.sqs("ReceiveMessage", QueueUrl=name))
    check(team, "2 sends", lambda name: keys.operator.cmq("namespace:SendMessage", namespace="team", queueName=name))
    check(team, None, lambda name: keys.forged.cmq("SendMessage", queueName=name, msgBody="m"))


def test_a_fifo_message_without_a_deduplication_id(keys):
    keys.team.sqs("CreateQueue", QueueName="ordered.fifo", Attributes={"FifoQueue": "true"})
    keys.team.sqs("SendMessage", QueueUrl="ordered.fifo", MessageBody="m", MessageGroupId="g")
    assert "no deduplication id" in reported(keys.team, "ordered.fifo")[0]


def test_a_message_that_sns_filters_out_is_not_refused(keys):
    keys.team.must("CreateTopic", topicName="filtered")
    keys.team.must("Subscribe", topicName="filtered", subscriptionName="sub", protocol="pull", filterTag__0="tag")
    assert keys.team.sns("Publish", TopicArn=ARN + "filtered", Message="m").error is None
    assert not reported(keys.team, "filtered")


def test_a_tenant_neither_sees_nor_displaces_the_refusals_of_another(keys):
    team, rival = keys.team, keys.rival
    check(team, "2 sends", lambda name: team.cmq("SendMessage", queueName=name))
    assert not reported(keys.reader) and not reported(rival)
    check(team, None, lambda name: rival.cmq("namespace:SendMessage", namespace="team", queueName=name, msgBody="m"))
    before = len(reported(team))
    for number in range(600):
        rival.cmq_over_tcp("SendMessage", queueName=b"\xff\x1b%d" % number, msgBody="m")
    assert len(reported(team)) == before
    assert all(line.isascii() and line.isprintable() for line in reported(rival))


def test_the_secret_of_a_client_that_swaps_it_with_its_id_is_never_repeated(cmq):
    """The log does name a known id that comes with a wrong secret."""
    cmq("init", "broker")
    with open(cmq.home / "broker/cmq.yaml", "a") as file:
        file.write("http_port: 0\ntcp_port: 0\n")
    broker = Broker(cmq, "--config", "broker/cmq.yaml", "--port", "0", "--verbose", dev=False).ready()
    host, (identity, secret) = broker.address(), broker.key
    answers = []
    for key in Key(host, secret, identity), Key(host, identity, "a wrong secret"):
        answers += [key.sqs("ListQueues"), key.sns("ListTopics"), key.cmq("ListQueue"),
                    key.v3("cmq", "DescribeQueueDetail"), key.introduce(broker.address("tcp"))]
    assert all(answer.error for answer in answers), answers

    audit = Key(host, identity, secret).must("ListAudit")
    broker.stop()
    log = broker.log.read_text()
    assert log.count("refused") >= len(answers)
    assert sum("refused" in line and f"key={identity}" in line for line in log.splitlines()) == len(answers) / 2, log
    for text in str(answers), str(audit), log:
        assert secret[:8] not in text
