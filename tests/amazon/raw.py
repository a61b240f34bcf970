"""Requests that no SDK would make. botocore signs them."""

import http.client
import json
import os
import ssl
import urllib.parse

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

ANY_KEY = Credentials("any", "key")


def signed(endpoint, action, parameters, key=ANY_KEY, service="sqs"):
    """A request of the JSON protocol; without an action, `parameters` are the body of the Query protocol."""
    headers = {"X-Amz-Target": f"AmazonSQS.{action}"} if action else {}
    body = parameters if isinstance(parameters, (str, bytes)) else json.dumps(parameters)
    request = AWSRequest("POST", endpoint + "/", headers, body)
    SigV4Auth(key, service, "eu-west-1").add_auth(request)
    return request


def begin(request):
    url = urllib.parse.urlsplit(request.url)
    if url.scheme == "https":
        trust = ssl.create_default_context(cafile=os.environ["CMQ_CA_FILE"])
        connection = http.client.HTTPSConnection(url.netloc, context=trust)
    else:
        connection = http.client.HTTPConnection(url.netloc)
    connection.request(request.method, f"{url.path}?{url.query}".rstrip("?"), request.data or None,
                       dict(request.headers))
    return connection


def finish(connection):
    """Returns the status and the body."""
    response = connection.getresponse()
    return response.status, response.read().decode()


def ask(request):
    return finish(begin(request))


def call(endpoint, action, key=ANY_KEY, **parameters):
    status, text = ask(signed(endpoint, action, parameters, key))
    assert status == 200, (action, status, text)
    return json.loads(text)


def check_refused(request, status, code):
    seen = ask(request)
    assert seen[0] == status and code in seen[1], (code, seen)
