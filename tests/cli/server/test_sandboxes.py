"""Brokers start under gVisor, which support/sandbox_preload.c imitates. See also test_other_users.py."""

import re
import shutil
import subprocess

import pytest

from broker import Broker
from needs import preloading, private_network
from process import ROOT, Command
from waiting import TIMEOUT, wait_until

UP = "ip link set lo up; "


@pytest.fixture(scope="module")
def sandbox(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return preloading("sandbox", tmp_path_factory.mktemp("sandbox"))


def test_the_line_for_ci_in_the_readme_passes(cmq: Command, sandbox: dict[str, str]) -> None:
    line = re.search(r"(?s)\*\*In CI\.\*\*.*?```sh\n(.*?)```", (ROOT / "README.md").read_text())[1]
    shutil.copytree(ROOT / "man/examples/flow", cmq.home / "man/examples/flow")
    path = {"PATH": f"{cmq.binary.parent}:{cmq.environment['PATH']}"}
    cmq.execute(*private_network(), "sh", "-ec", UP + line, variables=sandbox | path)
    assert 'failures="0"' in (cmq.home / "man/examples/flow/out/r.xml").read_text()


def test_fifty_parallel_starts_get_different_ports(cmq: Command, sandbox: dict[str, str]) -> None:
    # The range leaves 1,536 ports to draw from, so the brokers draw some twice. Each runs until the input ends.
    script = UP + """echo 2048 60999 > /proc/sys/net/ipv4/ip_local_port_range
        exec 3<&0
        for run in $(seq 50); do
            "$0" with -- sh -c 'cat "$CMQ_WITH/1/ports" >> ports; cat' <&3 & all="$all $!"
        done
        for one in $all; do wait "$one"; done"""
    ports = cmq.home / "ports"
    ports.touch()
    runs = cmq.spawn(*private_network(), "sh", "-ec", script, cmq.binary, stdin=subprocess.PIPE, variables=sandbox)
    with runs.stdin:
        wait_until("50 brokers", lambda: ports.read_text().count("\n") == 50 or runs.poll() is not None)
    assert runs.wait(TIMEOUT) == 0
    assert len(set(ports.read_text().split())) == 50 * 5


def test_commands_avoid_a_socket_that_hides_its_peer(cmq: Command, sandbox: dict[str, str]) -> None:
    Broker(cmq, variables=sandbox).use()
    cmq("queue", "create", "q")
    client, = (one["client"] for one in cmq.json("audit")["records"] if one["target"] == "q")
    assert not client.endswith(":0")
