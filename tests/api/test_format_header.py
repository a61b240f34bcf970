"""HTTP answers of the CMQ API state the format in force."""

import os
from urllib.request import urlopen

import pytest

from api_clients import Key
from broker import Broker, Cluster
from process import BINARY, Command
from waiting import TIMEOUT

PREVIOUS_BINARY = os.environ.get("CMQ_PREVIOUS_BINARY") or BINARY.with_name("cmq_previous")


def ask(key, action, **given):
    """Returns the number of the answer's error, and the format that it states."""
    form = key.form("POST", "/v2/index.php", action, **given)
    with urlopen(f"http://{key.host}/v2/index.php", form.encode(), timeout=TIMEOUT) as response:
        return key.cmq_answer(response.read()).error, response.headers["X-Cmq-Format"]


@pytest.mark.parametrize("binary", [BINARY, PREVIOUS_BINARY], ids=["newest", "previous"])
def test_answers_and_refusals_state_a_format_above_19(binary):
    with Command(binary) as cmq:
        broker = Broker(cmq).ready()
        key = Key(broker.address(), *broker.key)
        in_force = key.must("DescribeCluster")["format_version"]
        assert in_force > 19 or binary == PREVIOUS_BINARY
        stated = str(in_force) if in_force > 19 else None

        assert ask(key, "CreateQueue", queueName="q") == (None, stated)
        assert ask(key, "ReceiveMessage", queueName="q", pollingWaitSeconds=0) == (10200, stated)
        assert ask(key, "SendMessage", queueName="q", msgBody="a") == (None, stated)
        assert ask(key, "ReceiveMessage", queueName="q") == (None, stated)
        assert ask(key, "SendMessage", queueName="missing", msgBody="a") == (10100, stated)
        assert ask(key, "NoSuchAction") == (10430, stated)
        error, header = ask(Key(key.host, key.id, "wrong"), "ListQueue")
        assert error is not None and header == stated


def test_a_query_of_format_20_is_not_forwarded_to_a_leader_in_format_19():
    """The leader may run 0.6.0, which cannot read it."""
    queries = {"PeekLongestRunning": {}, "PeekRestore": {"oldest": "true"},
               "CheckCancelled": {"msgId.0": 1, "receiptHandle.0": 1}}
    with Command(PREVIOUS_BINARY) as cmq:
        cluster = Cluster(cmq)
        cmq("queue", "create", "q")
        follower = Key(cluster.where(role="voter")[0].address(), *cluster.nodes[0].key)
        assert ask(follower, "GetQueueAttributes", queueName="q") == (None, None)
        errors = {action: ask(follower, action, queueName="q", **given)[0] for action, given in queries.items()}
        assert errors == dict.fromkeys(queries, 11032)
