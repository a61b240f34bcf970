"""Every condition of `cmq expect` can fail: alone and in pairs, as options and in a file, with and without --strict.

A row has the keys of its condition, and the change that turns a sound run into one that violates it. A sound run sends
three paid orders in sequence, each with its own id.

A single condition runs in all four modes. A pair runs in one of them, and in the others only in `make test-long`.
"""

import itertools
import json
import re
import shlex

import pytest

from broker import Broker
from process import Command

MET, REFUSED, UNMET = 0, 2, 11
ROWS = {
    "count": ({"count": 3}, {"numbers": [1, 2]}),
    "exactly": ({"exactly": 3}, {"extra": True}),
    "no_extra": ({"no_extra": True, "count": 3}, {"extra": True}),
    "match": ({"match": '/type == "paid"'}, {"type": "open"}),
    "order_by": ({"order_by": "/seq"}, {"numbers": [3, 2, 1]}),
    "order_per": ({"order_by": "/seq", "order_per": "/type"}, {"numbers": [3, 2, 1]}),
    "unique_by": ({"unique_by": "/id"}, {"repeats_id": True}),
    "none": ({"none": True}, {"is_silent": False}),
    "ends_empty": ({"ends_empty": True}, {"is_drained": False}),
    "within": ({"within": "150ms", "count": 3}, {"is_silent": True}),
    "settle": ({"settle": "50ms", "exactly": 3}, {"late_extra": True}),
    "advance": ({"advance": "1h", "count": 3}, {"minutes": 70}),
    "topic": ({"topic": "t"}, {"is_silent": True}),
    "tag": ({"topic": "t", "tag": "red"}, {"label": "blue"}),
    "binding_key": ({"topic": "t", "binding_key": "red"}, {"label": "blue"}),
    "check": ({"check": """jq -se 'all(.body | fromjson | .type == "paid")'"""}, {"type": "open"}),
    "wildcard": ({"match": "/items/*/qty > 1"}, {"quantity": 1}),
    "no_wildcard": ({"none": True, "match": "/items/*/qty < 0"}, {"quantity": -1}),
    "undecided_wildcard": ({"none": True, "match": "/items/*/qty < 0"}, {"quantity": "-1"}),
    "warning": ({"none": True, "match": "/items/*/qty < 0", "fail_on_warning": True}, {"field": "quantity"}),
}
# These are forms of `match`, and no options of their own.
FORMS = {"wildcard", "no_wildcard", "undecided_wildcard", "warning"}
# These change how the command runs or reports, not what it expects.
NO_CONDITIONS = {"strict", "ignore", "quiet_period", "lease_grace", "consume", "fail_on_warning", "no_fail_on_warning",
                 "file", "var", "ready_file", "junit"}
# No one run serves both rows of these pairs.
UNRELATED = [{"tag", "binding_key"}, {"none", "within"}, {"none", "topic"}, {"none", "match"}, {"none", "tag"},
             {"none", "binding_key"}, {"none", "ends_empty"},
             *({"advance", row} for row in ("topic", "tag", "binding_key"))]
PAIRED = [row for row in ROWS if row not in {"order_per", *FORMS}]  # order_per only refines order_by.
CASES = [(row,) for row in ROWS] + [pair for pair in itertools.combinations(PAIRED, 2) if set(pair) not in UNRELATED]
MODES = {"options-plain": (False, False), "options-strict": (False, True),
         "file-plain": (True, False), "file-strict": (True, True)}
CELLS = [pytest.param(rows, *MODES[mode], id=f"{'+'.join(rows)}-{mode}",
                      marks=() if len(rows) == 1 or mode == sampled else pytest.mark.long("expect"))
         for rows, sampled in zip(CASES, itertools.cycle(MODES)) for mode in MODES]


def keys_of(rows):
    keys = {"within": "100ms"}
    for row in rows:
        keys |= ROWS[row][0]
    if "exactly" in keys and "count" not in rows:
        keys.pop("count", None)
    return keys if "topic" in keys else {"queue": "q", **keys}


def is_refused(keys, is_strict):
    return bool("ends_empty" in keys and ("topic" in keys or not is_strict) or {"count", "exactly"} <= set(keys) or
                "none" in keys and set(keys) & {"count", "exactly", "order_by", "unique_by", "check"})


def script_of(keys, numbers=(1, 2, 3), type="paid", extra=False, repeats_id=False, is_silent=None, is_drained=True,
              late_extra=False, minutes=50, label="red", field="qty", quantity=2):
    """Returns the program under test."""
    def bodies(*numbers):
        items = [{field: 1}, {field: quantity}]
        return [json.dumps({"seq": number, "id": number % 2 if repeats_id else number, "type": type, "items": items})
                for number in numbers]

    def sending(*numbers):
        way = "send q"
        if "topic" in keys:
            way = f"publish t --{'routing-key' if 'binding_key' in keys else 'tag'} {label}"
        return f"printf '%s\\n' {shlex.join(bodies(*numbers))} | $CMQ {way} --lines"

    steps = []
    if "advance" in keys and not is_silent:
        steps += [f"$CMQ schedule add s{at} --every {minutes + at}m --to q {shlex.quote(body)}"
                  for at, body in enumerate(bodies(*numbers, *[4] * extra))]
    elif not ("none" in keys and "match" not in keys if is_silent is None else is_silent):
        steps.append(sending(*numbers, *[4] * extra))
    if "ends_empty" in keys and is_drained:
        steps.append("{ $CMQ receive q --follow --timeout 1m & echo $! > worker; }")
    if late_extra:
        steps.append(f"{{ sleep 0.3; {sending(4)}; }} & echo $! >> worker")
    return "exec >/dev/null 2>&1; set -e; " + "; ".join([*steps, "true"])


def status_of(cmq, keys, in_file, is_strict, **changes):
    seed = {"queues": {"q": {}}}
    if "topic" in keys:
        routed = {"by_routing_key": True} if "binding_key" in keys else {}
        kept = {"binding_key": "#"} if routed else {}
        seed = {"topics": {"t": {**routed, "subscriptions": {"kept": kept}}}}
    cmq("apply", "-", stdin=json.dumps(seed))
    if changes.get("late_extra"):
        keys = {**keys, "settle": "4s" if is_strict else "1m"}  # Only strict mode waits beyond the extra message.
    if "advance" in keys and not is_strict:
        keys = {**keys, "within": "500ms" if changes else "1m"}  # Here it also limits the steps of the clock.
    if "ends_empty" in keys and not changes:
        keys = {**keys, "within": "1m"}  # The worker has to start first.
    keys = dict(keys)
    fails_on_warning = keys.pop("fail_on_warning", False)
    if in_file:
        (cmq.home / "expected.yaml").write_text(json.dumps([keys]))
        words = ["--file", "expected.yaml"]
    else:
        words = [value if key == "queue" else f"--{key.replace('_', '-')}" + ("" if value is True else f"={value}")
                 for key, value in keys.items()]
    if is_strict:
        words += ["--strict", "--quiet-period=20ms", "--ignore=t.kept"]
    if fails_on_warning != is_strict:  # Otherwise it is the default.
        words.append("--fail-on-warning" if fails_on_warning else "--no-fail-on-warning")
    done = cmq.run("expect", *words, "--", "sh", "-c", script_of(keys, **changes), variables={"CMQ": cmq.binary},
                   statuses=None)
    cmq.execute("sh", "-c", "[ ! -e worker ] || { kill -9 $(cat worker); rm worker; }")
    return done.returncode, done.stderr


@pytest.mark.concurrent(at_most=4)
@pytest.mark.parametrize("rows, in_file, is_strict", CELLS)
def test_a_sound_run_passes_and_each_violation_fails(rows, in_file, is_strict):
    with Command() as cmq:
        Broker(cmq).use()
        keys = keys_of(rows)
        status, errors = status_of(cmq, keys, in_file, is_strict)
        assert status == (REFUSED if is_refused(keys, is_strict) else MET), errors
        for row in rows if status == MET else ():
            cmq("reset")
            status, errors = status_of(cmq, keys, in_file, is_strict, **ROWS[row][1])
            assert status == UNMET, (row, errors)


@pytest.mark.parametrize("in_file", [False, True], ids=["options", "file"])
def test_an_order_holds_for_each_value_of_another_field(broker, cmq, in_file):
    def check(status, *steps, keys={"order_by": "/seq", "order_per": "/order"}):
        bodies = "".join(json.dumps({"seq": seq} | ({"order": order} if order else {})) + "\n" for order, seq in steps)
        cmq("queue", "purge", "q", "--yes")
        cmq("send", "q", "--lines", stdin=bodies)
        (cmq.home / "expected.yaml").write_text(json.dumps([{"queue": "q", "count": len(steps), **keys}]))
        options = ["q", "--count", len(steps), *(f"--{key.replace('_', '-')}={value}" for key, value in keys.items())]
        return cmq.run("expect", *(["--file", "expected.yaml"] if in_file else options), statuses=[status]).stderr

    cmq("queue", "create", "q")
    interleaved = [("a", 5), ("b", 1), ("a", 6), ("b", 2)]
    check(MET, *interleaved)
    check(UNMET, *interleaved, keys={"order_by": "/seq"})
    assert re.search(r'/seq is 3\D*6.*/order is "a"', check(UNMET, *interleaved, ("a", 3)))
    check(MET, (2**70, 2), (2**70 + 1, 1), (1, 2), ("1", 1))
    assert "/order" in check(UNMET, ("a", 1), (None, 2)).split("out of order")[1]
    check(REFUSED, ("a", 1), keys={"order_per": "/order"})
    check(REFUSED, ("a", 1), keys={"order_by": "/seq", "order_per": "/seq"})
    check(REFUSED, ("a", 1), keys={"order_by": "/seq", "order_per": "order"})


def test_every_option_has_a_row(cmq):
    def options_of(*command):
        return {name.replace("-", "_") for name in re.findall(r"(?m)^ +(?:-\w, )?--([a-z-]+)", cmq(*command, "--help"))}

    assert options_of("expect") - options_of("queue", "show") - NO_CONDITIONS == set(ROWS) - FORMS


@pytest.mark.parametrize("action, status", [("SendMessage", MET), ("PublishMessage", UNMET)])
def test_strict_mode_fails_if_a_fault_never_fired(broker, cmq, action, status):
    cmq("queue", "create", "q")
    cmq("chaos", "--fail-next=2", "--action", action)
    cmq("expect", "q", "--none", "--within=0s")
    cmq("expect", "q", "--none", "--within=0s", "--strict", "--quiet-period=20ms", "--",
        "sh", "-c", '[ $1 != SendMessage ] || ! "$0" send q x', cmq.binary, action, statuses=[status])
