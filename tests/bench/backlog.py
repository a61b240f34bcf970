"""Counts what one node spends to receive and delete a message behind backlogs of different sizes, with callgrind.

    backlog.py BINARY [--kind standard|fair|delayed|fifo] [--backlog MESSAGES]

By default it counts instructions and checkpoint bytes behind 32,000, 320,000 and a million messages, in all four kinds
of queue. Messages have 100 bytes, and are received in batches of 16. It needs valgrind, and a few minutes for each row.

Each backlog is filled at full speed. The node then starts again under callgrind, which counts a short stretch of
consuming, and then the checkpoint that follows it. If `checkpoints` is above 1, a busy machine has stretched the
run, and the column `serving` includes a checkpoint.
"""

import argparse
import random
import re
from pathlib import Path

from counts import CALLGRIND, Broker, Command, client_for, connect, control_callgrind
from waiting import attempts, wait_until

WARM_UP, COUNTED = 4096, 1024  # messages
CONNECTIONS = 32
DELAYED_MAX = 1_000_000  # in one queue at a time; a multiple of 10 * CONNECTIONS
# The arguments that create the queue, and what a message has beside its body.
KINDS = {
    "standard": (["q"], lambda number, backlog: {}),
    "fair": (["q", "--fair"], lambda number, backlog: {"MessageGroupId": str(random.randrange(backlog // 32))}),
    "delayed": (["q"], lambda number, backlog: {"DelaySeconds": random.randint(1, 900)}),
    "fifo": (["q.fifo"], lambda number, backlog: {"MessageGroupId": str(random.randrange(backlog // 4)),
                                                  "MessageDeduplicationId": str(number)}),
}
# After a start, a node verifies and compacts its log files, whether or not anybody consumes.
# These are whole names: a wildcard would also match their lambdas, which would turn counting on again.
UPKEEP = ("BackgroundWorker::scrub(unsigned long, unsigned long)", "BackgroundWorker::tidy()",
          "StateWriter::on(cmq::engine::FindLiving)")
LAUNCHER = [*CALLGRIND, "--instr-atstart=no", *(f"--toggle-collect=cmq::engine::{name}" for name in UPKEEP),
            "--collect-atstart=yes"]


def instructions(broker, dump):
    control_callgrind(broker, "--dump")
    return int(re.search(r"(?m)^totals: (\d+)", (broker.cmq.home / f"profile.{dump}").read_text())[1])


def metric(api, name):
    return int(re.search(rf"(?m)^{name} (\d+)", api.request("GET", "/metrics")[1])[1])


def bytes_written(broker):
    return int(re.search(r"wchar: (\d+)", Path(f"/proc/{broker.process.pid}/io").read_text())[1])


def next_checkpoint(broker):
    """Returns a function that waits for it. That watches the files, because a request would be counted."""
    state = broker.data / "state/0001.db"
    before = state.stat().st_mtime_ns
    return lambda: wait_until("a checkpoint is written",
                              lambda: state.stat().st_mtime_ns != before and Path(f"{state}-wal").stat().st_size == 0)


def fill(cmq, kind, backlog):
    (queue, *options), properties = KINDS[kind]
    random.seed(1)
    broker = Broker(cmq)
    api = client_for(broker)
    cmq("clock", "freeze")
    cmq("queue", "create", queue, "--visibility-timeout", "10m", *options)
    clients = [connect("sqs", broker) for _ in range(CONNECTIONS)]
    url = f"http://{api.host}/000000000000/{queue}"
    for first in range(0, backlog, 10 * CONNECTIONS):
        if first and first % DELAYED_MAX == 0:
            cmq("clock", "advance", "16m")
        starts = range(first, backlog, 10)
        for client, start in zip(clients, starts):
            entries = [{"Id": str(number), "MessageBody": "x" * 100, **properties(number, backlog)}
                       for number in range(start, min(start + 10, backlog))]
            client.socket.sendall(client.request("SendMessageBatch", QueueUrl=url, Entries=entries))
        for client, _ in zip(clients, starts):
            if failed := client.read_answer().get("Failed"):
                raise RuntimeError(f"the broker refused messages: {failed}")
    cmq("clock", "advance", "16m")  # ends the delays and the deduplication
    cmq("clock", "resume")
    next_checkpoint(broker)()
    if (ready := api("GetQueueAttributes", queueName=queue)["activeMsgNum"]) != backlog:
        raise RuntimeError(f"{ready} of {backlog} messages are ready")
    broker.stop()


def consume(api, queue, left):
    while left:
        messages = api("BatchReceiveMessage", queueName=queue, numOfMsg=min(left, 16), pollingWaitSeconds=10)
        handles = [message["receiptHandle"] for message in messages["msgInfoList"]]
        api("BatchDeleteMessage", queueName=queue, receiptHandle=handles)
        left -= len(handles)


def count(cmq, kind):
    """Returns the three costs for each message, and the number of checkpoints."""
    queue = KINDS[kind][0][0]
    broker = Broker(cmq, launcher=LAUNCHER)
    for _ in attempts("the node to load its backlog", timeout=600):
        if broker.port_file.exists() or broker.process.poll() is not None:
            break
    api = client_for(broker)
    consume(api, queue, WARM_UP - 32)
    control_callgrind(broker, "--instr=on")
    consume(api, queue, 32)  # Callgrind translates the code anew.
    next_checkpoint(broker)()
    checkpoints = metric(api, "cmq_flushes_total")
    control_callgrind(broker, "--zero")
    consume(api, queue, COUNTED)
    wait_for_checkpoint = next_checkpoint(broker)  # On a busy machine it may come during the dump.
    serving = instructions(broker, 1)
    before = bytes_written(broker)
    wait_for_checkpoint()
    written = bytes_written(broker) - before
    costs = [total // COUNTED for total in (serving, instructions(broker, 2), written)]
    checkpoints = metric(api, "cmq_flushes_total") - checkpoints
    broker.kill()  # A clean stop would take long under callgrind.
    return *costs, checkpoints


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--kind", action="append", choices=KINDS, help="count only this kind of queue")
    parser.add_argument("--backlog", action="append", type=int, help="default: 32000, 320000 and 1000000")
    options = parser.parse_args()
    if min(options.backlog or [WARM_UP + COUNTED]) < WARM_UP + COUNTED:
        parser.error(f"--backlog must be at least {WARM_UP + COUNTED}")
    print("| queue | backlog | serving, instructions | checkpoint, instructions | checkpoint, bytes | checkpoints |")
    print("|---|--:|--:|--:|--:|--:|")
    for kind in options.kind or KINDS:
        for backlog in options.backlog or (32_000, 320_000, 1_000_000):
            with Command(options.binary) as cmq:
                fill(cmq, kind, backlog)
                print(f"| {kind} |", *(f"{figure:,} |" for figure in (backlog, *count(cmq, kind))), flush=True)


if __name__ == "__main__":
    main()
