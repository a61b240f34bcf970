"""The brokers and clusters that cells share. Each has an outage(), which strikes all its cells at once."""

import json
import os
import re
import select
import shutil
import signal
import socket
import threading
from contextlib import closing, contextmanager, suppress
from functools import cache
from http.client import HTTPConnection
from pathlib import Path

from broker import Broker
from process import Command
from waiting import TIMEOUT, attempts, wait_until

LOOPBACK = "127.0.0.1"


class PatientCommand(Command):
    def cmq(self, line, stdin="", statuses=(0,)):
        """Returns the output of a command that prepares or inspects. It is repeated if a node stalls."""
        for _ in attempts(f"an answer to cmq {line}", pause_max=1):
            done = self.run(*line.split(), stdin=stdin, statuses=(*statuses, 9, 12))
            if done.returncode not in (9, 12):
                return done.stdout


class Relay:
    """Forwards TCP connections to a port."""

    def __init__(self, target):
        self.target = target
        self.listener = socket.create_server((LOOPBACK, 0))
        self.port = self.listener.getsockname()[1]
        self.connections = []
        self.discards = lambda connection: False
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            self.connections.append(near := self.listener.accept()[0])
            threading.Thread(target=self.forward, args=[near], daemon=True).start()

    def forward(self, near):
        with suppress(OSError), near, socket.create_connection((LOOPBACK, self.target)) as far:
            ends, poll = {near.fileno(): (near, far), far.fileno(): (far, near)}, select.poll()
            for end in near, far:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                poll.register(end, select.POLLIN)
            while ends:
                source, sink = ends[poll.poll()[0][0]]
                if not (data := source.recv(1 << 16)):
                    poll.unregister(source)
                    del ends[source.fileno()]
                    sink.shutdown(socket.SHUT_WR)
                elif not self.discards(near):
                    sink.sendall(data)

    def disconnect(self):
        for connection in list(self.connections):
            with suppress(OSError):  # It has ended already.
                connection.shutdown(socket.SHUT_RDWR)


@cache
def comes_from(process, connection):
    """Returns whether the process holds the other end of a connection on loopback."""
    ports = [f"{address[1]:04X}" for address in (connection.getpeername(), connection.getsockname())]
    rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
    sockets = {f"socket:[{row[9]}]" for row in rows if [row[1][-4:], row[2][-4:]] == ports}
    for descriptor in Path(f"/proc/{process.pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            if os.readlink(descriptor) in sockets:
                return True
    return False


def get(node, path):
    """Returns the status and the text of a page."""
    with closing(HTTPConnection(node.address(), timeout=TIMEOUT)) as connection:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


class Site(PatientCommand):
    """A production broker to which nothing happens."""

    def open(self):
        self.starting = threading.Semaphore(2)  # Many cells may wait at once, but few compute.
        self.cmq("init .")
        self.ca_file = self.home / "identity/ca.pem"
        self.environment.update(CMQ_SECRET_ID=re.search(r'id: "(\w+)"', (self.home / "keys.yaml").read_text())[1],
                                CMQ_SECRET_KEY_FILE=self.home / "identity/secret_key")
        self.start_nodes()

    def reserve_port(self):
        """A socket that does not listen keeps other tests from the port, and lets a node bind it."""
        reserved = self.enter_context(socket.socket())
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind((LOOPBACK, 0))
        return reserved.getsockname()[1]

    def serve(self, name, **settings):
        """Starts a node that has the same ports after a restart."""
        settings.update({f"{scheme}_port": self.reserve_port() for scheme in ("http", "https", "tcps")},
                        data=name, keys="keys.yaml", loops=1, timer_speedup=10)
        (self.home / f"{name}.yaml").write_text(json.dumps(settings))
        return Broker(self, "--config", f"{name}.yaml", name=name, dev=False)

    def start_nodes(self):
        node = self.serve("node", cluster={"peer_port": self.reserve_port(), "ca_key": "identity/ca_key.pem"},
                          tls={name: f"identity/{name}.pem" for name in ("certificate", "key", "ca")})
        self.use([node.ready()])

    def use(self, nodes):
        """The commands under test begin with the first node. The test itself asks the last, over plain HTTP."""
        self.nodes = nodes
        self.environment["CMQ_ENDPOINT"] = nodes[-1].url()

    def endpoints(self, scheme):
        return ",".join(node.url(scheme) for node in self.nodes)

    @contextmanager
    def outage(self):
        yield


class KilledBroker(Site):
    @contextmanager
    def outage(self):
        self.nodes[0].kill()
        yield
        self.nodes[0].start().ready()


class RotatedBroker(Site):
    """Follows the steps of man/security.md, and then makes the clients reconnect."""

    def open(self):
        super().open()
        self.relays = {scheme: Relay(self.nodes[0].ports[scheme]) for scheme in ("https", "tcps")}
        self.ca_file = shutil.copy(self.ca_file, self.home / "clients.pem")

    def endpoints(self, scheme):
        return f"{scheme}://{LOOPBACK}:{self.relays[scheme].port}"

    @contextmanager
    def outage(self):
        for step in "start", "finish":
            (self.home / "next.pem").write_text(self.cmq(f"cluster rotate {step}"))
            (self.home / "next.pem").replace(self.ca_file)
        for relay in self.relays.values():
            relay.disconnect()
        yield


class Cluster(Site):
    """Three nodes that reach each other through relays. The first node of the clients has the `role`."""
    role = "voter"

    def start_nodes(self):
        self.ca_file.write_text(self.cmq("init --secrets secrets.pem"))
        relays = [Relay(self.reserve_port()) for _ in range(3)]
        seeds = [f"{LOOPBACK}:{relay.port}" for relay in relays]
        nodes = [self.serve(f"node{number}", cluster={
            "secrets": "secrets.pem", "seeds": seeds, "name": f"node{number}", "peer_port": relays[number].target,
            "peer_address": seeds[number], "election_timeout": "2s" if self.role == "leader" else "3s"})
            for number in range(3)]
        self.relays, addresses = dict(zip(nodes, relays)), dict(zip(nodes, seeds))
        self.use([node.ready() for node in nodes])
        for _ in attempts("three voters", pause_max=0.5):
            roles = {one["address"]: one["role"] for one in json.loads(self.cmq("cluster status -o json"))["nodes"]}
            if sorted(roles.values()) == ["leader", "voter", "voter"]:
                break
        self.use(sorted(self.nodes, key=lambda node: roles[addresses[node]] != self.role))


class SilentFollower(Cluster):
    @contextmanager
    def outage(self):
        self.nodes[0].process.send_signal(signal.SIGSTOP)
        yield


class CutOffFollower(Cluster):
    @contextmanager
    def outage(self):
        first, *others = self.nodes
        for connection in [one for node in others for one in self.relays[node].connections]:
            with suppress(OSError):  # This fills the cache: a slow look-up must not stall the healthy nodes.
                comes_from(first.process, connection)
        self.relays[first].discards = lambda connection: True
        for node in others:
            self.relays[node].discards = lambda connection: comes_from(first.process, connection)
        yield
        wait_until("the node to notice that it is cut off", lambda: get(first, "/readyz")[0] != 200)


class SilentLeader(SilentFollower):
    role = "leader"


class CutOffLeader(CutOffFollower):
    role = "leader"
