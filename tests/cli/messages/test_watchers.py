"""Watching a topic, or measuring a queue, changes nothing for its real messages."""

import subprocess

import pytest

from waiting import TIMEOUT, wait_until


@pytest.fixture
def shop(file_broker):
    cmq = file_broker.cmq
    cmq("reset")
    cmq("topic", "create", "shop")
    return cmq


def watch(cmq, *more):
    watcher = cmq.start("subscribe", "shop", *more, stdout=subprocess.PIPE, text=True)
    wait_until("the watcher", lambda: "live-" in cmq("subscription", "list", "shop", "-o", "plain"))
    return watcher


@pytest.mark.parametrize("has_lasting, program, status", [(True, [], 3), (False, [], 0), (True, ["--", "cat"], 0)])
def test_the_answer_to_a_publish_that_only_a_temporary_subscriber_gets(shop, has_lasting, program, status):
    if has_lasting:
        shop("subscribe", "shop", "paid", "--tag", "paid")
    watcher = watch(shop, *program)
    shop("publish", "shop", "first", "--tag", "payed", statuses=[status])
    shop("publish", "shop", "second", "--tag", "paid")
    assert [watcher.stdout.readline() for _ in range(2)] == ["first\n", "second\n"]
    watcher.terminate()
    watcher.wait(TIMEOUT)
    assert shop("subscription", "list", "shop", "-o", "plain").split() == ["paid"] * has_lasting


def test_a_watcher_gets_a_refused_batch_once_and_is_no_match(shop):
    shop("subscribe", "shop", "paid", "--tag", "paid")
    watcher = watch(shop)
    shop("publish", "shop", "--lines", "--tag", "payed", stdin="1\n2\n", statuses=[3])
    shop("publish", "shop", "3", "--tag", "paid")
    assert [watcher.stdout.readline() for _ in range(3)] == ["1\n", "2\n", "3\n"]
    assert shop("topic", "match", "shop", "--tag", "paid", "-o", "plain") == "paid\n"
    watcher.terminate()
    watcher.wait(TIMEOUT)


def test_a_watching_expectation_does_not_hide_a_lost_message(shop):
    shop("subscribe", "shop", "paid", "--tag", "paid")
    expect = ["expect", "--strict", "--topic", "shop", "--quiet-period", "10ms", "--", shop.binary]
    shop(*expect, "publish", "shop", "x", "--tag", "payed", statuses=[1])


def test_the_trace_keeps_the_message_that_nobody_took(shop):
    for kind in "booked", "paid":
        shop("subscribe", "shop", kind, "--filter-policy", f'{{"kind": ["{kind}"]}}')
    for kind, status in ("booked", 0), ("bokked", 3), ("paid", 0), ("booked", 0):
        shop("publish", "shop", "x", "--attribute", f"kind={kind}", statuses=[status])
    (row,) = [line for line in shop("trace").splitlines() if 'kind="' in line]
    assert row.split()[:2] == ["topic", "shop"] and 'kind="bokked"' in row
    history = ("trace", "--queue", "shop", "-o", "template={event} {detail}")
    assert 'reject kind="bokked"' in shop(*history).splitlines()

    key = shop.json("key", "create", "narrow", "--allow", "inspect:shop")
    narrow = {"CMQ_SECRET_ID": key["secret_id"], "CMQ_SECRET_KEY": key["secret_key"], "CMQ_SECRET_KEY_FILE": None}
    seen = shop("trace", variables=narrow) + shop(*history, variables=narrow)
    assert "publish" in seen and "bokked" not in seen


def counts(cmq):
    return cmq("queue", "show", "orders", "-o", "template={ready} {in_flight}").split()


@pytest.mark.parametrize("roles", [["--receivers", "2"], ["--senders", "0", "--receivers", "1"], []])
def test_bench_refuses_a_queue_with_real_messages(shop, roles):
    shop("queue", "create", "orders")
    shop("send", "orders", "--lines", stdin="real\n" * 30)
    shop("bench", "--queue", "orders", "--count", "10", *roles, statuses=[7])
    assert counts(shop) == ["30", "0"]


@pytest.mark.parametrize("options", [[], ["--batch", "16"], ["--tcp"]])
def test_bench_stops_at_a_real_message_behind_its_own(shop, options):
    shop("queue", "create", "orders")
    shop("bench", "--queue", "orders", "--count", "320", "--batch", "16")
    shop("send", "orders", "real")
    shop("bench", "--queue", "orders", "--senders", "0", "--receivers", "1", *options, statuses=[7])
    assert shop("queue", "peek", "orders", "--match", "~ ^real$", "-o", "template={receives}") == "0\n"
    assert shop("receive", "orders", "--drain").splitlines().count("real") == 1


def test_bench_keeps_the_queue_that_it_created_if_a_real_message_came(shop):
    shop("queue", "create", "orders")
    shop("subscribe", "shop", "all", "--to", "queue:orders")
    shop("queue", "delete", "orders", "--yes")
    shop("publish", "shop", "real")
    shop("bench", "--queue", "orders", "--rate", "20", "--duration", "3s", "--senders", "1", statuses=[7])
    assert "real" in shop("receive", "orders", "--drain").splitlines()
