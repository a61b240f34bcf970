"""Clusters on hosts of their own, built with the examples of --help and the recipes of the manual."""

import base64
import json
import os
import pty
import re
import sys
import time

from hosts import Network, check_has
from needs import need_tools
from process import ROOT
from waiting import wait_until

# A web server on the bridge, which notes each push in a file.
HOOK = """
import http.server

class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open("pushes", "ab") as pushes:
            pushes.write(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.end_headers()

http.server.HTTPServer(("10.0.0.254", 80), Hook).serve_forever()
"""


def test_the_examples_of_help_build_a_cluster_that_outlives_its_site(cmq):
    network = Network(cmq)
    first, second, third, worker, follower = network.hosts(5)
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
    follower.follow("cmq backup --follow copy")
    sent = {}  # when each body was acknowledged

    def send():
        body = f"order-{len(sent)}"
        worker.run(f"cmq send orders {body} --dedup-id {body}")
        sent[body] = time.time()

    wait_until("the first copy", follower.current_as_of)
    for host in first, second, third:
        host.process.terminate()
        send()
        assert host.process.wait(120) == 0
        send()
        first.run("cmq queue list")  # Its context names only the first node.
        host.start()
        first.await_voters(3)
        network.shell(f"ip link set {host.name} nomaster")
        send()
        network.shell(f"ip link set {host.name} master switch")
        first.await_voters(3)

    healed = time.time()
    wait_until("the follower, while sends go on", lambda: send() or follower.current_as_of() > healed)
    for host in first, second, third, follower:
        host.kill()
    network.shell("rm -r host1/broker host2/data host3/data")
    del follower.environment["CMQ_INVITE"]
    follower.set_up("cmq restore copy --data new")
    follower.start()
    follower.await_voters(1)
    restored = follower.run("cmq receive orders --drain -o 'template={body}'").split()
    promised = {body for body, acknowledged in sent.items() if acknowledged < follower.current_as_of()}
    assert promised <= set(restored) <= set(sent) and len(restored) == len(set(restored)), (promised, restored)


def test_hosts_join_only_with_addresses_at_which_the_cluster_reaches_them(cmq):
    first, second, third, fourth, fifth = Network(cmq).hosts(5)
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
    fourth.run("cmq serve --dev --token wrong --data other --join https://cmq.example.org:7800", None)
    check_has(fourth.err, f"needs --listen {fourth.address}")


def test_hosts_that_join_or_restore_get_the_settings_by_which_a_leader_decides(cmq):
    network = Network(cmq)
    first, second, third, fourth, fifth = network.hosts(5)

    def differences():
        findings = json.loads(first.run("cmq doctor -o json", None))["findings"]
        return {one["subject"]: one["what"] for one in findings if one["finding"] == "settings-differ"}

    cmq.spawn(*network.inside(cmq.home), sys.executable, "-c", HOOK)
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
    wait_until("a push of the new leader", (cmq.home / "pushes").exists)


def test_hosts_back_up_restart_and_invite_while_their_addresses_change(cmq):
    network = Network(cmq)
    first, second, third, fourth, fifth = network.hosts(5)

    def await_at(host):
        wait_until("the new address", lambda: any(
            node["address"] == f"{host.address}:7803" and node["state"] == "up" for node in first.nodes()))
        first.run(f"cmq queue list --endpoint https://{host.address}:7800")

    first.set_up(f"cmq init broker --listen 0.0.0.0 --peer-address {first.address}:7803 "
                 "--advertise https://cmq.example.org:7800")
    first.start()
    first.await_voters(1)
    fifth.environment["CMQ_INVITE"] = first.run("cmq key create backup --role operator --invite").strip()
    fifth.run("cmq backup backups --listen 0.0.0.0")
    fifth.follow("cmq backup --follow copy")
    fifth.await_current_copy()
    fifth.kill()
    fifth.move_to("10.0.0.15")
    fifth.follow("cmq backup --follow copy --listen 0.0.0.0")
    fifth.await_current_copy()
    assert (fifth.home / "log").read_text().count("copying") == 1

    second.set_up(second.join_line(first) + " --name second.test")
    third.set_up(third.join_line(first) + f" --listen {third.address}")
    second.start()
    third.start()
    first.await_voters(3)
    for address in "10.0.0.12", "10.0.0.22":
        second.kill()
        second.move_to(address)
        second.start()
        await_at(second)
    names = second.run("openssl x509 -in data/identity/certificate.pem -noout -ext subjectAltName")
    assert "second.test" in names and "10.0.0.12" not in names, names
    third.kill()
    network.shell(f"ip -n {third.name} address add 10.0.0.23/24 dev eth0")
    third.process = third.spawn(f"exec {third.start_line} --listen 10.0.0.23 > forwarded 2>&1")
    forwarded = third.home / "forwarded"
    wait_until("the warning", lambda: forwarded.exists() and "address_kept" in forwarded.read_text())
    third.kill()
    assert "address_changed" not in forwarded.read_text()
    third.config.write_text(third.config.read_text().replace(third.address, "10.0.0.13"))
    third.move_to("10.0.0.13")
    third.run(f"cmq certificate reissue {third.config.parent} --name {third.address}")
    third.start()
    await_at(third)
    assert "address_" not in (third.home / "log").read_text()

    first.await_voters(3)
    first.run("cmq context check")
    old = next(node["id"] for node in first.nodes() if node["address"].startswith(first.address + ":"))
    fourth.set_up(fourth.join_line(first).replace("cluster join", f"cluster replace {old}"))
    fourth.start()
    assert first.process.wait(120) == 0
    invitation = first.run("cmq key create --ttl 1h --invite").strip().removeprefix("cmq-invite-")
    endpoints = base64.urlsafe_b64decode(invitation + "==").split(b"\0")[1].decode().split(",")
    assert sorted(endpoints) == sorted(f"https://{host.address}:7800" for host in (second, third, fourth)), endpoints
    check_has(first.err, "leaves out https://cmq.example.org:7800")


def test_a_shard_that_is_restored_on_a_new_host_finds_its_address(cmq):
    first, second, third, fourth = Network(cmq).hosts(4)
    first.set_up(first.example("init"))
    first.start()
    first.await_voters(1)
    first.run("cmq cluster set --replicas 3")
    for host, ports in (second, (7800, 7810)), (third, (7800, 7810, 7820)):
        host.running = []
        for port in ports:
            host.set_up(f"{host.join_line(first)}{port} --port {port}")  # The line ends with the directory.
            host.start()
            host.running.append(host.process)
        first.await_voters(3)
    wait_until("three spares", lambda: sum(node["state"] == "up" for node in first.nodes()) == 6)
    first.run("cmq queue create orders; cmq send orders kept; cmq cluster split --queue orders")
    backups = first.home / "backups"
    first.run(f"cmq backup {backups} --port 7900")
    for process in third.running:
        process.kill()
    restore = manual("shards", "Restoring one shard", "cmq restore").replace("/srv/backups", str(backups))
    restore = restore.replace("/var/lib/cmq", "new").replace("10.0.0.1", "cmq.example.org") + " --yes"
    first.run(f"ip rule add to {fourth.address} ipproto tcp dport 7803 prohibit")
    fourth.run(restore, 9)
    check_has(fourth.err, f"cannot connect back to {fourth.address}:7803", "nothing was changed")
    assert len(first.nodes()) == 6
    first.run(f"ip rule del to {fourth.address} ipproto tcp dport 7803 prohibit")
    check_has(fourth.set_up(restore), f"using {fourth.address}")
    fourth.start()
    assert first.run("cmq receive orders --wait 100s") == "kept\n"


def manual_section(page, title):
    return re.search(rf"(?ms)^###? {title}\n(.*?)(?=^## |\Z)", (ROOT / f"man/{page}.md").read_text())[1]


def manual(page, title, beginning):
    """Returns the first command in a section's blocks that has this beginning."""
    blocks = "".join(re.findall(r"(?s)```sh\n(.*?)```", manual_section(page, title)))
    return re.search(rf"(?m)^ *((?:.*\| )?{beginning}.*?)(?: +#.*)?$", blocks)[1]


def put_behind_router(host, router):
    """Leaves `host` only those connections to and from the bridge that the manual's recipe names."""
    recipe = manual_section("recovery", "Following from another site")
    outward = re.search(r"from the backup machine to every node, ports (.*?):", recipe)[1]
    inward = re.search(r"from every node to the backup machine, ports (.*?):", recipe)[1]
    host.network.shell(f"""ip link delete {host.name}
        ip -n {router.name} link add inside up type veth peer name eth0 netns {host.name}
        ip -n {router.name} address add 192.168.0.1/24 dev inside
        ip -n {host.name} address add 192.168.0.2/24 dev eth0
        ip -n {host.name} link set eth0 up
        ip -n {host.name} route add default via 192.168.0.1""")
    (router.home / "rules").write_text(f"""table ip router {{
        chain arriving {{
            type nat hook prerouting priority -100
            iifname eth0 tcp dport {inward} dnat to 192.168.0.2
        }}
        chain passing {{
            type filter hook forward priority 0; policy drop
            ct state established accept
            iifname eth0 tcp dport {inward} accept
            iifname inside tcp dport {{ {outward} }} accept
        }}
        chain leaving {{
            type nat hook postrouting priority 100
            oifname eth0 masquerade
        }}
    }}
    """)
    router.run("echo 1 > /proc/sys/net/ipv4/ip_forward; nft -f rules")


def test_the_backup_of_the_manual_outlives_its_site_and_a_worker_from_before_goes_on(cmq):
    need_tools("nft")
    network = Network(cmq)
    first, second, third, fourth, fifth, sixth, worker, router, follower, standby = network.hosts(10)
    site_hosts = [first, second, third, fourth, fifth, sixth]
    copy = str(follower.home / "copy")
    put_behind_router(follower, router)
    names = network.names
    names.write_text(names.read_text() + f"{router.address} backup.example.org\n")
    first.set_up(first.example("init"))
    first.start()
    first.await_voters(1)
    follower.environment["CMQ_INVITE"] = first.run("cmq key create follower --role operator --invite").strip()
    follower.follow(manual("recovery", "Following from another site", "cmq backup").replace("/srv/follow", copy))
    follower.await_current_copy()

    # Settings and keys change after the backup began.
    first.process.terminate()
    assert first.process.wait(120) == 0
    first.configure(copies="majority")
    first.start()
    first.await_voters(1)
    first_key = (first.home / "broker/identity/secret_id").read_text().strip()
    first.environment["CMQ_INVITE"] = first.run("cmq key create ann --role operator --invite").strip()
    first.run(f"cmq key disable {first_key}; cmq cluster set --replicas 3; cmq queue create convert --results on")
    worker.environment["CMQ_INVITE"] = first.run("cmq key create worker --allow receive:convert --invite").strip()
    for host in site_hosts[1:]:
        host.set_up(host.join_line(first))
        host.start()

    # The worker stays in the fourth of six jobs until the site is gone.
    (worker.home / "job").write_text('echo $1 >> begun; [ $1 != in/4 ] || read go < gate; echo "done $1"\n')
    os.mkfifo(worker.home / "gate")
    worker.process = worker.spawn("exec cmq receive convert --follow --arg -- sh job 2> log")
    first.run("mkdir in; for n in 1 2 3 4 5 6; do touch in/$n; done")
    batch = manual("jobs", "Send a batch", "cmq send")
    first.run(batch.replace(" > ", " --detach > "))
    wait_until("half of the ticket", lambda: first.run("cmq results convert -o 'template={done}'") == "3\n")
    wait_until("the fourth job", lambda: "in/4" in (worker.home / "begun").read_text())
    wait_until("six nodes", lambda: {host.address for host in site_hosts[1:]} <= {
        node["address"].split(":")[0] for node in first.nodes() if node["state"] == "up"})
    first.await_voters(3)
    first.run("cmq cluster split --queue convert")
    follower.await_current_copy()
    assert (follower.home / "copy/shard-2").is_dir()
    for host in site_hosts:
        host.kill()
        network.shell(f"ip link delete {host.name}; rm -rf {host.name}/broker {host.name}/data")
    (worker.home / "gate").write_text("go\n")

    follower.process.terminate()
    follower.process.wait(120)
    restore = manual("recovery", "Restoring a backup", "cmq restore")
    printed = standby.set_up(restore.replace("/srv/backups", copy).replace("10.0.0.1", standby.address))
    check_has(printed, "copied cluster.copies: majority")
    for standby.start_line in re.findall("cmq serve --config .*", printed):
        standby.start()
    names.write_text(names.read_text().replace(f"{first.address} cmq", f"{standby.address} cmq"))
    standby.run("cmq health --wait 100s")
    check_has(standby.run(f"cmq key show {first_key}"), "disabled")
    standby.environment["CMQ_INVITE"] = first.environment["CMQ_INVITE"]
    standby.run(f"cp -r {first.home}/in .; {batch}")
    assert (standby.home / "report.txt").read_text() == "".join(f"done in/{n}\n" for n in range(1, 7))
    assert (worker.home / "begun").read_text().split() == [f"in/{n}" for n in range(1, 7)]
    assert worker.process.poll() is None
