"""hosts.py CMQ FOLDER CASE: runs a case on hosts 10.0.0.N, which are network namespaces on one bridge.

hosts.cpp starts it as root of new network and mount namespaces, so nothing outside is changed or reached.
"""

import http.server
import json
import os
import pty
import re
import subprocess
import sys
import threading
import time
from datetime import datetime
from pathlib import Path

from waiting import wait_until

BINARY, FOLDER = Path(sys.argv[1]), Path(sys.argv[2])
processes = []


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True, cwd=FOLDER)


def check_has(text, *parts):
    for part in parts:
        assert part in text, f"no {part!r} in: {text}"


class Host:
    def __init__(self, number):
        self.name, self.address = f"host{number}", f"10.0.0.{number}"
        self.home = FOLDER / self.name
        self.home.mkdir()
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("CMQ_", "XDG_"))}
        self.environment.update(HOME=str(self.home), PATH=f"{BINARY.parent}:{os.environ['PATH']}")
        shell(f"""ip netns add {self.name}
            ip link add {self.name} master switch up type veth peer name eth0 netns {self.name}
            ip -n {self.name} address add {self.address}/24 dev eth0
            ip -n {self.name} link set eth0 up
            ip -n {self.name} link set lo up""")

    def spawn(self, line, **streams):
        print(f"{self.name}$ {line}", flush=True)
        processes.append(subprocess.Popen(["ip", "netns", "exec", self.name, "sh", "-ec", line], cwd=self.home,
                                          env=self.environment, text=True, stdin=subprocess.DEVNULL, **streams))
        return processes[-1]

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
        self.process.wait()

    def nodes(self):
        return json.loads(self.run("cmq cluster status -o json", None) or "{}").get("nodes", [])

    def await_voters(self, count):
        wait_until(f"{count} voters", lambda: count == sum(
            node["state"] == "up" and node["in_sync"] and node["role"] != "learner" for node in self.nodes()))

    def join_line(self, member):
        self.environment["TOKEN"] = member.run(member.example("cluster token") + "; echo $TOKEN").strip()
        assert not member.err, member.err
        return self.example("cluster join")


def site(first, second, third, worker, follower):
    check_has(first.set_up(first.example("init")), "advertising cmq.example.org", "peer port 7803")
    first.start()
    first.await_voters(1)
    for host in second, third:
        check_has(host.set_up(host.join_line(first)), f"using {host.address}")
        host.start()
    first.await_voters(3)
    first.run("cmq queue create orders")
    (worker.home / "invitation").write_text(first.run("cmq key create worker --allow send:orders --invite"))
    worker.run("cmq context add site --invite < invitation")
    follower.environment["CMQ_INVITE"] = first.run("cmq key create follower --role operator --invite").strip()
    (follower.home / "shown").touch()
    follower.process = follower.spawn("exec cmq backup --follow copy > shown 2> log")
    sent = {}  # when each body was acknowledged

    def current_as_of():
        times = re.findall(r"current as of (\S+)Z,", (follower.home / "shown").read_text())
        return datetime.fromisoformat(times[-1] + "+00:00").timestamp() if times else 0

    def send():
        body = f"order-{len(sent)}"
        worker.run(f"cmq send orders {body} --dedup-id {body}")
        sent[body] = time.time()

    wait_until("the first copy", current_as_of)
    for host in first, second, third:
        host.process.terminate()
        send()
        assert host.process.wait(120) == 0
        send()
        first.run("cmq queue list")  # Its context names only the first node.
        host.start()
        first.await_voters(3)
        shell(f"ip link set {host.name} nomaster")
        send()
        shell(f"ip link set {host.name} master switch")
        first.await_voters(3)

    healed = time.time()
    wait_until("the follower, while sends go on", lambda: send() or current_as_of() > healed)
    for host in first, second, third, follower:
        host.kill()
    shell("rm -r host1/broker host2/data host3/data")
    del follower.environment["CMQ_INVITE"]
    follower.set_up("cmq restore copy --data new")
    follower.start()
    follower.await_voters(1)
    restored = follower.run("cmq receive orders --drain -o 'template={body}'").split()
    promised = {body for body, acknowledged in sent.items() if acknowledged < current_as_of()}
    assert promised <= set(restored) <= set(sent) and len(restored) == len(set(restored)), (promised, restored)


def addresses(first, second, third, fourth, fifth):
    check_has(fifth.set_up("cmq init nameless --listen 0.0.0.0"), "the peer port is off")
    fifth.set_up(f"cmq init image --listen 0.0.0.0 --name {fifth.address} --no-advertise")
    fifth.start()
    fifth.run("cmq health --wait 100s")
    fifth.run("cmq cluster token", 2)
    check_has(fifth.err, "cluster.peer_port", "cluster.peer_address", "cluster.advertise")

    first.set_up(first.example("init"))
    first.start()
    first.await_voters(1)
    first.run("cmq cluster token", stdout=pty.openpty()[1])
    pasted = first.err.splitlines()[-1]
    first.run("ip rule add ipproto tcp dport 7803 prohibit")
    second.run(pasted, 9)
    check_has(second.err, "cannot connect back to 10.0.0.2:7803")
    assert not list(second.home.iterdir()) and len(first.nodes()) == 1
    first.run("ip rule del ipproto tcp dport 7803 prohibit")
    assert "warning" not in second.set_up(pasted)
    assert "warning" not in third.set_up(third.join_line(first) + " --listen 0.0.0.0 --port 0")
    second.start()
    third.start()
    first.await_voters(3)
    check_has(fourth.set_up(fourth.join_line(first) + " --listen 127.0.0.1"),
              "warning: the cluster cannot connect back")
    assert [node["address"].split(":")[0] for node in first.nodes()] == [
        "cmq.example.org", second.address, third.address, "127.0.0.1"]

    assert "warning" not in fifth.set_up(f"{fifth.join_line(first)} --port 7900 --peer-address {fifth.address}:7903")
    check_has(fifth.config.read_text(), f'listen: "{fifth.address}"')
    check_has(fifth.set_up("cmq init two --listen 0.0.0.0 --name localhost --name b.test"), "advertising b.test")
    for command in "serve --dev --token wrong", "restore . --shard 1":
        fourth.run(f"cmq {command} --data other --join https://cmq.example.org:7800", None)
        check_has(fourth.err, f"needs --listen {fourth.address}")


def settings(first, second, third, fourth, fifth):
    pushes = []

    class Hook(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            pushes.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(200)
            self.end_headers()

    def differences():
        findings = json.loads(first.run("cmq doctor -o json", None))["findings"]
        return {one["subject"]: one["what"] for one in findings if one["finding"] == "settings-differ"}

    threading.Thread(target=http.server.HTTPServer(("10.0.0.254", 80), Hook).serve_forever, daemon=True).start()
    first.set_up(first.example("init"))
    first.configure(private_networks="true", copies="majority", ca="./identity/ca.pem")
    first.start()
    first.await_voters(1)
    join = second.join_line(first)
    for wrong, status in ("listen=::", 2), ("cluster.copies=some", 2), ("push.ca=missing", 3):
        second.run(f"{join} --set {wrong}", status)
    check_has(second.set_up(join), "copied push.private_networks: true", "copied cluster.copies: majority",
              "not copied: push.ca")
    printed = third.set_up(third.join_line(first) +
                           " --set cluster.copies= --set push.ca=../host1/broker/identity/ca.pem")
    assert "cluster.copies" not in printed and "warning" not in printed, printed
    second.start()
    third.start()
    first.await_voters(3)
    wait_until("two differences", lambda: differences().keys() == {"cluster.copies", "push.ca"})
    wait_until("their values", lambda: "in-sync on node 3" in differences().get("cluster.copies", ""))
    first.run("cmq doctor --strict", 1)

    backup = first.home / first.run("cmq backup backups").strip()
    check_has(fourth.set_up(f"cmq restore {backup} --data new"), "without --with-settings: cluster.copies: majority")
    check_has(fourth.config.read_text(), "private_networks: false")
    check_has(fifth.set_up(f"cmq restore {backup} --data new --with-settings --set cluster.copies=all"),
              "not copied: push.ca")
    check_has(fifth.config.read_text(), 'private_networks: "true"', 'copies: "all"')
    (backup / "identity/settings").unlink()
    check_has(fifth.set_up(f"cmq restore {backup} --data old --with-settings"), "no settings were copied")

    first.run("cmq topic create news; cmq subscribe news web --to http://10.0.0.254/")
    first.kill()
    first.await_voters(2)
    check_has(first.run("cmq console"), f"https://{second.address}:7800/console/")
    first.run("CMQ_INVITE=$(cmq key create --ttl 1h --invite) cmq context show")
    check_has(first.err, "other programs cannot read this ca_file")
    first.run("cmq publish news hello")
    wait_until("a push of the new leader", lambda: pushes)


assert not subprocess.check_output(["ip", "-oneline", "address"]), "not in new namespaces; see hosts.cpp"
shell("""mount -t tmpfs none /run
    printf '127.0.0.1 localhost\\n10.0.0.1 cmq.example.org\\n10.0.0.254 switch\\n' > hosts
    mount --bind hosts /etc/hosts
    ip link add switch up type bridge
    ip address add 10.0.0.254/24 dev switch""")
try:
    {"site": site, "addresses": addresses, "settings": settings}[sys.argv[3]](*map(Host, range(1, 6)))
finally:
    for child in processes:
        child.kill()
        child.wait()
    for log in sorted(FOLDER.glob("*/log")):
        print(log, *log.read_text().splitlines()[-15:], sep="\n")
