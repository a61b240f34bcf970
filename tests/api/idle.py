"""What a connection with a parked poll costs the broker in memory, over HTTP or TCP.

Usage: idle.py HOST:PORT SECRET_ID SECRET_KEY PID http|tcp COUNT
The first connections are not counted: they make each thread of the broker touch its buffers.
Two things would change the result by up to 100 bytes from run to run, so they are kept out: the pages of the
executable, and the buffers in which the broker writes its large page of metrics.
"""

import asyncio
import resource
import socket
import sys

from calls import Caller, host, memory, pid, port, request
from tcp import introduction, message, packet
from waiting import async_attempts

# Under a sanitizer nothing is measured, and the first of so many polls would end before the last begins.
protocol, count = sys.argv[5], 200 if pid == "0" else int(sys.argv[6])
uncounted = 200
step = max(20, count // 150)  # few requests are read at once, and all are parked before the first poll ends


def poll_over_http():
    connection = socket.create_connection((host, port))
    connection.sendall(request("ReceiveMessage", queueName="idle", pollingWaitSeconds=30))
    return connection


def poll_over_tcp(tcp_port):
    connection = socket.create_connection((host, tcp_port))
    connection.sendall(packet(1, 1020, (199, introduction())))
    assert connection.recv(100), "the broker closed the connection"
    connection.sendall(packet(2, 1023, (202, message((1, "idle"), (2, 30)))))
    return connection


async def main():
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    caller = await Caller().open()
    await caller.ask("CreateQueue", queueName="idle")
    route = await caller.ask("QueryQueueRoute", queueName="idle")
    tcp_port = int(route["addr"][0].rsplit(":", 1)[1])
    connections = []

    async def memory_with(polls):
        while len(connections) < polls:
            for _ in range(min(step, polls - len(connections))):
                connections.append(poll_over_http() if protocol == "http" else poll_over_tcp(tcp_port))
            async for _ in async_attempts("all polls to be parked"):
                listed = await caller.ask("ListQueue", searchWord="idle", withCounts="true")
                if listed["queueList"][0]["waitingReceives"] >= len(connections):
                    break
        return memory("RssAnon")

    before = await memory_with(uncounted)
    each = (await memory_with(uncounted + count) - before) / count
    print(f"{protocol}: {count} connections with a parked poll, {each:.0f} bytes each")
    assert each <= 4096


asyncio.run(main())
