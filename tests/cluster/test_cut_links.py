"""What `cmq doctor` says while links between hosts are cut."""

import json

from hosts import Network, check_has
from needs import need_tools
from waiting import attempts, wait_until

NO_LEADER = ["not-ready", "no-answer", "not-checked", "not-checked"]  # neither nodes nor queues are checked


def start(host, line):
    host.set_up(line)
    host.configure(connections=100)  # A low limit on open files is then no finding.
    host.start()


def form(first, *others):
    start(first, f"cmq init broker --listen 0.0.0.0 --name {first.address}")
    first.await_voters(1)
    invitation = first.run("cmq key create --role operator --invite").strip()
    for host in others:
        start(host, host.join_line(first))
    first.await_voters(3)
    for host in first, *others:
        host.url = f"https://{host.address}:7800"
        # With an explicit endpoint, commands use only that node.
        host.environment.update(CMQ_INVITE=invitation, CMQ_ENDPOINT=host.url)


def firewall(action, host, peer):
    """Adds or deletes the rule that keeps `host` from the peer port of `peer`."""
    host.run(f"ip rule {action} to {peer.address} ipproto tcp dport 7803 blackhole")


def link(action, one, other):
    firewall(action, one, other)
    firewall(action, other, one)


def page(host, path):
    return host.run(f"curl -sS --cacert $(find . -name ca.pem | head -1) {host.url}{path}")


def await_findings(host, wanted, *texts, options="", before=lambda: None):
    """Waits until doctor reports exactly `wanted`, as "KIND SUBJECT", with all `texts`. Returns its exit status."""
    out = ""
    for _ in attempts(lambda: f"{wanted} and {texts} on {host.name}, instead of {out}", pause_max=1):
        before()
        out = host.run(f"status=0; cmq doctor -o json {options} || status=$?; echo $status")
        assert "--alone" not in out, out
        report, status = out.rsplit(maxsplit=1)
        found = [f"{one['finding']} {one['subject'] or ''}".strip() for one in json.loads(report)["findings"]]
        if sorted(found) == sorted(wanted) and all(text in report for text in texts):
            return int(status)


def test_doctor_names_a_broken_link_between_two_followers_and_fails_only_with_strict(cmq):
    need_tools("curl")
    first, second, third = Network(cmq).hosts(3)

    def lead():  # On a busy machine the leadership may move by itself.
        first.run("cmq cluster transfer 1", None)

    form(first, second, third)
    link("add", second, third)
    broken = ["link-broken 2-3"]
    for host in first, second, third:
        assert await_findings(host, broken, "node 2 and node 3 run", before=lead) == 0
        for path in "/readyz", "/servingz":
            wait_until(path, lambda: lead() or json.loads(page(host, path))["ready"])
    assert await_findings(second, broken, options="--strict", before=lead) == 1
    check_has(page(second, "/metrics"), 'cmq_link_seconds{from="2",to="3",state="down"}')
    counted = 'cmq_findings{finding="link-broken",severity="suggestion"} 1'
    wait_until("the metric", lambda: lead() or counted in page(first, "/metrics"))

    # Without the leader, the link is why the two others elect none.
    first.kill()
    await_findings(second, broken + NO_LEADER + ["node-unreachable"], first.url)
    link("del", second, third)
    await_findings(second, ["node-down 1"], f"({first.url}) is down")
    first.start()
    assert await_findings(second, [], options="--strict") == 0


def test_doctor_says_that_its_own_node_is_cut_off_and_advises_no_repair(cmq):
    need_tools("curl")
    network = Network(cmq)
    first, second, third = network.hosts(3)
    form(first, second, third)
    sender = first.run("cmq key create --allow send:orders --invite").strip()
    for peer in first, second:
        link("add", third, peer)
    broken = ["link-broken 1-3", "link-broken 2-3"]
    runs, serves = f"node 3 ({third.url}) runs, but is cut off", "the cluster serves without this node"
    assert await_findings(third, broken + ["node-down 3", "not-ready"], runs, serves) == 1
    assert not json.loads(page(third, "/readyz"))["ready"]
    await_findings(first, broken + ["node-down 3"], runs)

    # A key that may not see the nodes learns, too, that the fault is local.
    operator, third.environment["CMQ_INVITE"] = third.environment["CMQ_INVITE"], sender
    await_findings(third, ["not-ready"], serves)
    third.environment["CMQ_INVITE"] = operator

    # Once the whole host is cut off, doctor cannot know what the others do, and says so.
    network.shell(f"ip link set {third.name} nomaster")
    await_findings(third, NO_LEADER + 2 * ["node-unreachable"], first.url, second.url,
                   "serves beyond the reach of this machine")
