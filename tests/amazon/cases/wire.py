"""What the drivers hide: the Host header, the form of responses, and `aws` as a process of its own."""

import http.client
import json
import shutil
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlencode, urlsplit
from xml.etree import ElementTree

from client import ACCOUNT, bodies, fresh_name, only
from drivers import endpoint

MAPPED = "queues.example:4100"

# A broker in development mode accepts any signature.
SIGNED = {
    "X-Amz-Date": "20250101T000000Z",
    "Authorization": "AWS4-HMAC-SHA256 Credential=test/20250101/us-east-1/sqs/aws4_request, "
                     f"SignedHeaders=host;x-amz-date, Signature={'0' * 64}",
}


def _post(path, headers, body):
    """Returns the response and its body, for a request that came through a port mapping."""
    connection = http.client.HTTPConnection(urlsplit(endpoint("sqs")).netloc)
    connection.request("POST", path, body, {"Host": MAPPED, **SIGNED, **headers})
    response = connection.getresponse()
    content = response.read()
    connection.close()
    return response, content


def _json(action, **parameters):
    headers = {"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": f"AmazonSQS.{action}"}
    response, content = _post("/", headers, json.dumps(parameters))
    return response, json.loads(content)


def _query(action, path="/", **parameters):
    form = urlencode({"Action": action, "Version": "2012-11-05", **parameters})
    response, content = _post(path, {"Content-Type": "application/x-www-form-urlencoded"}, form)
    return response, ElementTree.fromstring(content)


def _aws(service, *words):
    # The one beside our Python is version 2; version 1 may come first on the PATH.
    aws = shutil.which("aws", path=Path(sys.executable).parent) or "aws"
    return subprocess.run([aws, service, "--endpoint-url", endpoint(service), "--output", "text", *words],
                          capture_output=True, encoding="utf-8")


def queue_urls_follow_the_host_header(aws):
    name = aws.queue().name
    url = f"http://{MAPPED}/{ACCOUNT}/{name}"
    assert _json("CreateQueue", QueueName=name)[1] == {"QueueUrl": url}
    assert _json("ListQueues", QueueNamePrefix=name)[1] == {"QueueUrls": [url]}
    assert _query("GetQueueUrl", QueueName=name)[1].findtext("{*}GetQueueUrlResult/{*}QueueUrl") == url


def the_host_in_a_queue_url_does_not_matter(aws):
    queue = aws.queue()
    _json("SendMessage", QueueUrl=f"https://sqs.us-east-1.amazonaws.com/{ACCOUNT}/{queue.name}", MessageBody="a")
    assert bodies(queue.receive()) == ["a"]


def a_query_request_may_name_its_queue_by_its_path(aws):
    queue = aws.queue()
    _, document = _query("SendMessage", urlsplit(queue.url).path, MessageBody="a")
    assert document.findtext("{*}ResponseMetadata/{*}RequestId")
    assert bodies(queue.receive()) == ["a"]


def an_empty_receive_in_json_has_no_list_of_messages(aws):
    response, document = _json("ReceiveMessage", QueueUrl=aws.queue().url)
    assert (response.status, response.getheader("Content-Type"), document) == (200, "application/x-amz-json-1.0", {})
    assert response.getheader("x-amzn-RequestId")


def an_error_in_json_carries_its_query_code_in_a_header(aws):
    response, document = _json("GetQueueUrl", QueueName=fresh_name())
    assert (response.status, document["__type"]) == (400, "com.amazonaws.sqs#QueueDoesNotExist")
    assert response.getheader("x-amzn-query-error") == "AWS.SimpleQueueService.NonExistentQueue;Sender"


def the_types_of_two_errors_in_json_are_not_their_query_codes(aws):
    url = aws.queue().url
    for parameters, kind, code in (({}, "MissingRequiredParameterException", "MissingParameter"),
                                   ({"MessageBody": "a", "DelaySeconds": 901}, "InvalidParameterValueException",
                                    "InvalidParameterValue")):
        response, document = _json("SendMessage", QueueUrl=url, **parameters)
        assert document["__type"] == f"com.amazonaws.sqs#{kind}"
        assert response.getheader("x-amzn-query-error") == f"{code};Sender"


@only("cli")
def the_aws_command_creates_sends_and_receives(aws):
    url = _aws("sqs", "create-queue", "--queue-name", fresh_name(), "--attributes", "DelaySeconds=0").stdout.strip()
    assert _aws("sqs", "send-message", "--queue-url", url, "--message-body", "hello").returncode == 0
    assert _aws("sqs", "receive-message", "--queue-url", url, "--query", "Messages[].Body").stdout == "hello\n"


@only("cli")
def the_aws_command_reports_an_error(aws):
    done = _aws("sqs", "get-queue-url", "--queue-name", fresh_name())
    assert done.returncode == 254 and "(AWS.SimpleQueueService.NonExistentQueue)" in done.stderr, done.stderr
