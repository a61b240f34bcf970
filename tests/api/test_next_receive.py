"""A delete with nextNumOfMsg also receives the next messages."""

import pytest

from api_clients import operator_of
from metrics import metric


@pytest.fixture
def api(cmq):
    """Each case has a broker of its own, because it counts requests or injects faults."""
    return operator_of(cmq)


@pytest.fixture
def first(api):
    """Fills the queue `jobs` with a to f, and returns the receipt handle of a."""
    api.must("CreateQueue", queueName="jobs", visibilityTimeout=3600, pollingWaitSeconds=30)
    fill(api, "jobs", "abcdef")
    return receive(api, "jobs")


def fill(api, queue, bodies, **given):
    for body in bodies:
        api.must("SendMessage", queueName=queue, msgBody=body, **given)


def receive(api, queue):
    return api.must("ReceiveMessage", queueName=queue)["receiptHandle"]


def counts(api):
    shown = api.must("GetQueueAttributes", queueName="jobs")
    return shown["activeMsgNum"], shown["inactiveMsgNum"]


def requests(api, action):
    return metric(api.host, f'cmq_requests_total{{.*action="{action}".*}}') or 0


def commits(api):
    return metric(api.host, "cmq_log_commits_total")


def delete(api, queue, handles, count):
    listed = {f"receiptHandle.{at}": handle for at, handle in enumerate(handles)}
    return api.cmq("BatchDeleteMessage", queueName=queue, nextNumOfMsg=count, **listed).content


def next_of(answer, key):
    return [message[key] for message in answer["next"]["msgInfoList"]]


def test_only_a_valid_count_receives_and_both_halves_are_counted(api, first):
    for count, module in (0, 10350), (17, 10350), ("two", 10360):
        answer = delete(api, "jobs", [first], count)
        assert answer["message"].startswith(f"({module})"), count
        assert "next" not in answer and counts(api) == (5, 1), count

    answer = api.must("DeleteMessage", queueName="jobs", receiptHandle=first, nextNumOfMsg=2)
    assert next_of(answer, "msgBody") == ["b", "c"] and counts(api) == (3, 2)

    # A bad handle is listed, and the receive takes place.
    answer = delete(api, "jobs", [first] + next_of(answer, "receiptHandle"), 1)
    assert answer["code"] == 6010 and [item["receiptHandle"] for item in answer["errorList"]] == [first]
    assert next_of(answer, "msgBody") == ["d"] and counts(api) == (2, 1)
    assert (requests(api, "BatchDeleteMessage"), requests(api, "BatchReceiveMessage")) == (4, 2)


def test_a_refused_delete_receives_nothing_and_a_refused_receive_leaves_the_delete(api, first):
    api.must("InjectFault", fault="refuse", actionName="DeleteMessage", count=1)
    answer = delete(api, "jobs", [first], 16)
    assert answer["code"] == 6000 and "next" not in answer and counts(api) == (5, 1)
    api.must("InjectFault", fault="refuse", actionName="ReceiveMessage", count=1)
    answer = delete(api, "jobs", [first], 16)
    assert answer["code"] == 0 and answer["next"]["code"] == 6000 and counts(api) == (5, 0)


def test_an_empty_queue_is_reported_with_the_delete_and_a_missing_one_refuses_it(api, first):
    answer = delete(api, "jobs", next_of(delete(api, "jobs", [first], 16), "receiptHandle"), 16)
    assert answer["code"] == 0 and answer["next"]["code"] == 7000 and counts(api) == (0, 0)
    answer = delete(api, "missing", [first], 1)
    assert answer["code"] == 4440 and "next" not in answer


def test_a_fifo_group_stays_blocked(api):
    api.must("CreateQueue", queueName="ordered", visibilityTimeout=3600, fifo="true")
    for bodies, group in ("ab", "one"), ("c", "two"), ("d", "three"):
        fill(api, "ordered", bodies, msgGroup=group)
    handles = {message["msgBody"]: message["receiptHandle"]
               for message in (api.must("ReceiveMessage", queueName="ordered") for _ in range(2))}
    assert next_of(delete(api, "ordered", [handles["c"]], 16), "msgBody") == ["d"]


def test_a_delete_frees_its_fifo_group_for_its_own_receive_and_both_share_a_commit(api):
    api.must("CreateQueue", queueName="chain", visibilityTimeout=3600, fifo="true")
    bodies = [str(number) for number in range(42)]
    fill(api, "chain", bodies, msgGroup="one")
    answer = delete(api, "chain", [receive(api, "chain")], 1)
    before, got = commits(api), []
    while answer["next"]["code"] == 0 and len(got) < 40:
        answer = delete(api, "chain", next_of(answer, "receiptHandle"), 1)
        got += next_of(answer, "msgBody") if answer["next"]["code"] == 0 else []
    assert got == bodies[2:]
    assert commits(api) - before < 60
