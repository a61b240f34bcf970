"""Transactions over TCP in a cluster. The cases in which a node fails under a connection are in streams.cpp."""


def test_a_producer_is_asked_about_its_transactions_at_whichever_node_it_is_connected(cmq, cluster):
    first = cluster.nodes[0]
    cmq.python("tests/api/tcp_nodes.py", first.address(), *first.key, 0, "questions")
