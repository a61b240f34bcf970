"""Real brokers and clusters, each node in a process of its own."""

import json
import signal
from pathlib import Path

from waiting import TIMEOUT, wait_until

# For a test that plans no election: a busy machine then causes none either, and the other waits are short.
STEADY_TIMERS = {"CMQ_ELECTION_TIMEOUT": "2s", "CMQ_TIMER_SPEEDUP": "10"}
# The keys of a port file that commands need.
CLIENT_VARIABLES = {"CMQ_ENDPOINT": "endpoint", "CMQ_CA_FILE": "ca_file", "CMQ_SECRET_ID": "secret_id",
                    "CMQ_SECRET_KEY_FILE": "secret_key_file"}


class Broker:
    """A `cmq serve` with `options`, by default a development broker on the directory `name` and on free ports.

    It starts at once; `ready()` waits for it. `launcher` has the words of a program that runs it, such as strace.
    If it still runs when `cmq` is left, it must stop cleanly, which a sanitizer's finding prevents.
    """

    def __init__(self, cmq, *options, name="broker", dev=True, variables=(), launcher=()):
        self.cmq, self.name, self.variables, self.launcher = cmq, name, dict(variables), launcher
        self.data = cmq.home / name
        self.port_file = cmq.home / f"{name}.json"
        self.log = cmq.home / f"{name}.log"
        self.options = [*(["--dev", "--data", self.data, "--port", "0"] if dev else []), *options]
        self.start()

    def start(self, *more):
        """Starts it again, after `stop()` or `kill()`."""
        self.port_file.unlink(missing_ok=True)
        with self.log.open("ab") as log:
            self.process = self.cmq.spawn(*self.launcher, self.cmq.binary, "serve", *self.options, *more,
                                          "--port-file", self.port_file, stdout=log, stderr=log,
                                          variables=dict.fromkeys(CLIENT_VARIABLES) | self.variables)
        self.cmq.push(self._stop_at_the_end(self.process))
        return self

    def _stop_at_the_end(self, process):
        def leave(error, *_):
            if not error and process.returncode is None:
                self.stop()
        return leave

    def ready(self):
        """Waits until it serves. `ports` then has its port file."""
        wait_until(self.log.read_text, lambda: self.port_file.exists() or self.process.poll() is not None)
        assert self.process.poll() is None, f"{self.name} did not start: {self.log.read_text()}"
        self.ports = json.loads(self.port_file.read_text())
        return self

    def use(self):
        """Waits until a development broker serves, and points the commands at it."""
        self.ready()
        self.cmq.environment.update({variable: self.ports[key] for variable, key in CLIENT_VARIABLES.items()})
        return self

    def address(self, listener="http"):
        return f"127.0.0.1:{self.ports[listener]}"

    def url(self, listener="http"):
        return f"{listener}://{self.address(listener)}"

    @property
    def key(self):
        """The id and the secret of a development broker's key."""
        return self.ports["secret_id"], Path(self.ports["secret_key_file"]).read_text().strip()

    def stop(self):
        self._end(signal.SIGTERM, 0)

    def kill(self):
        self._end(signal.SIGKILL, -signal.SIGKILL)

    def _end(self, number, status):
        self.process.send_signal(number)
        self.process.send_signal(signal.SIGCONT)
        assert self.process.wait(TIMEOUT) == status, (
            f"{self.name} ended with status {self.process.returncode}: {self.log.read_text()}")


class Cluster:
    """Development brokers in the zones a, b, c, a, and so on. The commands are pointed at all of them.

    The first three are shard 1. Any others are spares, and nothing splits by itself.
    """

    def __init__(self, cmq, size=3, options=(), variables=STEADY_TIMERS):
        self.cmq, self.options, self.variables = cmq, options, variables
        self.nodes = []
        for _ in range(3):
            self.join()
        wait_until("three voters in sync", lambda: sorted(
            node["role"] for node in self.status()["nodes"] if node["in_sync"]) == ["leader", "voter", "voter"])
        if size > 3:
            cmq("cluster", "set", "--replicas", 3, "--split-at-disk", 0, "--split-at-load", 0)
            while len(self.nodes) < size:
                self.join()
            self.settle()

    def new_node(self, *options, **settings):
        return Broker(self.cmq, *options, **settings)

    def join(self):
        count = len(self.nodes)
        token = count and self.cmq("cluster", "token").strip()
        joining = ["--join", self.nodes[0].url("https"), "--token", token] if count else []
        options = [*self.options, "--zone", "abc"[count % 3]]
        node = self.new_node(*options, *joining, name=f"node{count}", variables=self.variables)
        del node.options[len(node.options) - len(joining):]  # It joins only once.
        self.nodes.append(node.ready() if count else node.use())
        self.cmq.environment["CMQ_ENDPOINT"] = ",".join(node.url("https") for node in self.nodes)
        return node

    def status(self):
        """Waits until some node answers."""
        return json.loads(wait_until("a status", lambda: self.cmq("cluster", "status", "-o", "json", statuses=None)))

    def where(self, **wanted):
        """Waits for the nodes with these values in the status, such as `role="leader", shard=2`."""
        def matching():
            ids = [shown["id"] for shown in self.status()["nodes"] if wanted.items() <= shown.items()]
            return [node for node in self.nodes if node.ports["node_id"] in ids]
        return wait_until(f"a node with {wanted}", matching)

    def split(self, *words):
        """Runs `cmq cluster split`, and returns the number of the new shard once it is settled."""
        self.cmq("cluster", "split", *words)
        return self.settle()["shards"][-1]["shard"]

    def settle(self):
        """Waits until every node is a spare or a replica in sync, and no split is under way. Returns the status."""
        def settled():
            status = self.status()
            nodes = all(node["state"] == "up" and (node["duty"] == "spare" or node["duty"] == "replica"
                                                   and node["in_sync"]) for node in status["nodes"])
            shards = all(shard["stage"] == "live" and shard["split"] not in ("frozen", "finished")
                         and shard["copies_in_sync"] == 3 for shard in status["shards"])
            return status["shards"] and nodes and shards and status
        return wait_until("a settled cluster", settled)
