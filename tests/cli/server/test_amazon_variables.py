"""`cmq with` and `--print-env` give Amazon's clients the broker, and none of the caller's credentials."""

import re
import sys
from pathlib import Path

import pytest

from broker import Broker
from needs import need_modules
from process import ROOT, Command

CLOSED = "http://127.0.0.1:1"
WITHHELD = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN", "AWS_SECRET_KEY",
            "AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
            "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN",
            "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "AWS_USE_FIPS_ENDPOINT", "AWS_USE_DUALSTACK_ENDPOINT"]
KEY = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]
FILES = ["AWS_SHARED_CREDENTIALS_FILE", "AWS_CREDENTIAL_PROFILES_FILE", "AWS_CONFIG_FILE"]
SWITCHES = {"AWS_SDK_LOAD_CONFIG": "1", "AWS_EC2_METADATA_DISABLED": "true"}
ENDPOINTS = [f"AWS_ENDPOINT_URL{service}" for service in ("", "_SQS", "_SNS", "_STS")]
WAYS = {
    "command": '"$0" with -- env',
    "init": '"$0" with --init "env > seen" -- cat seen',
    "service": '"$0" with --queue q --ready queue:q --service "env > seen; exec $0 receive q --follow" -- cat seen',
    "print-env": 'eval "$("$0" serve --dev --background --port 0 --data data --print-env)"; env; "$0" stop >&2',
}
# These programs make no request to anything but the broker.
SHOW_KEY = "import boto3; print(boto3.Session().get_credentials().access_key)"
CALL_S3 = """
import os, boto3, botocore
try:
    boto3.client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL"]).list_buckets()
except botocore.exceptions.ClientError as error:
    print(error.response["ResponseMetadata"]["HTTPStatusCode"])
"""


@pytest.fixture
def profiles(cmq: Command) -> None:
    need_modules("boto3")
    (cmq.home / ".aws").mkdir()
    (cmq.home / ".aws/credentials").write_text("".join(
        f"[{name}]\naws_access_key_id = {name}-id\naws_secret_access_key = made-up\n"
        for name in ("default", "production", "staging")))
    cmq.environment["AWS_PROFILE"] = "production"
    assert cmq.execute(sys.executable, "-c", SHOW_KEY).stdout == "production-id\n"


@pytest.mark.parametrize("way", WAYS)
def test_the_settings_of_the_caller_are_replaced(cmq: Command, way: str) -> None:
    own = dict.fromkeys(WITHHELD + KEY + FILES + [*SWITCHES], "made-up") | dict.fromkeys(ENDPOINTS, CLOSED)
    own |= {"AWS_REGION": "eu-west-1", "AWS_ENDPOINT_URL_S3": CLOSED}
    printed = cmq.execute("sh", "-ec", WAYS[way], cmq.binary, variables=own).stdout
    seen = dict(line.split("=", 1) for line in printed.splitlines())
    assert "made-up" not in printed and not seen.keys() & WITHHELD
    assert [seen[name] for name in KEY] == [seen["CMQ_SECRET_ID"], seen["CMQ_SECRET_KEY"]]
    assert {Path(seen[name]).parent for name in FILES} == {Path(seen["CMQ_CA_FILE"]).parent}
    assert SWITCHES.items() <= seen.items()
    assert {seen[name] for name in ENDPOINTS} == {seen["CMQ_HTTP_ENDPOINT"]}
    assert [seen["AWS_REGION"], seen["AWS_DEFAULT_REGION"]] == ["eu-west-1"] * 2
    assert seen["AWS_ENDPOINT_URL_S3"] == CLOSED


def test_boto3_finds_only_the_key_of_the_broker(cmq: Command, profiles: None) -> None:
    script = 'echo "$CMQ_SECRET_ID"; "$0" -c "$1"'
    brokers, found = cmq("with", "--", "sh", "-ec", script, sys.executable, SHOW_KEY).split()
    assert found == brokers
    named = SHOW_KEY.replace("Session()", "Session(profile_name='production')")
    assert "ProfileNotFound" in cmq.run("with", "--", sys.executable, "-c", named, statuses=(1,)).stderr


def test_the_manual_passes_a_profile_on_purpose(cmq: Command, profiles: None) -> None:
    page = (ROOT / "man/sqs.md").read_text()
    words = re.search(r"(?s)\ncmq (with -- env -u .*?) pytest\n", page)[1].replace("\\", "").split()
    assert not {line.split("=")[0] for line in cmq(*words, "env").splitlines()} & {*KEY, *FILES, *SWITCHES}
    assert cmq(*words, "AWS_EC2_METADATA_DISABLED=true", sys.executable, "-c", SHOW_KEY) == "staging-id\n"


def test_a_profile_that_an_init_script_writes_is_found(cmq: Command, profiles: None) -> None:
    init = r"""printf '[local]\naws_access_key_id=a\naws_secret_access_key=b\n' >> "$AWS_SHARED_CREDENTIALS_FILE" """
    named = SHOW_KEY.replace("Session()", "Session(profile_name='local')")
    assert cmq("with", "--init", init, "--", sys.executable, "-c", named) == "a\n"


def test_the_files_are_private_emptied_at_a_start_and_in_no_backup(cmq: Command) -> None:
    broker = Broker(cmq).use()
    again = ["serve", "--dev", "--data", broker.data]
    printed = cmq(*again, "--background", "--if-not-running", "--print-env")
    files = {Path(re.search(f"export {name}='?([^'\n]+)", printed)[1]) for name in FILES}
    assert [(file.stat().st_mode & 0o777, file.read_text()) for file in files] == [(0o600, "")] * 2
    for file in files:
        file.write_text("confidential")
    cmq(*again, "--background", "--if-not-running")
    cmq("backup", "saved")
    saved = [file for file in (cmq.home / "saved").rglob("*") if file.is_file()]
    assert saved and not any(b"confidential" in file.read_bytes() for file in saved)
    assert {file.read_text() for file in files} == {"confidential"}
    broker.stop()
    own = min(files).rename(cmq.home / "own")
    min(files).symlink_to(own)
    broker.start().ready()
    assert {file.read_text() for file in files} == {""} and own.read_text() == "confidential"


def test_another_service_fails_at_the_broker(cmq: Command, profiles: None) -> None:
    assert cmq("with", "--", sys.executable, "-c", CALL_S3) in ("400\n", "404\n")


def test_printed_variables_have_the_region_for_another_shell(cmq):
    own = {"AWS_REGION": "eu-west-1", "AWS_DEFAULT_REGION": "eu-west-2"}
    printed = cmq("serve", "--dev", "--background", "--port", "0", "--data", "data", "--print-env", variables=own)
    cmq("stop", "--data", "data")
    assert all(f"export {name}={value}\n" in printed.replace("'", "") for name, value in own.items())
