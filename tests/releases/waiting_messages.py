"""Leaves messages of every kind waiting for a full or missing queue, and collects them later.

The queue far-CASE is in another shard than the queue, topic or schedule CASE that feeds it.
"""

from objects import HOUR, count_ready, drain, fail_next, queue_names
from waiting import wait_until

TOPICS = ("published", "drained", "relinked", "unsubscribed", "mixed", "missing")
QUEUES = ("unlinked", "unlinked-later", "deleted", "moved")
FAR_QUEUES = [f"far-{case}" for case in (*TOPICS, *QUEUES, "scheduled")]
COUNT = 5  # of each case


def bodies(case):
    return [f"{case} {number}" for number in range(COUNT)]


def link(api, topic, queue, **given):
    api("SetSubscriptionAttributes", topicName=topic, subscriptionName="all", protocol="queue", endpoint=queue, **given)


def fill_queue_sources(api):
    for case in QUEUES:
        api("CreateQueue", queueName=case, deadLetterQueueName=f"far-{case}", maxReceiveCount=1)
        api("BatchSendMessage", queueName=case, msgBody=bodies(case))
    for case in ("unlinked", "unlinked-later", "deleted") * COUNT:
        fail_next(api, case)
    api("UnbindDeadLetter", queueName="unlinked")
    api("MoveMessages", queueName="moved", targetQueueName="far-moved", numOfMsg=COUNT)


def fill(api):
    api("CreateQueue", queueName="near")
    for queue in (*FAR_QUEUES, "near-full", "near-missing"):
        api("CreateQueue", queueName=queue, anyRange="true", maxMsgHeapNum=1)
        api("SendMessage", queueName=queue, msgBody="filler")
    for case in (*TOPICS, "local"):
        api("CreateTopic", topicName=case)
        api("Subscribe", topicName=case, subscriptionName="all", protocol="pull")
    for case in ("published", "relinked", "unsubscribed", "mixed"):
        link(api, case, f"far-{case}")
        api("BatchPublishMessage", topicName=case, msgBody=bodies(case))
    link(api, "relinked", "near")
    api("BatchPublishMessage", topicName="drained", msgBody=bodies("drained"))
    api("MoveMessages", queueName="drained.all", targetQueueName="far-drained", numOfMsg=COUNT)
    fill_queue_sources(api)
    api("CreateSchedule", scheduleName="scheduled", queueName="far-scheduled", msgBody="run", intervalSeconds=5 * HOUR)
    wait_until("the schedule begins", lambda: api("ListSchedule")["scheduleList"][0].get("nextTime"))
    for runs in range(COUNT):  # 25 hours, more than the retention of a subscription
        api("MoveClock", milliseconds=5000 * HOUR)
        wait_until("the schedule runs", lambda: api("ListSchedule")["scheduleList"][0]["sentMsgNum"] > runs)
    link(api, "missing", "far-missing")
    link(api, "local", "near-missing", snsRedriveQueueName="near-full")
    for case, queue in (("missing", "far-missing"), ("local", "near-missing")):
        api("BatchPublishMessage", topicName=case, msgBody=bodies(case))
        api("DeleteQueue", queueName=queue)


def check_new_rules(api):
    """Every outbox meets its obstacle in the new format. New messages follow their link, past the old ones."""
    api("MoveClock", milliseconds=60000)  # Subscriptions try their missing queues again.
    wait_until("the outboxes have stopped", lambda: all(one["failure"] for one in api("ListOutboxes")["outboxList"]))
    api("PublishMessage", topicName="mixed", msgBody="new")
    link(api, "mixed", "near")
    for case in ("mixed", "relinked"):
        api("PublishMessage", topicName=case, msgBody="new")
    wait_until("the new messages arrive", lambda: count_ready(api, "near") >= 3)
    api("ClearQueue", queueName="near")


def collect(api):
    """Deletes some sources and links, removes every obstacle, and returns all messages by queue."""
    def waiting():
        in_outboxes = sum(shard["outbox_messages"] for shard in api("DescribeCluster")["shards"])
        return in_outboxes + api("GetSubscriptionAttributes", topicName="local", subscriptionName="all")["msgCount"]

    wait_until("the shards report their outboxes", lambda: waiting() > COUNT)
    api("Unsubscribe", topicName="unsubscribed", subscriptionName="all")
    api("DeleteQueue", queueName="deleted")
    api("UnbindDeadLetter", queueName="unlinked-later")
    for queue in ("far-missing", "near-missing"):
        api("CreateQueue", queueName=queue)
    for queue in FAR_QUEUES:
        api("SetQueueAttributes", queueName=queue, maxMsgHeapNum=1000000)
    wait_until("nothing waits", lambda: waiting() == 0 and not api.signed("ListOutboxes").get("outboxList"))
    return {queue: drain(api, queue) for queue in (*queue_names(api), "drained.all")}
