"""Creating, finding, listing, purging, tagging and deleting queues."""

from client import ACCOUNT, advance, bodies, fresh_name
from drivers import endpoint
from errors import refused


def _urls(aws, **parameters):
    return aws.sqs("ListQueues", **parameters).get("QueueUrls", [])


def _tags(queue):
    return queue.call("ListQueueTags").get("Tags", {})


def a_queue_url_consists_of_endpoint_account_and_name(aws):
    name = fresh_name()
    assert aws.queue(name).url == aws.existing_queue(name).url == f"{endpoint('sqs')}/{ACCOUNT}/{name}"


def a_name_has_up_to_80_characters_and_begins_with_any_allowed_one(aws):
    for name in (fresh_name().ljust(80, "x"), *(first + fresh_name() for first in "7-_Z")):
        assert aws.queue(name).name == name
    for name in (fresh_name().ljust(81, "x"), "a b", "a.b", "a/b", "a:b", "café"):
        with refused("InvalidParameterValue"):
            aws.queue(name)


def creating_a_queue_again_returns_its_url_and_keeps_its_messages(aws):
    queue = aws.queue(VisibilityTimeout=60)
    queue.send("kept")
    assert aws.queue(queue.name, VisibilityTimeout=60).url == queue.url
    assert aws.queue(queue.name, VisibilityTimeout=60, DelaySeconds=0).url == queue.url
    assert aws.queue(queue.name).url == queue.url
    assert queue.attributes()["VisibilityTimeout"] == "60"
    assert bodies(queue.receive()) == ["kept"]


def creating_a_queue_again_with_other_than_its_current_attributes_is_refused(aws):
    queue = aws.queue(VisibilityTimeout=60)
    queue.set(VisibilityTimeout=61)
    with refused("QueueNameExists"):
        aws.queue(queue.name, VisibilityTimeout=60)
    assert aws.queue(queue.name, VisibilityTimeout=61).url == queue.url


def every_action_on_a_deleted_queue_says_that_it_does_not_exist(aws):
    queue = aws.queue()
    handle = {"ReceiptHandle": queue.in_flight()["ReceiptHandle"]}
    queue.call("DeleteQueue")
    assert _urls(aws, QueueNamePrefix=queue.name) == []
    with refused("QueueDoesNotExist"):
        aws.existing_queue(queue.name)
    for action, parameters in {
        "ChangeMessageVisibility": {**handle, "VisibilityTimeout": 1},
        "ChangeMessageVisibilityBatch": {"Entries": [{"Id": "a", **handle, "VisibilityTimeout": 1}]},
        "DeleteMessage": handle,
        "DeleteMessageBatch": {"Entries": [{"Id": "a", **handle}]},
        "DeleteQueue": {},
        "GetQueueAttributes": {"AttributeNames": ["All"]},
        "ListDeadLetterSourceQueues": {},
        "ListQueueTags": {},
        "PurgeQueue": {},
        "ReceiveMessage": {},
        "SendMessage": {"MessageBody": "a"},
        "SendMessageBatch": {"Entries": [{"Id": "a", "MessageBody": "a"}]},
        "SetQueueAttributes": {"Attributes": {"DelaySeconds": "1"}},
        "TagQueue": {"Tags": {"a": "b"}},
        "UntagQueue": {"TagKeys": ["a"]},
    }.items():
        with refused("QueueDoesNotExist"):
            queue.call(action, **parameters)


def a_queue_with_the_name_of_a_deleted_one_inherits_nothing(aws):
    old = aws.queue(VisibilityTimeout=60)
    old.send()
    old.call("TagQueue", Tags={"a": "b"})
    old.call("DeleteQueue")
    new = aws.queue(old.name)
    assert (new.counts(), new.attributes()["VisibilityTimeout"], _tags(new)) == ((0, 0, 0), "30", {})


def queues_are_listed_by_a_prefix_that_is_case_sensitive(aws):
    prefix = fresh_name()
    urls = [aws.queue(prefix + end).url for end in ("-a", "-b")]
    other = aws.queue(f"x{prefix}")
    assert sorted(_urls(aws, QueueNamePrefix=prefix)) == urls
    assert _urls(aws, QueueNamePrefix=prefix.upper()) == []
    assert {*urls, other.url} <= set(aws.listed("sqs", "ListQueues", "QueueUrls", MaxResults=1000))


def a_list_of_queues_comes_in_pages_if_asked(aws):
    prefix = fresh_name()
    urls = [aws.queue(f"{prefix}-{n}").url for n in range(5)]
    pages = aws.pages("sqs", "ListQueues", "QueueUrls", QueueNamePrefix=prefix, MaxResults=2)
    assert [len(page) for page in pages] == [2, 2, 1]
    assert sorted(sum(pages, [])) == urls
    assert len(aws.pages("sqs", "ListQueues", "QueueUrls", QueueNamePrefix=prefix)) == 1


def a_page_has_1_to_1000_queues(aws):
    aws.queue()
    assert len(_urls(aws, MaxResults=1)) == 1
    assert _urls(aws, MaxResults=1000)
    for size in (0, 1001):
        with refused("InvalidParameterValue"):
            _urls(aws, MaxResults=size)


def a_purge_removes_ready_in_flight_and_delayed_messages_but_no_later_ones(aws):
    queue = aws.queue()
    queue.in_flight()
    queue.send()
    queue.send(DelaySeconds=60)
    queue.call("PurgeQueue")
    assert queue.counts() == (0, 0, 0)
    queue.send("later")
    advance(61)
    assert bodies(queue.receive()) == ["later"]


def tags_are_added_replaced_and_removed(aws):
    queue = aws.queue()
    assert _tags(queue) == {}
    queue.call("TagQueue", Tags={"team": "red", "stage": "test"})
    queue.call("TagQueue", Tags={"team": "blue", "Team": "grün"})
    assert _tags(queue) == {"team": "blue", "Team": "grün", "stage": "test"}
    queue.call("UntagQueue", TagKeys=["team", "absent"])
    assert _tags(queue) == {"Team": "grün", "stage": "test"}


def tags_can_be_given_at_creation_and_outlast_a_change_of_attributes(aws):
    name, tags = fresh_name(), {"cost:centre": "a b/c=d", "empty": "", "k" * 128: "v" * 256}
    aws.sqs("CreateQueue", QueueName=name, tags=tags)
    queue = aws.existing_queue(name)
    queue.set(DelaySeconds=1)
    assert _tags(queue) == tags
