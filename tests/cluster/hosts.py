"""Hosts 10.0.0.N, which are network namespaces on one bridge. They need no root."""

import json
import os
import re
import subprocess
import time
from datetime import datetime
from pathlib import Path

from needs import need_to_run, need_tools, private_network
from waiting import TIMEOUT, wait_until

PROBE = """mount -t tmpfs none /run; ip netns add one; ip netns exec one true
    ip link add type bridge; ip link add type veth"""
# Sets up the namespaces, and keeps them until its input ends.
KEEPER = """mount -t tmpfs none /run
    mount --bind hosts /etc/hosts
    ip link add switch up type bridge
    ip address add 10.0.0.254/24 dev switch
    touch ready
    exec cat"""


def check_has(text, *parts):
    for part in parts:
        assert part in text, f"no {part!r} in: {text}"


class Network:
    """A bridge at 10.0.0.254, in user, network and mount namespaces that end with `cmq`.

    Nothing outside is changed or reached. The file `names` is its /etc/hosts.
    """

    def __init__(self, cmq):
        unshare = [*private_network(), "--mount", "sh", "-ec"]
        need_tools("nsenter")
        need_to_run([*unshare, PROBE], "mount namespaces, bridges and veth devices")
        self.cmq, self.names = cmq, cmq.home / "hosts"
        self.names.write_text("127.0.0.1 localhost\n10.0.0.1 cmq.example.org\n10.0.0.254 switch\n")
        cmq.callback(self.print_logs)
        self.keeper = cmq.spawn(*unshare, KEEPER, stdin=subprocess.PIPE)
        cmq.callback(self.keeper.stdin.close)
        wait_until("the bridge", lambda: (cmq.home / "ready").exists() or self.keeper.poll() is not None)
        assert self.keeper.poll() is None, "cannot set up the bridge"

    def hosts(self, count):
        return [Host(self, number) for number in range(1, count + 1)]

    def inside(self, folder):
        """Returns the words that run a command in `folder`, as root of the namespaces."""
        return ["nsenter", "--target", self.keeper.pid, "--user", "--preserve-credentials", "--net", "--mount",
                "env", "-C", folder]

    def shell(self, script):
        self.cmq.execute(*self.inside(self.cmq.home), "sh", "-ec", script)

    def mounted(self, path):
        """Returns a path at which the test sees what `shell` has mounted at `path`."""
        return Path(f"/proc/{self.keeper.pid}/root{path}")

    def print_logs(self):
        for log in sorted(self.cmq.home.glob("*/log")):
            print(log, *log.read_text().splitlines()[-15:], sep="\n")


class Host:
    def __init__(self, network, number):
        self.network, self.name, self.address = network, f"host{number}", f"10.0.0.{number}"
        self.home = network.cmq.home / self.name
        self.home.mkdir()
        self.environment = {"HOME": self.home, "PATH": f"{network.cmq.binary.parent}:{os.environ['PATH']}"}
        network.shell(f"""ip netns add {self.name}
            ip link add {self.name} master switch up type veth peer name eth0 netns {self.name}
            ip -n {self.name} address add {self.address}/24 dev eth0
            ip -n {self.name} link set eth0 up
            ip -n {self.name} link set lo up""")

    def spawn(self, line, **streams):
        print(f"{self.name}$ {line}", flush=True)
        words = [*self.network.inside(self.home), "ip", "netns", "exec", self.name, "sh", "-ec", line]
        return self.network.cmq.spawn(*words, variables=self.environment, text=True, **streams)

    def run(self, line, status=0, stdout=subprocess.PIPE):
        """Returns the output, and leaves standard error in `err`. With a `status` of None, any will do."""
        process = self.spawn(line, stdout=stdout, stderr=subprocess.PIPE)
        out, self.err = process.communicate(timeout=120)
        assert status in (None, process.returncode), f"exit status {process.returncode}: {out}{self.err}"
        return out

    def example(self, command):
        return re.search(r"Examples:\n +(.*)", self.run(f"cmq {command} --help"))[1]

    def set_up(self, line):
        """Runs init, join or restore, follows its advice up to the start, and returns what it printed."""
        printed = self.run(line) + self.err
        self.start_line = re.search("cmq serve --config .*", printed)[0]
        self.config = self.home / self.start_line.split()[-1]
        for advice in re.findall("^cmq context add .*", printed, re.MULTILINE):
            self.run(advice)
        return printed

    def configure(self, **settings):
        for key, value in settings.items():
            text, count = re.subn(rf"(?m)^  #?{key}: (?!identity).*", f"  {key}: {value}", self.config.read_text())
            assert count == 1, key
            self.config.write_text(text)

    def start(self):
        self.process = self.spawn(f"exec {self.start_line} >> log 2>&1")

    def kill(self):
        self.process.kill()
        self.process.wait(TIMEOUT)

    def move_to(self, address):
        self.run(f"ip address flush dev eth0; ip address add {address}/24 dev eth0")
        self.address = address

    def current_as_of(self):
        """Returns the time that this host's `cmq backup --follow` has last shown."""
        times = re.findall(r"current as of (\S+)Z,", (self.home / "shown").read_text())
        return datetime.fromisoformat(times[-1] + "+00:00").timestamp() if times else 0

    def follow(self, line):
        (self.home / "shown").touch()
        self.process = self.spawn(f"exec {line} >> shown 2>> log")

    def await_current_copy(self):
        now = time.time()
        wait_until("a current copy", lambda: self.process.poll() is not None or self.current_as_of() > now)
        assert self.process.poll() is None

    def nodes(self):
        return json.loads(self.run("cmq cluster status -o json", None) or "{}").get("nodes", [])

    def await_voters(self, count):
        wait_until(f"{count} voters", lambda: count == sum(
            node["state"] == "up" and node["in_sync"] and node["role"] != "learner" for node in self.nodes()))

    def join_line(self, member):
        self.environment["TOKEN"] = member.run(member.example("cluster token") + "; echo $TOKEN").strip()
        assert not member.err, member.err
        return self.example("cluster join")
