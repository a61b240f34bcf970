"""The bodies of schedules, and the secrets and credentials of webhooks, reach only those who may have them."""

import json

import pytest

from broker import Broker
from process import Command

USAGE, FORBIDDEN, CONFLICT, UNMET = 2, 6, 7, 11
HOOK = "http://127.0.0.1:1"


def key_with(cmq: Command, *grants: str) -> dict[str, str | None]:
    """Returns the variables of a new key."""
    key = cmq.json("key", "create", *(f"--allow={grant}" for grant in grants))
    return {"CMQ_SECRET_ID": key["secret_id"], "CMQ_SECRET_KEY": key["secret_key"], "CMQ_SECRET_KEY_FILE": None}


def write(cmq: Command, name: str, text: str) -> str:
    (cmq.home / name).write_text(text)
    return name


def schedule_file(**settings: str) -> str:
    return json.dumps({"schedules": {"tick": {"to": "jobs", "every": "1h", **settings}}})


@pytest.fixture
def schedule(cmq: Command, broker: Broker) -> None:
    cmq("queue", "create", "jobs")
    cmq("schedule", "add", "tick", "--every", "1h", "--to", "jobs", "hunter2")


@pytest.fixture
def webhook(cmq: Command, broker: Broker) -> None:
    cmq("topic", "create", "t")
    cmq("subscribe", "t", "s", "--to", HOOK + "/a", "--secret-file", write(cmq, "secret", "hunter2"),
        "--header-file", write(cmq, "headers", "X-Key: k"), "--basic-auth-file", write(cmq, "login", "me:p"))


@pytest.mark.parametrize("verb, body", [("inspect", None), ("send", None), ("manage", None), ("peek", "hunter2")])
def test_the_body_of_a_schedule_needs_peek(cmq: Command, schedule: None, verb: str, body: str | None) -> None:
    key = key_with(cmq, f"{verb}:jobs")
    assert cmq.json("schedule", "list", variables=key)["schedules"][0]["body"] == body
    exported = cmq.run("apply", "--export", variables=key)
    assert ("hunter2" in exported.stdout) == ("body:" in exported.stdout) == bool(body)
    assert ("peek" in exported.stderr) == (not body)
    cmq("apply", "--diff", "--strict", "-", stdin=exported.stdout)
    for checker in key, {}:
        cmq("apply", "-", "--prune", "--defaults", "--diff", stdin=exported.stdout, variables=checker)


def test_apply_neither_guesses_nor_loses_a_hidden_body(cmq: Command, schedule: None) -> None:
    key = key_with(cmq, "send:jobs", "manage:jobs")

    def apply(*options: str, status: int, **settings: str) -> tuple[str, str]:
        cmq("apply", "-", *options, stdin=schedule_file(**settings), variables=key, statuses=[status])
        [present] = cmq.json("schedule", "list")["schedules"]
        return present["body"], present["when"]

    unchanged = "hunter2", "every 1h"
    assert apply(status=0) == unchanged
    assert apply(every="2h", status=FORBIDDEN) == unchanged
    assert apply(body="new", status=FORBIDDEN) == unchanged
    assert apply("--diff", "--strict", body="new", status=UNMET) == unchanged
    assert apply("--defaults", status=0) == unchanged
    assert apply("--defaults", every="2h", status=FORBIDDEN) == unchanged
    assert apply(body="new", every="2h", status=0) == ("new", "every 2h")


@pytest.mark.parametrize("to", ["https://127.0.0.1:1/a", "http://localhost:1/a", "http://127.0.0.1:2/a",
                                "function:http://127.0.0.1:2/a"])
def test_credentials_go_to_another_server_only_if_named(cmq: Command, webhook: None, to: str) -> None:
    change = "subscription", "set", "t.s", "--to", to
    for some in [], ["--yes"], ["--header-file", "headers"], ["--basic-auth-file", ""]:
        refusal = cmq.run(*change, *some, statuses=[CONFLICT]).stderr
        assert "11181" in refusal
        assert "QUEUE" not in refusal
    file = json.dumps({"queues": {"q": {}}, "topics": {"t": {"subscriptions": {"s": {"to": to}}}}})
    assert "11181" in cmq.run("apply", "-", "--yes", stdin=file, statuses=[CONFLICT]).stderr
    assert cmq.json("queue", "list")["queues"] == []
    assert cmq.json("subscription", "show", "t.s")["to"] == HOOK + "/a"
    cmq(*change, "--header-file", "headers", "--basic-auth-file", "")
    shown = cmq.json("subscription", "show", "t.s")
    assert (shown["to"], shown["headers"], shown["basic_auth"]) == (to, ["X-Key"], False)


def test_credentials_follow_a_new_path(cmq: Command, webhook: None) -> None:
    cmq("subscription", "set", "t.s", "--to", HOOK + "/b")
    shown = cmq.json("subscription", "show", "t.s")
    assert (shown["to"], shown["headers"], shown["basic_auth"]) == (HOOK + "/b", ["X-Key"], True)


def test_an_export_keeps_the_credentials_that_it_cannot_carry(cmq: Command, webhook: None) -> None:
    def credentials() -> tuple[list[str], bool]:
        shown = cmq.json("subscription", "show", "t.s")
        return shown["headers"], shown["basic_auth"]

    exported = cmq.run("apply", "--export").stdout
    reset = "apply", "-", "--prune", "--defaults", "--yes"
    assert "header_file" not in cmq.run(*reset, "--diff", stdin=exported).stderr
    cmq("subscription", "set", "t.s", "--parallel", "3")
    cmq.run(*reset, stdin=exported)
    assert cmq.run("apply", "--export").stdout == exported
    assert "11181" in cmq.run(*reset, stdin=exported.replace(HOOK, HOOK + "0"), statuses=[CONFLICT]).stderr
    assert credentials() == (["X-Key"], True)

    cmq.run(*reset, stdin=exported.replace('basic_auth_file: "***"', ""))
    assert credentials() == (["X-Key"], False)
    assert "basic_auth_file" in cmq.run(*reset, stdin=exported).stderr
    assert credentials() == (["X-Key"], False)
    cmq("subscription", "set", "t.s", "--header-file", "***", statuses=[USAGE])


@pytest.mark.parametrize("first", [HOOK + "/a", "function:" + HOOK + "/a"])
@pytest.mark.parametrize("to", [{"to": "queue:q"}, {}], ids=["queue", "consumers"])
def test_the_signing_secret_outlasts_the_target(cmq: Command, webhook: None, first: str, to: dict[str, str]) -> None:
    cmq("subscription", "set", "t.s", "--to", first)
    assert cmq.json("subscription", "show", "t.s", "--reveal")["secret"] == "hunter2"
    file = json.dumps({"queues": {"q": {}}, "topics": {"t": {"subscriptions": {"s": to}}}})
    cmq.run("apply", "-", "--defaults", "--yes", stdin=file)
    assert "secret_file" not in cmq.run("apply", "--export").stdout
    cmq("subscription", "set", "t.s", "--to", first)
    assert cmq.json("subscription", "show", "t.s", "--reveal")["secret"] == "hunter2"


def test_a_seed_skips_an_entry_that_would_move_credentials(cmq: Command, broker: Broker, webhook: None) -> None:
    entry = {"to": "http://127.0.0.1:2/a", "secret_file": write(cmq, "other", "other-secret"), "parallel": 3}
    seed = {"queues": {"q": {}}, "topics": {"t": {"subscriptions": {"s": entry}}}}
    broker.stop()
    broker.start("--seed", write(cmq, "seed.json", json.dumps(seed))).use()
    shown = cmq.json("subscription", "show", "t.s", "--reveal")
    assert (shown["to"], shown["secret"], shown["parallel"]) == (HOOK + "/a", "hunter2", 1)
    cmq("queue", "show", "q")
    assert "11181" in broker.log.read_text()


def test_the_signing_secret_needs_reveal(cmq: Command, webhook: None) -> None:
    show = "subscription", "show", "t.s"
    for form in "table", "plain":
        masked = cmq(*show, "-o", form)
        assert "***" in masked and "hunter2" not in masked
        assert "hunter2" in cmq(*show, "-o", form, "--reveal")
    assert "secret" not in cmq.json(*show)
    assert cmq.json(*show, "--reveal")["secret"] == "hunter2"
    for template in "template={secret}", "template={to} {secret:json}":
        refused = cmq.run(*show, "-o", template, statuses=[USAGE])
        assert refused.stdout == "" and "--reveal" in refused.stderr
    assert cmq(*show, "--reveal", "-o", "template={secret}") == "hunter2\n"
    assert cmq(*show, "--reveal", variables=key_with(cmq, "receive:t"), statuses=[FORBIDDEN]) == ""
