"""A batch carries options for each message: its entries, `linkId`, and the streams that use them."""

import json
import subprocess
from urllib.parse import urlencode

import pytest

from api_clients import Key
from metrics import metric

OUT_OF_RANGE, ID_REUSED = 10350, 11050
COUNT = 400


@pytest.fixture
def api(file_broker):
    return Key(file_broker.address(), *file_broker.key)


def entries(*forms):
    return {f"entry.{at}": urlencode(form) for at, form in enumerate(forms)}


def errors(answer):
    return [Key.cmq_answer(json.dumps({"message": "", **one})).error for one in answer.content["entryList"]]


def exported(cmq, queue):
    return [json.loads(line) for line in cmq("export", queue).splitlines()]


def bodies(cmq, queue):
    return [message["body"] for message in exported(cmq, queue)]


def stream(cmq, lines, *words, **options):
    """Runs a command on a file, in which it never waits for the next line."""
    (cmq.home / "input").write_text("".join(json.dumps(line) + "\n" for line in lines))
    return cmq.execute("sh", "-c", '"$0" "$@" < input', cmq.binary, *words, **options)


def cost(broker, run):
    """Returns the sends or publishes, and the commits, that `run` takes."""
    def totals():
        return [metric(broker.address(), name) or 0 for name in (
            r'cmq_requests_total{action="\w*(?:Send|Publish)Message",.*}', r"cmq_log_commits_total\S*")]
    before = totals()
    run()
    return [after - earlier for after, earlier in zip(totals(), before)]


def with_attributes(count=COUNT):
    return [{"body": f"a&b=%+ {at}", "attributes": {"n": f"{at}&"}, "priority": at % 10} for at in range(count)]


def with_ids(count=COUNT):
    return [{"body": str(at), "group": "g", "dedup_id": f"d{at}"} for at in range(count)]


def content(messages):
    return [(one["body"], one["attributes"], one.get("priority", 0)) for one in messages]


@pytest.mark.parametrize("way", ["cmq", "cmq_over_tcp"])
def test_each_entry_has_its_own_outcome(file_broker, api, way):
    api.must("CreateQueue", queueName=way)
    first = {"queueName": way, "msgBody": "a", "dedupId": "a", "msgPriority": 3}
    answer = getattr(api, way)("BatchSendMessage", **entries(
        first, {"queueName": way, "msgBody": "b", "msgPriority": 10}, {"queueName": "missing", "msgBody": "c"},
        {"queueName": way, "msgBody.0": "d", "msgBody.1": "e"}, first, first | {"msgBody": "f"}, entries(first)))
    assert errors(answer) == [None, OUT_OF_RANGE, 10100, None, None, ID_REUSED, 10390]
    stored, repeated = answer.content["entryList"][0:5:4]
    assert repeated == stored | {"deduplicated": True}
    assert [(one["body"], one.get("priority", 0)) for one in exported(file_broker.cmq, way)] == [
        ("a", 3), ("d", 0), ("e", 0)]


def test_entries_have_limits(file_broker, api):
    api.must("CreateQueue", queueName="limits")
    one = {"queueName": "limits", "msgBody": "x"}
    assert api.cmq("BatchSendMessage", **entries(*[one] * 129)).error == OUT_OF_RANGE
    assert api.cmq("BatchSendMessage", **entries(*[one | {"msgBody": "x" * 60_000}] * 18)).error == OUT_OF_RANGE
    assert api.cmq("BatchSendMessage", **one, **entries(one)).error == 10330
    assert api.cmq("SendMessage", **one, linkId="x" * 129).error == OUT_OF_RANGE
    assert bodies(file_broker.cmq, "limits") == []
    assert errors(api.cmq("BatchSendMessage", **entries(*[one] * 128))) == [None] * 128


def test_rights_and_quotas_count_for_each_entry(api):
    for name in "allowed", "forbidden":
        api.must("CreateQueue", queueName=name)
    sender, forbidden = api.new_key("send:allowed"), {"queueName": "forbidden", "msgBody": "x"}
    refusal = sender.cmq("SendMessage", **forbidden).error
    answer = sender.cmq("BatchSendMessage", **entries(forbidden, forbidden | {"queueName": "allowed"}))
    assert refusal and errors(answer) == [refusal, None]

    team = api.new_team("slow", messagesPerSecond=2)
    team.must("CreateQueue", queueName="q")
    outcomes = errors(team.cmq("BatchSendMessage", **entries(*[{"queueName": "q", "msgBody": "x"}] * 100)))
    assert 2 <= outcomes.count(None) < 50
    assert team.must("GetQueueAttributes", queueName="q")["activeMsgNum"] == outcomes.count(None)


def test_a_refused_entry_stops_its_chain_even_across_a_known_id(file_broker, api):
    file_broker.cmq("queue", "create", "chain", "--fifo")

    def chain(run, *contents):
        return errors(api.cmq("BatchSendMessage", **entries(*(
            {"queueName": "chain", "msgBody": body, "dedupId": name, "linkId": f"{run}{at}",
             "follows": f"{run}{at - 1}" if at else ""} for at, (name, body) in enumerate(contents)))))

    assert chain("first", "aa", "bb") == [None, None]
    assert chain("second", "ax", "bb", "cc") == [ID_REUSED, None, OUT_OF_RANGE]
    assert chain("third", "aa", "bb", "cc") == [None, None, None]
    # Only the last link is left, and it is no deduplication id.
    assert api.cmq("SendMessage", queueName="chain", msgBody="x", follows="third1").error == OUT_OF_RANGE
    api.must("SendMessage", queueName="chain", msgBody="d", follows="third2", dedupId="third2")
    assert bodies(file_broker.cmq, "chain") == list("abcd")


@pytest.mark.parametrize("way", ["socket", "https", "tcp"])
def test_lines_with_their_own_options_share_requests_and_commits(file_broker, api, way):
    cmq, ids = file_broker.cmq, []
    endpoint = {"socket": file_broker.url("https"), "https": f"https://localhost:{file_broker.ports['https']}",
                "tcp": "tcp://" + api.must("QueryQueueRoute", queueName="any")["addr"][0]}[way]

    def send(queue, lines):
        ids.append(stream(cmq, lines, "send", queue, "--ndjson", variables={"CMQ_ENDPOINT": endpoint}).stdout.split())

    cmq("queue", "create", way, "--priorities")
    assert cost(file_broker, lambda: send(way, with_attributes()))[0] < 0.25 * COUNT
    assert content(exported(cmq, way)) == content(with_attributes())
    assert [one["id"] for one in exported(cmq, way)] == ids[0]

    cmq("queue", "create", f"{way}-ids", "--fifo")
    for _ in "first", "repeated":
        assert cost(file_broker, lambda: send(f"{way}-ids", with_ids()))[1] < 0.1 * COUNT
        assert bodies(cmq, f"{way}-ids") == [str(at) for at in range(COUNT)]
    assert ids[1] == ids[2]


def test_imports_copies_and_publishes_share_requests(file_broker):
    cmq = file_broker.cmq
    cmq("topic", "create", "t")
    for queue, options in ("imported", ["--fifo"]), ("copied", ["--fifo"]), ("plain", []), ("published", []):
        cmq("queue", "create", queue, *options)
    cmq("subscription", "create", "t", "s", "--to", "queue:published")
    lines = [line | {"priority": 0} for line in with_attributes()]

    def copy(queue):
        for _ in "first", "repeated":  # The same position gives the same deduplication ids.
            cmq("queue", "copy", "imported", queue, "--from", "0.17")

    for queue, run in {"imported": lambda: stream(cmq, lines, "import", "imported"),
                       "copied": lambda: copy("copied"), "plain": lambda: copy("plain"),
                       "published": lambda: stream(cmq, lines, "publish", "t", "--ndjson")}.items():
        assert cost(file_broker, run)[0] < 0.25 * COUNT, queue
        assert content(exported(cmq, queue)) == content(lines), queue


def test_a_stream_goes_on_behind_a_refused_line_and_stops_at_a_full_queue(file_broker):
    cmq = file_broker.cmq
    cmq("queue", "create", "small", "--fifo", "--max-messages", 150, "--max-message-size", "1KiB")
    lines = with_ids(300)
    lines[100]["body"] = "x" * 2000
    sent = []
    commits = cost(file_broker, lambda: sent.append(stream(cmq, lines, "send", "small", "--ndjson", statuses=[10])))[1]
    assert bodies(cmq, "small") == [str(at) for at in range(151) if at != 100]
    assert sent[0].stdout.split() == [one["id"] for one in exported(cmq, "small")]
    assert commits < 100


def test_large_and_binary_bodies_keep_their_places(file_broker):
    cmq = file_broker.cmq
    cmq("queue", "create", "large", "--fifo", "--max-message-size", "1MiB")
    lines = [{"body": "%" * size, "dedup_id": str(at)} for at, size in enumerate([1, 2, *[65_000] * 8, 900_000, 3])]
    stream(cmq, [*lines, {"body_base64": "/wA=", "dedup_id": "binary"}], "send", "large", "--ndjson")
    *texts, binary = exported(cmq, "large")
    assert [one["body"] for one in texts] == [line["body"] for line in lines]
    assert binary["body_base64"] == "/wA="


def test_a_rate_limit_keeps_the_order(file_broker, api):
    cmq, team = file_broker.cmq, api.new_team("limited", messagesPerSecond=50)
    key = {"CMQ_SECRET_ID": team.id, "CMQ_SECRET_KEY": team.secret, "CMQ_SECRET_KEY_FILE": None}
    cmq("queue", "create", "q", "--fifo", variables=key)
    stream(cmq, with_ids(100), "send", "q", "--ndjson", variables=key)
    assert cmq("receive", "q", "--drain", variables=key).split() == [str(at) for at in range(100)]


def test_jobs_with_their_own_options_share_requests(file_broker):
    cmq, printed = file_broker.cmq, []
    cmq("queue", "create", "jobs", "--results", "on")
    worker = cmq.start("receive", "jobs", "--follow", "--parallel", 4, "--", "cat", stdout=subprocess.DEVNULL)
    lines = [{"body": str(at), "attributes": {"n": str(at)}} for at in range(80)]
    requests, _ = cost(file_broker, lambda: printed.append(stream(cmq, lines, "send", "jobs", "--ndjson", "--results")))
    assert requests < 0.25 * len(lines)
    assert printed[0].stdout.split() == [line["body"] for line in lines]
    worker.kill()


def test_a_link_does_not_keep_a_rolled_back_id(file_broker):
    cmq = file_broker.cmq
    cmq("queue", "create", "undone")
    first = stream(cmq, with_ids(5), "send", "undone", "--ndjson", "--transaction").stdout.split()
    cmq("transaction", "rollback", "undone", *first)
    second = stream(cmq, with_ids(5), "send", "undone", "--ndjson", "--transaction").stdout.split()
    assert len({*first, *second}) == 10


def test_a_drain_into_a_fifo_queue_of_another_broker_shares_requests(file_broker, cmq, broker):
    here = file_broker.cmq
    here("queue", "create", "moved")
    cmq("queue", "create", "moved", "--fifo")
    here("context", "add", "far", "--endpoint", broker.url("https"), "--ca-file", broker.ports["ca_file"],
         "--secret-id", broker.key[0], "--secret-key-file", broker.ports["secret_key_file"])
    lines = [line | {"priority": 0} for line in with_attributes()]
    stream(here, lines, "send", "moved", "--ndjson")
    assert cost(broker, lambda: here("queue", "drain", "moved", "--to-context", "far"))[0] < 0.25 * COUNT
    assert content(exported(cmq, "moved")) == content(lines)
    assert exported(here, "moved") == []
