"""Publishes with SNS envelopes share requests, and each keeps its own envelope, outcome and place."""

import json
import os
import re
from urllib.parse import urlencode

import pytest

from api_clients import Key
from broker import Broker
from metrics import metric
from process import BINARY, Command

PREVIOUS_BINARY = os.environ.get("CMQ_PREVIOUS_BINARY") or BINARY.with_name("cmq_previous")
OUT_OF_RANGE = 10350
COUNT = 400
BODIES = [f"a&b=%+ {at}" for at in range(COUNT)]


def create(cmq, name, *options):
    """Creates a topic, and a queue of the same name that gets its messages in envelopes."""
    cmq("topic", "create", name)
    cmq("queue", "create", name)
    cmq("subscribe", name, "s", "--to", f"queue:{name}", "--content", "envelope", *options)


def publish(broker, lines, *words, **options):
    """Publishes a file. Returns the ended command, and the number of its publish requests."""
    def requests():
        return metric(broker.address(), r'cmq_requests_total{action="\w*PublishMessage",.*}') or 0
    cmq, before = broker.cmq, requests()
    (cmq.home / "input").write_text("".join((line if isinstance(line, str) else json.dumps(line)) + "\n"
                                            for line in lines))
    ended = cmq.execute("sh", "-c", '"$0" publish "$@" < input', cmq.binary, *words, **options)
    return ended, requests() - before


def bodies(cmq, queue):
    return [json.loads(line)["body"] for line in cmq("export", queue).splitlines()]


def unwrapped(cmq, queue):
    return [json.loads(body)["Message"] for body in bodies(cmq, queue)]


def ask(broker, *forms):
    entries = {f"entry.{at}": urlencode(form) for at, form in enumerate(forms)}
    return Key(broker.address(), *broker.key).cmq("SnsPublishMessage", **entries)


def errors(answer):
    return [Key.cmq_answer(json.dumps({"message": "", **one})).error for one in answer.content["entryList"]]


@pytest.mark.parametrize("name, options", [
    ("implied", []), ("explicit", ["--sns"]), ("grouped", ["--group", "g"]),
    ("by-content.fifo", ["--sns", "--group", "g"]),
])
def test_lines_share_requests(file_broker, name, options):
    cmq = file_broker.cmq
    create(cmq, name)
    if name.endswith(".fifo"):
        cmq("topic", "set", name, "--dedup-by-content", "on")
    ended, requests = publish(file_broker, BODIES, name, "--lines", *options)
    assert 0 < requests < 0.25 * COUNT
    envelopes = [json.loads(body) for body in bodies(cmq, name)]
    assert [one["Message"] for one in envelopes] == BODIES
    assert len({one["MessageId"] for one in envelopes}) == len(set(ended.stdout.split())) == COUNT


def test_a_repeated_stream_is_stored_once(file_broker):
    create(file_broker.cmq, "ids.fifo")
    lines = [{"body": body, "group": f"g{at % 3}", "dedup_id": str(at)} for at, body in enumerate(BODIES)]
    first, second = (publish(file_broker, part, "ids.fifo", "--ndjson", "--sns") for part in (lines[:200], lines))
    assert second[1] < 0.25 * COUNT
    assert second[0].stdout.split()[:200] == first[0].stdout.split()
    assert unwrapped(file_broker.cmq, "ids.fifo") == BODIES


@pytest.mark.parametrize("group", ["", "g"])
def test_lines_with_and_without_envelopes_share_requests(file_broker, group):
    cmq, name = file_broker.cmq, f"mixed{group}"
    create(cmq, name, "--filter-policy", '{"kind":["1"]}')
    cmq("queue", "create", f"{name}-all")
    cmq("subscribe", name, "all", "--to", f"queue:{name}-all")
    # SNS refuses tags, so these lines show that they were not published as its messages.
    lines = [{"body": body, **({"attributes": {"kind": "1"}} if at % 2 else {"tags": ["bare"]})}
             for at, body in enumerate(BODIES)]
    assert publish(file_broker, lines, name, "--ndjson", *(["--group", group] if group else []))[1] < 0.25 * COUNT
    assert unwrapped(cmq, name) == BODIES[1::2]
    assert bodies(cmq, f"{name}-all") == BODIES


@pytest.mark.parametrize("group", ["", "g"])
def test_refused_and_unmatched_lines_fail_alone(file_broker, group):
    cmq, name = file_broker.cmq, f"refusing{group}"
    create(cmq, name, "--filter-policy", '{"n":[{"exists":true}]}', "--filter-scope", "body")
    cmq("topic", "set", name, "--max-message-size", "1KiB")
    lines = [json.dumps({"other" if at % 3 == 2 else "n": at}) for at in range(COUNT)]
    lines[99], lines[201] = "x" * 2000, "\x01"
    failed = sorted({*range(2, COUNT, 3), 99, 201})
    ended, requests = publish(file_broker, ["", *lines], name, "--lines", "--sns",
                              *(["--group", group] if group else []), statuses=[10])
    assert requests < 0.25 * COUNT
    assert unwrapped(cmq, name) == [line for at, line in enumerate(lines) if at not in failed]
    assert len(ended.stdout.split()) == COUNT - len(failed)
    assert sorted(map(int, re.findall(r"\(line (\d+) of", ended.stderr))) == [at + 2 for at in failed]


@pytest.mark.parametrize("fault", ["--lose-next", "--fail-next"])
def test_a_group_keeps_its_order_across_a_fault(file_broker, fault):
    cmq, name = file_broker.cmq, f"{fault[2:]}.fifo"
    create(cmq, name)
    cmq("topic", "set", name, "--dedup-by-content", "on")
    cmq("chaos", "--delay-next", 2, "--by", "1ms", "--action", "SnsPublishMessage")  # Two requests pass first.
    cmq("chaos", fault, 1, "--action", "SnsPublishMessage", *(["--code", 4420] if fault == "--fail-next" else []))
    ended, _ = publish(file_broker, BODIES[:200], name, "--lines", "--sns", "--group", "g")
    assert unwrapped(cmq, name) == BODIES[:200]
    assert len(set(ended.stdout.split())) == 200


def test_large_lines_keep_their_places(file_broker):
    create(file_broker.cmq, "large")
    file_broker.cmq("topic", "set", "large", "--max-message-size", "256KiB")
    file_broker.cmq("queue", "set", "large", "--max-message-size", "256KiB")
    lines = ['"' * size for size in [1, 2, *[65_000] * 8, 200_000, 3]]
    publish(file_broker, lines, "large", "--lines", "--sns", "--group", "g")
    assert unwrapped(file_broker.cmq, "large") == lines


def test_each_entry_has_its_own_envelope_and_outcome(file_broker):
    create(file_broker.cmq, "entries")
    one = {"topicName": "entries", "msgBody": "a"}
    answer = ask(file_broker, one | {"awsRegion": "eu-west-1", "linkId": "1"}, one | {"msgTag.0": "t", "linkId": "2"},
                 one | {"follows": "2"}, one | {"msgBody": "bare", "envelope": "false", "follows": "1"})
    assert errors(answer) == [None, OUT_OF_RANGE, OUT_OF_RANGE, None]
    envelope, bare = bodies(file_broker.cmq, "entries")
    assert ":eu-west-1:" in json.loads(envelope)["TopicArn"] and bare == "bare"
    assert ask(file_broker, *[one] * 129).error == OUT_OF_RANGE


def test_an_older_format_gets_a_request_for_each_line(cmq):
    with Command(PREVIOUS_BINARY) as previous:
        broker = Broker(previous).use()
        create(previous, "old")
        one = {"topicName": "old", "msgBody": "refused"}
        refusal = ask(broker, one).error
        assert refusal and Key(broker.address(), *broker.key).cmq("PublishMessage", **one, linkId="1").error == refusal
        cmq.environment.update({name: value for name, value in previous.environment.items() if name.startswith("CMQ_")})
        lines = [json.dumps({"body": str(at), "dedup_id": str(at), "group": f"g{at % 2}"}) for at in range(20)]
        cmq("publish", "old", "--ndjson", "--sns", stdin="\n".join(lines))
        assert unwrapped(cmq, "old") == [str(at) for at in range(20)]
