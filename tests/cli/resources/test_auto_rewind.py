"""`--rewind auto` is the default of commands and files, and becomes a named period only on request."""

import json
import os
import re

import pytest

from broker import Broker
from process import BINARY, Command

PREVIOUS_BINARY = os.environ.get("CMQ_PREVIOUS_BINARY") or BINARY.with_name("cmq_previous")
HOUR, DAY = 3600, 86400
AUTO = (3 * DAY, True)


def rewind_of(cmq, name):
    shown = cmq.json("subscription" if "." in name else "queue", "show", name)
    return shown["rewind"], shown["rewind_auto"]


def file_with(**settings):
    return json.dumps({"queues": {"q": settings}, "topics": {"t": {"subscriptions": {"s": settings}}}})


def change_both(cmq, *options, **more):
    return [cmq.run(kind, "set", name, *options, **more) for kind, name in (("queue", "q"), ("subscription", "t.s"))]


def both(cmq):
    (shared,) = {rewind_of(cmq, "q"), rewind_of(cmq, "t.s")}
    return shared


def consume(cmq):
    for source, put in ("q", ["send", "q"]), ("t.s", ["publish", "t"]):
        cmq(*put, "--lines", stdin="one\ntwo\n")
        cmq("receive", source, "--drain")


@pytest.fixture
def shop(file_broker):
    cmq = file_broker.cmq
    cmq("reset")
    cmq("queue", "create", "q")
    cmq("topic", "create", "t")
    cmq("subscribe", "t", "s")
    return cmq


def test_seed_files_and_the_option_queue(cmq):
    (cmq.home / "seed.yaml").write_text(file_with())
    broker = Broker(cmq, "--seed", "seed.yaml", "--queue", "first").use()
    cmq("serve", "--dev", "--data", broker.data, "--queue", "second", "--background", "--if-not-running")
    assert both(cmq) == rewind_of(cmq, "first") == rewind_of(cmq, "second") == AUTO


def test_only_a_named_period_ends_auto(shop):
    assert both(shop) == AUTO
    for retention, period in ("2h", 2 * HOUR), ("forever", 3 * DAY):
        shop("queue", "set", "q", "--retention", retention)
        assert rewind_of(shop, "q") == (period, True)
    shop("apply", "-", stdin=json.dumps({"queues": {"q": {"retention": "1d"}}}))
    assert rewind_of(shop, "q") == (DAY, True)
    for value, wanted in ("3d", (3 * DAY, False)), ("auto", AUTO), ("0s", (0, False)), ("auto", AUTO):
        change_both(shop, "--retention", "forever", "--rewind", value)
        assert both(shop) == wanted


def test_a_repeated_create_tells_auto_from_a_period(shop):
    for create in ["queue", "create", "q"], ["subscribe", "t", "s"]:
        shop(*create)
        shop(*create, "--rewind", "auto")
        shop(*create, "--rewind", "3d", statuses=[7])
        shop(*create, "--rewind", "automatic", statuses=[2])


def test_a_subscription_with_a_target_has_no_history(shop):
    shop("subscribe", "t", "fed", "--to", "queue:q", "--rewind", "auto", statuses=[2])
    shop("subscribe", "t", "--rewind", "auto", statuses=[2])
    fed = {"topics": {"t": {"subscriptions": {"s": {"to": "queue:q"}}}}}
    shop("apply", "-", stdin=json.dumps(fed))
    assert rewind_of(shop, "t.s") == (0, False)
    shop("subscription", "set", "t.s", "--rewind", "auto", statuses=[2])
    shop("apply", "-", stdin=file_with(rewind="auto"), statuses=[2])
    shop("apply", "-", "--defaults", stdin=file_with())
    assert both(shop) == AUTO


def test_an_export_keeps_auto(shop):
    exported = shop("apply", "--export")
    assert exported.count("rewind: auto") == 2
    shop("apply", "-", "--diff", "--defaults", stdin=exported)
    change_both(shop, "--rewind", "3d")
    shop("apply", "-", "--diff", stdin=exported, statuses=[11])
    shop("apply", "-", "--defaults", stdin=exported)
    assert both(shop) == AUTO
    shop("reset")
    shop("apply", "-", stdin=exported)
    assert both(shop) == AUTO


@pytest.mark.parametrize("present, after", [("auto", AUTO), ("1h", (HOUR, False)), ("3d", AUTO), ("0s", AUTO)])
def test_an_omitted_period_is_auto_or_an_hour(shop, present, after):
    change_both(shop, "--rewind", present)
    before = both(shop)
    shop("apply", "-", stdin=file_with())
    assert both(shop) == before
    shop("apply", "-", "--diff", "--defaults", stdin=file_with(), statuses=[0 if before == after else 11])
    shop("apply", "-", "--defaults", stdin=file_with())
    assert both(shop) == after


def test_amazons_rules_accept_auto_but_do_not_give_it(shop):
    rules = json.dumps({"rules": "amazon", "queues": {"q": {}, "new": {}}})
    shop("apply", "-", "--defaults", stdin=rules)
    assert [rewind_of(shop, name) for name in ("q", "new")] == [AUTO, (0, False)]
    shop("apply", "-", "--defaults", "--diff", stdin=rules)


def test_giving_up_a_promised_period_is_a_loss(shop):
    consume(shop)
    change_both(shop, "--rewind", "auto", "--refuse-loss")
    change_both(shop, "--rewind", "7d", "--refuse-loss")
    for refused in change_both(shop, "--rewind", "auto", "--refuse-loss", statuses=[7]):
        assert " 2 rewindable" in refused.stderr
    shop("apply", "-", "--refuse-loss", stdin=file_with(rewind="auto"), statuses=[7])
    shop("apply", "-", "--defaults", stdin=file_with(), statuses=[7])
    assert both(shop) == (7 * DAY, False)
    assert all("dropped" not in done.stderr for done in change_both(shop, "--rewind", "auto"))
    assert [shop.json("rewind", source, "--to", "10m")["messages"] for source in ("q", "t.s")] == [2, 2]


@pytest.mark.parametrize("kind, name", [("queue", "q"), ("subscription", "t.s")])
def test_show_tells_how_far_back_a_rewind_can_go(shop, kind, name):
    consume(shop)
    shown = shop.json(kind, "show", name)
    assert (shown["deleted"], shown["history_bytes"]) == (2, 6)
    assert shown["history_since"][:19] >= shown["created"][:19]
    table = shop(kind, "show", name, "-o", "table")
    assert re.search(r"rewind +auto", table) and re.search(r"history size +6 bytes", table)
    assert shop.json("rewind", name, "--to", shown["history_since"])["messages"] == 2
    shop(kind, "set", name, "--rewind", "0s")
    shown = shop.json(kind, "show", name)
    assert (shown["history_since"], shown["history_bytes"]) == (None, None)


def test_doctor_suggests_auto_for_an_hour(shop):
    def suggested():
        return sorted(one["subject"] for one in shop.json("doctor", "--strict")["findings"]
                      if one["finding"] == "rewind-short")

    assert suggested() == []
    change_both(shop, "--rewind", "1h")
    assert suggested() == ["q", "t.s"]
    shop("queue", "set", "q", "--accept", "rewind-holds-space")
    assert suggested() == ["t.s"]


def test_an_older_format_gives_an_hour_unless_auto_is_named(cmq):
    with Command(PREVIOUS_BINARY) as previous:
        (previous.home / "seed.yaml").write_text("queues: {seeded: {rewind: auto}}")
        Broker(previous, "--seed", "seed.yaml").use()
        cmq.environment.update({name: value for name, value in previous.environment.items() if name.startswith("CMQ_")})
        cmq("queue", "create", "q", "--rewind", "auto", statuses=[7])
        cmq("apply", "-", stdin=file_with(rewind="auto"), statuses=[7])
        assert cmq("queue", "list", "-o", "plain") == "seeded\n"
        cmq("apply", "-", stdin=file_with())
        assert both(cmq) == rewind_of(cmq, "seeded") == (HOUR, False)
        cmq("subscribe", "t", "other", "--rewind", "auto", statuses=[7])
        change_both(cmq, "--rewind", "7d")
        change_both(cmq, "--rewind", "auto", statuses=[7])
        cmq("apply", "-", stdin=file_with(rewind="auto"), statuses=[7])
        assert both(cmq) == (7 * DAY, False)
        assert "auto" not in cmq("apply", "-", "--defaults", stdin=file_with())
        assert both(cmq) == (HOUR, False)
