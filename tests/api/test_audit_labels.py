"""`cmq audit` finds a key by its name or description, as the author of a change and as its target."""

from typing import Any

from api_clients import Key
from broker import Broker
from process import Command


def client(broker: Broker, key: dict[str, Any]) -> Key:
    return Key(broker.address(), key["secret_id"], key["secret_key"])


def found(cmq: Command, word: str) -> list[str]:
    return cmq("audit", "--key", word, "-o", "template={target} {key_label}").splitlines()


def test_a_key_keeps_its_label_after_rotation_and_deletion(cmq: Command, broker: Broker) -> None:
    alice = cmq.json("key", "create", "Alice Smith", "--role", "admin")
    old = cmq.json("key", "create", "--name", "deploy", "CI", "--role", "admin")
    client(broker, alice).must("CreateQueue", queueName="hers")
    client(broker, old).must("CreateQueue", queueName="before")
    new = cmq.json("key", "rotate", "deploy")
    client(broker, old).must("CreateQueue", queueName="grace")
    client(broker, new).must("CreateQueue", queueName="after")
    cmq("key", "set", "deploy", "--name", "release")
    records = ["before deploy", "grace deploy", "after deploy"]
    assert found(cmq, "release") == found(cmq, "deploy") == records

    client(broker, alice).must("DeleteKey", keyId=alice["secret_id"])
    for key in old, new:
        cmq("key", "delete", key["secret_id"], "--yes")
    broker.stop()
    broker.start()
    broker.use()
    assert found(cmq, "DEPLOY") == records
    assert found(cmq, old["secret_id"]) == records[:2]
    assert found(cmq, "alice smith") == ["hers Alice Smith", f"{alice['secret_id']} Alice Smith"]
    assert found(cmq, "dep") == []


def test_a_team_does_not_see_the_label_of_an_operator(cmq: Command, broker: Broker) -> None:
    cmq("namespace", "create", "team")
    operator = cmq.json("key", "create", "--name", "oncall", "--role", "operator")
    admin = cmq.json("key", "create", "--role", "admin", "--namespace", "team")
    cmq("queue", "create", "q", "--namespace", "team", variables={
        "CMQ_SECRET_ID": operator["secret_id"], "CMQ_SECRET_KEY": operator["secret_key"], "CMQ_SECRET_KEY_FILE": None})
    assert found(cmq, "oncall") == ["q oncall"]
    team = client(broker, admin)
    (record,) = team.must("ListAudit", keyId=operator["secret_id"])["recordList"]
    assert "keyLabel" not in record
    assert team.must("ListAudit", keyId="oncall")["recordList"] == []


def test_the_changes_of_a_key_are_found_by_its_name(cmq: Command, broker: Broker) -> None:
    def actions(target: str) -> list[str]:
        return cmq("audit", "--target", target, "-o", "template={action}").split()

    old = cmq.json("key", "create", "--name", "deploy", "--role", "admin")
    cmq("key", "create", "--name", "other", "--role", "admin")
    cmq("key", "rotate", "deploy")
    cmq("key", "set", "deploy", "--description", "CI")
    cmq("queue", "create", "deploy")
    cmq("queue", "create", old["secret_id"])
    assert actions("deploy") == ["CreateKey", "RotateKey", "SetKey", "CreateQueue"]
    assert actions(old["secret_id"]) == ["CreateKey", "RotateKey", "CreateQueue"]
    assert actions("dep") == []


def test_the_changes_of_a_deleted_key_are_found_by_its_name(cmq: Command, broker: Broker) -> None:
    old = cmq.json("key", "create", "--name", "deploy", "--role", "admin")
    new = cmq.json("key", "rotate", "deploy")
    for key in old, new:
        cmq("key", "delete", key["secret_id"], "--yes")
    broker.stop()
    broker.start()
    broker.use()
    assert cmq("audit", "--target", "DEPLOY", "-o", "template={action} {target}").splitlines() == [
        f"CreateKey {old['secret_id']}", f"RotateKey {old['secret_id']}",
        f"DeleteKey {old['secret_id']}", f"DeleteKey {new['secret_id']}"]
