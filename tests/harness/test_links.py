"""The slow links of support/links.py, on which tests and budgets rely."""

import random
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from links import DelayedLink, count_round_trips, delay_node
from waiting import TIMEOUT


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(TIMEOUT)
        yield server


def connect(cmq, listener, round_trip_ms):
    """Returns a new link, and the two ends of a connection through it."""
    port = listener.getsockname()[1]
    link = DelayedLink(cmq, round_trip_ms, port)
    client = cmq.enter_context(socket.create_connection(("127.0.0.1", link.ports[port]), TIMEOUT))
    server = cmq.enter_context(listener.accept()[0])
    server.settimeout(TIMEOUT)
    return link, client, server


def test_each_direction_takes_half_of_the_round_trip_which_can_change(cmq, listener):
    link, client, server = connect(cmq, listener, 100)
    for half in 0.05, 0.15:
        for source, sink in (client, server), (server, client):
            begun = time.monotonic()
            source.sendall(b"x")
            assert sink.recv(1) == b"x"
            assert time.monotonic() - begun >= half
        link.set_delay(300)


def test_more_than_the_relay_holds_arrives_whole_and_a_half_closed_connection_still_answers(cmq, listener):
    _, client, server = connect(cmq, listener, 20)
    data = random.randbytes(1_000_003) * 90

    def send():
        client.sendall(data)
        client.shutdown(socket.SHUT_WR)

    with ThreadPoolExecutor() as pool:
        sending = pool.submit(send)
        time.sleep(0.5)  # The relay fills up meanwhile.
        is_whole = server.makefile("rb").read() == data
        sending.result()
    assert is_whole
    server.sendall(b"done")
    server.shutdown(socket.SHUT_WR)
    assert client.makefile("rb").read() == b"done"


def test_round_trips_add_up_in_sequence_but_not_side_by_side(cmq, broker):
    cmq("queue", "create", "q")
    one = count_round_trips(cmq, broker, "cmq send q a")
    assert one == 2  # the handshake of TLS, and the send
    assert count_round_trips(cmq, broker, "cmq send q a; sleep 0.1; cmq send q b") == 2 * one
    assert count_round_trips(cmq, broker, "cmq send q a & cmq send q b; wait $!") == one


def test_a_send_waits_for_a_delayed_follower(cmq, cluster):
    cmq("queue", "create", "q")
    delay_node(cluster, cluster.nodes[2], 40)
    report = cmq.json("bench", "--queue", "q", "--senders", 1, "--count", 9)
    assert report["send"]["p50_ms"] >= 40
