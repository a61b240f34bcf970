"""The brokers and clusters that cells share. Each has an outage(), which strikes all its cells at once."""

import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import threading
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import cache
from http.client import HTTPConnection
from pathlib import Path

from waiting import TIMEOUT, attempts, wait_until

LOOPBACK = "127.0.0.1"


class Shell(ExitStack):
    """Runs programs in a new directory, and kills those that are left at the end."""

    def __init__(self, binary, home):
        super().__init__()
        home.mkdir()
        self.binary, self.home = binary, home
        self.environment = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.environment.update(HOME=str(home), PATH=os.environ["PATH"])

    def spawn(self, words, variables=(), **streams):
        process = subprocess.Popen(words, cwd=self.home, env=self.environment | dict(variables), **streams)
        self.callback(process.wait, TIMEOUT)
        self.callback(process.kill)
        return process

    def cmq(self, line, stdin="", statuses=(0,)):
        """Returns the output of a command that prepares or inspects. It is repeated if a node stalls."""
        for _ in attempts(f"an answer to cmq {line}", pause_max=1):
            done = subprocess.run([self.binary, *line.split()], input=stdin, cwd=self.home, env=self.environment,
                                  capture_output=True, text=True, timeout=TIMEOUT)
            if done.returncode not in (9, 12):
                assert done.returncode in statuses, f"cmq {line}: status {done.returncode}: {done.stderr}"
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


class Node:
    def __init__(self, site, name):
        self.site, self.name = site, name
        self.ports = {}
        for listener in "http", "https", "tcps", "peer":
            # A socket that does not listen keeps other tests from the port, and lets the node bind it.
            reserved = site.enter_context(socket.socket())
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind((LOOPBACK, 0))
            self.ports[listener] = reserved.getsockname()[1]

    def start(self, cluster, **settings):
        settings.update({f"{scheme}_port": self.ports[scheme] for scheme in ("http", "https", "tcps")},
                        data=self.name, keys="keys.yaml", loops=1, timer_speedup=10,
                        cluster={"peer_port": self.ports["peer"], **cluster})
        (self.site.home / f"{self.name}.yaml").write_text(json.dumps(settings))
        self.log = self.site.home / f"{self.name}.log"
        with open(self.log, "w") as log:
            self.process = self.site.spawn(
                [self.site.binary, "serve", "--config", f"{self.name}.yaml", "--ready-line", "READY"],
                stdout=log, stderr=log)

    def is_ready(self):
        with closing(HTTPConnection(LOOPBACK, self.ports["http"], timeout=TIMEOUT)) as connection:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200

    def await_ready(self):
        wait_until(self.log.read_text, lambda: "READY" in self.log.read_text() or self.process.poll() is not None)
        assert self.process.poll() is None, self.log.read_text()


class Broker(Shell):
    """A broker to which nothing happens."""

    def open(self):
        self.starting = threading.Semaphore(2)  # Many cells may wait at once, but few compute.
        self.cmq("init .")
        self.ca_file = self.home / "identity/ca.pem"
        self.environment.update(CMQ_SECRET_ID=re.search(r'id: "(\w+)"', (self.home / "keys.yaml").read_text())[1],
                                CMQ_SECRET_KEY_FILE=str(self.home / "identity/secret_key"))
        self.start_nodes()

    def start_nodes(self):
        self.use([Node(self, "node")])
        self.start()

    def start(self):
        self.nodes[0].start({"ca_key": "identity/ca_key.pem"},
                            tls={name: f"identity/{name}.pem" for name in ("certificate", "key", "ca")})
        self.nodes[0].await_ready()

    def use(self, nodes):
        """The commands under test begin with the first node. The test itself asks the last, over plain HTTP."""
        self.nodes = nodes
        self.environment["CMQ_ENDPOINT"] = f"http://{LOOPBACK}:{nodes[-1].ports['http']}"

    def endpoints(self, scheme):
        return ",".join(f"{scheme}://{LOOPBACK}:{node.ports[scheme]}" for node in self.nodes)

    @contextmanager
    def outage(self):
        yield


class KilledBroker(Broker):
    @contextmanager
    def outage(self):
        self.nodes[0].process.kill()
        self.nodes[0].process.wait(TIMEOUT)
        yield
        self.start()


class RotatedBroker(Broker):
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


class Cluster(Broker):
    """Three nodes that reach each other through relays. The first node of the clients has the `role`."""
    role = "voter"

    def start_nodes(self):
        self.ca_file.write_text(self.cmq("init --secrets secrets.pem"))
        self.use([Node(self, f"node{number}") for number in range(3)])
        self.relays = {node: Relay(node.ports["peer"]) for node in self.nodes}
        addresses = {node: f"{LOOPBACK}:{relay.port}" for node, relay in self.relays.items()}
        for node in self.nodes:
            node.start({"secrets": "secrets.pem", "seeds": list(addresses.values()), "name": node.name,
                        "peer_address": addresses[node], "election_timeout": "2s" if self.role == "leader" else "3s"})
        for node in self.nodes:
            node.await_ready()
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
        wait_until("the node to notice that it is cut off", lambda: not first.is_ready())


class SilentLeader(SilentFollower):
    role = "leader"


class CutOffLeader(CutOffFollower):
    role = "leader"
