"""What feeds a queue that is to be deleted, the running jobs of a ticket, and the labels of failed jobs."""

import re

import pytest

from api_clients import Key
from broker import Broker
from process import Command


@pytest.fixture(scope="module")
def broker():
    with Command() as cmq:
        broker = Broker(cmq).ready()
        broker.use()
        yield broker


def test_queue_delete_names_the_feeders_that_the_key_may_list(broker):
    cmq = broker.cmq
    cmq("topic", "create", "shop")
    for queue in "orders", "other":
        cmq("queue", "create", queue)
        cmq("subscription", "create", "shop", f"to-{queue}", f"--to=queue:{queue}")
        cmq("schedule", "add", f"for-{queue}", "x", f"--to={queue}", "--every=1d")

    def named(**options):
        question = cmq.run("queue", "delete", "orders", statuses=(2,), **options).stderr
        return re.findall(r"shop\.[\w-]+|for-\w+|\d+ more", question)

    assert named() == ["shop.to-orders", "for-orders"]
    key = cmq.json("key", "create", "owner", "--allow=manage:orders")
    owner = {"CMQ_SECRET_ID": key["secret_id"], "CMQ_SECRET_KEY": key["secret_key"], "CMQ_SECRET_KEY_FILE": None}
    assert named(variables=owner) == ["for-orders"]
    for number in range(10):
        cmq("schedule", "add", f"for-{number}", "x", "--to=orders", "--every=1d")
    assert named()[10:] == ["2 more"]
    cmq("queue", "delete", "orders", "--yes", variables=owner)


def test_queue_delete_names_the_sources_of_dead_letters_that_the_key_may_inspect(broker):
    cmq = broker.cmq
    cmq("queue", "create", "own-dead")
    for queue in "own-source", "far-source":
        cmq("queue", "create", queue, "--dead-letter=own-dead", "--max-receives=1")

    def named(**options):
        question = cmq.run("queue", "delete", "own-dead", statuses=(2,), **options).stderr
        return sorted(re.findall(r"\w+-source", question))

    assert named() == ["far-source", "own-source"]
    key = cmq.json("key", "create", "team", "--allow=manage:own-*")
    team = {"CMQ_SECRET_ID": key["secret_id"], "CMQ_SECRET_KEY": key["secret_key"], "CMQ_SECRET_KEY_FILE": None}
    assert named(variables=team) == ["own-source"]


def test_read_ticket_lists_only_the_running_jobs_of_its_own_ticket(broker):
    cmq, key = broker.cmq, Key(broker.address(), *broker.key)
    cmq("queue", "create", "work", "--results=on", "--visibility-timeout=1h")
    unnamed = "0123456789abcdef" * 2
    cmq("send", "work", "same", "--ticket=first", "--detach")
    key.must("SendMessage", queueName="work", msgBody="same", ticket=unnamed)
    cmq("send", "work", "--lines", "--ticket=second", "--detach", stdin="same\nsame\nsame\n")
    taken = [key.must("ReceiveMessage", queueName="work") for _ in range(4)]
    key.must("DeleteMessage", queueName="work", receiptHandle=taken[2]["receiptHandle"], exitStatus=0)

    def running(ticket):
        page = key.must("ReadTicket", queueName="work", ticket=ticket, running="true")
        return [(job["job"], job["msgId"], job["outcome"]) for job in page["resultList"]]

    assert running("first") == [(1, taken[0]["msgId"], "pending")]
    assert running(unnamed) == [(1, taken[1]["msgId"], "pending")]
    assert running("second") == [(2, taken[3]["msgId"], "pending")]
    cmq("release", "work", taken[3]["receiptHandle"])
    assert running("second") == []
    assert "fail" in cmq.run("queue", "purge", "work", statuses=(2,)).stderr


def test_results_mark_a_cut_input_and_keep_characters_whole(broker):
    cmq = broker.cmq
    cmq("queue", "create", "jobs", "--results=on")
    inputs = ["short", "x" * 48, "x" * 49, "x" * 47 + "€", "x" * 46 + "€"]
    cmq("send", "jobs", "--lines", "--ticket=night", "--attempts=1", "--detach", stdin="\n".join(inputs))
    cmq("receive", "jobs", "--count=5", "--", "false", statuses=(1,))
    errors = cmq.run("results", "jobs", "night", statuses=(1,)).stderr
    labels = re.findall(r"job \d \((.*?)\)", errors)
    assert labels == ["short", "x" * 48, "x" * 48 + "...", "x" * 47 + "...", "x" * 46 + "..."]
