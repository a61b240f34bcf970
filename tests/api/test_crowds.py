"""The APIs under thousands of connections, and under requests that are costly on purpose."""

import pytest

from api_clients import run_script
from broker import Broker
from process import BINARY


@pytest.fixture
def broker(cmq):
    return Broker(cmq, "--verbose").ready()


@pytest.fixture(scope="module")
def sanitizer():
    """The sanitizer of the binary, or None."""
    content = BINARY.read_bytes()
    return next((name for name in ("asan", "tsan") if f"__{name}_init".encode() in content), None)


@pytest.fixture
def measured(broker, sanitizer):
    """The PID for a script that looks at memory (calls.py). A sanitizer keeps what is freed, so it gets 0."""
    return 0 if sanitizer else broker.process.pid


def test_costly_requests_without_a_valid_signature_are_refused_each_for_its_own_cause(broker):
    assert "ok    a header signed" in run_script("unauthenticated.py", broker)


@pytest.mark.long("crowds")
def test_a_million_messages_and_10000_queues_reach_the_limits_of_the_error_table(broker):
    assert "ok    each row" in run_script("errors.py", broker)


def test_2000_polls_wait_on_one_queue_and_one_on_each_of_2000_queues(broker):
    run_script("parked.py", broker, broker.process.pid, 2000)


@pytest.mark.parametrize("protocol", ["http", "tcp"])
def test_a_connection_with_a_parked_poll_takes_at_most_4_kib(broker, measured, protocol):
    print(run_script("idle.py", broker, measured, protocol, 3000))


def test_crowds_that_never_finish_a_request_or_never_read_an_answer_take_little_memory(broker, measured, sanitizer):
    clients = 60 if sanitizer == "tsan" else 400  # Under TSan, the answers to 400 would take many minutes.
    print(run_script("crowds.py", broker, measured, broker.url("https"), clients))
