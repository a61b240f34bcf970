"""A worker runs a job alone only if another crash would end that job."""

import pytest

from api_clients import Key


@pytest.mark.parametrize("dead_letters, expected", [
    ([], [False, False, False, True]),
    (["--dead-letter=dead", "--max-receives=4"], [False, True, True, True])])
def test_a_timeout_is_not_reported_while_redeliveries_remain(cmq, broker, dead_letters, expected):
    cmq("queue", "create", "dead")
    cmq("queue", "create", "jobs", "--results=on", "--visibility-timeout=1m", *dead_letters)
    api = Key(broker.address(), *broker.key)
    api.must("SendMessage", queueName="jobs", msgBody="x", ticket="a" * 32, maxAttempts=1, maxRedeliveries=3)
    reported = []
    for _ in expected:
        message = api.must("ReceiveMessage", queueName="jobs", pollingWaitSeconds=10)
        reported.append(message.get("followsTimeout", False))
        cmq("clock", "advance", "2m")
    assert reported == expected
