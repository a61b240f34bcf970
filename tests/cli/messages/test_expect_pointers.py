"""`cmq expect --none` warns of a condition whose pointer no message has, and leaves sound tests alone."""

import json

import pytest

from broker import Broker
from process import Command

ORDER = {"type": "paid", "total": 7, "customer": {"name": "ann"}, "items": [{"qty": 1}, {"qty": 2, "gift": False}]}
EMPTY = {"items": []}
ENVELOPE = {"Type": "Notification", "TopicArn": "arn:aws:sns:eu-west-1:123456789012:t", "Message": json.dumps(ORDER)}
# The messages, and the conditions.
SOUND = {
    "no message": ([], ["/total < 0"]),
    "a field": ([ORDER], ["/total < 0"]),
    "a nested field": ([ORDER], ['/customer/name == "eve"']),
    "two fields": ([ORDER], ['/type == "open"', "/total > 5"]),
    "a null": ([{"error": None}], ["/error != null"]),
    "only the last message has it": ([{}, {}, ORDER], ["/total < 0"]),
    "only the first message has it": ([ORDER, {}, {}], ["/total < 0"]),
    "text among JSON": (["ping", ORDER], ["/total < 0"]),
    "any element": ([ORDER], ["/items/*/qty < 0"]),
    "only one element has it": ([ORDER], ["/items/*/gift == true"]),
    "any member": ([ORDER], ['/customer/* == "eve"']),
    "an index": ([ORDER], ["/items/1/qty < 0"]),
    "an empty list": ([EMPTY], ["/items/*/qty < 0"]),
    "an index into an empty list": ([EMPTY], ["/items/0/qty < 0"]),
    "an empty list among other messages": ([{"type": "ping"}, EMPTY, "ping"], ["/items/*/qty < 0"]),
    "an empty inner list": ([{"orders": [EMPTY]}], ["/orders/*/items/*/qty < 0"]),
    "exists": ([ORDER], ["/password exists"]),
    "missing": ([ORDER], ["/total missing"]),
    "missing beside another field": ([ORDER], ["/reason missing", '/type == "refund"']),
    "an optional field": ([ORDER], ["/discount > 50", "/discount exists"]),
    "an optional field of elements": ([ORDER], ["/items/*/tax exists", "/items/*/tax < 0"]),
    "an optional object": ([ORDER], ["/coupon exists", "/coupon/percent > 50"]),
    "the whole body": (["ping"], ["~ error"]),
    "an attribute": ([ORDER], ['attributes.zone == "us"']),
    "the reason of a dead letter": ([ORDER], ["dead_letter_reason ~ timeout"]),
    "the payload of an envelope": ([ENVELOPE], ["/Message/items/*/qty < 0"]),
}
# The same, and what the warning must name.
DOUBTFUL = {
    "a misspelled field": ([ORDER], ["/totl < 0"], ["customer, items, total, type", "'/totl exists'"]),
    "a nested field": ([{}, ORDER, {"customer": {"id": 1}}], ["/customer/nme ~ x"], ["at /customer,", "id, name"]),
    "a field of elements": ([ORDER], ["/items/*/qyt < 0"], ["at /items/*,", "gift, qty"]),
    "the same beside an empty list": ([EMPTY, ORDER, EMPTY], ["/items/*/qyt < 0"], ["gift, qty"]),
    "a forgotten star": ([ORDER, EMPTY], ["/items/qty < 0"], ["/items/*/qty"]),
    "an index beside an empty list": ([EMPTY, ORDER], ["/items/0/qyt < 0"], ["at /items/0,", "qty"]),
    "beside an empty inner list": ([{"o": [EMPTY, ORDER]}], ["/o/*/items/*/qyt < 0"], ["gift, qty"]),
    "a misspelled list": ([EMPTY], ["/itmes/*/qty < 0"], ["items"]),
    "brackets": ([ORDER], ["/items[0]/qty < 0"], ["/items/0/qty"]),
    "the second condition": ([ORDER], ['/type == "open"', "/totl > 5"], ["'/totl exists'"]),
    "another field is optional": ([ORDER], ["/tot exists", "/totl < 0"], ["'/totl exists'"]),
    "the optional object is there": ([ORDER], ["/customer exists", "/customer/nme ~ x"], ["name"]),
    "no JSON": (["total=-1"], ["/total < 0"], ["'/total exists'"]),
    "an envelope": ([ENVELOPE], ["/total < 0"], ["/Message/total"]),
    "a control character in a key": ([{"\x1b[2J": 1}], ["/total < 0"], ["[2J"]),
}


@pytest.fixture(scope="module")
def expect_none():
    def run(messages, conditions, status):
        queue = f"q{len(queues)}"
        queues.append(cmq("queue", "create", queue))
        if messages:
            lines = [one if isinstance(one, str) else json.dumps(one) for one in messages]
            cmq("send", queue, "--lines", stdin="\n".join(lines) + "\n")
        return cmq.run("expect", queue, "--none", "--within=0s", "--fail-on-warning",
                       *(f"--match={one}" for one in conditions), statuses=[status]).stderr

    queues = []
    with Command() as cmq:
        Broker(cmq).use()
        yield run


@pytest.mark.parametrize("name", SOUND)
def test_a_sound_test_gets_no_warning(expect_none, name):
    assert expect_none(*SOUND[name], 0) == ""


@pytest.mark.parametrize("name", DOUBTFUL)
def test_a_condition_that_had_nothing_to_judge_is_a_warning(expect_none, name):
    messages, conditions, names = DOUBTFUL[name]
    errors = expect_none(messages, conditions, 11)
    [warning] = [line for line in errors.splitlines() if line.startswith("cmq: warning:")]
    for one in names:
        assert one in warning.partition("no message has")[2]
    assert "\x1b" not in errors


def test_the_warning_alone_fails_no_plain_test(broker, cmq):
    cmq("queue", "create", "q")
    cmq("send", "q", "{}")
    assert "/total" in cmq.run("expect", "q", "--exactly=0", "--within=0s", "--match=/total < 0").stderr
