"""A subscription with lifetimeSeconds lasts as long as somebody receives from it."""

from api_clients import operator_of
from waiting import attempts


def test_empty_receives_renew_a_subscription_on_an_idle_broker(cmq):
    """Takes the shortest lifetime in real time, since a step of the clock would end the idleness."""
    api = operator_of(cmq)
    api.must("CreateTopic", topicName="news")
    for name in "polled", "forgotten":
        api.must("Subscribe", topicName="news", subscriptionName=name, protocol="pull", lifetimeSeconds=60)

    def names():
        listed = api.must("ListSubscriptionByTopic", topicName="news")["subscriptionList"]
        return [one["subscriptionName"] for one in listed]

    for _ in attempts("the end of the forgotten subscription"):
        api.cmq("ReceiveMessage", queueName="news.polled", pollingWaitSeconds=2)
        if "forgotten" not in names():
            break
    assert names() == ["polled"]
