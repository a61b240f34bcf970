"""`cmq apply` with so many new objects that their requests go through a pipeline."""

import pytest

from process import Command

NAMES = [f"{prefix}{number:03}" for prefix in "ba" for number in range(150)]


@pytest.fixture(autouse=True)
def _seed(cmq: Command, broker: object) -> None:
    (cmq.home / "seed.yaml").write_text("queues:\n" + "".join(f"  {name}: {{retention: 1h}}\n" for name in NAMES))


def created(output: str) -> list[str]:
    return [line.split()[1] for line in output.splitlines() if line.startswith("created ")]


def test_queues_keep_their_order_and_settings(cmq: Command) -> None:
    assert created(cmq("apply", "seed.yaml")) == NAMES
    assert cmq("queue", "list", "-o", "plain").split() == NAMES
    cmq("apply", "seed.yaml", "--diff")


def test_a_refused_request_is_sent_again(cmq: Command) -> None:
    cmq("chaos", "--fail-next", 3, "--action", "CreateQueue", "--code", 4420)
    assert created(cmq("apply", "seed.yaml")) == NAMES
    assert sorted(cmq("queue", "list", "-o", "plain").split()) == sorted(NAMES)


def test_a_lasting_refusal_ends_the_run(cmq: Command) -> None:
    cmq("chaos", "--fail-next", 151, "--action", "CreateQueue")
    failed = cmq.run("apply", "seed.yaml", statuses=None)
    assert failed.returncode != 0 and NAMES[0] in failed.stderr
    assert created(failed.stdout) == cmq("queue", "list", "-o", "plain").split() == []


def test_a_lost_answer_is_no_success(cmq: Command) -> None:
    cmq("chaos", "--lose-next", 1, "--action", "CreateQueue")
    failed = cmq.run("apply", "seed.yaml", statuses=None)
    assert failed.returncode != 0 and NAMES[0] in failed.stderr
    assert set(created(failed.stdout)) <= set(cmq("queue", "list", "-o", "plain").split()) - {NAMES[0]}
    cmq("apply", "seed.yaml")
    cmq("apply", "seed.yaml", "--diff")
