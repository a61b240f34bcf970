"""A node that has joined a cluster has no key of its own, and applies a seed file all the same."""

from broker import Broker


def test_a_node_from_cluster_join_starts_with_a_seed_file(cmq):
    first = Broker(cmq).use()
    token = cmq("cluster", "token").strip()
    cmq("cluster", "join", first.url("https"), "--token", token, "--data", "joined", "--port", "0")
    (cmq.home / "seed.yaml").write_text("queues: {orders: {messages: [first]}}")
    options = ["--config", "joined/cmq.yaml", "--seed", "seed.yaml"]
    joined = Broker(cmq, *options, name="second", dev=False).ready()
    joined.stop()
    joined.start().ready()
    assert cmq("queue", "peek", "orders", "-o", "plain") == "first\n"
