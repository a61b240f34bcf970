"""The tests of every API through a spare, in a cluster of several shards. routing.cpp has the short form."""

import json
import signal

import pytest

from needs import need_modules, need_npm_packages
from process import ROOT

pytestmark = pytest.mark.long("chaos")


def split_off_namespace(cluster):
    """Moves the operator's namespace to shard 2, so that shard 1 has none of its queues."""
    cluster.cmq("namespace", "create", "staying")
    assert cluster.split(1, "--namespace", 1) == 2


def check_cmq_scripts(cluster, **variables):
    """Runs the tests of the CMQ API, of API 3.0 and of the TCP protocol; "sdk-queue" must be in shard 2.

    The other tests in tests/api configure their own broker, or measure one process. The last rows of errors.py would
    write two million messages to three disks, for limits that each shard checks alone.
    """
    spare, key = cluster.where(duty="spare")[0], cluster.nodes[0].key
    keys = spare.data / "identity/keys.yaml"
    keys.touch(0o600)
    keys.write_text(json.dumps({"keys": [{"id": key[0], "secret_key": key[1]},
                                         {"id": "AKIDother", "secret_key": "other"}]}))
    spare.process.send_signal(signal.SIGHUP)
    variables["CMQ_TEST_METRICS_HOST"] = cluster.where(role="leader", shard=2)[0].address()
    for script, *more in (["sdk.py"], ["v3.py"], ["ranges.py"], ["errors.py", "small"],
                          ["tcp.py", 0, spare.ports["tcps"], len(cluster.nodes)]):
        cluster.cmq.python(f"tests/api/{script}", spare.address(), *key, *more, variables=variables, cwd=ROOT)


def run_amazon_cases(cluster, *words):
    spare, key = cluster.where(duty="spare")[0], cluster.nodes[0].key
    cluster.cmq.python("tests/amazon/crossing.py", *words, variables={
        **{f"AWS_ENDPOINT_URL_{service}": spare.url() for service in ("SQS", "SNS", "STS")},
        "AWS_ACCESS_KEY_ID": key[0], "AWS_SECRET_ACCESS_KEY": key[1],
        "AWS_REGION": "us-east-1", "AWS_DEFAULT_REGION": "us-east-1",
        "CMQ_ENDPOINT": spare.url("https"), "CMQ_BINARY": cluster.cmq.binary})


@pytest.mark.parametrize("cluster", [7], indirect=True)
def test_cmq_and_tcp_pass_in_a_namespace_of_shard_2(cluster):
    split_off_namespace(cluster)
    check_cmq_scripts(cluster)


@pytest.mark.parametrize("cluster", [7], indirect=True)
def test_cmq_and_tcp_pass_with_every_link_crossing_shards(cluster):
    names = ("sdk-queue", "sdk-queue-plain", "cmq-q", "tdmq-q", "plain", "chained", "errors", "q")
    assert cluster.split(1, *(word for name in names for word in ("--queue", name))) == 2
    check_cmq_scripts(cluster, CMQ_TEST_LINKS_CROSS="true")


@pytest.mark.parametrize("cluster", [10], indirect=True)
def test_sqs_and_sns_pass_and_again_with_every_link_crossing_shards(cluster):
    need_npm_packages()
    need_modules("boto3")
    split_off_namespace(cluster)
    plan = cluster.cmq.home / "crossing.json"
    run_amazon_cases(cluster, "plan", plan)
    assert cluster.split(2, *json.loads(plan.read_text())["departing"]) == 3
    run_amazon_cases(cluster, "cross", plan)
