"""A node's files are deleted, or a backup follows its cluster."""

import json
import re
import shutil

from hosts import Network, check_has
from needs import need_tools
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


def test_a_leader_whose_files_were_deleted_hands_over_before_it_stops(cmq):
    first, second, third = Network(cmq).hosts(3)
    grow(first, second, third)
    first.run("cmq queue create orders; cmq send orders before")
    delete_storage(first)
    wait_until("the handover", lambda: "disk_low_gives_up_lead" in (first.home / "log").read_text())
    first.run("cmq send orders after")
    assert first.process.wait(120) == 1
    assert first.run("cmq receive orders --count 2 --wait 100s") == "before\nafter\n"


def test_a_lone_broker_exports_the_messages_of_all_its_deleted_body_files(cmq):
    need_tools("prlimit")
    network = Network(cmq)
    (lone,) = network.hosts(1)
    # On a disk of this size a segment has 1 MiB, so each round leaves a body file with one order.
    network.shell(f"mkdir {lone.name}/broker; mount -t tmpfs -o size=60m none {lone.name}/broker")
    disk = network.mounted(lone.home / "broker")
    lone.set_up("cmq init broker")
    lone.start_line = f"prlimit --nofile=1024 {lone.start_line}"
    lone.start()
    lone.await_voters(1)
    lone.run("cmq queue create orders; cmq queue create filler --rewind 0")
    (lone.home / "filler").write_text(("x" * 50_000 + "\n") * 24)
    orders = [f"order-{number}" for number in range(24)]
    for order in orders:
        wait_until("free space", lambda: shutil.disk_usage(disk).free > 25_000_000)
        lone.run(f"cmq send orders {order}; cmq send filler --lines < filler; cmq queue purge filler --yes")
    wait_until("20 body files", lambda: len(list(disk.glob("data/log/*.body"))) >= 20)

    delete_storage(lone)
    wait_until("the check of the files", lambda: "files_missing" in (lone.home / "log").read_text())
    lone.run("cmq send orders refused", 8)
    check_has(lone.err, "cmq export QUEUE")
    assert [json.loads(line)["body"] for line in lone.run("cmq export orders").splitlines()] == orders


def test_a_following_backup_is_no_replica_in_the_status_and_for_cluster_replicas(cmq):
    first, second, third, follower = Network(cmq).hosts(4)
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
