"""Transactions and tickets that outlast their senders: move tasks, and the room for tickets."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from api_clients import Key
from broker import Broker
from process import Command
from waiting import wait_until

ARN = "arn:aws:sqs:eu-west-1:000000000000:"
TICKETS_MAX = 20_000
SENDERS = 16


@pytest.fixture
def broker():
    with Command() as cmq:
        broker = Broker(cmq).ready()
        broker.use()
        yield broker


def key_of(broker):
    return Key(broker.address(), *broker.key)


@pytest.mark.parametrize("destination", [{}, {"DestinationArn": ARN + "bank"}])
def test_a_move_task_skips_a_transaction_that_was_never_committed(broker, destination):
    cmq, key = broker.cmq, key_of(broker)
    cmq("queue", "create", "failed")
    cmq("queue", "create", "bank", "--retention=1d", "--dead-letter=failed", "--max-receives=1")
    cmq("send", "bank", "undecided", "--transaction")
    cmq("clock", "advance", "16d")
    cmq("send", "bank", "paid")
    cmq("receive", "bank", "--", "false", statuses=(1,))
    wait_until("both dead letters", lambda: cmq.json("queue", "show", "failed")["ready"] == 2)

    def task():
        return key.sqs("ListMessageMoveTasks", SourceArn=ARN + "failed").content["Results"][0]

    assert key.sqs("StartMessageMoveTask", SourceArn=ARN + "failed", **destination).error is None
    wait_until("the end of the task", lambda: task()["Status"] != "RUNNING")
    assert (task()["Status"], task()["ApproximateNumberOfMessagesMoved"]) == ("FAILED", 1)
    assert "1 uncommitted" in task()["FailureReason"]
    assert cmq("receive", "bank", "--drain").split() == ["paid"]
    assert cmq("receive", "failed", "--drain").split() == ["undecided"]


def test_doctor_and_a_refused_sender_name_the_command_that_makes_room_for_tickets(broker):
    cmq = broker.cmq
    cmq("queue", "create", "jobs", "--results=on")

    def add_empty_tickets(first, end):
        def add_share(share):
            key = key_of(broker)
            for number in range(first + share, end, SENDERS):
                key.must("ChangeTicket", queueName="jobs", ticket=f"t{number}", operation="endInput", afterJob=0)

        with ThreadPoolExecutor(SENDERS) as pool:
            list(pool.map(add_share, range(SENDERS)))

    def findings():
        report = json.loads(cmq("doctor", "-o", "json"))
        return {one["finding"]: one for one in report["findings"]}

    add_empty_tickets(0, 1)
    cmq("clock", "advance", "8d")
    add_empty_tickets(1, TICKETS_MAX // 2 - 1)
    assert "many-tickets" not in findings()
    add_empty_tickets(TICKETS_MAX // 2 - 1, TICKETS_MAX // 2)
    finding = findings()["many-tickets"]
    assert finding["subject"] == "jobs"

    add_empty_tickets(TICKETS_MAX // 2, TICKETS_MAX)
    send = "send", "jobs", "true", "--results", "--ticket=more", "--detach", "--retry-for=0s"
    assert "--delete --older-than" in cmq.run(*send, statuses=(8,)).stderr
    assert cmq.json(*finding["remedy"].rpartition("cmq ")[2].split())["deleted"] == 1
    cmq(*send)
