"""Times each family of commands, and SQS and SNS actions, at a usual size and at ten times that.

    growth.py BINARY [FAMILY]...

`make bench-commands` runs it, and it prints a Markdown table. Each family gets a fresh development broker for each
size. A row has the CPU time of the commands and the broker together, and the peak memory of the largest of them. It is
flagged if either grows more than fifteen times. Python sends the SQS and SNS requests, and is not counted.
"""

import argparse
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "releases"), str(TESTS / "support")]

from broker import Broker  # noqa: E402
from brokers import Client, client_for  # noqa: E402
from process import Command  # noqa: E402

FACTOR, GROWTH_MAX, SECONDS_MAX = 10, 15, 600
TOPIC, QUEUE = "arn:aws:sns:us-east-1:000000000000:", "arn:aws:sqs:us-east-1:000000000000:"
Action = str | Callable[[Client, int], object]  # a script for bash, or requests; both get the size `n`
Cost = tuple[float, float]  # seconds and MiB

# `each TEXT` prints TEXT for each number up to n, which replaces &. The numbers have the same width.
PRELUDE = """set -euo pipefail
each() { seq -w "$n" | sed "s|.*|$1|"; }
cmq() { "$BINARY" "$@"; }
"""


def checked(answer: tuple[int, str]) -> str:
    if answer[0] != 200:
        raise RuntimeError(f"the broker refused a request: {answer}")
    return answer[1]


def sqs(action: str, given: Callable[[int], dict], step: int = 1) -> Action:
    """Sends a request for every `step` numbers below n."""
    return lambda client, n: [checked(client.sqs(action, **given(at))) for at in range(0, n, step)]


def sns(action: str, given: Callable[[int], dict], step: int = 1) -> Action:
    return lambda client, n: [checked(client.sns(action, **given(at))) for at in range(0, n, step)]


def pages(service: str, action: str, **given: object) -> Action:
    """Reads all pages of a list."""
    def read(client: Client, _: int, **token: str) -> None:
        text = checked(getattr(client, service)(action, **given, **token))
        if found := re.search(r'NextToken(?:>|":")([^<"]+)', text):
            read(client, _, NextToken=found[1])
    return read


def sqs_drain(client: Client, n: int) -> None:
    for _ in range(0, n, 10):
        messages = json.loads(checked(client.sqs("ReceiveMessage", QueueUrl="q", MaxNumberOfMessages=10)))["Messages"]
        entries = [{"Id": str(at), "ReceiptHandle": one["ReceiptHandle"]} for at, one in enumerate(messages)]
        checked(client.sqs("DeleteMessageBatch", QueueUrl="q", Entries=entries))


def ordered(title: str, option: str, field: str) -> list[tuple[str, Action]]:
    """Each message has its own value of `field`; a priority is the last digit of its number."""
    lines = f"""each '{{"body":"&",{field}}}' | sed -E 's/P[0-9]*([0-9])/\\1/'"""
    return [(f"send --ndjson, {title}", f"cmq queue create {title} {option}; {lines} | cmq send {title} --ndjson"),
            (f"receive --drain, {title}", f"cmq clock advance 1m; cmq receive {title} --drain")]


# By family: the usual size, and the rows in order. A row without a title only prepares the next one.
FAMILIES: dict[str, tuple[int, list[tuple[str, Action]]]] = {
    "messages": (10_000, [
        ("", "cmq queue create q --rewind 1h; cmq queue create b; cmq queue create c"),
        ("send --lines", """each '{"n":"&"}' | cmq send q --lines"""),
        ("tail", "cmq tail q --count $n"),
        ("export", "cmq export q > saved"),
        ("import", "cmq import b < saved"),
        ("queue copy", "cmq queue copy q c"),
        ("queue drain", "cmq queue drain c b"),
        ("delete --match", "cmq delete b --match '/n ~ 7$'"),
        ("queue purge", "cmq queue purge b --yes"),
        ("receive --drain", "cmq receive q --drain"),
        ("rewind", "cmq rewind q --to oldest"),
        ("backup", "cmq backup backups"),
        ("verify", "cmq verify backups/*/"),
        ("restore", "cmq restore backups --data restored")]),
    "orders": (3_000, [
        *ordered("delays", "", '"delay":"5s"'), *ordered("groups", "--fifo", '"group":"g&"'),
        *ordered("fair", "--fair", '"group":"g&"'), *ordered("priorities", "--priorities", '"priority":P&')]),
    "failures": (300, [
        ("", "cmq queue create dead; cmq queue create q --max-receives 1 --dead-letter dead --visibility-timeout 1h"),
        ("send --transaction", "each '&' | cmq send q --lines --transaction > ids"),
        ("transaction list", "cmq transaction list q --count 100"),
        ("transaction commit", "cmq transaction commit q $(cat ids)"),
        ("receive --no-ack", "cmq receive q --count $n --no-ack -o 'template={handle}' > handles"),
        ("release", "cmq release q $(cat handles)"),
        ("queue redrive", "cmq queue redrive dead"),
        ("trace --queue", "cmq trace --queue q --count 1000"),
        ("delete --id", "cmq delete q $(sed 's/^/--id /' ids)")]),
    "jobs": (200, [
        ("", "cmq queue create q --results on"),
        ("send --ticket", "each '&' | cmq send q --lines --ticket t --detach"),
        ("receive -- echo", "cmq receive q --drain --parallel 2 -- echo"),
        ("results", "cmq results q t"),
        ("results --delete", "cmq results q t --delete"),
        ("", "seq $((n * 20)) | cmq send q --lines"),
        ("receive --batch-size 100, 20 n messages", "cmq receive q --drain --batch-size 100 -- cat")]),
    "run": (200, [
        ("run", "each '&' | cmq run -- echo"),
        ("run --ticket", "each '&' | cmq run --ticket ./short -- echo"),
        ("run --ticket --resume", "each '&' | cmq run --ticket ./short --resume -- echo"),
        ("", "head -c $((n * 10000)) /dev/zero > large"),
        ("run, 2 outputs of 10 n kB", "printf 'large\\n%.0s' 1 2 | cmq run -- cat"),
        ("run --ticket, 2 outputs of 10 n kB", "printf 'large\\n%.0s' 1 2 | cmq run --ticket ./outputs -- cat"),
        ("run --ticket, 20 lines of 50 n bytes", """printf "%0$((n * 50))d\\n" {1..20} > long
                                                    cmq run --ticket ./lines -- true < long""")]),
    "history": (12_000, [
        ("", """cmq queue create q --rewind 3d --retention 4d
                for _ in {1..12}; do
                    cmq clock advance 6h; seq $((n / 12)) | cmq send q --lines; cmq receive q --drain
                done"""),
        ("queue show", "cmq queue show q"),
        ("rewind --dry-run, 3 days", "cmq rewind q --to 70h --dry-run"),
        ("rewind, 3 days", "cmq rewind q --to 70h"),
        ("receive --drain", "cmq receive q --drain")]),
    "expect": (2_000, [
        ("", """cmq queue create q; each '{"n":1&}' | cmq send q --lines"""),
        ("expect --unique-by", "cmq expect q --count $n --unique-by /n --order-by /n"),
        ("expect --file, 200 entries", """each "- {queue: q, match: '/n == 1&'}" | tail -n 200 > expected.yaml
                                          cmq expect --file expected.yaml"""),
        ("expect --check", "cmq expect q --count $n --check 'wc -l'"),
        ("expect --match with *", "cmq expect q --count $n --match '/* > 0'"),
        ("", """cmq queue create wide; echo "[$(each '{"qty":1&}' | paste -sd,)]" | cmq send wide --lines"""),
        ("expect --match with *, a list of n", """cmq expect wide --match "/*/qty == 1$n" """),
        ("expect --consume", "cmq expect q --count $n --consume")]),
    "queues": (500, [
        ("apply", "(echo queues:; each '  q&:') > seed.yaml; cmq apply seed.yaml"),
        ("apply --diff", "cmq apply seed.yaml --diff"),
        ("apply --export", "cmq apply --export"),
        ("queue list", "cmq queue list -o json"),
        ("top, trace, doctor", "cmq send q$n x; cmq top --count 1 --interval 100ms; cmq trace; cmq doctor"),
        ("audit", "cmq audit --count $n"),
        ("SQS ListQueues", pages("sqs", "ListQueues", MaxResults=100)),
        ("apply --prune", "echo 'queues: {last: }' > seed.yaml; cmq apply seed.yaml --prune --yes")]),
    "topics": (300, [
        ("apply", "(echo topics:; each '  t&: {subscriptions: {s: }}') > seed.yaml; cmq apply seed.yaml"),
        ("apply --export", "cmq apply --export"),
        ("topic list", "cmq topic list -o json"),
        ("SNS ListTopics", pages("sns", "ListTopics")),
        ("SNS ListSubscriptions", pages("sns", "ListSubscriptions")),
        ("reset", "cmq reset")]),
    "subscriptions": (50, [
        ("", "cmq topic create t"),
        ("SQS CreateQueue", sqs("CreateQueue", lambda at: {"QueueName": f"q{at}"})),
        ("SNS Subscribe", sns("Subscribe", lambda at: {"TopicArn": f"{TOPIC}t", "Protocol": "sqs",
                                                       "Endpoint": f"{QUEUE}q{at}"})),
        ("publish, 100 lines", "seq 100 | cmq publish t --lines"),
        ("subscription list, topic match", "cmq subscription list t; cmq topic match t"),
        ("SNS ListSubscriptionsByTopic", pages("sns", "ListSubscriptionsByTopic", TopicArn=f"{TOPIC}t")),
        ("SNS DeleteTopic", sns("DeleteTopic", lambda _: {"TopicArn": f"{TOPIC}t"}, step=sys.maxsize)),
        ("SQS DeleteQueue", sqs("DeleteQueue", lambda at: {"QueueUrl": f"q{at}"}))]),
    "tenants": (90, [
        ("apply, schedules", """(echo 'queues: {q: }'; echo schedules:; each '  s&: {every: 1h, to: q, body: b}') > s
                                cmq apply s"""),
        ("clock advance, schedule list", "cmq clock advance 1h; cmq schedule list"),
        ("apply, namespaces", """(echo namespaces:; each '  n&: {keys: {k: {role: admin}}}') > seed.yaml
                                 cmq apply seed.yaml --save-secrets secrets"""),
        ("apply --export --all-namespaces", "cmq apply --export --all-namespaces"),
        ("namespace list, key list", "cmq namespace list; cmq key list")]),
    "amazon": (1_000, [
        ("", "cmq queue create q; cmq topic create t; cmq subscription create t s --to queue:q"),
        ("SQS SendMessageBatch", sqs("SendMessageBatch", lambda _: {
            "QueueUrl": "q", "Entries": [{"Id": str(at), "MessageBody": "b"} for at in range(10)]}, step=10)),
        ("SQS ReceiveMessage, DeleteMessageBatch", sqs_drain),
        ("SNS Publish, n / 10", sns("Publish", lambda _: {"TopicArn": f"{TOPIC}t", "Message": "b"}, step=10)),
        ("SQS PurgeQueue", sqs("PurgeQueue", lambda _: {"QueueUrl": "q"}, step=sys.maxsize))]),
}


def run_script(cmq: Command, script: str, n: int) -> Cost:
    with open(cmq.home / "errors", "w+") as errors:
        shell = cmq.spawn("bash", "-c", PRELUDE + script, variables={"n": n, "BINARY": cmq.binary},
                          stdout=subprocess.DEVNULL, stderr=errors)
        _, status, usage = os.wait4(shell.pid, 0)
        shell.returncode = os.waitstatus_to_exitcode(status)
        errors.seek(0)
        if shell.returncode != 0:
            raise RuntimeError(f"{script}: exit status {shell.returncode}: {errors.read()[-1000:]}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def cpu_seconds_of(broker: Broker) -> float:
    return time.clock_gettime(~broker.process.pid << 3 | 2)  # the clock that clock_getcpuclockid(3) returns


def costs(binary: str, rows: list[tuple[str, Action]], n: int) -> Iterator[Cost]:
    """Yields the cost of each row."""
    with Command(binary) as cmq:
        broker = Broker(cmq)
        client = client_for(broker)
        process = Path(f"/proc/{broker.process.pid}")
        for _, action in rows:
            signal.alarm(SECONDS_MAX)
            (process / "clear_refs").write_text("5")  # resets the peak memory
            before = cpu_seconds_of(broker)
            seconds, memory = run_script(cmq, action, n) if isinstance(action, str) else (0, 0)
            if callable(action):
                action(client, n)
            peak = int(re.findall(r"VmHWM:\s*(\d+)", (process / "status").read_text())[0]) / 1024
            yield seconds + cpu_seconds_of(broker) - before, max(memory, peak)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("families", nargs="*", default=FAMILIES, help=", ".join(FAMILIES))
    options = parser.parse_args()
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"a row took longer than {SECONDS_MAX} s"))
    print(f"| family | task | n | CPU ms | at {FACTOR} n | MiB | at {FACTOR} n | growth |\n|---|---|" + "--:|" * 6)
    for family in options.families:
        n, rows = FAMILIES[family]
        both = [list(costs(options.binary, rows, size)) for size in (n, FACTOR * n)]
        for (title, _), small, large in zip(rows, *both):
            growth = max(large[0] / small[0], large[1] / small[1])
            if title:
                print(f"| {family} | {title} | {n:,} | {1000 * small[0]:,.0f} | {1000 * large[0]:,.0f} | {small[1]:.0f}"
                      f" | {large[1]:.0f} | {growth:.1f}×{' **flagged**' if growth > GROWTH_MAX else ''} |", flush=True)


if __name__ == "__main__":
    main()
