"""Redrive policies, and tasks that move dead letters back. Debian's clients are older than those tasks."""

import json

from client import ARRIVAL_SECONDS, advance, arn_of, binary, bodies, cmq, fresh_name, only, string
from errors import refused


def _policy(target, receives=1):
    return {"deadLetterTargetArn": target.arn, "maxReceiveCount": receives}


def _pair(create, receives=1):
    """Returns a queue and its dead-letter queue."""
    dead = create()
    return create(RedrivePolicy=_policy(dead, receives)), dead


def _fail(source, body="poison", **parameters):
    """Lets one receive of a new message time out. Returns the message."""
    message = source.in_flight(body, **parameters)
    advance(31)
    assert source.receive() == []
    return message


def _sources(aws, dead):
    return sorted(aws.listed("sqs", "ListDeadLetterSourceQueues", "queueUrls", QueueUrl=dead.url))


def _start(aws, dead, **parameters):
    return aws.sqs("StartMessageMoveTask", SourceArn=dead.arn, **parameters)["TaskHandle"]


def _tasks(aws, dead, **parameters):
    return aws.sqs("ListMessageMoveTasks", SourceArn=dead.arn, **parameters).get("Results", [])


def _ended_task(aws, dead):
    """Returns the latest task as soon as it has ended."""
    for _ in range(1000):
        [task] = _tasks(aws, dead)
        if task["Status"] not in ("RUNNING", "CANCELLING"):
            return task
        advance(1)
    raise AssertionError("the task does not end")


def a_redrive_policy_takes_the_count_as_number_or_string_and_returns_a_number(aws):
    dead = aws.queue()
    for receives in (3, "3"):
        source = aws.queue(RedrivePolicy=_policy(dead, receives))
        assert json.loads(source.attributes()["RedrivePolicy"]) == _policy(dead, 3)
        assert aws.queue(source.name, RedrivePolicy=_policy(dead, receives)).url == source.url


def the_maximum_receive_count_is_1_to_1000(aws):
    source, dead = _pair(aws.queue, 1)
    source.set(RedrivePolicy=_policy(dead, 1000))
    for receives in (0, 1001, "many"):
        with refused("InvalidParameterValue"):
            source.set(RedrivePolicy=_policy(dead, receives))


def a_redrive_policy_must_be_json_and_name_an_existing_queue(aws):
    for policy in ("{", {"maxReceiveCount": 1}, {"deadLetterTargetArn": "no arn", "maxReceiveCount": 1},
                   {"deadLetterTargetArn": arn_of("sqs", fresh_name()), "maxReceiveCount": 1}):
        with refused("InvalidParameterValue"):
            aws.queue(RedrivePolicy=policy)


def a_dead_letter_queue_has_the_type_of_its_source(aws):
    standard, fifo = aws.queue(), aws.fifo_queue()
    for source, dead in ((standard, fifo), (fifo, standard)):
        with refused("InvalidParameterValue"):
            source.set(RedrivePolicy=_policy(dead))


def a_message_is_delivered_exactly_the_maximum_number_of_times(aws):
    source, dead = _pair(aws.queue, 3)
    source.send("poison")
    for _ in range(3):
        source.receive_one()
        assert dead.receive() == []
        advance(31)
    assert source.receive() == []
    assert bodies(dead.drain(1)) == ["poison"]


def released_messages_become_dead_letters_too(aws):
    source, dead = _pair(aws.queue, 2)
    source.hide(source.in_flight("poison"), 0)
    source.receive_one(VisibilityTimeout=0)
    assert source.receive() == []
    assert bodies(dead.drain(1)) == ["poison"]


def the_last_receive_can_still_be_extended_and_deleted(aws):
    source, dead = _pair(aws.queue)
    message = source.in_flight()
    source.hide(message, 500)
    advance(100)
    source.delete(message)
    advance(500)
    assert source.receive() == dead.receive() == []


def a_message_becomes_a_dead_letter_at_the_next_receive_and_not_before(aws):
    for create in (aws.queue, aws.fifo_queue):
        source, dead = _pair(create)
        source.in_flight("poison", MessageGroupId="a")
        advance(100)
        assert (source.counts(), dead.counts()) == ((1, 0, 0), (0, 0, 0))
        source.send("next", MessageGroupId="a")
        assert bodies(source.receive()) == ["next"]
        assert bodies(dead.arrived(1).drain()) == ["poison"]


def a_late_delete_of_the_last_receive_leaves_no_dead_letter(aws):
    for create in (aws.queue, aws.fifo_queue):
        source, dead = _pair(create)
        message = source.in_flight(MessageGroupId="a")
        advance(100)
        source.delete(message)
        assert source.receive() == dead.receive() == []


def a_redrive_policy_follows_the_api_that_made_it(aws):
    (source, dead), other = _pair(aws.queue), aws.queue()
    assert json.loads(cmq("queue", "show", source.name, "-o", "json"))["sqs_redrive"] is True
    cmq("queue", "set", source.name, "--dead-letter", other.name)
    assert json.loads(cmq("queue", "show", source.name, "-o", "json"))["sqs_redrive"] is False
    source.hide(source.in_flight(), 0)
    assert other.arrived(1).counts() == (1, 0, 0)
    cmq("queue", "set", source.name, "--dead-letter", dead.name, "--sqs-redrive", "on")
    source.hide(source.in_flight(), 0)
    assert dead.counts() == (0, 0, 0)
    cmq("queue", "set", source.name, "--sqs-redrive", "off")
    assert len(dead.drain(1)) == 1


def a_dead_letter_keeps_its_id_and_attributes_and_names_its_source(aws):
    source, dead = _pair(aws.queue)
    attributes = {"a": string("b"), "c": binary(b"\0")}
    failed = _fail(source, MessageAttributes=attributes)
    [letter] = dead.drain(1)
    assert letter["MessageAttributes"] == attributes
    assert letter["Attributes"]["DeadLetterQueueSourceArn"] == source.arn
    assert letter["MessageId"] == failed["MessageId"]


def the_receive_count_goes_on_in_the_dead_letter_queue(aws):
    source, dead = _pair(aws.queue)
    _fail(source)
    assert dead.receive_one(WaitTimeSeconds=ARRIVAL_SECONDS)["Attributes"]["ApproximateReceiveCount"] == "2"


def the_first_receive_and_the_receive_count_outlast_two_dead_letter_queues(aws):
    second, last = _pair(aws.queue)
    source = aws.queue(RedrivePolicy=_policy(second))
    first_receive = int(_fail(source)["Attributes"]["ApproximateFirstReceiveTimestamp"])
    for queue, count in ((second, "2"), (last, "3")):
        attributes = queue.receive_one(WaitTimeSeconds=ARRIVAL_SECONDS)["Attributes"]
        assert attributes["ApproximateReceiveCount"] == count
        first_receive -= 31_000  # Advancing the clock moves every past time back.
        assert abs(int(attributes["ApproximateFirstReceiveTimestamp"]) - first_receive) < 1000
        advance(31)
        assert second.receive() == []


def a_dead_letter_no_longer_blocks_its_group(aws):
    source, dead = _pair(aws.fifo_queue)
    source.send_all(["poison", "next"], MessageGroupId="a")
    source.receive_one()
    advance(31)
    assert bodies(source.drain(1)) == ["next"]
    [letter] = dead.drain(1)
    assert (letter["Body"], letter["Attributes"]["MessageGroupId"]) == ("poison", "a")


def an_empty_redrive_policy_removes_it(aws):
    source, dead = _pair(aws.queue)
    source.set(RedrivePolicy="")
    assert "RedrivePolicy" not in source.attributes()
    assert _sources(aws, dead) == []
    source.hide(source.in_flight("stays"), 0)
    assert bodies(source.receive()) == ["stays"]


def the_sources_of_a_dead_letter_queue_are_listed_in_pages(aws):
    dead = aws.queue()
    deleted, *sources = (aws.queue(RedrivePolicy=_policy(dead)) for _ in range(4))
    deleted.call("DeleteQueue")
    pages = aws.pages("sqs", "ListDeadLetterSourceQueues", "queueUrls", QueueUrl=dead.url, MaxResults=2)
    assert [len(page) for page in pages] == [2, 1]
    assert sorted(sum(pages, [])) == _sources(aws, dead) == sorted(source.url for source in sources)


def a_subscription_is_not_listed_as_a_source_and_does_not_keep_its_dead_letter_queue(aws):
    dead, topic = aws.queue(), aws.topic()
    cmq("subscribe", topic.name, "jobs", "--dead-letter", dead.name, "--max-receives", "1")
    assert _sources(aws, dead) == []
    dead.call("DeleteQueue")
    assert json.loads(cmq("subscription", "show", topic.name, "jobs", "-o", "json"))["dead_letter"] is None


def a_queue_can_deny_or_allow_all_sources(aws):
    source, dead = aws.queue(), aws.queue(RedriveAllowPolicy={"redrivePermission": "denyAll"})
    with refused("InvalidParameterValue"):
        source.set(RedrivePolicy=_policy(dead))
    dead.set(RedriveAllowPolicy={"redrivePermission": "allowAll"})
    source.set(RedrivePolicy=_policy(dead))


def a_queue_can_allow_sources_by_name(aws):
    allowed = aws.queue()
    policy = {"redrivePermission": "byQueue", "sourceQueueArns": [allowed.arn]}
    dead = aws.queue(RedriveAllowPolicy=policy)
    assert json.loads(dead.attributes()["RedriveAllowPolicy"]) == policy
    allowed.set(RedrivePolicy=_policy(dead))
    with refused("InvalidParameterValue"):
        aws.queue(RedrivePolicy=_policy(dead))


def a_redrive_allow_policy_names_up_to_ten_sources_and_only_by_queue(aws):
    queue, arns = aws.queue(), [arn_of("sqs", fresh_name()) for _ in range(11)]
    queue.set(RedriveAllowPolicy={"redrivePermission": "byQueue", "sourceQueueArns": arns[:10]})
    for policy in ("{", {"redrivePermission": "some"}, {"redrivePermission": "byQueue", "sourceQueueArns": arns},
                   {"redrivePermission": "allowAll", "sourceQueueArns": arns[:1]}):
        with refused("InvalidParameterValue", "InvalidAttributeValue"):
            queue.set(RedriveAllowPolicy=policy)


@only("node")
def a_task_returns_each_dead_letter_to_its_own_source_as_a_new_message(aws):
    first, dead = _pair(aws.queue)
    sources = (first, aws.queue(RedrivePolicy=_policy(dead)))
    for source in sources:
        _fail(source, source.name, MessageAttributes={"a": string("b")})
    _start(aws, dead.arrived(2))
    assert "DestinationArn" not in _ended_task(aws, dead)
    assert dead.counts() == (0, 0, 0)
    for source in sources:
        [message] = source.arrived(1).receive()
        assert (message["Body"], message["MessageAttributes"]) == (source.name, {"a": string("b")})
        assert message["Attributes"]["ApproximateReceiveCount"] == "1"


@only("node")
def a_task_is_read_back_with_its_arns(aws):
    source, dead = _pair(aws.queue)
    source.arn, dead.arn = (f"arn:aws:sqs:eu-north-1:123456789012:{queue.name}" for queue in (source, dead))
    _start(aws, dead, DestinationArn=source.arn)
    assert _ended_task(aws, dead).items() >= {"SourceArn": dead.arn, "DestinationArn": source.arn}.items()


@only("node")
def a_task_moves_messages_to_a_destination_and_reports_how_many(aws):
    (_, dead), destination = _pair(aws.queue), aws.queue()
    dead.send_all([str(n) for n in range(25)])
    _start(aws, dead, DestinationArn=destination.arn, MaxNumberOfMessagesPerSecond=500)
    task = _ended_task(aws, dead)
    assert abs(task.pop("StartedTimestamp") / 1000 - int(destination.attributes()["CreatedTimestamp"])) < 3600
    assert task == {"Status": "COMPLETED", "SourceArn": dead.arn, "DestinationArn": destination.arn,
                    "MaxNumberOfMessagesPerSecond": 500, "ApproximateNumberOfMessagesMoved": 25,
                    "ApproximateNumberOfMessagesToMove": 25}
    assert (dead.counts(), destination.arrived(25).counts()) == ((0, 0, 0), (25, 0, 0))


@only("node")
def a_task_keeps_the_order_of_a_group(aws):
    source, dead = _pair(aws.fifo_queue)
    for body in "abc":
        _fail(source, body, MessageGroupId="g")
    _start(aws, dead.arrived(3))
    assert _ended_task(aws, dead)["Status"] == "COMPLETED"
    assert bodies(source.arrived(3).drain()) == list("abc")


@only("node")
def a_task_fails_if_a_group_waits_for_a_message_in_flight(aws):
    source, dead = _pair(aws.fifo_queue)
    dead.in_flight("first", MessageGroupId="g")
    dead.send("second", MessageGroupId="g")
    _start(aws, dead, DestinationArn=source.arn)
    task = _ended_task(aws, dead)
    assert (task["Status"], task["ApproximateNumberOfMessagesMoved"]) == ("FAILED", 0)
    assert source.receive() == []


@only("node")
def a_task_moves_an_oversized_message_only_to_its_source(aws):
    (source, dead), small = _pair(aws.queue), aws.queue(MaximumMessageSize=1024)
    _fail(source, "x" * 2000)
    source.set(MaximumMessageSize=1024)
    _start(aws, dead.arrived(1), DestinationArn=small.arn)
    assert "--allow-oversize" in _ended_task(aws, dead)["FailureReason"]
    _start(aws, dead)
    assert _ended_task(aws, dead)["Status"] == "COMPLETED"
    assert bodies(source.drain(1)) == ["x" * 2000]


@only("node")
def a_running_task_excludes_another_and_is_cancelled_without_loss(aws):
    source, dead = _pair(aws.queue)
    dead.send_all([str(n) for n in range(100)])
    handle = _start(aws, dead, DestinationArn=source.arn, MaxNumberOfMessagesPerSecond=1)
    [task] = _tasks(aws, dead)
    assert (task["Status"], task["TaskHandle"]) == ("RUNNING", handle)
    with refused("InvalidParameterValue", "UnsupportedOperation"):
        _start(aws, dead, DestinationArn=source.arn)
    assert aws.sqs("CancelMessageMoveTask", TaskHandle=handle).get("ApproximateNumberOfMessagesMoved", 0) < 100
    assert _ended_task(aws, dead)["Status"] == "CANCELLED"
    source.arrived(100 - sum(dead.counts()))
    assert sorted(map(int, bodies(source.drain() + dead.drain()))) == list(range(100))


@only("node")
def tasks_are_listed_latest_first_and_one_by_default(aws):
    source, dead = _pair(aws.queue)
    assert _tasks(aws, dead) == []
    for rate in (100, 200):
        dead.send()
        _start(aws, dead, DestinationArn=source.arn, MaxNumberOfMessagesPerSecond=rate)
        assert _ended_task(aws, dead)["MaxNumberOfMessagesPerSecond"] == rate
    assert [task["MaxNumberOfMessagesPerSecond"] for task in _tasks(aws, dead, MaxResults=10)] == [200, 100]


@only("node")
def a_task_needs_a_dead_letter_queue_an_existing_destination_and_a_rate_up_to_500(aws):
    (source, dead), missing = _pair(aws.queue), arn_of("sqs", fresh_name())
    with refused("InvalidParameterValue"):
        _start(aws, source)
    with refused("InvalidParameterValue"):
        _start(aws, dead, MaxNumberOfMessagesPerSecond=501)
    with refused("ResourceNotFoundException"):
        _start(aws, dead, DestinationArn=missing)
    for action in ("StartMessageMoveTask", "ListMessageMoveTasks"):
        with refused("ResourceNotFoundException"):
            aws.sqs(action, SourceArn=missing)


@only("node")
def only_a_running_task_can_be_cancelled(aws):
    source, dead = _pair(aws.queue)
    _fail(source)
    ended = _start(aws, dead.arrived(1))
    _ended_task(aws, dead)
    for handle in (ended, "not a handle"):
        with refused("ResourceNotFoundException", "InvalidParameterValue", "UnsupportedOperation"):
            aws.sqs("CancelMessageMoveTask", TaskHandle=handle)
