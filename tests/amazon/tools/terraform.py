"""OpenTofu applies main.tf, plans no change, and destroys it all.

    cmq with -- TOOLS/bin/python tests/amazon/tools/terraform.py

TOOLS is the conda environment that `make test-amazon-tools` creates. The provider polls each queue for half a minute
after a change, and longer after a deletion, so this takes minutes.
"""

import json
import os
import platform
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import boto3

from loopback import ENDPOINT, isolate

TOOLS = Path(sys.prefix)


def mirror_provider(home):
    """Makes the installed provider the only one that OpenTofu can find."""
    package = json.loads(next(TOOLS.glob("conda-meta/terraform-provider-aws-*.json")).read_text())
    program = next(TOOLS / name for name in package["files"] if Path(name).name.startswith("terraform-provider-aws"))
    machine = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    folder = home / "mirror/localhost/hashicorp/aws" / package["version"] / f"linux_{machine}"
    folder.mkdir(parents=True)
    (folder / "terraform-provider-aws").symlink_to(program)
    settings = home / "settings.tfrc"
    settings.write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{home}/mirror" }}\n}}\n')
    os.environ["TF_CLI_CONFIG_FILE"] = str(settings)


def tofu(*words):
    subprocess.run([TOOLS / "bin/tofu", *words, "-input=false", "-no-color"], check=True)


def check_delivery(sqs, sns):
    def receive(queue):
        url = sqs.get_queue_url(QueueName=queue)["QueueUrl"]
        return sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"][0]["Body"]

    topics = "arn:aws:sns:us-east-1:000000000000"
    for kind in ("refund", "order"):
        sns.publish(TopicArn=f"{topics}:events", Message=json.dumps({"kind": kind}))
    sns.publish(TopicArn=f"{topics}:payments.fifo", Message="paid", MessageGroupId="g")
    assert json.loads(receive("orders")) == {"kind": "order"}
    assert json.loads(json.loads(receive("audit"))["Message"]) == {"kind": "refund"}
    assert json.loads(receive("payments.fifo"))["Message"] == "paid"


def main(home):
    isolate(str(home))
    mirror_provider(home)
    shutil.copy(Path(__file__).with_name("main.tf"), home)
    os.chdir(home)
    os.environ["TF_VAR_endpoint"] = ENDPOINT
    sqs, sns = (boto3.client(service, endpoint_url=ENDPOINT) for service in ("sqs", "sns"))
    tofu("init")
    tofu("apply", "-auto-approve")
    assert json.loads(Path("terraform.tfstate").read_text())["outputs"]["account"]["value"] == "000000000000"
    tofu("plan", "-detailed-exitcode")  # 2 if there is a change
    check_delivery(sqs, sns)
    tofu("destroy", "-auto-approve")
    assert not sqs.list_queues().get("QueueUrls") and not sns.list_topics()["Topics"]
    print("OpenTofu: applied, planned no change, destroyed")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        main(Path(directory))
