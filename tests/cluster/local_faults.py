"""local_faults.py CMQ FOLDER CASE: deletes a node's files, or adds a backup, on the hosts of hosts.py."""

import json
import re
import shutil

import hosts
from hosts import check_has
from waiting import wait_until


def grow(first, *others):
    """Starts a cluster in which load causes no election, so that `first` leads."""
    first.set_up(first.example("init"))
    first.configure(election_timeout="5s")
    first.start()
    first.await_voters(1)
    for host in others:
        host.set_up(host.join_line(first))
        host.start()
    first.await_voters(1 + len(others))


def delete_storage(host):
    """Deletes the log and the state. The broker may create a file meanwhile, which makes `rm` fail."""
    wait_until("the deletion", lambda: host.spawn("rm -rf broker/data/log broker/data/state").wait(120) == 0)


def hand_over(first, second, third):
    grow(first, second, third)
    first.run("cmq queue create orders; cmq send orders before")
    delete_storage(first)
    wait_until("the handover", lambda: "disk_low_gives_up_lead" in (first.home / "log").read_text())
    first.run("cmq send orders after")
    assert first.process.wait(120) == 1
    assert first.run("cmq receive orders --count 2 --wait 100s") == "before\nafter\n"


def export(lone):
    # On a disk of this size a segment has 1 MiB, so each round leaves a body file with one order.
    hosts.shell(f"mkdir {lone.name}/broker; mount -t tmpfs -o size=60m none {lone.name}/broker")
    lone.set_up("cmq init broker")
    lone.start_line = f"prlimit --nofile=1024 {lone.start_line}"
    lone.start()
    lone.await_voters(1)
    lone.run("cmq queue create orders; cmq queue create filler --rewind 0")
    (lone.home / "filler").write_text(("x" * 50_000 + "\n") * 24)
    orders = [f"order-{number}" for number in range(24)]
    for order in orders:
        wait_until("free space", lambda: shutil.disk_usage(lone.home / "broker").free > 25_000_000)
        lone.run(f"cmq send orders {order}; cmq send filler --lines < filler; cmq queue purge filler --yes")
    wait_until("20 body files", lambda: len(list(lone.home.glob("broker/data/log/*.body"))) >= 20)

    delete_storage(lone)
    wait_until("the check of the files", lambda: "files_missing" in (lone.home / "log").read_text())
    lone.run("cmq send orders refused", 8)
    check_has(lone.err, "cmq export QUEUE")
    assert [json.loads(line)["body"] for line in lone.run("cmq export orders").splitlines()] == orders


def backup(first, second, third, follower):
    grow(first, second, third)
    follower.environment["CMQ_INVITE"] = first.run("cmq key create follower --role operator --invite").strip()
    follower.follow("cmq backup --follow copy")
    follower.await_current_copy()
    status = json.loads(first.run("cmq cluster status -o json"))
    assert len(status["nodes"]) == 4 and len(status["groups"][0]["replicas"]) == 3, status
    table = first.run("cmq cluster status -o table")
    assert re.search(r" backup +\w+ +\d+ +- ", table), table

    for host in first, second, third:
        host.kill()
        host.configure(replicas=3, election_timeout="1s")
        host.start()
    wait_until("cluster.replicas", lambda: '"replicas":3' in first.run("cmq cluster set -o json", None))
    assert not any("replicas_not_set" in (host.home / "log").read_text() for host in (first, second, third))
    first.await_voters(3)
    follower.await_current_copy()


hosts.main(hand_over, export, backup)
