"""A node starts on an emptied data directory."""

from hosts import Network, check_has
from waiting import wait_until

RECORD = "broker/cmq.yaml.cluster"


def found(host):
    host.set_up(host.example("init"))
    host.start()
    host.await_voters(1)


def check_refuses(host):
    """Returns the command that the error gives for starting afresh."""
    host.run(f"timeout 100 {host.start_line}", 12)
    error = host.err
    check_has(error, "mount", "cmq cluster replace", "cmq restore", f"rm {host.home / RECORD}")
    assert not host.run("ls -A broker/data")
    return error[error.rindex("rm "):]


def check_founds(host):
    host.run("rm log")
    host.start()
    wait_until("a new cluster", lambda: "cluster_founded" in host.run("cat log", None))
    host.await_voters(1)


def test_an_emptied_first_node_founds_no_second_cluster_even_if_it_starts_first(cmq):
    first, second, third = Network(cmq).hosts(3)
    found(first)
    for host in second, third:
        host.set_up(host.join_line(first))
        host.start()
    first.await_voters(3)
    old = next(node["id"] for node in first.nodes() if node["address"].startswith("cmq.example.org:"))
    first.run("cmq queue create orders; cmq send orders one --dedup-id 1")

    first.kill()
    first.run("mv broker/data volume; mkdir broker/data")
    check_refuses(first)
    first.await_voters(2)
    first.run("cmq send orders two --dedup-id 2")

    # After a power cut, the empty node starts first, and its volume is mounted late.
    second.kill()
    third.kill()
    check_refuses(first)
    first.process = first.spawn(f"mount --bind volume broker/data; exec {first.start_line} >> log 2>&1")
    second.start()
    third.start()
    first.await_voters(3)

    # The volume is lost. The replacement runs with the same configuration.
    first.kill()
    check_refuses(first)
    first.await_voters(2)
    token = first.run("cmq cluster token").strip()
    first.run(f"cmq cluster replace {old} https://{second.address}:7800 --token {token} --data broker/data")
    first.start()
    first.await_voters(3)
    assert first.run("cmq receive orders --count 2 --wait 100s") == "one\ntwo\n"
    assert "cluster_changed" not in first.run("cat log")


def test_an_emptied_single_node_founds_a_cluster_only_without_its_record(cmq):
    [host] = Network(cmq).hosts(1)

    def empty():
        host.kill()
        host.run("rm -r broker/data; mkdir broker/data")

    found(host)
    empty()
    host.run(check_refuses(host))
    check_founds(host)

    # Release 0.6.0 wrote a second line.
    host.run(f"echo several nodes >> {RECORD}")
    empty()
    host.run(check_refuses(host))
    check_founds(host)
