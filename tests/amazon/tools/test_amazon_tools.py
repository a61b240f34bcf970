"""Large clients of SQS and SNS, which `make test-amazon-tools` installs in the conda environment $AMAZON_TOOLS.

The scripts of this folder are programs because they run under `cmq with`, most with the Python of that environment.
"""

import os
import sys
from pathlib import Path

import pytest

from needs import need
from process import ROOT

HERE = Path(__file__).resolve().parent
TOOLS = Path(os.environ.get("AMAZON_TOOLS") or ROOT / "build/amazon-tools").absolute()
PYTHON = TOOLS / "bin/python"
PROGRAM_SECONDS = 1800


@pytest.fixture(autouse=True)
def installed():
    need(PYTHON.exists(), f"the tools in {TOOLS}; run make test-amazon-tools")


def first_on_path(folder):
    return {"PATH": f"{folder}:{os.environ['PATH']}"}


def test_the_runtime_client_of_lambda_runs_a_handler(cmq):
    client = TOOLS / "lambda/node_modules/aws-lambda-ric/index.mjs"
    cmq("with", "--", sys.executable, HERE / "lambda_client.py", cmq.binary, client,
        variables=first_on_path(TOOLS / "lambda/bin"), timeout=PROGRAM_SECONDS)


def test_celery_retries_a_task(cmq):
    cmq("with", "--", PYTHON, HERE / "celery_retry.py", timeout=PROGRAM_SECONDS)


def test_the_program_of_the_manual_for_celery_works(cmq):
    cmq.execute(ROOT / "tests/support/own_network.sh", PYTHON, ROOT / "tests/manual/follow.py", cmq.binary,
                ROOT / "man/programs.md", "Celery", variables=first_on_path(TOOLS / "bin"), timeout=PROGRAM_SECONDS)


def test_opentofu_applies_plans_no_change_and_destroys(cmq):
    cmq("with", "--", PYTHON, HERE / "terraform.py", timeout=PROGRAM_SECONDS)
