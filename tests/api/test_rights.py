"""Every action of every API against every set of verbs and each role, on granted, other and foreign names.

The cases share a broker, and run in the order of this file: the refused calls, their totals, then the allowed ones.
"""

import base64
import collections
import itertools
import json
import re
import time
from types import SimpleNamespace

import pytest

from api_clients import Key, message, operator_of
from process import ROOT, Command
from metrics import metric

numbers = itertools.count(1)
receipts = collections.defaultdict(str)  # of SQS, by queue
message_ids = {}  # by queue: the id that replaces the one in a row

SEND, RECEIVE, MANAGE = {"send"}, {"receive"}, {"manage"}
INSPECT, PEEK, ANY_KEY = {"inspect"}, {"peek"}, set()
ADMIN, OPERATOR = {"admin"}, {"operator"}
HOOK, RECENTLY = "<a URL of the broker>", "<ten seconds ago>"  # filled in for each call
REFUSALS = {"CMQ": 10461, "CMQ over TCP": 10461, "TCP": 10461, "cmq-3.0": "UnauthorizedOperation",
            "tdmq-3.0": "UnauthorizedOperation", "SQS": "403 AccessDeniedException", "SNS": "403 AuthorizationError"}

# `ask` takes a key and a name. With the rights, the answer has one of `errors`; None is success.
# `on` is what an allowed call gets: the shared name, one with objects of its own, or a free one.
Row = collections.namedtuple("Row", "api action needs ask errors on")
rows = []


def filled(value, key, name):
    """@ stands for the name, # for a new number, and $ for a receipt handle of SQS."""
    value = {field: message_ids.get(name, given) if field.startswith("msgId") else given
             for field, given in value.items()}
    text = json.dumps(value).replace("@", name).replace("$", receipts[name])
    text = text.replace(HOOK, f"http://{key.host}/healthz").replace(f'"{RECENTLY}"', str(int(time.time()) - 10))
    return json.loads(text.replace("#", str(next(numbers))))


def add(api, call, action, needs, errors=(None,), on="shared", **given):
    rows.append(Row(api, action, needs, lambda key, name: call(key, action, **filled(given, key, name)), errors, on))


def cmq(*words, **given):
    add("CMQ", Key.cmq, *words, **given)
    add("CMQ over TCP", Key.cmq_over_tcp, *words, **given)


def v3(in_cmq, in_tdmq, *words, **given):
    for product, action in ("cmq", in_cmq), ("tdmq", in_tdmq):
        if action:
            add(f"{product}-3.0", lambda key, name, product=product, **all: key.v3(product, name, **all),
                action, *words, **given)


def sqs(*words, **given):
    add("SQS", Key.sqs, *words, **given)


def sns(*words, **given):
    add("SNS", Key.sns, *words, **given)


def tcp(command, field, needs, *members, errors=(None,)):
    rows.append(Row("TCP", command, needs, lambda key, name: key.tcp(command, field, (1, name), *members),
                    errors, "shared"))


def add_cmq_queues():
    queue = {"queueName": "@"}
    cmq("CreateQueue", MANAGE, on="free", **queue)
    cmq("CreateQueue", MANAGE | RECEIVE | SEND, on="own", queueName="@-new", deadLetterQueueName="@-to",
        maxReceiveCount=3)
    cmq("SetQueueAttributes", MANAGE, visibilityTimeout=31, **queue)
    cmq("SetQueueAttributes", MANAGE | RECEIVE | SEND, deadLetterQueueName="@-dead", maxReceiveCount=4, **queue)
    cmq("UnbindDeadLetter", MANAGE, on="own", **queue)
    cmq("DeleteQueue", MANAGE, on="own", **queue)
    cmq("ClearQueue", MANAGE, **queue)
    cmq("ClearQueue", MANAGE, queueName="@.sub")
    cmq("RewindQueue", MANAGE, startConsumeTime=RECENTLY, **queue)
    cmq("SetQueueAttributes", MANAGE, visibilityTimeout=31, refuseLoss="true", **queue)
    cmq("SetQueueAttributes", INSPECT, deadLetterQueueName="@-to", maxReceiveCount=4, dryRun="true", **queue)
    cmq("UnbindDeadLetter", INSPECT, dryRun="true", **queue)
    cmq("PeekRewind", INSPECT, startConsumeTime=RECENTLY, **queue)
    cmq("RestoreMessages", MANAGE, deletedSinceTime=RECENTLY, **queue)
    cmq("PeekRestore", INSPECT, deletedSinceTime=RECENTLY, **queue)
    cmq("GetQueueAttributes", INSPECT, **queue)
    cmq("ListConsumers", INSPECT, **queue)
    cmq("namespace:GetQueueAttributes", OPERATOR, queueName="foreign", namespace="rival")
    cmq("QueryMessageTrace", INSPECT, **queue)
    cmq("QueryMessageTrace", ANY_KEY, msgId=1)
    cmq("ListQueue", ANY_KEY)
    cmq("ListQueue", INSPECT, deadLetterQueueName="@-dead")
    cmq("QueryQueueRoute", ANY_KEY, **queue)
    cmq("CreateSchedule", SEND, scheduleName="s#", msgBody="m", intervalSeconds=3600, **queue)
    cmq("ListSchedule", ANY_KEY)
    cmq("GetTraffic", ANY_KEY)
    cmq("GetTraffic", INSPECT, **queue)


def add_cmq_messages():
    queue = {"queueName": "@"}
    cmq("SendMessage", SEND, msgBody="m", **queue)
    cmq("BatchSendMessage", SEND, msgBody__0="m", **queue)
    cmq("CancelMessage", SEND, errors=[11070], msgId=1, **queue)
    cmq("CancelMessage", SEND, errors=[11070], msgId=1, running="true", **queue)
    cmq("CheckCancelled", RECEIVE, msgId__0=1, receiptHandle__0=1, **queue)
    cmq("PeekLongestRunning", INSPECT, **queue)
    cmq("ChangeTicket", [SEND, MANAGE], ticket="t", operation="rerun", **queue)
    cmq("ConfirmTransaction", SEND, errors=[10750], msgId__0=1, state=1, **queue)
    cmq("GetResults", SEND, errors=[11160], ticket="a" * 32, **queue)
    cmq("ReadTicket", [SEND, MANAGE], errors=[11160], ticket="t", **queue)
    cmq("ListJobDigests", [SEND, MANAGE], errors=[11160], ticket="t", **queue)
    cmq("ListTickets", [SEND, MANAGE], **queue)
    cmq("ChangeTicket", [SEND, MANAGE], errors=[11160], ticket="t", operation="cancel", **queue)
    cmq("ChangeTicket", SEND, errors=[11160], ticket="t", operation="retry", **queue)
    cmq("ChangeTicket", [SEND, MANAGE], errors=[11160], ticket="t", operation="setHalt", haltAfter=1, **queue)
    cmq("DeleteResults", SEND, ticket="a" * 32, **queue)
    for place in "@", "@.sub":
        cmq("ReceiveMessage", RECEIVE, errors=[None, 10200], queueName=place)
        cmq("BatchReceiveMessage", RECEIVE, errors=[None, 10200], numOfMsg=2, queueName=place)
        cmq("DeleteMessage", RECEIVE, errors=[10260], receiptHandle=1, queueName=place)
        cmq("PeekMessage", [PEEK, RECEIVE], queueName=place)
    cmq("BatchDeleteMessage", RECEIVE, errors=[10290], receiptHandle__0=1, **queue)
    cmq("ChangeMessageVisibility", RECEIVE, errors=[10260], receiptHandle=1, visibilityTimeout=5, **queue)
    cmq("FindMessages", [PEEK, RECEIVE], msgId__0=1, **queue)
    cmq("ListTransactions", [PEEK, RECEIVE], **queue)
    cmq("WatchMessages", [PEEK, RECEIVE], **queue)
    cmq("UnwatchMessages", [PEEK, RECEIVE], cursor="1-1-1-1-1-1", **queue)
    cmq("DeleteMessagesById", RECEIVE, msgId__0=1, sequence__0=0, **queue)
    cmq("ReleaseMessagesById", RECEIVE, msgId__0=1, sequence__0=0, **queue)
    cmq("EditMessage", [MANAGE | PEEK, MANAGE | RECEIVE], errors=[10681], msgId=1, sequence=0, msgBody="m",
        oldBodySha256="a" * 64, **queue)
    cmq("RedriveMessagesById", RECEIVE, msgId__0=1, sequence__0=0, **queue)
    cmq("MoveMessages", RECEIVE, **queue)
    cmq("MoveMessages", RECEIVE | SEND, targetQueueName="@-to", **queue)


def add_cmq_topics():
    topic = {"topicName": "@"}
    subscription, new = {"subscriptionName": "sub", **topic}, {"subscriptionName": "s#", **topic}
    cmq("CreateTopic", MANAGE, on="free", **topic)
    cmq("SetTopicAttributes", MANAGE, maxMsgSize=2048, **topic)
    cmq("DeleteTopic", MANAGE, errors=[10540], **topic)
    cmq("GetTopicAttributes", INSPECT, **topic)
    cmq("ListTopic", ANY_KEY)
    cmq("MatchSubscriptions", INSPECT, **topic)
    cmq("QueryTopicRoute", ANY_KEY, **topic)
    cmq("PublishMessage", SEND, msgBody="m", **topic)
    cmq("SnsPublishMessage", SEND, msgBody="m", **topic)
    cmq("BatchPublishMessage", SEND, msgBody__0="m", **topic)
    cmq("Subscribe", RECEIVE, protocol="pull", **new)
    cmq("Subscribe", RECEIVE | SEND, protocol="pull", deadLetterQueueName="@-to", maxReceiveCount=3, **new)
    cmq("Subscribe", RECEIVE | SEND, protocol="queue", endpoint="@-to", **new)
    cmq("Subscribe", RECEIVE | MANAGE, on="own", protocol="http", endpoint=HOOK, **new)
    cmq("SetSubscriptionAttributes", RECEIVE | SEND, on="own", protocol="queue", endpoint="@-to", **subscription)
    cmq("SetSubscriptionAttributes", RECEIVE, on="own", filterTag__0="t", **subscription)
    cmq("SetSubscriptionAttributes", INSPECT, protocol="queue", endpoint="@-to", dryRun="true", **subscription)
    cmq("ClearSubscriptionFilterTags", RECEIVE, **subscription)
    cmq("GetSubscriptionAttributes", INSPECT, **subscription)
    cmq("GetTraffic", INSPECT, **topic)
    cmq("ListSubscriptionByTopic", INSPECT, **topic)
    cmq("ListSubscriptionByTopic", ANY_KEY, allTopics="true")
    cmq("TestSubscription", MANAGE, errors=[11060], **subscription)
    cmq("Unsubscribe", [RECEIVE, MANAGE], on="own", **subscription)


def add_cmq_control():
    cmq("DescribeCluster", OPERATOR)
    cmq("DescribeCluster", OPERATOR, withHealth="true")
    cmq("DescribeNode", ANY_KEY)
    cmq("CreateJoinToken", OPERATOR)
    for action in "RemoveNode", "TransferLead", "DrainNode":
        cmq(action, OPERATOR, errors=[11010, 11043], node=65537 * 9)
    cmq("CancelSplit", OPERATOR, errors=[11151, 11152], shard=999)
    cmq("SetScale", OPERATOR, errors=[10350], replicas=4)
    cmq("PlanShard", OPERATOR, errors=[11150, 11152], dryRun="true")
    cmq("DescribeActivity", OPERATOR)
    cmq("DescribeFlow", ANY_KEY)
    cmq("Diagnose", ANY_KEY)
    cmq("RemoveShard", OPERATOR, errors=[11151], shard=99, dryRun="true")
    cmq("ListOutboxes", OPERATOR)
    cmq("FinishSecretsRotation", OPERATOR, errors=[11140])
    cmq("StartSecretsRotation", OPERATOR)
    cmq("StartSecretsRotation", OPERATOR)
    cmq("FinishSecretsRotation", OPERATOR)
    cmq("MoveClock", OPERATOR, milliseconds=0)
    cmq("InjectFault", OPERATOR)
    cmq("CreateNamespace", OPERATOR, namespaceName="n#")
    cmq("SetNamespace", OPERATOR, namespace="rival", maxQueues=100)
    cmq("DeleteNamespace", OPERATOR, errors=[11112], namespace="rival")
    cmq("GetNamespace", ANY_KEY)
    cmq("ListNamespaces", ANY_KEY)
    cmq("CreateKey", ADMIN, allow__0="inspect:own")
    cmq("CreateKey", ANY_KEY, ttlSeconds=600)
    cmq("ImportKey", ADMIN, keyId="AKIDimported#", keySecret="a secret of enough length", allow__0="inspect:own")
    for action in "SetKey", "RotateKey", "DeleteKey":
        cmq(action, ADMIN, errors=[11120], keyId="AKIDabsent", description="d")
    cmq("GetKey", ANY_KEY)
    cmq("ListKeys", ANY_KEY)
    cmq("ListAudit", ADMIN)
    cmq("SetAuditRetention", OPERATOR, maxRecords=10000)


def add_tcp():
    tcp(1021, 200, SEND, (2, "m"))
    tcp(1022, 201, SEND, (2, "m"))
    tcp(1022, 201, SEND, (2, "m"), (4, 1), (5, 900))
    tcp(1023, 202, RECEIVE, (2, 0), errors=[None, 10200])
    tcp(1024, 204, RECEIVE, (2, 2), (3, 0), errors=[None, 10200])
    tcp(1025, 206, RECEIVE, (2, 1), errors=[10260])
    tcp(1026, 207, RECEIVE, (2, 1), errors=[10290])
    tcp(1027, 208, SEND, (2, "m"))
    tcp(1028, 209, SEND, (2, "m"))
    tcp(1041, 221, SEND, (2, message((1, 1), (2, 1))))


def add_v3():
    queue, topic = {"QueueName": "@"}, {"TopicName": "@"}
    subscription = {"SubscriptionName": "sub", **topic}
    v3("CreateQueue", "CreateCmqQueue", MANAGE, on="free", **queue)
    v3("DeleteQueue", "DeleteCmqQueue", MANAGE, on="own", **queue)
    v3("ClearQueue", "ClearCmqQueue", MANAGE, **queue)
    v3("RewindQueue", "RewindCmqQueue", MANAGE, StartConsumeTime=RECENTLY, **queue)
    v3("ModifyQueueAttribute", "ModifyCmqQueueAttribute", MANAGE, VisibilityTimeout=32, **queue)
    v3("UnbindDeadLetter", "UnbindCmqDeadLetter", MANAGE, on="own", SourceQueueName="@")
    v3("DescribeQueueDetail", "DescribeCmqQueues", ANY_KEY, **queue)
    v3("", "DescribeCmqQueueDetail", INSPECT, **queue)
    v3("DescribeDeadLetterSourceQueues", "DescribeCmqDeadLetterSourceQueues", INSPECT, DeadLetterQueueName="@-dead")
    v3("CreateTopic", "CreateCmqTopic", MANAGE, on="free", **topic)
    v3("DeleteTopic", "DeleteCmqTopic", MANAGE, errors=["FailedOperation"], **topic)
    v3("ModifyTopicAttribute", "ModifyCmqTopicAttribute", MANAGE, MaxMsgSize=4096, **topic)
    v3("DescribeTopicDetail", "DescribeCmqTopics", ANY_KEY, **topic)
    v3("", "DescribeCmqTopicDetail", INSPECT, **topic)
    v3("CreateSubscribe", "CreateCmqSubscribe", RECEIVE | SEND, SubscriptionName="s#", Protocol="queue",
       Endpoint="@-to", **topic)
    v3("DeleteSubscribe", "DeleteCmqSubscribe", [RECEIVE, MANAGE], on="own", **subscription)
    v3("ModifySubscriptionAttribute", "ModifyCmqSubscriptionAttribute", RECEIVE, on="own", FilterTags=["t"],
       **subscription)
    v3("ClearSubscriptionFilterTags", "ClearCmqSubscriptionFilterTags", RECEIVE, **subscription)
    v3("DescribeSubscriptionDetail", "DescribeCmqSubscriptionDetail", INSPECT, **topic)
    v3("", "SendCmqMsg", SEND, MsgContent="m", **queue)
    v3("", "PublishCmqMsg", SEND, MsgContent="m", **topic)


def add_sqs():
    queue, arn = {"QueueUrl": "http://host/000000000000/@"}, "arn:aws:sqs:eu-west-1:000000000000:@"
    policy = {"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn + "-to", "maxReceiveCount": 3})}
    hiding = {"ReceiptHandle": "$", "VisibilityTimeout": 5}
    sqs("CreateQueue", MANAGE, on="free", QueueName="@")
    sqs("CreateQueue", MANAGE | RECEIVE | SEND, on="own", QueueName="@-new", Attributes=policy)
    sqs("GetQueueUrl", INSPECT, QueueName="@")
    sqs("ListQueues", ANY_KEY)
    for action in "ListDeadLetterSourceQueues", "GetQueueAttributes", "ListQueueTags":
        sqs(action, INSPECT, **queue)
    sqs("SetQueueAttributes", MANAGE, Attributes={"VisibilityTimeout": "33"}, **queue)
    sqs("SetQueueAttributes", MANAGE | RECEIVE | SEND, on="own", Attributes=policy, **queue)
    sqs("DeleteQueue", MANAGE, on="own", QueueUrl=queue["QueueUrl"] + "-dead")
    sqs("PurgeQueue", MANAGE, **queue)
    sqs("TagQueue", MANAGE, Tags={"a": "b"}, **queue)
    sqs("UntagQueue", MANAGE, TagKeys=["a"], **queue)
    sqs("AddPermission", MANAGE, Label="l#", AWSAccountIds=["000000000001"], Actions=["SendMessage"], **queue)
    sqs("RemovePermission", MANAGE, errors=["400 InvalidParameterValueException"], Label="none", **queue)
    sqs("SendMessage", SEND, MessageBody="m", **queue)
    sqs("SendMessageBatch", SEND, Entries=[{"Id": "a", "MessageBody": "m"}], **queue)
    sqs("ReceiveMessage", RECEIVE, **queue)
    sqs("DeleteMessage", RECEIVE, ReceiptHandle="$", **queue)
    sqs("DeleteMessageBatch", RECEIVE, Entries=[{"Id": "a", "ReceiptHandle": "$"}], **queue)
    sqs("ChangeMessageVisibility", RECEIVE, errors=["400 InvalidParameterValueException"], **hiding, **queue)
    sqs("ChangeMessageVisibilityBatch", RECEIVE, Entries=[{"Id": "a", **hiding}], **queue)
    sqs("StartMessageMoveTask", RECEIVE, on="own", SourceArn=arn + "-dead")
    sqs("StartMessageMoveTask", RECEIVE | SEND, on="own", SourceArn=arn + "-dead", DestinationArn=arn + "-to")
    sqs("ListMessageMoveTasks", INSPECT, SourceArn=arn)
    rows.append(Row("SQS", "CancelMessageMoveTask", [RECEIVE, MANAGE],
                    lambda key, name: key.sqs("CancelMessageMoveTask", TaskHandle=task_handle(name)),
                    ["404 ResourceNotFoundException"], "shared"))


def task_handle(queue):
    return base64.urlsafe_b64encode(f"{queue} 1".encode()).decode().rstrip("=")


def add_sns():
    arn = "arn:aws:sns:eu-west-1:000000000000:@"
    topic, subscription = {"TopicArn": arn}, {"SubscriptionArn": arn + ":sub"}
    sns("Publish", SEND, Message="m", **topic)
    sns("PublishBatch", SEND, PublishBatchRequestEntries__member__1__Id="a",
        PublishBatchRequestEntries__member__1__Message="m", **topic)
    sns("CreateTopic", MANAGE, on="free", Name="@")
    sns("DeleteTopic", MANAGE, on="own", **topic)
    sns("ListTopics", ANY_KEY)
    sns("ListSubscriptions", ANY_KEY)
    sns("GetTopicAttributes", INSPECT, **topic)
    sns("ListSubscriptionsByTopic", INSPECT, **topic)
    sns("SetTopicAttributes", MANAGE, AttributeName="DisplayName", AttributeValue="d", **topic)
    sns("AddPermission", MANAGE, Label="l#", AWSAccountId__member__1="000000000001", ActionName__member__1="Publish",
        **topic)
    sns("RemovePermission", MANAGE, Label="none", **topic)
    sns("TagResource", MANAGE, ResourceArn=arn, Tags__member__1__Key="a", Tags__member__1__Value="b")
    sns("UntagResource", MANAGE, ResourceArn=arn, TagKeys__member__1="a")
    sns("ListTagsForResource", INSPECT, ResourceArn=arn)
    sns("Subscribe", RECEIVE | SEND, Protocol="sqs", Endpoint="arn:aws:sqs:eu-west-1:000000000000:@-dead", **topic)
    sns("Subscribe", RECEIVE | MANAGE, on="own", Protocol="http", Endpoint=HOOK, **topic)
    sns("ConfirmSubscription", [RECEIVE, MANAGE], errors=["400 InvalidParameter"],
        Token="0" * 64 + b"sub/nonce/key".hex(), **topic)
    sns("GetSubscriptionAttributes", INSPECT, **subscription)
    sns("SetSubscriptionAttributes", RECEIVE, on="own", AttributeName="FilterPolicy", AttributeValue='{"a":["b"]}',
        **subscription)
    sns("Unsubscribe", [RECEIVE, MANAGE], on="own", **subscription)


for add_rows in add_cmq_queues, add_cmq_messages, add_cmq_topics, add_cmq_control, add_tcp, add_v3, add_sqs, add_sns:
    add_rows()


def for_each(chosen):
    return pytest.mark.parametrize("row", chosen, ids=lambda row: f"{row.api}-{row.action}".replace(" ", "_"))


def make_objects(admin, name):
    for suffix in "-to", "-dead":
        admin.must("CreateQueue", queueName=name + suffix)
    admin.must("CreateQueue", queueName=name, rewindSeconds=3600, deadLetterQueueName=name + "-dead", maxReceiveCount=9)
    admin.must("CreateTopic", topicName=name)
    admin.must("Subscribe", topicName=name, subscriptionName="sub", protocol="pull")
    return name


def note_receipt(admin, name):
    admin.must("SendMessage", queueName=name, msgBody="m")
    receipts[name] = admin.sqs("ReceiveMessage", QueueUrl=name).content["Messages"][0]["ReceiptHandle"]
    assert admin.sqs("DeleteMessage", QueueUrl=name, ReceiptHandle=receipts[name]).error is None


def objects_of(admin):
    queues = admin.v3("tdmq", "DescribeCmqQueues", Limit=50).content["QueueList"]
    return [[{**queue, "MinMsgTime": None} for queue in queues],  # of an empty queue, that is the present time
            admin.v3("tdmq", "DescribeCmqTopics", Limit=50).content["TopicList"],
            admin.must("ListSubscriptionByTopic", allTopics="true")["subscriptionList"]]


def has(rights, needs):
    """A list has alternatives."""
    return any(one <= rights for one in (needs if isinstance(needs, list) else [needs]))


def is_about_name(row):
    return row.needs not in (ANY_KEY, ADMIN, OPERATOR)


def forbidden_names(row, rights):
    """Each verb is tried on each kind of name; sets of verbs, on the granted name."""
    verbs = len(rights & (SEND | RECEIVE | MANAGE))
    if row.api == "CMQ over TCP" and 0 < verbs < 3:
        return []  # it shares all code with HTTP, but for the key of the connection
    if PEEK <= rights:
        return ["own"] if not has(rights, row.needs) else ["other"] if is_about_name(row) else []
    names = [] if has(rights, row.needs) else ["own"] if verbs else ["own", "own-absent"]
    if not is_about_name(row) or ADMIN <= rights or verbs == 2:
        return names
    return names + ["other", "foreign"] + (["absent"] if verbs == 3 else [])


def count_diagnosed(operator):
    found = [one for one in operator.must("Diagnose")["findingList"] if one["finding"] == "requests-refused"]
    return sum(int(re.search(r"refused (\d+) ", one["what"])[1]) for one in found)


@pytest.fixture(scope="module")
def operator():
    with Command() as cmq:
        yield operator_of(cmq)


@pytest.fixture(scope="module")
def site(operator):
    """Two namespaces, the keys of the first with their rights, and the state before the first call of a row."""
    admin, rival = operator.new_team("team"), operator.new_team("rival")
    keys = [(INSPECT | PEEK, operator.new_key("peek:own*", namespace="team"))]
    for size in range(4):
        for verbs in itertools.combinations(["send", "receive", "manage"], size):
            grants = [f"{verb}:own*" for verb in verbs or ["inspect"]]
            keys.append((INSPECT | set(verbs), operator.new_key(*grants, namespace="team")))
    keys.append((keys[-1][0] | ADMIN, admin))
    keys.append((keys[-1][0] | OPERATOR, operator.new_key(namespace="team", role="operator")))
    for owner, name in (admin, "own"), (admin, "other"), (rival, "foreign"), (rival, "own-foreign"):
        note_receipt(owner, make_objects(owner, name))
    for name in "absent", "own-absent":
        admin.must("CreateQueue", queueName=name)
        note_receipt(admin, name)
        admin.must("DeleteQueue", queueName=name)
    ours, theirs = objects_of(admin), objects_of(rival)
    return SimpleNamespace(operator=operator, admin=admin, rival=rival, keys=keys, ours=ours, theirs=theirs, refused=0,
                           commands=metric(operator.host, "cmq_commands_total"), diagnosed=count_diagnosed(operator))


def test_all_actions_have_rows():
    listed = set(re.findall(r"^action (\S+): (\S+)$", (ROOT / "tests/releases/interface.txt").read_text(), re.M))
    table = re.findall(r'{"(\w+)", in::', (ROOT / "src/daemon/protocol/action_table.h").read_text())
    assert len(listed) >= 130 and len(table) >= 90
    listed |= {("CMQ", action) for action in table}
    # DeleteSchedule names no queue; test_rights_links.py has it.
    assert not listed - {(row.api, row.action) for row in rows} - {("CMQ", "DeleteSchedule")}


@for_each(rows)
def test_refused_without_the_rights(site, row):
    for rights, key in site.keys:
        texts = collections.defaultdict(set)
        for name in forbidden_names(row, rights):
            answer = row.ask(key, name)
            site.refused += 1
            assert answer.error == REFUSALS[row.api], f"on {name} with {sorted(rights)}: {answer.text}"
            texts[name.startswith("own")].add(re.sub(rf"\b{name}\b", "@", answer.text or ""))
        assert all(len(same) == 1 for same in texts.values()), f"with {sorted(rights)} it tells names apart: {texts}"


def test_each_refusal_has_counted_once_and_changed_nothing(site):
    host = site.operator.host
    assert count_diagnosed(site.operator) - site.diagnosed == site.refused
    assert objects_of(site.admin) == site.ours
    assert metric(host, "cmq_requests_forbidden_total") == site.refused
    # Only the broker's own timers may have written to the log.
    assert metric(host, "cmq_commands_total") - site.commands < 8, "refused calls entered the log"


@for_each([row for row in rows if is_about_name(row) and row.on != "free"])
def test_a_granted_name_that_only_another_namespace_has_stands_for_nothing(site, row):
    takes_absent_names = (row.action in ("QueryMessageTrace", "UnwatchMessages")
                          or (row.api, row.action) in (("SNS", "DeleteTopic"), ("SNS", "Unsubscribe")))
    for rights, key in site.keys:
        if SEND | RECEIVE | MANAGE <= rights:
            answer = row.ask(key, "own-foreign")
            assert answer.error is not None or takes_absent_names, f"with {sorted(rights)}: {answer.content}"


@for_each(rows)
def test_allowed_with_the_fewest_rights_that_suffice_and_to_the_roles(site, row):
    least = [rights for rights, _ in site.keys if has(rights, row.needs)]
    for rights, key in site.keys:
        if rights not in least or (not ADMIN <= rights and any(other < rights for other in least)):
            continue
        if OPERATOR <= rights and row.needs != OPERATOR:
            continue
        name = "own" if row.on == "shared" else f"own-{next(numbers)}"
        if row.on == "own":
            make_objects(site.admin, name)
        answer = row.ask(key, name)
        assert answer.error in row.errors, f"on {name} with {sorted(rights)}: {answer.text}"


def test_no_call_has_changed_another_namespace(site):
    assert objects_of(site.rival) == site.theirs


# Each is repeated, so that its Base64 shows at any alignment.
CONTENT, JOB_CONTENT = "pRiV8" * 4, "j0BiO" * 4
TICKET_READERS = "ReadTicket", "PeekLongestRunning"  # `manage` may use every ticket.


def shows(answer, marker):
    text = str(answer.content)
    encoded = [base64.b64encode(marker[start:start + 12].encode()).decode() for start in range(3)]
    return any(form in text for form in (marker[:10], marker[:10].encode().hex(), *encoded))


def fill_with_content(admin, name):
    """Puts the markers wherever the broker keeps what a producer or a consumer wrote."""
    queue, topic = {"queueName": name}, {"topicName": name}
    content = {"msgBody": CONTENT, "msgAttributeName__0": "a", "msgAttributeValue__0": CONTENT}
    admin.must("CreateQueue", queueName=name + "-to")
    admin.must("CreateQueue", queueName=name + "-dead", trace=1)
    admin.must("CreateQueue", rewindSeconds=3600, deadLetterQueueName=name + "-dead", maxReceiveCount=1, results="true",
               trace=1, visibilityTimeout=3600, **queue)
    admin.must("CreateSchedule", scheduleName="s", msgBody=CONTENT, intervalSeconds=3600, **queue)
    for _ in range(2):
        message_ids[name] = admin.must("SendMessage", dedupId=CONTENT, **content, **queue)["msgId"]
    admin.must("ReceiveMessage", **queue)  # It stays in flight.
    admin.must("BatchSendMessage", ticket="t", firstJob=1, msgBody__0=JOB_CONTENT, msgBody__1=JOB_CONTENT, **queue)
    admin.must("SendMessage", **content, **queue)
    report = {"output": JOB_CONTENT, "stderr": JOB_CONTENT}
    for action, given in (("DeleteMessage", {"exitStatus": 0, **report}),
                          ("ChangeMessageVisibility", {"exitStatus": 1, "visibilityTimeout": 0, **report}),
                          ("ChangeMessageVisibility", {"reason": CONTENT, "visibilityTimeout": 0})):
        admin.must(action, receiptHandle=admin.must("ReceiveMessage", **queue)["receiptHandle"], **given, **queue)
    admin.must("SendMessage", **content, **queue)
    admin.must("SendMessage", delaySeconds=600, **content, **queue)
    assert admin.tcp(1022, 201, (1, name), (2, CONTENT), (4, 1), (5, 900)).error is None  # a transaction
    assert admin.cmq("SendMessage", **{**content, "msgAttributeName__0": "not a name"}, **queue).error
    admin.must("CreateTopic", trace=1, **topic)
    admin.must("Subscribe", subscriptionName="sub", protocol="pull", **topic)
    for scope in "false", "true":
        admin.must("Subscribe", subscriptionName=scope, protocol="pull", filterPolicy='{"a": ["b"]}', filterBody=scope,
                   **topic)
    admin.must("PublishMessage", **content, **topic)


def team_with_content(operator):
    """Returns the name and an admin of a new namespace. Its queue and its topic are called `marked`."""
    team = f"team{next(numbers)}"
    admin = operator.new_team(team)
    fill_with_content(admin, "marked")
    return team, admin


def test_the_markers_show_to_a_key_with_the_right(operator):
    _, admin = team_with_content(operator)
    ask = {row.action: row.ask for row in reversed(rows) if row.api == "CMQ"}
    for action in "PeekMessage FindMessages ListTransactions ListSchedule DescribeFlow PeekLongestRunning".split():
        assert shows(ask[action](admin, "marked"), CONTENT), action
    assert shows(ask["ReadTicket"](admin, "marked"), JOB_CONTENT)


# The other rows are refused to these keys, and CMQ over TCP has the answers of CMQ.
@for_each([row for row in rows if has(INSPECT | SEND | MANAGE, row.needs) and row.api != "CMQ over TCP"])
def test_no_content_for_a_key_that_may_not_peek(operator, row):
    team, _ = team_with_content(operator)
    for verbs in ["inspect"], ["send"], ["manage"], ["send", "manage"]:
        key = operator.new_key(*(f"{verb}:*" for verb in verbs), namespace=team)
        answer = row.ask(key, "marked")
        assert not shows(answer, CONTENT), f"with {verbs}: {answer.content}"
        if "manage" not in verbs or row.action not in TICKET_READERS:
            assert not shows(answer, JOB_CONTENT), f"with {verbs}: {answer.content}"
