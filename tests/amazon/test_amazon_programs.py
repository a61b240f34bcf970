"""Client programs of this folder that run as the command of `cmq with`, or start brokers of their own."""

import os
import sys
from pathlib import Path

import pytest

from needs import need_modules, need_npm_packages, need_tools, strace

HERE = Path(__file__).resolve().parent
PROGRAM_SECONDS = 600


@pytest.fixture(autouse=True)
def name_the_binary(cmq):
    cmq.environment["CMQ_BINARY"] = cmq.binary


def run_with(cmq, script, *options, module="botocore", launcher=()):
    need_modules(module)
    return cmq.execute(*launcher, cmq.binary, "with", *options, "--", sys.executable, HERE / script,
                       timeout=PROGRAM_SECONDS).stdout


def test_a_public_worker_library_runs_unchanged(cmq):
    need_npm_packages()
    cmq("with", "--", "node", HERE / "worker.mjs", timeout=PROGRAM_SECONDS)


def test_a_broker_in_production_takes_only_what_is_signed_with_one_of_its_keys(cmq):
    compiler = os.environ.get("CC") or "cc"
    need_tools(compiler.split()[0])
    need_modules("botocore")
    cmq.python(HERE / "signatures.py", variables={"CC": compiler})


def test_any_node_of_three_serves_clients_of_sqs_also_after_the_leader_was_killed(cmq):
    run_with(cmq, "cluster.py", "--nodes", 3)


def test_consumers_of_sqs_keep_to_the_pause_rate_and_limit_in_flight_of_a_queue(cmq):
    run_with(cmq, "steering.py", "--nodes", 3, module="boto3")


def test_malformed_requests_faults_on_purpose_and_clients_that_go_away(cmq):
    run_with(cmq, "hostile.py")


def test_a_queue_from_the_option_takes_the_sizes_of_sqs_and_no_two_brokers_give_out_one_id(cmq):
    one, other = (run_with(cmq, "first_message.py", "--queue", "jobs") for _ in range(2))
    assert one != other


def test_a_queue_from_the_option_takes_the_sizes_of_sqs_although_the_first_commits_are_slow(cmq):
    data = cmq.home / "data"
    slow_commits = [strace(), "-fqq", "-o/dev/null", "-EASAN_OPTIONS=detect_leaks=0", "-P", data / "log/1.seg-wal",
                    "-etrace=fdatasync", "-einject=fdatasync:delay_exit=200000"]
    run_with(cmq, "first_message.py", "--data", data, "--queue", "jobs", launcher=slow_commits)
