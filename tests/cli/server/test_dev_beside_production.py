"""A script that starts a development broker never goes on to act on another kind of broker."""

import json
import socket

import pytest

from broker import CLIENT_VARIABLES, Broker

START = ("serve", "--dev", "--background", "--if-not-running", "--data", "dev", "--queue", "orders")
ANY_PORT = ("--port", "0")


@pytest.fixture
def production(cmq):
    """The address of a listener that no command may call."""
    cmq.callback(cmq.run, "stop", "--data", "dev", statuses=None)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"https://127.0.0.1:{listener.getsockname()[1]}"
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()


def choose(cmq, way, endpoint):
    if way == "variable":
        cmq.environment["CMQ_ENDPOINT"] = endpoint
    elif way == "project file":
        (cmq.home / ".cmq.yaml").write_text(f"endpoint: {endpoint}\n")
    else:
        cmq("context", "add", "prod", "--endpoint", endpoint, "--secret-id", "AKID1",
            *(["--use"] if way == "context" else []), variables={"CMQ_SECRET_KEY": "secret"})
    if way == "named context":
        cmq.environment["CMQ_CONTEXT"] = "prod"


@pytest.mark.parametrize("way", ["variable", "project file", "context", "named context"])
def test_it_starts_nothing_while_commands_go_elsewhere(cmq, production, way):
    choose(cmq, way, production)
    endpoint = cmq("config", "explain").splitlines()[0]
    assert "--print-env" in cmq.run(*START, *ANY_PORT, statuses=[7]).stderr
    assert not (cmq.home / "dev/running.json").exists()

    script = 'dev=$("$0" "$@" --print-env) && eval "$dev" || exit; "$0" "$@"; "$0" queue list -o plain'
    assert cmq.execute("sh", "-ec", script, cmq.binary, *START, *ANY_PORT).stdout == "orders\n"
    cmq(*START, statuses=[7])  # Although it runs now.
    cmq(*START, "--port-file", "ports.json")
    assert cmq("config", "explain").splitlines()[0] == endpoint


def test_the_name_of_a_context_proves_nothing(cmq, production):
    cmq("init", "real")
    cmq("context", "add", "dev", "--use", "--endpoint", production, "--ca-file", "real/identity/ca.pem",
        "--secret-id", "AKID1", "--secret-key-file", "real/identity/secret_key")
    cmq(*START, *ANY_PORT, statuses=[7])


def test_a_start_in_the_foreground_is_not_refused(cmq, production):
    choose(cmq, "context", production)
    Broker(cmq).ready()


@pytest.mark.usefixtures("production")
def test_its_own_context_and_variables_pass_also_after_a_stop(cmq):
    cmq(*START, *ANY_PORT)
    cmq(*START, "--port-file", "ports.json")
    ports = json.loads((cmq.home / "ports.json").read_text())
    for variables in {}, {variable: ports[key] for variable, key in CLIENT_VARIABLES.items()}:
        cmq(*START, variables=variables)
        cmq("stop", "--data", "dev")
        cmq(*START, *ANY_PORT, variables=variables)


@pytest.mark.usefixtures("production")
def test_a_broker_of_cmq_with_passes(cmq):
    cmq("with", "--", cmq.binary, *START, *ANY_PORT)
