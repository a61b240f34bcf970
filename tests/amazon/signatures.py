"""Signatures and namespaces on a broker that is not in development. CMQ_BINARY is the path of `cmq`."""

import contextlib
import os
import re
import subprocess
from pathlib import Path

from botocore.auth import SigV4Auth, SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from needs import preloading
from raw import ask, call, check_refused, signed

KEYS = """keys:
  - {id: AKIDown, secret_key: secret}
  - {id: AKIDtenant, secret_key: other, namespace: 2}
  - {id: AKIDdisabled, secret_key: secret, enabled: false}
"""
OWN, TENANT = Credentials("AKIDown", "secret"), Credentials("AKIDtenant", "other")


@contextlib.contextmanager
def serving(minutes_ahead=0):
    """Yields the endpoint of a broker whose clock is ahead of the one that botocore signs with."""
    clock = Path.cwd() / f"clock{minutes_ahead}"
    clock.symlink_to(str(60 * minutes_ahead))
    environment = os.environ | PRELOAD | {"FAKED_CLOCK": str(clock)}
    command = [os.environ["CMQ_BINARY"], "serve", "--config", "broker/cmq.yaml", "--print-env"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment) as broker:
        try:
            yield re.search(r"http://[\d.:]+", broker.stdout.readline().decode())[0]
        finally:
            broker.terminate()
    assert broker.returncode == 0


def presigned(at, seconds):
    request = AWSRequest("GET", at + "/", params={"Action": "ListQueues", "QueueNamePrefix": "a b~*"})
    SigV4QueryAuth(OWN, "sqs", "eu-west-1", seconds).add_auth(request)
    return request


def check_signatures(at):
    def listing(key=OWN):
        return signed(at, "ListQueues", {}, key)

    assert ask(listing())[0] == 200
    assert ask(signed(at, None, "Action=ListTopics", OWN, "sns"))[0] == 200
    check_refused(listing(Credentials("AKIDown", "wrong")), 403, "SignatureDoesNotMatch")
    check_refused(listing(Credentials("test", "test")), 403, "InvalidClientTokenId")
    check_refused(listing(Credentials("AKIDdisabled", "secret")), 403, "InvalidClientTokenId")
    assert ask(signed(at, None, "Action=GetCallerIdentity", OWN, "sts"))[0] == 200
    check_refused(signed(at, None, "Action=GetCallerIdentity", Credentials("AKIDown", "wrong"), "sts"), 403,
                  "SignatureDoesNotMatch")
    check_refused(signed(at, None, "Action=GetUser", OWN, "iam"), 400, "InvalidAction")
    check_refused(AWSRequest("GET", at + "/?Action=ListQueues&Version=2012-11-05"), 403, "MissingAuthenticationToken")
    assert ask(AWSRequest("GET", at + "/_localstack/health"))[0] == 404
    assert ask(AWSRequest("GET", at + "/_localstack/init/ready"))[0] == 404
    check_refused(signed(at + "/_aws/sqs/messages", "ReceiveMessage", {"QueueUrl": "q"}, OWN), 404, "InvalidAddress")

    other_body, other_action, added_action = listing(), listing(), signed(at, None, "{}", OWN)
    other_body.data = "{ }"
    other_action.headers.replace_header("X-Amz-Target", "AmazonSQS.PurgeQueue")
    added_action.headers["X-Amz-Target"] = "AmazonSQS.ListQueues"
    check_refused(other_body, 403, "SignatureDoesNotMatch")
    check_refused(other_action, 403, "SignatureDoesNotMatch")
    check_refused(added_action, 400, "IncompleteSignature")

    # With an empty target before the signed one, this body would be read as a form.
    smuggled = signed(at, "ListQueues", {"QueueNamePrefix": "&Action=ListQueues&"}, OWN)
    smuggled.headers = {"x-amz-target": "", **smuggled.headers}
    check_refused(smuggled, 403, "SignatureDoesNotMatch")

    longer = presigned(at, 60)
    longer.url = longer.url.replace("Expires=60", "Expires=600")
    check_refused(longer, 403, "SignatureDoesNotMatch")


def check_canonical_forms(at):
    def listing(path="/", **headers):
        request = AWSRequest("POST", at + path, {"X-Amz-Target": "AmazonSQS.ListQueues", **headers}, "{}")
        SigV4Auth(OWN, "sqs", "eu-west-1").add_auth(request)
        return request

    for path in ("//", "//000000000000//a/", "/a/./b/../c%20d"):
        assert ask(listing(path))[0] == 200, path
    assert ask(listing(Note="a\tb \t c"))[0] == 200
    dated = listing(Date="replaced when it is signed")
    assert "X-Amz-Date" not in dated.headers and ask(dated)[0] == 200
    date = dated.headers["Date"]
    dated.headers.replace_header("Date", f"{date[:23]}{(int(date[23:25]) + 1) % 60:02}{date[25:]}")
    check_refused(dated, 403, "SignatureDoesNotMatch")
    for wrong in ("20260230T120000Z", "20261301T120000Z", "20260101T240000Z", "20260101T126000Z", "20260101T120061Z",
                  "20260101T+20000Z", "20260101-120000Z", "20260101T1200000"):
        request = listing()
        headers = request.headers
        headers.replace_header("Authorization", headers["Authorization"].replace(headers["X-Amz-Date"][:8], wrong[:8]))
        headers.replace_header("X-Amz-Date", wrong)
        check_refused(request, 400, "IncompleteSignature")


def check_namespaces(at):
    url = call(at, "CreateQueue", OWN, QueueName="private")["QueueUrl"]
    assert call(at, "ListQueues", TENANT) == {}
    check_refused(signed(at, "ReceiveMessage", {"QueueUrl": url}, TENANT), 400, "QueueDoesNotExist")
    check_refused(signed(at, None, "Action=GetQueueUrl&QueueName=private", TENANT), 400, "exist for this wsdl version.")
    encrypted = {"QueueName": "secret", "Attributes": {"KmsMasterKeyId": "alias/aws/sqs"}}
    check_refused(signed(at, "CreateQueue", encrypted, OWN), 400, "does not encrypt")


os.chdir(os.environ["HOME"])
PRELOAD = preloading("faked_clock", Path.cwd())
subprocess.run([os.environ["CMQ_BINARY"], "init", "broker"], check=True, capture_output=True)
Path("broker/keys.yaml").write_text(KEYS)
Path("broker/cmq.yaml").write_text("http_port: 0\nkeys: keys.yaml\n")
# In this order, the clock of the data directory never goes back.
with serving(-17) as endpoint:
    check_refused(signed(endpoint, "ListQueues", {}, OWN), 400, "RequestExpired")
with serving(-14) as endpoint:
    call(endpoint, "ListQueues", OWN)
with serving() as endpoint:
    check_signatures(endpoint)
    check_canonical_forms(endpoint)
    check_namespaces(endpoint)
with serving(13) as endpoint:
    call(endpoint, "ListQueues", OWN)
    check_refused(presigned(endpoint, 12 * 60), 400, "RequestExpired")
with serving(16) as endpoint:
    check_refused(signed(endpoint, "ListQueues", {}, OWN), 400, "RequestExpired")
    assert ask(presigned(endpoint, 3600))[0] == 200
