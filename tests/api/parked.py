"""Many long polls at once, each on a connection of its own.

Usage: parked.py HOST:PORT SECRET_ID SECRET_KEY PID COUNT
COUNT polls wait on one queue, then one on each of COUNT queues; then as many messages are sent.
Each poll must get one message, no message may come twice. Prints what a parked poll costs.
"""

import asyncio
import json
import sys
import time

from calls import Caller, answer, memory, parked, request
from waiting import async_attempts

count = int(sys.argv[5])


async def in_turns(work, parties=16):
    """Runs the calls in `work`, `parties` connections side by side."""
    left = iter(work)

    async def party():
        caller = await Caller().open()
        for action, given in left:
            done = await caller.ask(action, **given)
            assert done["code"] == 0, done
        caller.writer.close()

    await asyncio.gather(*(party() for _ in range(parties)))


async def park(queues):
    """A poll on each of `queues`, all of them waiting."""
    watcher = await Caller().open()
    callers = []
    for queue in queues:
        caller = await Caller().open()
        caller.writer.write(request("ReceiveMessage", queueName=queue, pollingWaitSeconds=30))
        callers.append(caller)
    async for _ in async_attempts("all polls to be parked"):
        if await parked(watcher) >= len(callers):
            return callers


async def collect(callers):
    bodies = []
    for caller in callers:
        got = json.loads(await answer(caller.reader))
        assert got["code"] == 0, got
        bodies.append(got["msgBody"])
        caller.writer.close()
    return bodies


async def round_of(name, queues, sends):
    before, begun = memory(), time.monotonic()
    callers = await park(queues)
    after, waiting = memory(), time.monotonic()
    await in_turns(sends)
    bodies = await collect(callers)
    assert sorted(bodies) == sorted(str(n) for n in range(count)), "each poll gets one message, each message one poll"
    print(f"{name}: {count} polls parked in {waiting - begun:.1f} s, {(after - before) / count / 1024:.2f} KiB each, "
          f"answered in {time.monotonic() - waiting:.1f} s")
    return bodies


async def leave_with_a_full_pipeline():
    """The broker reads 64 requests ahead, so it does not get to the end of this connection."""
    other, leaving = await Caller().open(), await Caller().open()
    await other.ask("CreateQueue", queueName="left", visibilityTimeout=3600)
    leaving.writer.write(b"".join(request("ReceiveMessage", queueName="left", pollingWaitSeconds=30) for _ in range(70)))
    async for _ in async_attempts("64 parked polls"):
        if await parked(other) >= 64:
            break
    leaving.writer.close()
    await leaving.writer.wait_closed()
    await other.ask("SendMessage", queueName="left", msgBody="for the one that stays")
    got = await other.ask("ReceiveMessage", queueName="left", pollingWaitSeconds=30)
    assert got["code"] == 0 and got["dequeueCount"] == 1, got


async def main():
    await in_turns([("CreateQueue", {"queueName": "one"})], parties=1)
    batches = [("BatchSendMessage", {"queueName": "one", **{f"msgBody__{at}": n + at for at in range(min(10, count - n))}})
               for n in range(0, count, 10)]
    await round_of("one queue", ["one"] * count, batches)
    names = [f"many-{n}" for n in range(count)]
    await in_turns([("CreateQueue", {"queueName": name}) for name in names])
    bodies = await round_of("a queue each", names,
                            [("SendMessage", {"queueName": name, "msgBody": n}) for n, name in enumerate(names)])
    assert bodies == [str(n) for n in range(count)], "each poll gets the message of its own queue"
    await leave_with_a_full_pipeline()


asyncio.run(main())
