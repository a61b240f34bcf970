"""The TCP protocol with a connection to each of three nodes.

Usage: tcp_nodes.py HOST:PORT SECRET_ID SECRET_KEY 0 order|questions|stop|hung
"""

import asyncio
import json
import socket
import sys

from calls import Caller
from tcp import Connection, check
from waiting import async_attempts


async def stream(tcp, sends):
    """Sends without waiting for the answers."""
    while not tcp.listening.done():
        if len(tcp.waiting) < 500:
            sends.append(tcp.send("q", "x"))
        await asyncio.sleep(0.005)


async def order(http, nodes):
    """Prints a line when sends succeed: at first, and again for each line of the input."""
    await http.ask("CreateQueue", queueName="q", fifo="true")
    await http.ask("CreateQueue", queueName="cleared")
    for tcp in nodes:
        await tcp.send("cleared", "x")
        line = tcp.writer.get_extra_info("socket")
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # both arrive together
        both = tcp.receive("cleared", 0), tcp.ask(2000, 250, b"Action=ClearQueue&queueName=cleared")
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        received, _ = await asyncio.gather(*both)
        assert received[3] == [0], "a command has overtaken a receive"
    sends = {tcp: [] for tcp in nodes}
    streams = [asyncio.create_task(stream(tcp, sends[tcp])) for tcp in nodes]
    while True:
        successes = 0
        async for _ in async_attempts("20 accepted sends", pause_max=0):
            if successes == 20:
                break
            successes += (await nodes[0].send("q", "x"))[3] == [0]
        print("sending", flush=True)
        if not await asyncio.to_thread(sys.stdin.readline):
            break
    for each in streams:
        each.cancel()
    for tcp in nodes:
        answers = await asyncio.gather(*sends[tcp], return_exceptions=True)
        ids = [answer[29][0] for answer in answers if isinstance(answer, dict) and answer[3] == [0]]
        check(f"{len(ids)} messages of {len(answers)} are stored in their order", ids and ids == sorted(ids))


async def questions(http, nodes):
    await http.ask("CreateQueue", queueName="q", maxQueryCount=1)
    for tcp in nodes:
        await tcp.end("q", rollback=(await tcp.begin("q", "x", query=900))[29])
    own = {tcp: {(await tcp.begin("q", "x", query=2))[29][0] for _ in range(10)} for tcp in nodes}
    for tcp in nodes:
        while own[tcp]:  # the only question reaches the sender, whichever node got the message
            own[tcp].discard((await asyncio.wait_for(tcp.questions.get(), 30))[2][0])


async def stop(http, nodes):
    """After a line of input, sends to a node that has no leader and is then stopped."""
    print("connected", flush=True)
    await asyncio.to_thread(sys.stdin.readline)
    await http.ask("ListQueue")  # fails once the node has given up on a leader
    sends = [nodes[0].send("q", "x") for _ in range(2000)]
    await nodes[0].ask(1040)
    print("sent", flush=True)
    check("every send is refused", all(answer[3] != [0] for answer in await asyncio.gather(*sends)))


async def hung(http, nodes):
    """After a line of input, sends to a node whose leader hangs, and which is then stopped."""
    await http.ask("CreateQueue", queueName="q")
    print("connected", flush=True)
    await asyncio.to_thread(sys.stdin.readline)
    sends = [nodes[0].send("q", "x") for _ in range(100)]
    repeatable = [nodes[0].ask(2000, 250, form) for form in
                  (b"Action=ListQueue", b"Action=SendMessage&queueName=q&msgBody=x&dedupId=a")]
    await nodes[0].ask(1040)
    print("sent", flush=True)
    check("every send fails", all(answer[3] != [0] for answer in await asyncio.gather(*sends)))
    answers = [json.loads(answer[250][0]) for answer in await asyncio.gather(*repeatable)]
    check(f"so do requests that could be tried again: {answers}", all(answer["code"] == 6000 for answer in answers))


async def main():
    http = await Caller().open()
    async for _ in async_attempts("a route with three nodes"):
        if len(route := (await http.ask("QueryQueueRoute", queueName="q"))["addr"]) >= 3:
            break
    nodes = [await Connection().open(int(address.rsplit(":", 1)[1])) for address in route]
    await {"order": order, "questions": questions, "stop": stop, "hung": hung}[sys.argv[5]](http, nodes)


asyncio.run(main())
