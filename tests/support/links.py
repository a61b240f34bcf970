"""Slow links on loopback: one that delays its bytes, and one that counts round trips."""

import asyncio
import hashlib
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from broker import Broker, Cluster
from needs import compiled, preloading
from process import Command
from waiting import TIMEOUT, wait_until

CLIENT_LISTENERS = ("https", "http", "tcp", "tcps")
# All threads must sleep in so many samples in a row, so many seconds apart.
QUIET_SAMPLES, SAMPLE_INTERVAL = 4, 0.003
# With this mark, a TLS server asks for another key share (RFC 8446, 4.1.3). The machine's settings for OpenSSL decide
# whether that is needed, so the round trip is not counted.
HELLO_RETRY = hashlib.sha256(b"HelloRetryRequest").digest()


def detour_variables(cmq: Command, ports: dict[int, int]) -> dict[str, str]:
    """Returns the variables with which a program connects to the values of `ports` in place of its keys."""
    return preloading("detour", cmq.home) | {"DETOURS": " ".join(f"{port}:{to}" for port, to in ports.items())}


class DelayedLink:
    """A relay to ports of 127.0.0.1, which adds `round_trip_ms` to each round trip. It ends with `cmq`.

    `ports` has the relay's port for each of them. A program that gets `variables` uses the relay by itself.
    """

    def __init__(self, cmq: Command, round_trip_ms: float, *ports: int) -> None:
        self.process = cmq.spawn(compiled("delay_relay", cmq.home / "delay_relay"), round_trip_ms, *ports,
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        pairs = [pair.split(":") for pair in self.process.stdout.readline().split()]
        assert len(pairs) == len(ports), "the relay did not start"
        self.ports = {int(port): int(listener) for port, listener in pairs}
        self.variables = detour_variables(cmq, self.ports)

    def set_delay(self, round_trip_ms: float) -> None:
        print(round_trip_ms, file=self.process.stdin, flush=True)


def delay_node(cluster: Cluster, far: Broker, round_trip_ms: float) -> DelayedLink:
    """Restarts the nodes with a delayed link between `far` and the others. The first of the others then leads."""
    near = [node for node in cluster.nodes if node is not far]
    link = DelayedLink(cluster.cmq, round_trip_ms, *(node.ports["peer"] for node in cluster.nodes))
    to_far = detour_variables(cluster.cmq, {far.ports["peer"]: link.ports[far.ports["peer"]]})
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.variables |= link.variables if node is far else to_far
        node.start()
    for node in cluster.nodes:
        node.ready()
    wait_until("all nodes in sync", lambda: all(node["in_sync"] for node in cluster.status()["nodes"]))
    cluster.cmq("cluster", "transfer", near[0].ports["node_id"])
    return link


def thread_states(process: int) -> Iterator[str]:
    """Yields the states of the threads of a process and its descendants. One that has just ended counts as running."""
    try:
        for thread in Path(f"/proc/{process}/task").iterdir():
            yield (thread / "stat").read_text().rpartition(") ")[2][0]
            for child in (thread / "children").read_text().split():
                yield from thread_states(int(child))
    except (FileNotFoundError, ProcessLookupError):
        yield "R"


class SteppedLink:
    """A relay that passes requests on at once, and holds the answers until `step()`."""

    def __init__(self) -> None:
        self.held: list[tuple[asyncio.StreamWriter, bytes]] = []  # No bytes stand for the end of a stream.
        self.servers: list[asyncio.Server] = []
        self.reads = 0

    async def listen_for(self, port: int) -> int:
        async def relay(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
            with suppress(asyncio.CancelledError):
                from_broker, to_broker = await asyncio.open_connection("127.0.0.1", port)
                await asyncio.gather(self.pass_on(from_client, to_broker), self.hold(from_broker, to_client))

        self.servers.append(await asyncio.start_server(relay, "127.0.0.1", 0))
        return self.servers[-1].sockets[0].getsockname()[1]

    async def read(self, source: asyncio.StreamReader) -> bytes:
        try:
            return await source.read(1 << 20)
        except ConnectionError:
            return b""
        finally:
            self.reads += 1

    async def pass_on(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        while piece := await self.read(source):
            sink.write(piece)
        sink.close()

    async def hold(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        while piece := await self.read(source):
            if HELLO_RETRY in piece:
                sink.write(piece)
            else:
                self.held.append((sink, piece))
        self.held.append((sink, b""))

    def step(self) -> bool:
        """Delivers the answers. Returns whether there were any."""
        held, self.held = self.held, []
        for sink, piece in held:
            if not piece:
                sink.close()
            elif not sink.is_closing():
                sink.write(piece)
        return any(piece for _, piece in held)


async def count_steps(cmq: Command, broker: Broker, script: str) -> int:
    link = SteppedLink()
    ports = {port: await link.listen_for(port) for port in map(broker.ports.get, CLIENT_LISTENERS) if port}
    # A development broker's Unix socket serves only the endpoint that the broker printed.
    variables = detour_variables(cmq, ports) | {"CMQ_ENDPOINT": f"https://localhost:{broker.ports['https']}"}
    process = cmq.spawn("bash", "-eo", "pipefail", "-c", f'cmq() {{ "$0" "$@"; }}; {script}', cmq.binary,
                        variables=variables, start_new_session=True)
    steps, quiet, deadline = 0, 0, time.monotonic() + TIMEOUT
    while process.poll() is None:
        if time.monotonic() > deadline:
            os.killpg(process.pid, signal.SIGKILL)
            raise AssertionError(f"{script}: timed out")
        reads = link.reads
        sleeps = all(state in "SZ" for one in (process, broker.process) for state in thread_states(one.pid))
        await asyncio.sleep(SAMPLE_INTERVAL)
        quiet = quiet + 1 if sleeps and reads == link.reads else 0
        if quiet == QUIET_SAMPLES:
            steps, quiet = steps + link.step(), 0
    for server in link.servers:
        server.close()
    assert process.returncode == 0, f"{script}: exit status {process.returncode}"
    assert steps, f"{script}: no connection used the relay; a static binary ignores LD_PRELOAD"
    return steps


def count_round_trips(cmq: Command, broker: Broker, script: str) -> int:
    """Runs a bash script over HTTPS, and returns the round trips that it would wait for on a very slow link.

    The broker's answers are held until all threads of the script and the broker sleep, and are then delivered together.
    A thread that waits for a core or a disk does not sleep, so a busy machine does not add to the count.
    The threads of a long stream race each other, which can change its count by a few.
    A handshake of TLS counts as one round trip, and that of TCP is not counted.
    """
    return asyncio.run(count_steps(cmq, broker, script))
