"""When commands use the Unix socket of a development broker, and when HTTPS.

    local_socket.py BINARY [GROUP]

The audit log shows the way that a command took: a client of the socket has port 0.
"""

import contextlib
import itertools
import json
import os
import select
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "releases"))

from brokers import PATIENCE, Broker, Program, show_signs_of_life, wait_until  # noqa: E402

BINARY = sys.argv.pop(1)
THROUGH_SOCKET = "127.0.0.1:0"
NO_CONNECTION, DENIED = 9, 6  # exit statuses
NOBODY = 65534


class ProductionBroker(Broker):
    def set_up(self):
        self.program.run("init", self.data)
        file = self.data / "cmq.yaml"
        file.write_text(file.read_text().replace("#http_port: off", "http_port: 0"))  # Broker.use needs that port.
        return "--config", file


class Case(unittest.TestCase):
    numbers = itertools.count()

    def setUp(self):
        home = tempfile.TemporaryDirectory()
        self.addCleanup(home.cleanup)
        self.program = Program(BINARY, home.name)
        self.addCleanup(self.program.__exit__)
        self.start()
        self.assertEqual(self.way(), "socket")

    def start(self, name="data", kind=Broker):
        self.broker = kind(self.program, name, "--port", "0")
        self.broker.use()
        self.identity = self.broker.data / "identity"
        self.endpoint = self.program.environment["CMQ_ENDPOINT"]

    def other_broker(self):
        other = Broker(self.program, "other", "--port", "0")
        other.ready()
        return other

    def sockets(self):
        """Returns the paths at which the broker listens."""
        held = set()
        for descriptor in Path(f"/proc/{self.broker.process.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                held.add(os.readlink(descriptor))
        rows = (line.split() for line in Path("/proc/net/unix").read_text().splitlines())
        paths = {Path(row[7]) for row in rows if len(row) > 7 and f"socket:[{row[6]}]" in held}
        for path in paths:
            self.addCleanup(shutil.rmtree, path.parent, ignore_errors=True)
        return list(paths)

    def way(self, *options):
        """Creates a queue, and returns how that command reached the broker."""
        name = f"q{next(self.numbers)}"
        self.program.run("queue", "create", name, *options)
        client, = (one["client"] for one in self.program.json("audit", *options)["records"] if one["target"] == name)
        self.assertRegex(client, r"^(127\.0\.0\.1|::1):\d+$")
        return "socket" if client == THROUGH_SOCKET else "https"

    def refusal(self, status, *words):
        ended = subprocess.run(self.program.command(words), env=self.program.environment, cwd=self.program.home,
                               capture_output=True, text=True, timeout=PATIENCE)
        self.assertEqual(ended.returncode, status, ended.stderr)
        return ended.stderr

    def check_untrusted(self, *options):
        self.assertIn("certificate is not trusted", self.refusal(NO_CONNECTION, "queue", "list", *options))


class Socket(Case):
    def test_messages_of_any_size_pass(self):
        self.program.run("queue", "create", "big", "--max-message-size", "1MiB")
        for body in "hello", "%&+\"é" * 150_000:
            self.program.run("send", "big", stdin=body.encode())
            self.assertEqual(self.program.run("receive", "big").rstrip("\n"), body)
        lines = "".join(f"{number}\n" for number in range(2_000))
        self.program.run("send", "big", "--lines", stdin=lines.encode())
        self.assertCountEqual(self.program.run("receive", "big", "--drain").split(), lines.split())

    def test_endpoints_and_addresses_keep_their_forms(self):
        self.assertRegex(self.endpoint, r"^https://127\.0\.0\.1:\d+$")
        self.program.run("queue", "create", "orders")
        self.program.run("send", "orders", "hello")
        self.program.run("receive", "orders")
        consumer, = self.program.json("queue", "consumers", "orders")["consumers"]
        self.assertEqual(consumer["address"], THROUGH_SOCKET)

    def test_a_context_uses_it(self):
        self.program.run("context", "add", "mine")
        self.program.environment = {name: value for name, value in self.program.environment.items()
                                    if not name.startswith("CMQ_")}
        self.assertEqual(self.way("--context", "mine"), "socket")

    def test_commands_under_with_use_it(self):
        printed = self.program.run("with", "--", "sh", "-c", '"$0" queue create q >&2 && "$0" audit -o json',
                                   self.program.binary)
        self.assertEqual(json.loads(printed)["records"][-1]["client"], THROUGH_SOCKET)

    def test_requests_need_their_signature(self):
        self.program.environment["CMQ_SECRET_KEY"] = "w" * 32
        self.refusal(DENIED, "queue", "list")
        wait_until("the refusal is logged", lambda: f"remote={THROUGH_SOCKET}" in self.broker.log.read_text())

    def test_it_is_private_and_ends_with_the_broker(self):
        path, = self.sockets()
        self.assertEqual([file.stat().st_mode & 0o777 for file in (path, path.parent)], [0o600, 0o700])
        self.broker.stop()
        self.assertFalse(path.parent.exists())

    def test_a_killed_broker_can_be_copied_and_started_again(self):
        self.broker.process.kill()
        self.broker.process.wait(PATIENCE)
        shutil.copytree(self.broker.data, self.program.home / "copy")
        self.assertIn(f"cannot connect to {self.endpoint}", self.refusal(NO_CONNECTION, "queue", "list"))
        (self.broker.data / "ports").unlink()
        self.start()
        self.assertEqual((self.way(), len(self.sockets())), ("socket", 1))

    def test_the_path_of_the_data_may_be_long(self):
        self.start("d" * 200)
        self.assertEqual(self.way(), "socket")

    def test_a_consumer_outlives_a_restart(self):
        self.program.run("queue", "create", "orders")
        consumer = self.program.start("receive", "orders", "--follow", stdout=subprocess.PIPE)
        wait_until("it waits", lambda: self.program.json("queue", "consumers", "orders")["consumers"])
        self.broker.stop()
        self.start()
        self.program.run("send", "orders", "hello")
        self.assertTrue(select.select([consumer.stdout], [], [], PATIENCE)[0])
        consumer.terminate()
        self.assertEqual(consumer.communicate(timeout=PATIENCE)[0], b"hello\n")

    def test_a_broker_that_hangs_gets_no_request(self):
        self.program.run("queue", "create", "orders")
        self.broker.process.send_signal(signal.SIGSTOP)
        said = self.refusal(NO_CONNECTION, "send", "orders", "hello", "--retry-for", "0s")
        self.assertIn(f"cannot connect to {self.endpoint}: no answer", said)
        self.broker.process.send_signal(signal.SIGCONT)
        self.assertEqual(self.program.json("queue", "show", "orders")["ready"], 0)

    def test_a_command_turns_from_a_node_that_hangs_to_another(self):
        script = ('node=$(head -1 "$CMQ_WITH/1/lock"); "$0" cluster transfer 2 >&2 && kill -STOP "$node" && '
                  '"$0" send q hello >&2 && kill -CONT "$node" && "$0" receive q --drain')
        self.assertEqual(self.program.run("with", "--nodes", "3", "--queue", "q", "--", "sh", "-c", script,
                                          self.program.binary), "hello\n")


class Https(Case):
    def test_another_name_of_the_broker(self):
        self.assertEqual(self.way("--endpoint", self.endpoint.replace("127.0.0.1", "localhost")), "https")

    def test_the_endpoint_of_another_broker(self):
        self.check_untrusted("--endpoint", self.other_broker().ready()["endpoint"])

    def test_the_ca_of_another_broker(self):
        self.check_untrusted("--ca-file", self.other_broker().ready()["ca_file"])

    def test_a_copy_of_the_ca_file(self):
        self.assertEqual(self.way("--ca-file", shutil.copy(self.identity / "ca.pem", self.program.home)), "https")

    def test_a_replaced_ca_file(self):
        shutil.copy(self.other_broker().ready()["ca_file"], self.identity)
        self.check_untrusted()

    def test_a_certificate_of_another_ca(self):
        theirs = self.other_broker().data / "identity"
        for name in "certificate.pem", "key.pem":
            shutil.copy(theirs / name, self.identity)
        self.assertEqual(self.way(), "https")
        self.broker.stop()
        self.start()
        self.assertEqual(self.sockets(), [])
        self.check_untrusted()

    def test_a_directory_that_others_can_enter(self):
        for directory in self.identity, self.sockets()[0].parent:
            for mode in 0o710, 0o701, 0o755:
                directory.chmod(mode)
                self.assertEqual(self.way(), "https")
            directory.chmod(0o700)

    def test_a_link_in_place_of_the_socket(self):
        path, = self.sockets()
        path.symlink_to(path.rename(path.with_name("moved")))
        self.assertEqual(self.way(), "https")

    def test_a_socket_without_a_listener(self):
        path, = self.sockets()
        path.unlink()
        self.assertEqual(self.way(), "https")
        with socket.socket(socket.AF_UNIX) as stale:
            stale.bind(str(path))
        self.assertEqual(self.way(), "https")

    def test_a_broker_for_production(self):
        self.start("production", ProductionBroker)
        self.assertEqual((self.way(), self.sockets()), ("https", []))


class OtherUser(Case):
    def test_the_directory(self):
        os.chown(self.identity, NOBODY, NOBODY)
        self.assertEqual(self.way(), "https")

    def test_the_directory_of_the_socket(self):
        os.chown(self.sockets()[0].parent, NOBODY, NOBODY)
        self.assertEqual(self.way(), "https")

    def test_the_socket(self):
        os.chown(self.sockets()[0], NOBODY, NOBODY)
        self.assertEqual(self.way(), "https")

    def test_the_listener(self):
        path, = self.sockets()
        path.unlink()
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(str(path))
            os.seteuid(NOBODY)
            listener.listen()
            os.seteuid(0)
            self.assertEqual(self.way(), "https")


if __name__ == "__main__":
    show_signs_of_life()
    unittest.main()
