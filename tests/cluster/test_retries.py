"""Commands retry by one rule, and find a node that answers."""

import contextlib
import json
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

import pytest

from broker import Broker
from needs import preloading
from process import Command
from waiting import TIMEOUT, wait_until


def numbers(count):
    return "".join(f"{number}\n" for number in range(count))


class Running:
    """A running cmq whose outputs go to files."""

    def __init__(self, site, words, variables):
        self.words = words
        self.files = Path(tempfile.mkdtemp(dir=site.home))
        with open(self.files / "out", "w") as out, open(self.files / "err", "w") as err:
            self.process = site.start(*words, variables=variables, stdin=subprocess.PIPE, stdout=out, stderr=err,
                                      bufsize=0)
        site.callback(self.process.stdin.close)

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


class Site(Command):
    """The directory and the processes of one case."""

    def url(self, scheme, host="127.0.0.1"):
        return f"{scheme}://{host}:{self.broker.ports[scheme]}"

    def begin(self, line, **variables):
        return Running(self, line.split(), variables)

    def do(self, line, text="", status=0):
        return self.begin(line).type(text).ends(status)

    def count(self, queue):
        return len(self.do(f"export {queue}").out.splitlines())

    def reserve_port(self):
        held = self.enter_context(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return held


@contextlib.contextmanager
def running_site():
    """Yields a Site with a broker and the queue "q"."""
    with Site() as site:
        site.broker = Broker(site, "--queue", "q").use()
        yield site


@pytest.fixture
def site():
    with running_site() as site:
        yield site


def on_site(play):
    """Makes a concurrent case, which gets a running Site."""
    @pytest.mark.concurrent
    def case():
        with running_site() as site:
            play(site)
    return case


def test_silent_first_node(site):
    """Runs before the concurrent cases, whose load could make one send outlast the timeout of a handshake."""
    for scheme in "https", "tcps":
        silent = site.reserve_port()
        silent.listen()
        silent.settimeout(TIMEOUT)
        first = f"{scheme}://127.0.0.1:{silent.getsockname()[1]}"
        both = f"--endpoint {first},{site.url(scheme)}"
        alone = site.begin(f"queue list --endpoint {first}")
        site.enter_context(silent.accept()[0])
        site.do(f"send q x {both}")
        alone.kill()  # It began earlier, and still waits for its handshake.
    assert site.count("q") == 2


@on_site
def test_unmatched_event(site):
    site.do("topic create t")
    site.do("subscribe t s --tag a --to queue:q")
    events = [json.dumps({"body": "x", "tags": ["b" if at == 9 else "a"]}) + "\n" for at in range(1000)]
    site.do("publish t --ndjson", "".join(events), 10).prints("message 10 not sent").prints("1 of 1000")
    wait_until("the other events", lambda: site.count("q") == 999)
    site.do("publish t --ndjson", events[9] * 2, 3)


@on_site
def test_unknown_outcome(site):
    for scheme in "https", "tcps":
        site.do("chaos --fail-next 2 --code 10093 --action SendMessage")
        site.do(f"send q x --dedup-id {scheme} --endpoint {site.url(scheme)}")
    site.do("chaos --fail-next 1 --code 10093 --action ClearQueue")
    site.do("queue purge q --yes", status=12)
    assert site.count("q") == 2
    site.do("queue create other")
    site.do("chaos --lose-next 1 --action MoveMessages")
    site.do("queue drain q other").prints("an answer was lost")
    assert (site.count("q"), site.count("other")) == (0, 2)


@on_site
def test_full_queue(site):
    site.do("queue create small --max-messages 10")  # No whole batch ever fits.
    site.do("send small --lines", numbers(20), 10).prints("use --retry-for")
    site.do("send small x --retry-for 200ms", status=8).prints("gave up after --retry-for 200ms")
    site.do("send q --lines", numbers(20))
    site.do("queue drain q small", status=7)
    site.do("receive q --follow --output-to small --retry-for 200ms -- cat", status=8).prints("gave up")
    wait_until("the released job", lambda: site.do("queue show q -o template={ready}").out == "20\n")
    waiting = [site.begin("send small --lines --retry-for forever").type(numbers(40)),
               site.begin("queue drain q small --retry-for forever")]
    for command in waiting:
        command.prints("waiting for room")
    received = site.do("receive small --count 70 --wait 60s").out
    assert sorted(received.split()) == sorted((numbers(10) + numbers(20) + numbers(40)).split())
    assert [command.ends().err.count("\n") for command in waiting] == [1, 1]
    assert site.count("small") == 0


@on_site
def test_lost_batch_that_never_fits(site):
    site.do("queue set q --max-messages 5")
    site.do("chaos --lose-next 1 --action BatchSendMessage")
    sender = site.begin("send q --lines --retry-for forever").type(numbers(18)).prints("must be split")
    assert site.do("receive q --count 18 --wait 60s").out == numbers(18)
    sender.ends()


@on_site
def test_limits(site):
    site.do("send q x --retry-for soon", status=2)
    site.do("send q first")
    site.do("queue create other")
    site.do("send other first")
    running = [site.begin("tail q --retry-for 1s").prints("first"),
               site.begin("receive other --follow --no-ack --retry-for 1s").prints("first"),
               site.begin("events --retry-for 1s").prints("watching")]
    usual = site.begin("tail q").prints("first")
    site.broker.kill()
    lines = ("send q x", "publish t x", "import q", "receive q", "receive q -- true", "subscribe t", "tail q", "events",
             "results q ticket", "export q", "queue drain q other", "queue copy q other")
    for line in lines:
        assert "--retry-for" not in site.do(line, status=9).err
    for command in [site.begin(line.replace(" --", " --retry-for 1s --") if " --" in line else line + " --retry-for 1s")
                    for line in lines]:
        command.ends(9).prints("gave up after --retry-for 1s")
    site.do("export q --retry-for forever --timeout 500ms", status=5)
    for command in running:
        command.prints("gave up after --retry-for 1s")
    usual.prints("trying again").prints("use --retry-for")


@on_site
def test_long_outage(site):
    def set_clock(seconds):
        (site.home / "next").symlink_to(str(seconds))
        (site.home / "next").replace(site.home / "clock")
    set_clock(0)
    faked_clock = preloading("faked_clock", site.home)
    sender = site.begin("send q --lines --retry-for forever", FAKED_CLOCK="clock", **faked_clock)
    sender.type("first\n").prints("\n")
    site.do("chaos --fail-next 1000 --code 10093 --action SendMessage")
    sender.type("second\n").prints("trying again: the outcome is unknown")
    site.broker.kill()
    sender.prints("still trying: cannot connect")
    late = site.begin("send q third --retry-for forever").prints("trying again")
    set_clock(301)
    site.broker.start().ready()
    sender.ends().prints("the broker is back").prints("message 2 may be stored twice")
    assert "twice" not in late.ends().err
    assert site.count("q") == 3


@on_site
def test_shared_findings(site):
    """The renewer of leases does not begin at the node that the receiver found silent."""
    site.do("queue set q --visibility-timeout 9s")
    site.do("send q x")
    silent = site.reserve_port()
    silent.listen()
    site.do(f"receive q --endpoint http://127.0.0.1:{silent.getsockname()[1]},{site.url('http')} -- sleep 4")
    silent.setblocking(False)
    methods = []
    with contextlib.suppress(BlockingIOError):
        while True:
            methods.append(site.enter_context(silent.accept()[0]).recv(4))
    assert methods.count(b"POST") <= 1, methods


@on_site
def test_idle_consumer(site):
    key = "--secret-id {secret_id} --secret-key-file {secret_key_file}".format(**site.broker.ports)
    frozen = Broker(site, "--queue", "q", *key.split(), name="frozen").ready()
    first = frozen.url()
    whole_poll = site.begin(f"receive q --wait 25s --endpoint {first}")
    consumer = site.begin(f"receive q --follow --endpoint {first},{site.url('http')}")
    wait_until("two polls", lambda: site.do(
        f"queue consumers q -o template={{waiting}} --endpoint {first}").out.split() == ["1", "1"])
    frozen.process.send_signal(signal.SIGSTOP)
    site.do("send q moved")
    consumer.prints("moved")
    whole_poll.kill()


@on_site
def test_rotation(site):
    def use_key(line):
        key = json.loads(site.do(line + " -o json").out)
        (site.home / "key").write_text(key["secret_key"])
        (site.home / "key").chmod(0o600)
        for scheme in schemes:
            site.do(f"context add {scheme} --replace --endpoint {site.url(scheme)} --ca-file {authority} "
                    f"--secret-id {key['secret_id']} --secret-key-file key")
        return key["secret_id"]

    def check_workers(body):
        for scheme, worker in zip(schemes, workers):
            site.do(f"send {scheme} {body}")
            worker.prints(body)
    schemes = "https", "tcps"
    authority = site.home / "trusted.pem"
    authority.write_text(Path(site.broker.ports["ca_file"]).read_text())
    old_key = use_key("key create --allow receive:*")
    for scheme in schemes:
        site.do(f"queue create {scheme}")
    workers = [site.begin(f"receive {scheme} --follow --context {scheme} -- cat") for scheme in schemes]
    check_workers("at-first")
    for step in "start", "finish":
        authority.write_text(site.do(f"cluster rotate {step} --ca-file {authority}").out)
    site.broker.kill()
    site.broker.start().ready()
    check_workers("new-CA")
    new_key = use_key(f"key rotate {old_key}")
    site.do(f"key disable {old_key}")
    check_workers("new-key")
    site.do(f"key disable {new_key}")
    for worker in workers:
        worker.ends(6)


@on_site
def test_slow_dns_for_commands(site):
    slow_dns = preloading("slow_dns", site.home)
    senders = [site.begin(f"send q --lines --timeout 60s --endpoint {site.url(scheme, 'localhost')}", **slow_dns)
               .type(numbers(100)) for scheme in ("https", "tcps")]
    assert [sender.ends().err for sender in senders] == ["", ""]
    assert site.count("q") == 200


@on_site
def test_slow_dns_for_nodes(site):
    slow_dns = preloading("slow_dns", site.home)
    site.broker.kill()
    (site.home / "ca.pem").write_text(site.do("init --secrets secrets").out)
    (site.home / "keys.yaml").write_text(json.dumps(
        {"keys": [{"id": site.broker.ports["secret_id"], "secret_key_file": site.broker.ports["secret_key_file"]}]}))
    (site.home / "keys.yaml").chmod(0o600)
    ports, peers = ([site.reserve_port().getsockname()[1] for _ in range(3)] for _ in range(2))
    for at in range(3):
        (site.home / f"{at}.yaml").write_text(json.dumps({
            "data": f"node{at}", "listen": "127.0.0.1", "https_port": ports[at], "keys": "keys.yaml",
            "timer_speedup": 10,
            "cluster": {"name": f"node{at}", "secrets": "secrets", "peer_port": peers[at],
                        "peer_address": f"localhost:{peers[at]}", "seeds": [f"localhost:{port}" for port in peers]}}))
    site.environment |= {"CMQ_ENDPOINT": f"https://127.0.0.1:{ports[0]}", "CMQ_CA_FILE": "ca.pem"}
    nodes = [Broker(site, "--config", f"{at}.yaml", "--queue", "q", name=f"node{at}", dev=False) for at in range(3)]
    for node in nodes:
        node.ready()
    wait_until("three voters", lambda: site.do("cluster status -o template={role}").out.count("voter") == 2)
    for node in nodes:
        node.kill()
    nodes = [Broker(site, "--config", f"{at}.yaml", name=f"node{at}", dev=False, variables=slow_dns) for at in range(3)]
    site.do("send q x --retry-for 2m").prints("trying again")
    for node in nodes:
        node.kill()  # A stop would wait for its look-ups.
