"""A cron step that is larger than its field is refused, except where it is stored or in a broker's seed file."""

import json

import pytest

from broker import Broker


def seed(cron, body="go"):
    return json.dumps({"queues": {"q": {}}, "schedules": {"s": {"cron": cron, "to": "q", "body": body}}})


@pytest.mark.parametrize("cron, status", [
    ("*/60 * * * *", 0), ("0 */24 * * *", 0), ("0 0 */31 */12 */7", 0), ("5-50/15,55 * * * *", 0), ("@daily", 0),
    ("*/61 * * * *", 2), ("1,*/120 * * * *", 2), ("0 */25 * * *", 2), ("0 0 */32 * *", 2), ("0 0 1 */13 *", 2),
    ("0 0 * * */8", 2)])
def test_a_new_schedule(file_broker, cron, status):
    cmq = file_broker.cmq
    cmq("reset")
    cmq("queue", "create", "q")
    added = cmq.run("schedule", "add", "other", "--cron", cron, "--to", "q", "go", statuses=[status])
    applied = cmq.run("apply", "-", stdin=seed(cron), statuses=[status])
    assert ("--every" in added.stderr, "--every" in applied.stderr) == (status != 0, status != 0)
    assert len(cmq("schedule", "list", "-o", "ndjson").splitlines()) == (2 if status == 0 else 0)


def test_a_broker_starts_with_one_and_keeps_it_until_it_is_changed(cmq):
    (cmq.home / "seed.yaml").write_text(seed("*/120 * * * *"))
    Broker(cmq, "--seed", "seed.yaml").use()
    cmq("reset")
    cmq("apply", "seed.yaml")
    cmq("apply", "-", stdin=seed("*/120 * * * *", "other"), statuses=[2])
    assert cmq("schedule", "list", "-o", "template={when} {body}").endswith("*/120 * * * * go\n")
