"""How commands retry and find a node. Usage: retries.py BINARY FOLDER_OF_PRELOAD_LIBRARIES [SCENARIO...]"""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from waiting import TIMEOUT, wait_until

BINARY, LIBRARIES = (Path(word).resolve() for word in sys.argv[1:3])
SCENARIOS = []
scenario = SCENARIOS.append


def preload(name):
    return {"LD_PRELOAD": str(LIBRARIES / f"{name}.so"), "ASAN_OPTIONS": "verify_asan_link_order=0"}


def numbers(count):
    return "".join(f"{number}\n" for number in range(count))


class Command:
    """A running cmq whose outputs go to files."""

    def __init__(self, site, words, environment):
        self.words = words
        self.files = Path(tempfile.mkdtemp(dir=site.home))
        with open(self.files / "out", "w") as out, open(self.files / "err", "w") as err:
            self.process = subprocess.Popen([BINARY, *words], stdin=subprocess.PIPE, stdout=out, stderr=err,
                                            cwd=site.home, env=environment, bufsize=0)
        site.enter_context(self.process)
        site.callback(self.process.kill)

    out = property(lambda self: (self.files / "out").read_text())
    err = property(lambda self: (self.files / "err").read_text())

    def type(self, text):
        self.process.stdin.write(text.encode())
        return self

    def prints(self, text):
        def has_printed():
            has_ended = self.process.poll() is not None
            is_there = text in self.out + self.err
            assert is_there or not has_ended, (self.words, text, self.err)
            return is_there
        wait_until(lambda: f"{text!r} from {self.words}: {self.err}", has_printed)
        return self

    def ends(self, status=0):
        self.process.stdin.close()
        assert self.process.wait(TIMEOUT) == status, (self.words, self.process.returncode, self.err)
        return self

    def kill(self):
        self.process.kill()
        self.ends(-signal.SIGKILL)


class Site(contextlib.ExitStack):
    """A directory, and the processes of one scenario."""

    def __init__(self):
        super().__init__()
        self.home = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.basics = {"HOME": str(self.home), "PATH": os.environ["PATH"]}
        self.client = {}

    def serve(self, line, **environment):
        words = ["serve", "--ready-line", "serving!", *line.split()]
        return Command(self, words, self.basics | environment)

    def start_broker(self):
        self.broker = self.serve("--dev --data data --port 0 --port-file ports --queue q").prints("serving!")
        self.ports = json.loads((self.home / "ports").read_text())
        self.client = {f"CMQ_{key.upper()}": self.ports[key]
                       for key in ("endpoint", "ca_file", "secret_id", "secret_key_file")}

    def url(self, scheme, host="127.0.0.1"):
        return f"{scheme}://{host}:{self.ports[scheme]}"

    def start(self, line, **environment):
        return Command(self, line.split(), self.basics | self.client | environment)

    def run(self, line, text="", status=0, **environment):
        return self.start(line, **environment).type(text).ends(status)

    def count(self, queue):
        return len(self.run(f"export {queue}").out.splitlines())

    def reserve_port(self):
        held = self.enter_context(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return held


@scenario
def unmatched_event(site):
    site.run("topic create t")
    site.run("subscribe t s --tag a --to queue:q")
    events = [json.dumps({"body": "x", "tags": ["b" if at == 9 else "a"]}) + "\n" for at in range(1000)]
    site.run("publish t --ndjson", "".join(events), 10).prints("message 10 not sent").prints("1 of 1000")
    wait_until("the other events", lambda: site.count("q") == 999)
    site.run("publish t --ndjson", events[9] * 2, 3)


@scenario
def unknown_outcome(site):
    for scheme in "https", "tcps":
        site.run("chaos --fail-next 2 --code 10093 --action SendMessage")
        site.run(f"send q x --dedup-id {scheme} --endpoint {site.url(scheme)}")
    site.run("chaos --fail-next 1 --code 10093 --action ClearQueue")
    site.run("queue purge q --yes", status=12)
    assert site.count("q") == 2
    site.run("queue create other")
    site.run("chaos --lose-next 1 --action MoveMessages")
    site.run("queue drain q other").prints("an answer was lost")
    assert (site.count("q"), site.count("other")) == (0, 2)


@scenario
def full_queue(site):
    site.run("queue create small --max-messages 10")  # No whole batch ever fits.
    site.run("send small --lines", numbers(20), 10).prints("use --retry-for")
    site.run("send small x --retry-for 200ms", status=8).prints("gave up after --retry-for 200ms")
    site.run("send q --lines", numbers(20))
    site.run("queue drain q small", status=7)
    site.run("receive q --follow --output-to small --retry-for 200ms -- cat", status=8).prints("gave up")
    wait_until("the released job", lambda: site.run("queue show q -o template={ready}").out == "20\n")
    waiting = [site.start("send small --lines --retry-for forever").type(numbers(40)),
               site.start("queue drain q small --retry-for forever")]
    for command in waiting:
        command.prints("waiting for room")
    received = site.run("receive small --count 70 --wait 60s").out
    assert sorted(received.split()) == sorted((numbers(10) + numbers(20) + numbers(40)).split())
    assert [command.ends().err.count("\n") for command in waiting] == [1, 1]
    assert site.count("small") == 0


@scenario
def lost_batch_that_never_fits(site):
    site.run("queue set q --max-messages 5")
    site.run("chaos --lose-next 1 --action BatchSendMessage")
    sender = site.start("send q --lines --retry-for forever").type(numbers(18)).prints("must be split")
    assert site.run("receive q --count 18 --wait 60s").out == numbers(18)
    sender.ends()


@scenario
def limits(site):
    site.run("send q x --retry-for soon", status=2)
    site.run("send q first")
    site.run("queue create other")
    site.run("send other first")
    running = [site.start("tail q --retry-for 1s").prints("first"),
               site.start("receive other --follow --no-ack --retry-for 1s").prints("first"),
               site.start("events --retry-for 1s").prints("watching")]
    usual = site.start("tail q").prints("first")
    site.broker.kill()
    lines = ("send q x", "publish t x", "import q", "receive q", "receive q -- true", "subscribe t", "tail q", "events",
             "results q ticket", "export q", "queue drain q other", "queue copy q other")
    for line in lines:
        assert "--retry-for" not in site.run(line, status=9).err
    for command in [site.start(line.replace(" --", " --retry-for 1s --") if " --" in line else line + " --retry-for 1s")
                    for line in lines]:
        command.ends(9).prints("gave up after --retry-for 1s")
    site.run("export q --retry-for forever --timeout 500ms", status=5)
    for command in running:
        command.prints("gave up after --retry-for 1s")
    usual.prints("trying again").prints("use --retry-for")


@scenario
def long_outage(site):
    def set_clock(seconds):
        (site.home / "next").symlink_to(str(seconds))
        (site.home / "next").replace(site.home / "clock")
    set_clock(0)
    sender = site.start("send q --lines --retry-for forever", FAKED_CLOCK="clock", **preload("faked_clock"))
    sender.type("first\n").prints("\n")
    site.run("chaos --fail-next 1000 --code 10093 --action SendMessage")
    sender.type("second\n").prints("trying again: the outcome is unknown")
    site.broker.kill()
    sender.prints("still trying: cannot connect")
    late = site.start("send q third --retry-for forever").prints("trying again")
    set_clock(301)
    site.start_broker()
    sender.ends().prints("the broker is back").prints("message 2 may be stored twice")
    assert "twice" not in late.ends().err
    assert site.count("q") == 3


@scenario
def silent_first_node(site):
    for scheme in "https", "tcps":
        silent = site.reserve_port()
        silent.listen()
        silent.settimeout(TIMEOUT)
        first = f"{scheme}://127.0.0.1:{silent.getsockname()[1]}"
        both = f"--endpoint {first},{site.url(scheme)}"
        alone = site.start(f"queue list --endpoint {first}")
        site.enter_context(silent.accept()[0])
        site.run(f"send q x {both}")
        alone.kill()  # It began earlier, and still waits for its handshake.
    assert site.count("q") == 2


@scenario
def shared_findings(site):
    """The renewer of leases does not begin at the node that the receiver found silent."""
    site.run("queue set q --visibility-timeout 9s")
    site.run("send q x")
    silent = site.reserve_port()
    silent.listen()
    site.run(f"receive q --endpoint http://127.0.0.1:{silent.getsockname()[1]},{site.url('http')} -- sleep 4")
    silent.setblocking(False)
    methods = []
    with contextlib.suppress(BlockingIOError):
        while True:
            methods.append(site.enter_context(silent.accept()[0]).recv(4))
    assert methods.count(b"POST") <= 1, methods


@scenario
def idle_consumer(site):
    other = site.enter_context(Site())
    key = "--secret-id {secret_id} --secret-key-file {secret_key_file}".format(**site.ports)
    frozen = other.serve(f"--dev --data data --port 0 --port-file ports --queue q {key}").prints("serving!")
    first = "http://127.0.0.1:{http}".format(**json.loads((other.home / "ports").read_text()))
    whole_poll = site.start(f"receive q --wait 25s --endpoint {first}")
    consumer = site.start(f"receive q --follow --endpoint {first},{site.url('http')}")
    wait_until("two polls", lambda: site.run(
        f"queue consumers q -o template={{waiting}} --endpoint {first}").out.split() == ["1", "1"])
    frozen.process.send_signal(signal.SIGSTOP)
    site.run("send q moved")
    consumer.prints("moved")
    whole_poll.kill()


@scenario
def rotation(site):
    def use_key(line):
        key = json.loads(site.run(line + " -o json").out)
        (site.home / "key").write_text(key["secret_key"])
        (site.home / "key").chmod(0o600)
        for scheme in schemes:
            site.run(f"context add {scheme} --replace --endpoint {site.url(scheme)} --ca-file {authority} "
                     f"--secret-id {key['secret_id']} --secret-key-file key")
        return key["secret_id"]

    def check_workers(body):
        for scheme, worker in zip(schemes, workers):
            site.run(f"send {scheme} {body}")
            worker.prints(body)
    schemes = "https", "tcps"
    authority = site.home / "trusted.pem"
    authority.write_text(Path(site.ports["ca_file"]).read_text())
    old_key = use_key("key create --allow receive:*")
    for scheme in schemes:
        site.run(f"queue create {scheme}")
    workers = [site.start(f"receive {scheme} --follow --context {scheme} -- cat") for scheme in schemes]
    check_workers("at-first")
    for step in "start", "finish":
        authority.write_text(site.run(f"cluster rotate {step} --ca-file {authority}").out)
    site.broker.kill()
    site.start_broker()
    check_workers("new-CA")
    new_key = use_key(f"key rotate {old_key}")
    site.run(f"key disable {old_key}")
    check_workers("new-key")
    site.run(f"key disable {new_key}")
    for worker in workers:
        worker.ends(6)


@scenario
def slow_dns_for_commands(site):
    senders = [site.start(f"send q --lines --timeout 60s --endpoint {site.url(scheme, 'localhost')}",
                          **preload("slow_dns")).type(numbers(100)) for scheme in ("https", "tcps")]
    assert [sender.ends().err for sender in senders] == ["", ""]
    assert site.count("q") == 200


@scenario
def slow_dns_for_nodes(site):
    site.broker.kill()
    (site.home / "ca.pem").write_text(site.run("init --secrets secrets").out)
    (site.home / "keys.yaml").write_text(json.dumps(
        {"keys": [{"id": site.ports["secret_id"], "secret_key_file": site.ports["secret_key_file"]}]}))
    (site.home / "keys.yaml").chmod(0o600)
    ports, peers = ([site.reserve_port().getsockname()[1] for _ in range(3)] for _ in range(2))
    for at in range(3):
        (site.home / f"{at}.yaml").write_text(json.dumps({
            "data": f"node{at}", "listen": "127.0.0.1", "https_port": ports[at], "keys": "keys.yaml",
            "timer_speedup": 10,
            "cluster": {"name": f"node{at}", "secrets": "secrets", "peer_port": peers[at],
                        "peer_address": f"localhost:{peers[at]}", "seeds": [f"localhost:{port}" for port in peers]}}))
    site.client |= {"CMQ_ENDPOINT": f"https://127.0.0.1:{ports[0]}", "CMQ_CA_FILE": "ca.pem"}
    nodes = [site.serve(f"--config {at}.yaml --queue q") for at in range(3)]
    for node in nodes:
        node.prints("serving!")
    wait_until("three voters", lambda: site.run("cluster status -o template={role}").out.count("voter") == 2)
    for node in nodes:
        node.kill()
    for at in range(3):
        site.serve(f"--config {at}.yaml", **preload("slow_dns"))
    site.run("send q x --retry-for 2m").prints("trying again")


def passes(play):
    try:
        with Site() as site:
            site.start_broker()
            play(site)
    except Exception:
        print(f"{play.__name__} failed: {traceback.format_exc()}", flush=True)
        return False
    print(f"{play.__name__} passed", flush=True)
    return True


if __name__ == "__main__":
    chosen = [play for play in SCENARIOS if play.__name__ in sys.argv[3:]] or SCENARIOS
    with ThreadPoolExecutor(len(chosen)) as pool:
        sys.exit(0 if all(list(pool.map(passes, chosen))) else 1)
