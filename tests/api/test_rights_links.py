"""The rights that depend on the state: links, lists, secrets, temporary keys and check-backs.

All calls go to a node of a cluster that does not lead.
"""

import time

import pytest

from api_clients import Key
from broker import Cluster
from process import Command
from waiting import wait_until

FORBIDDEN = 10461
ARN = "arn:aws:{}:eu-west-1:000000000000:{}"


@pytest.fixture(scope="module")
def operator():
    with Command() as cmq:
        cluster = Cluster(cmq)
        yield Key(cluster.where(role="voter")[0].address(), *cluster.nodes[0].key)


@pytest.fixture(scope="module")
def hooks(operator):
    """The topic `hooks`, with two subscriptions whose URLs hold a token."""
    create(operator, topics="hooks")
    for name, protocol, path in ("a", "http", "/T0KEN"), ("b", "function", "?key=T0KEN"):
        operator.must("Subscribe", topicName="hooks", subscriptionName=name, protocol=protocol,
                      endpoint=f"http://{operator.host}{path}")


@pytest.fixture(scope="module")
def batch(operator):
    """The queue `batch`, which keeps results."""
    operator.must("CreateQueue", results="true", queueName="batch")


def refused(answer, missing):
    assert answer.error == FORBIDDEN and answer.text.endswith(missing), answer


def create(operator, queues="", topics=""):
    for queue in queues.split():
        operator.must("CreateQueue", queueName=queue, trace=1)
    for topic in topics.split():
        operator.must("CreateTopic", topicName=topic, trace=1)


def ready_in(operator, queue):
    return operator.must("GetQueueAttributes", queueName=queue)["activeMsgNum"]


def names(items, member):
    return [item[member] for item in items]


def test_subscriptions_need_both_ends(operator):
    create(operator, "mine theirs", "news")
    mine, theirs = ({"topicName": "news", "subscriptionName": name} for name in ("mine", "theirs"))
    hook = {"topicName": "news", "subscriptionName": "hook"}
    operator.must("Subscribe", protocol="queue", endpoint="theirs", **theirs)
    operator.must("Subscribe", protocol="http", endpoint=f"http://{operator.host}/healthz", secret="hush", **hook)
    key = operator.new_key("receive:news", "send:mine")
    refused(key.cmq("Subscribe", protocol="queue", endpoint="theirs", **mine), "send:theirs")
    key.must("Subscribe", protocol="queue", endpoint="mine", **mine)
    key.must("SetSubscriptionAttributes", filterTag__0="a", **mine)
    refused(key.cmq("SetSubscriptionAttributes", endpoint="theirs", **mine), "send:theirs")
    for action, given in (("SetSubscriptionAttributes", {"endpoint": "mine"}), ("ClearSubscriptionFilterTags", {}),
                          ("SetSubscriptionAttributes", {"protocol": "pull"}), ("Unsubscribe", {})):
        refused(key.cmq(action, **given, **theirs), "send:theirs")
        refused(key.cmq(action, **given, **hook), "manage:news")
    assert key.sns("Unsubscribe", SubscriptionArn=ARN.format("sns", "news:theirs")).error == "403 AuthorizationError"
    assert operator.must("GetSubscriptionAttributes", **theirs)["endpoint"] == "theirs"

    assert "secret" not in key.must("GetSubscriptionAttributes", **hook)
    manager = operator.new_key("manage:news", "receive:news")
    assert manager.must("GetSubscriptionAttributes", **hook)["secret"] == "hush"
    refused(manager.cmq("SetSubscriptionAttributes", filterTag__0="a", **theirs), "send:theirs")
    manager.must("Unsubscribe", **theirs)
    manager.must("Unsubscribe", **hook)
    key.must("Unsubscribe", **mine)


def test_redrive_leaves_other_origins_alone(operator):
    create(operator, "failed")
    for source in "left", "right":
        operator.must("CreateQueue", queueName=source, deadLetterQueueName="failed", maxReceiveCount=1)
        for _ in range(2):
            operator.must("SendMessage", queueName=source, msgBody="m")
            handle = operator.must("ReceiveMessage", queueName=source)["receiptHandle"]
            operator.must("ChangeMessageVisibility", queueName=source, receiptHandle=handle, visibilityTimeout=0)
    key = operator.new_key("receive:failed", "send:left")
    assert key.sqs("ListDeadLetterSourceQueues", QueueUrl="failed").content["queueUrls"][0].endswith("/left")
    assert names(key.must("GetQueueAttributes", queueName="failed")["deadLetterSource"], "queueName") == ["left"]
    blocked = operator.new_key("manage:failed").cmq("DeleteQueue", queueName="failed")
    assert blocked.error and "left" not in blocked.text, blocked

    letters = key.must("PeekMessage", queueName="failed", numOfMsg=4)["msgInfoList"]
    key.must("RedriveMessagesById", queueName="failed", msgId__0=letters[0]["msgId"],
             sequence__0=letters[0]["sequence"], msgId__1=letters[3]["msgId"], sequence__1=letters[3]["sequence"])
    assert [ready_in(operator, queue) for queue in ("left", "right", "failed")] == [1, 0, 3]
    assert key.sqs("StartMessageMoveTask", SourceArn=ARN.format("sqs", "failed")).error is None
    wait_until("the move to end", lambda: key.sqs(
        "ListMessageMoveTasks", SourceArn=ARN.format("sqs", "failed")).content["Results"][0]["Status"] != "RUNNING")
    assert [ready_in(operator, queue) for queue in ("left", "right", "failed")] == [2, 0, 2]

    # SQS takes a dead-letter queue from its sources before it deletes it.
    assert operator.new_key("manage:left", "inspect:failed").sqs("DeleteQueue", QueueUrl="failed").error
    assert len(operator.must("GetQueueAttributes", queueName="failed")["deadLetterSource"]) == 2


def test_lists_show_what_may_be_inspected(operator):
    create(operator, "b-1 a-1 b-2 a-2 a-3", "b-t a-t")
    for topic, queue in ("a-t", "b-1"), ("b-t", "a-1"):
        operator.must("Subscribe", topicName=topic, subscriptionName="s", protocol="queue", endpoint=queue)
        operator.must("CreateSchedule", scheduleName="for-" + queue, queueName=queue, msgBody="m", intervalSeconds=3600)
    key, other = operator.new_key("inspect:A-*"), operator.new_key("send:b-2")
    for _ in range(2):  # the broker keeps the last list
        page = key.must("ListQueue", offset=1, limit=1)
        assert (page["totalCount"], names(page["queueList"], "queueName")) == (3, ["a-2"]), page
        assert names(other.must("ListQueue")["queueList"], "queueName") == ["b-2"]
    assert key.must("ListQueue", searchWord="b-")["totalCount"] == 0
    assert names(key.must("ListTopic")["topicList"], "topicName") == ["a-t"]
    assert names(key.must("ListSubscriptionByTopic", allTopics="true")["subscriptionList"],
                 "subscriptionName") == ["a-t.s"]
    assert names(key.must("ListSchedule")["scheduleList"], "scheduleName") == ["for-a-1"]
    assert key.v3("tdmq", "DescribeCmqQueues", QueueNameList=["a-1", "b-1"]).content["TotalCount"] == 1
    assert key.v3("cmq", "DescribeTopicDetail").content["TotalCount"] == 1
    assert [url.rsplit("/")[-1] for url in key.sqs("ListQueues").content["QueueUrls"]] == ["a-1", "a-2", "a-3"]
    for action in "ListTopics", "ListSubscriptions":
        listed = key.sns(action).content
        assert ":a-t" in listed and ":b-t" not in listed, listed

    sent = operator.must("PublishMessage", topicName="a-t", msgBody="m")["msgId"]

    def traced(who):
        return set(names(who.must("QueryMessageTrace", msgId=sent)["traceList"], "queueName"))
    wait_until("b-1 in the trace", lambda: "b-1" in traced(operator))
    assert "a-t" in traced(key) and "b-1" not in traced(key) and not traced(other)

    assert other.cmq("DeleteSchedule", scheduleName="for-a-1")[:2] == other.cmq("DeleteSchedule", scheduleName="no")[:2]
    refused(key.cmq("DeleteSchedule", scheduleName="for-a-1"), "send")
    half = operator.new_key("inspect:a-1", "send:b-1")
    refused(half.cmq("DeleteSchedule", scheduleName="for-a-1"), "send:a-1")
    operator.new_key("send:a-1").must("DeleteSchedule", scheduleName="for-a-1")
    operator.new_key("manage:b-1").must("DeleteSchedule", scheduleName="for-b-1")


def test_temporary_keys_make_nothing_that_lasts(operator):
    create(operator, "t-1 t-2", "t-t")
    parent = operator.new_key(role="admin")
    temporary, console = parent.new_key(ttlSeconds=600), parent.new_key(ttlSeconds=600, console="true")
    subscription = {"topicName": "t-t", "subscriptionName": "s"}
    for action, given in (
            ("Subscribe", {"protocol": "queue", "endpoint": "t-1", **subscription}),
            ("SetSubscriptionAttributes", {"endpoint": "t-2", **subscription}),
            ("Subscribe", {"protocol": "pull", "topicName": "t-t", "subscriptionName": "kept"}),
            ("SetQueueAttributes", {"queueName": "t-1", "deadLetterQueueName": "t-2", "maxReceiveCount": 2}),
            ("CreateSchedule", {"scheduleName": "t", "queueName": "t-1", "msgBody": "m", "intervalSeconds": 3600}),
            ("MoveMessages", {"queueName": "t-1", "targetQueueName": "t-2"}),
            ("SetKey", {"keyId": operator.new_key("send:t-1").id, "enabled": "false"}),
            ("DeleteKey", {"keyId": operator.new_key("send:t-1").id})):
        refused(temporary.cmq(action, **given), "makes no links or schedules")
        console.must(action, **given)
    temporary.must("Subscribe", protocol="pull", lifetimeSeconds=300, topicName="t-t", subscriptionName="brief")
    temporary.must("CreateQueue", queueName="t-3")
    operator.must("SetKey", keyId=parent.id, allow__0="send:t-1")
    temporary.must("SendMessage", queueName="t-1", msgBody="m")
    refused(temporary.cmq("SendMessage", queueName="t-2", msgBody="m"), "send:t-2")
    assert names(temporary.must("ListQueue")["queueList"], "queueName") == ["t-1"]


def test_temporary_keys_obtain_no_access(operator):
    other = operator.new_key("send:a")
    for console in "false", "true":
        key = operator.new_key(ttlSeconds=600, console=console)
        for action, given in (
                ("CreateJoinToken", {}), ("CreateKey", {"role": "admin"}), ("CreateKey", {"ttlSeconds": 3600}),
                ("ImportKey", {"keyId": "AKIDkept", "keySecret": "known", "role": "admin"}),
                ("RotateKey", {"keyId": other.id}), ("SetKey", {"keyId": other.id, "role": "operator"}),
                ("SetKey", {"keyId": other.id, "enabled": "true"}),
                ("SetKey", {"keyId": key.id, "expireTime": int(time.time()) + 3600})):
            for call in key.cmq, key.cmq_over_tcp:
                assert call(action, **given).error == FORBIDDEN, (console, action, given)
        key.must("DescribeCluster")


def test_keys_revoke_their_temporary_keys(operator):
    parent, other = operator.new_key("send:a", "send:b"), operator.new_key("send:*")
    first, second = (parent.new_key(ttlSeconds=600) for _ in range(2))
    operator.must("SetKey", keyId=parent.id, allow__0="send:a")
    for caller, key in (other, first), (second, first), (parent, other), (first, parent):
        refused(caller.cmq("DeleteKey", keyId=key.id), "role admin")
        refused(caller.cmq("SetKey", keyId=key.id, enabled="false"), "role admin")
    parent.must("SetKey", keyId=first.id, enabled="false")
    refused(parent.cmq("SetKey", keyId=first.id, enabled="true"), "role admin")
    second.must("ListQueue")
    parent.must("DeleteKey", keyId=second.id)
    assert first.cmq("ListQueue").error and second.cmq("ListQueue").error


def test_keys_are_rotated_at_their_quota(operator):
    old = operator.new_team("full", maxKeys=1)
    too_many = old.cmq("CreateKey", role="admin").error
    new = old.must("RotateKey", keyId=old.id)["key"]["keyId"]
    assert too_many and old.cmq("RotateKey", keyId=new).error == too_many
    operator.must("DeleteKey", keyId=old.id)
    operator.must("RotateKey", keyId=new)


def test_the_audit_log_leaves_nothing_out(operator):
    parent = operator.new_key(role="admin")
    grants = [f"receive:{at:0256}" for at in range(100)]
    parent.new_key(*grants)
    console = parent.new_key(ttlSeconds=600, console="true")
    hook = {"topicName": "audited", "subscriptionName": "s"}
    console.must("CreateTopic", topicName="audited", filterType=2)
    console.must("Subscribe", protocol="http", endpoint=f"http://{operator.host}/", bindingKey__0="a", **hook)
    console.must("SetSubscriptionAttributes", notifyStrategy="BACKOFF_RETRY", notifyContentFormat="SIMPLIFIED", **hook)
    records = str(operator.must("ListAudit", keyId=parent.id))
    for text in ",".join(grants), "filterType=2", "notifyStrategy=BACKOFF_RETRY notifyContentFormat=SIMPLIFIED":
        assert text in records, (text, records)


def test_operators_are_protected(operator):
    admin, second = operator.new_key(role="admin"), operator.new_key(role="operator")
    endings = (("DeleteKey", {}), ("SetKey", {"enabled": "false"}), ("SetKey", {"role": "admin"}),
               ("SetKey", {"expireTime": int(time.time()) + 86_400}))
    for action, given in (*endings, ("RotateKey", {})):
        refused(admin.cmq(action, keyId=second.id, force="true", **given), "the caller's lacks")
    operator.must("SetKey", keyId=second.id, enabled="false")
    for action, given in endings:
        assert operator.cmq(action, keyId=operator.id, **given).error == 11123, given
    operator.must("SetKey", keyId=operator.id, force="true", **endings[-1][1])
    operator.must("SetKey", keyId=operator.id, expireTime=0)


def test_urls_are_shown_only_to_managers(operator, hooks):
    host, topic, arn = operator.host, {"topicName": "hooks"}, ARN.format("sns", "hooks")
    sent = operator.must("PublishMessage", msgBody="m", **topic)["msgId"]
    wait_until("the pushes in the trace",
               lambda: str(operator.must("QueryMessageTrace", msgId=sent)).count("T0KEN") >= 2)
    for verb in "inspect", "receive", "manage":
        key = operator.new_key(f"{verb}:hooks", "manage:other")
        for answer in (key.cmq("GetSubscriptionAttributes", subscriptionName="b", **topic),
                       key.cmq("ListSubscriptionByTopic", **topic), key.cmq("MatchSubscriptions", **topic),
                       key.cmq("ListSubscriptionByTopic", allTopics="true"), key.cmq("QueryMessageTrace", msgId=sent),
                       key.v3("cmq", "DescribeSubscriptionDetail", TopicName="hooks"),
                       key.sns("ListSubscriptions"), key.sns("ListSubscriptionsByTopic", TopicArn=arn),
                       key.sns("GetSubscriptionAttributes", SubscriptionArn=arn + ":a")):
            text = str(answer.content)
            assert ("T0KEN" in text, f"http://{host}/***" in text) == (verb == "manage", verb != "manage"), answer


def test_a_hidden_url_is_never_stored(operator, hooks):
    host = operator.host
    hidden, topic = f"http://{host}/***", {"topicName": "hooks"}
    web = {"subscriptionName": "a", **topic}
    operator.must("SetSubscriptionAttributes", endpoint=hidden, **web)
    operator.must("SetSubscriptionAttributes", protocol="http", endpoint=hidden, filterTag__0="new", **web)
    assert operator.new_key("receive:hooks").cmq("SetSubscriptionAttributes", endpoint=hidden, **web).error == FORBIDDEN
    for answer in (operator.cmq("SetSubscriptionAttributes", endpoint=f"https://{host}/***", filterTag__0="x", **web),
                   operator.cmq("SetSubscriptionAttributes", endpoint=f"http://{host}/in/***", **web),
                   operator.cmq("SetSubscriptionAttributes", protocol="function", endpoint=hidden, **web),
                   operator.cmq("Subscribe", subscriptionName="c", protocol="http", endpoint=hidden, **topic),
                   operator.v3("cmq", "CreateSubscribe", TopicName="hooks", SubscriptionName="c", Protocol="http",
                               Endpoint=hidden),
                   operator.sns("Subscribe", TopicArn=ARN.format("sns", "hooks"), Protocol="http", Endpoint=hidden)):
        assert answer.error and "give the whole URL" in str(answer), answer
    shown = operator.must("GetSubscriptionAttributes", **web)
    assert (shown["endpoint"], shown["filterTag"]) == (f"http://{host}/T0KEN", ["new"]), shown


def test_only_senders_are_asked_about_transactions(operator):
    create(operator, "tx")
    former, present = operator.new_key("send:tx"), operator.new_key("send:tx")
    former.keeps_connections = present.keeps_connections = True
    assert former.tcp(1022, 201, (1, "tx"), (2, "m"), (4, 1), (5, 600)).error is None
    assert present.tcp(1022, 201, (1, "tx"), (2, "m"), (4, 1), (5, 3000)).error is None
    operator.must("SetKey", keyId=former.id, allow__0="inspect:tx")
    operator.must("MoveClock", milliseconds=700_000)
    assert present.read_packet()[2] == [1042]
    assert former.tcp(1021, 200, (1, "tx"), (2, "m")).error == FORBIDDEN
    assert not former.questions


def test_consumers_of_every_protocol_are_listed(operator):
    key, queue = operator.new_key("receive:work"), {"queueName": "work"}
    operator.must("CreateQueue", visibilityTimeout=3600, **queue)
    operator.must("BatchSendMessage", **queue, **{f"msgBody__{at}": "m" for at in range(5)})
    label = {"consumerName": "web", "RequestClient": "SDK_Go"}
    first = key.must("ReceiveMessage", **queue, **label)
    key.must("DeleteMessage", receiptHandle=first["receiptHandle"], nextNumOfMsg=2, **queue, **label)
    assert key.tcp(1023, 202, (1, "work"), (2, 0)).error is None
    assert key.sqs("ReceiveMessage", QueueUrl="work").content["Messages"]
    listed = key.must("ListConsumers", **queue)["consumerList"]
    assert sorted((one["program"], one["consumerName"], one["heldMsgNum"]) for one in listed) == [
        ("SDK_Go", "web", 2), ("sdk/1.0", "", 1), ("test", "", 1)], listed
    assert all(one["keyId"] == key.id and one["address"] for one in listed), listed
    assert key.cmq("ReceiveMessage", consumerName="x" * 129, **queue).error == 10350

    for number in range(1100):
        key.cmq("ReceiveMessage", consumerName=number, pollingWaitSeconds=0, **queue)
    crowded = key.must("ListConsumers", **queue)
    assert 500 <= len(crowded["consumerList"]) <= 1000 and crowded["unattributedMsgNum"] == 0


def send_jobs(key, bodies, first=1, **ticket):
    return key.cmq("BatchSendMessage", firstJob=first, **ticket,
                   **{f"msgBody__{at}": body for at, body in enumerate(bodies)})


def test_tickets_belong_to_their_keys(operator, batch):
    own, other, manager = (operator.new_key(f"{verb}:batch") for verb in ("send", "send", "manage"))
    queue = {"queueName": "batch"}
    ticket = {"ticket": "friday", **queue}

    def listed(key):
        return [(one["ticket"], one["jobNum"]) for one in key.must("ListTickets", **queue)["ticketList"]]

    assert [send_jobs(own, bodies, **ticket).error for bodies in ("ab", "abc", "a", "axcd")] == [None] * 3 + [11162]
    assert send_jobs(own, "e", 5, **ticket).error == send_jobs(own, "a", ticket="Friday", **queue).error == 11162
    assert own.cmq("ChangeTicket", operation="endInput", afterJob=2, **ticket).error == 11162
    own.must("ChangeTicket", operation="endInput", afterJob=3, **ticket)
    own.must("SendMessage", msgBody="m", ticket="a" * 32, **queue)
    made = operator.must("RotateKey", keyId=own.id)
    operator.must("DeleteKey", keyId=own.id)
    own = Key(operator.host, made["key"]["keyId"], made["secretKey"])
    assert listed(own) == listed(manager) == [("friday", 3), ("a" * 32, 1)] and not listed(other)
    refused(send_jobs(other, "abcd", **ticket), "manage:batch")
    refused(other.cmq("ReadTicket", **ticket), "manage:batch")
    refused(other.cmq("ChangeTicket", operation="delete", **ticket), "manage:batch")
    other.must("ReadTicket", ticket="a" * 32, **queue)
    assert manager.must("ChangeTicket", operation="cancel", **ticket)["movedMsgNum"] == 3
    page = own.must("ReadTicket", job__0=2, job__1=9, **ticket)
    assert page["inputEnded"] and [(one["line"], one["inputBase64"]) for one in page["resultList"]] == [(2, "Yg==")]


def test_a_running_job_is_shown_and_cancelled_by_rights(operator):
    queue = {"queueName": "stuck"}
    operator.must("CreateQueue", results="true", visibilityTimeout=3600, **queue)
    own, other, peeker = (operator.new_key(right) for right in ("send:stuck", "send:stuck", "peek:stuck"))
    assert "msgId" not in own.must("PeekLongestRunning", **queue)
    assert send_jobs(own, "ab", ticket="night", **queue).error is None
    first, second = (operator.must("ReceiveMessage", **queue) for _ in range(2))
    shown = [key.must("PeekLongestRunning", **queue) for key in (own, other, peeker)]
    assert [one.get("inputBase64") for one in shown] == ["YQ==", None, "YQ=="]
    assert all(one["msgId"] == first["msgId"] and one["inFlightSeconds"] >= 0 for one in shown)
    assert shown[1]["holder"]["keyId"] == operator.id

    cancel = {"msgId": first["msgId"], **queue}
    assert own.cmq("CancelMessage", running="true", **cancel).error == FORBIDDEN
    assert operator.cmq("CancelMessage", **cancel).error == 11070
    operator.must("CancelMessage", running="true", **cancel)
    assert own.must("PeekLongestRunning", **queue)["msgId"] == second["msgId"]
    operator.must("DeleteMessage", receiptHandle=second["receiptHandle"], **queue)
    receipts = {f"{name}__{at}": one[name] for at, one in enumerate((first, second))
                for name in ("msgId", "receiptHandle")}
    assert operator.must("CheckCancelled", **receipts, **queue)["cancelledHandleList"] == [first["receiptHandle"]]
    page = own.must("ReadTicket", ticket="night", **queue)
    assert [one["outcome"] for one in page["resultList"]] == ["cancelled", "succeeded"]


def test_a_parent_key_reaches_the_tickets_of_its_temporary_keys(operator, batch):
    parent, ticket = operator.new_key("send:batch"), {"ticket": "ci", "queueName": "batch"}
    child, sibling = (parent.new_key(ttlSeconds=3600) for _ in range(2))
    assert send_jobs(child, "a", **ticket).error is None
    refused(sibling.cmq("ChangeTicket", operation="rerun", **ticket), "manage:batch")
    refused(send_jobs(sibling, "a", haltAfter=1, **ticket), "manage:batch")
    assert send_jobs(parent, "ab", **ticket).error is None
    assert send_jobs(parent, "a", ticket="own", queueName="batch").error is None
    refused(child.cmq("ReadTicket", ticket="own", queueName="batch"), "manage:batch")
    operator.must("DeleteKey", keyId=child.id)
    made = operator.must("RotateKey", keyId=parent.id)
    page = Key(operator.host, made["key"]["keyId"], made["secretKey"]).must("ReadTicket", **ticket)
    assert page["jobNum"] == 2 and "haltAfter" not in page, page


def test_a_retry_removes_a_dead_letter_only_with_the_right_to_receive_it(operator):
    create(operator, "unfit")
    queue = {"queueName": "fitting"}
    operator.must("CreateQueue", results="true", deadLetterQueueName="unfit", maxReceiveCount=1, **queue)
    for name, grants, reasons in ("weak", [], ["forbidden"]), ("strong", ["receive:unfit"], []):
        key, ticket = operator.new_key("send:fitting", *grants), {"ticket": name, **queue}
        send_jobs(key, "a", haltAfter=1, **ticket)
        lease = {"receiptHandle": operator.must("ReceiveMessage", workerId=7, **queue)["receiptHandle"], **queue}
        released = operator.must("ChangeMessageVisibility", visibilityTimeout=0, **lease)
        assert (released["outcome"], released["deadLetterQueueName"]) == ("deadLettered", "unfit"), released
        late = operator.cmq("DeleteMessage", **lease).content
        assert (late["outcome"], late["leaseEndedBy"]) == ("deadLettered", "release"), late
        assert key.must("ReadTicket", **ticket)["halted"]
        retried = key.must("ChangeTicket", operation="retry", **ticket)
        if retried.get("nextSequence") == 0:  # That step has only completed the halt.
            retried = key.must("ChangeTicket", operation="retry", **ticket)
        assert names(retried.get("remainingDeadLetterList", []), "reason") == reasons, retried
        assert retried["movedMsgNum"] == ready_in(operator, "unfit") == 1
        key.must("ChangeTicket", operation="delete", **ticket)


def test_results_are_bounded_by_the_quota(operator):
    key, queue = operator.new_team("small", maxBytes=10_000), {"queueName": "jobs"}
    key.must("CreateQueue", results="true", **queue)
    send_jobs(key, "abcd", ticket="one", **queue)
    send_jobs(key, "xyz", ticket="two", **queue)

    def receive(expected, count=16):
        jobs = key.must("BatchReceiveMessage", numOfMsg=count, **queue)["msgInfoList"]
        assert "".join(job["msgBody"] for job in jobs) == expected, jobs
        return jobs

    def finish(job, size):
        key.must("DeleteMessage", receiptHandle=job["receiptHandle"], exitStatus=0, output="o" * size, **queue)

    finish(receive("a", 1)[0], 12_000)
    second = receive("bx")[0]
    assert key.cmq("ReceiveMessage", pollingWaitSeconds=0, **queue).error == 10200
    assert send_jobs(key, "abcd", ticket="one", **queue).error is None
    assert "quota" in send_jobs(key, "abcde", ticket="one", **queue).text
    finish(second, 9_000)
    finish(receive("c")[0], 3)
    page = key.must("ReadTicket", ticket="one", **queue)
    assert [(len(one["outputBase64"]), one["outputCut"]) for one in page["resultList"]] == [
        (16_000, False), (12_000, False), (0, True)] and page["storedBytes"] == 21_004, page
    key.must("ChangeTicket", ticket="one", operation="delete", **queue)
    receive("yz")


def test_operators_name_a_namespace(operator):
    operator.must("CreateNamespace", namespaceName="shop", messagesPerSecond=1)
    there = {"queueName": "till", "namespace": "shop"}
    operator.must("namespace:CreateQueue", **there)
    for _ in range(20):
        operator.must("namespace:SendMessage", msgBody="m", **there)
    assert operator.cmq_over_tcp("namespace:ReceiveMessage", **there).content["msgBody"] == "m"
    assert operator.cmq("GetQueueAttributes", **there).error == 10100
    assert operator.cmq("namespace:ListQueue", namespace="").error is not None
    assert operator.cmq("namespace:ListQueue").error == 10430

    former = operator.new_key("inspect:*")
    former.keeps_connections = True
    operator.must("SetKey", keyId=former.id, role="operator")
    assert former.cmq_over_tcp("DescribeNode").content["nodeList"]
    operator.must("SetKey", keyId=former.id, role="admin")
    assert "nodeList" not in former.cmq_over_tcp("DescribeNode").content
    assert former.cmq_over_tcp("namespace:ReceiveMessage", **there).error == 10461
