"""When commands use the Unix socket of a development broker, and when HTTPS.

They use the socket only if it serves their endpoint and CA, and belongs to their user.
The audit log shows the way that a command took: a client of the socket has port 0.
"""

import contextlib
import itertools
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from broker import Broker
from needs import need, need_to_run
from waiting import TIMEOUT, wait_until

THROUGH_SOCKET = "127.0.0.1:0"
NO_CONNECTION, DENIED = 9, 6  # exit statuses
NOBODY = 65534
NUMBERS = itertools.count()


@pytest.fixture(autouse=True)
def begins_with_the_socket(cmq, broker):
    assert way(cmq) == "socket"


def way(cmq, *options):
    """Creates a queue, and returns how that command reached the broker."""
    name = f"q{next(NUMBERS)}"
    cmq("queue", "create", name, *options)
    client, = (one["client"] for one in cmq.json("audit", *options)["records"] if one["target"] == name)
    assert re.fullmatch(r"(127\.0\.0\.1|::1):\d+", client)
    return "socket" if client == THROUGH_SOCKET else "https"


def sockets(broker):
    """Returns the addresses of the Unix sockets at which the broker listens."""
    held = set()
    for descriptor in Path(f"/proc/{broker.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            held.add(os.readlink(descriptor))
    rows = (line.split() for line in Path("/proc/net/unix").read_text().splitlines())
    return list({row[7].replace("@", "\0") for row in rows if len(row) > 7 and f"socket:[{row[6]}]" in held})


@contextlib.contextmanager
def as_nobody():
    need(os.geteuid() == 0, "root")
    os.seteuid(NOBODY)
    try:
        yield
    finally:
        os.seteuid(0)


def failure_to_connect(cmq, *options):
    return cmq.run("queue", "list", *options, statuses=(NO_CONNECTION,)).stderr


def test_messages_of_any_size_pass(cmq):
    cmq("queue", "create", "big", "--max-message-size", "1MiB")
    for body in b"hello", "%&+\"é".encode() * 150_000:
        cmq("send", "big", stdin=body)
        assert cmq("receive", "big", stdin=b"").rstrip(b"\n") == body
    lines = "".join(f"{number}\n" for number in range(2_000))
    cmq("send", "big", "--lines", stdin=lines)
    assert sorted(cmq("receive", "big", "--drain").split()) == sorted(lines.split())


def test_endpoints_and_addresses_keep_their_forms(cmq, broker):
    assert re.fullmatch(r"https://127\.0\.0\.1:\d+", broker.ports["endpoint"])
    cmq("queue", "create", "orders")
    cmq("send", "orders", "hello")
    cmq("receive", "orders")
    consumer, = cmq.json("queue", "consumers", "orders")["consumers"]
    assert consumer["address"] == THROUGH_SOCKET
    for words in (["queue", "consumers", "orders"], ["audit"]):
        table = cmq(*words, "-o", "wide")
        assert "local socket" in table and THROUGH_SOCKET not in table


def test_a_context_uses_it(cmq):
    cmq("context", "add", "mine")
    cmq.environment = {name: value for name, value in cmq.environment.items() if not name.startswith("CMQ_")}
    assert way(cmq, "--context", "mine") == "socket"


def test_commands_under_with_use_it(cmq):
    printed = cmq("with", "--", "sh", "-c", '"$0" queue create q >&2 && "$0" audit -o json', cmq.binary)
    assert json.loads(printed)["records"][-1]["client"] == THROUGH_SOCKET


def test_requests_need_their_signature(cmq, broker):
    cmq("queue", "list", variables={"CMQ_SECRET_KEY": "w" * 32, "CMQ_SECRET_KEY_FILE": None}, statuses=(DENIED,))
    wait_until("the refusal in the log", lambda: f"remote={THROUGH_SOCKET}" in broker.log.read_text())


def test_it_has_no_file_and_ends_with_the_broker(broker):
    address, = sockets(broker)
    assert address.startswith("\0cmq-")
    broker.kill()
    assert address[1:] not in Path("/proc/net/unix").read_text()


def test_with_leaves_nothing_in_tmp(cmq):
    private = ["unshare", "--map-root-user", "--mount", "sh", "-ec"]
    need_to_run([*private, "mount -t tmpfs none /tmp"], "user and mount namespaces")
    # The binary may be in /tmp, so it is opened first.
    script = 'exec 3< "$0"; mount -t tmpfs none /tmp; mkdir /tmp/bin; cat <&3 > /tmp/bin/cmq; chmod +x /tmp/bin/cmq'
    script += "; /tmp/bin/cmq with -- /tmp/bin/cmq queue list >&2; ls -A /tmp"
    assert cmq.execute(*private, script, cmq.binary).stdout == "bin\n"


def test_it_greets_only_its_own_user(broker):
    address, = sockets(broker)
    for user, greeting in (contextlib.nullcontext(), b"\n"), (as_nobody(), b""):
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(TIMEOUT)
            with user:
                client.connect(address)
            assert client.recv(1) == greeting


def test_a_killed_broker_can_be_copied_and_started_again(cmq, broker):
    broker.kill()
    shutil.copytree(broker.data, cmq.home / "copy")
    assert f"cannot connect to {broker.ports['endpoint']}" in failure_to_connect(cmq)
    (broker.data / "ports").unlink()
    broker.start().use()
    assert (way(cmq), len(sockets(broker))) == ("socket", 1)


def test_the_path_of_the_data_may_be_long(cmq):
    Broker(cmq, name="d" * 200).use()
    assert way(cmq) == "socket"


def test_a_consumer_outlives_a_restart(cmq, broker):
    cmq("queue", "create", "orders")
    consumer = cmq.start("receive", "orders", "--follow", stdout=subprocess.PIPE)
    wait_until("the consumer", lambda: cmq.json("queue", "consumers", "orders")["consumers"])
    broker.stop()
    broker.start().use()
    cmq("send", "orders", "hello")
    assert select.select([consumer.stdout], [], [], TIMEOUT)[0]
    consumer.terminate()
    assert consumer.communicate(timeout=TIMEOUT)[0] == b"hello\n"


def test_a_broker_that_hangs_gets_no_request(cmq, broker):
    cmq("queue", "create", "orders")
    broker.process.send_signal(signal.SIGSTOP)
    said = cmq.run("send", "orders", "hello", "--retry-for", "0s", statuses=(NO_CONNECTION,)).stderr
    assert f"cannot connect to {broker.ports['endpoint']}: no answer" in said
    broker.process.send_signal(signal.SIGCONT)
    assert cmq.json("queue", "show", "orders")["ready"] == 0


def test_a_command_turns_from_a_node_that_hangs_to_another(cmq):
    script = ('node=$(head -1 "$CMQ_WITH/1/lock"); "$0" cluster transfer 2 >&2 && kill -STOP "$node" && '
              '"$0" send q hello >&2 && kill -CONT "$node" && "$0" receive q --drain')
    assert cmq("with", "--nodes", "3", "--queue", "q", "--", "sh", "-c", script, cmq.binary) == "hello\n"


def test_https_for_another_name_of_the_broker(cmq, broker):
    assert way(cmq, "--endpoint", broker.ports["endpoint"].replace("127.0.0.1", "localhost")) == "https"


@pytest.mark.parametrize("option, key", [("--endpoint", "endpoint"), ("--ca-file", "ca_file")], ids=["endpoint", "ca"])
def test_https_for_a_setting_of_another_broker(cmq, option, key):
    other = Broker(cmq, name="other").ready()
    assert "certificate is not trusted" in failure_to_connect(cmq, option, other.ports[key])


def test_https_for_a_copy_of_the_ca_file(cmq, broker):
    assert way(cmq, "--ca-file", shutil.copy(broker.data / "identity/ca.pem", cmq.home)) == "https"


def test_https_for_a_replaced_ca_file(cmq, broker):
    shutil.copy(Broker(cmq, name="other").ready().ports["ca_file"], broker.data / "identity")
    assert "certificate is not trusted" in failure_to_connect(cmq)


def test_https_for_a_certificate_of_another_ca(cmq, broker):
    other = Broker(cmq, name="other").ready()
    for name in "certificate.pem", "key.pem":
        shutil.copy(other.data / "identity" / name, broker.data / "identity")
    assert way(cmq) == "https"
    broker.stop()
    broker.start().use()
    assert sockets(broker) == []
    assert "certificate is not trusted" in failure_to_connect(cmq)


def test_https_for_a_directory_that_others_can_enter(cmq, broker):
    for mode in 0o710, 0o701, 0o755:
        (broker.data / "identity").chmod(mode)
        assert way(cmq) == "https"
    (broker.data / "identity").chmod(0o700)


def test_https_for_a_production_broker(cmq):
    cmq("init", cmq.home / "production")
    production = Broker(cmq, "--config", cmq.home / "production/cmq.yaml", "--port", "0", name="production", dev=False)
    production.use()
    assert (way(cmq), sockets(production)) == ("https", [])


def test_https_for_a_directory_of_another_user(cmq, broker):
    need(os.geteuid() == 0, "root")
    os.chown(broker.data / "identity", NOBODY, NOBODY)
    assert way(cmq) == "https"


def test_https_for_a_listener_of_another_user(cmq, broker):
    address, = sockets(broker)
    broker.stop()
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(address)
        with as_nobody():
            listener.listen(0)
        broker.start().use()
        assert (way(cmq), sockets(broker)) == ("https", [])  # The first command fills the backlog.
        listener.settimeout(TIMEOUT)
        with listener.accept()[0] as client:
            assert client.recv(1) == b""
