"""Three of AWS's clients behind one method, with retries and their own checks of parameters turned off.

`call(service, action, parameters)` returns the response as a dict, with binary values as bytes, or raises Refusal.
Each driver imports its library itself: the command line brings its own botocore, which conflicts with boto3's.
"""

import base64
import contextlib
import functools
import io
import itertools
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

from errors import Refusal

SETTINGS = "[default]\nparameter_validation = false\nretry_mode = standard\nmax_attempts = 1\ncli_pager =\n"


def endpoint(service):
    return os.environ[f"AWS_ENDPOINT_URL_{service.upper()}"]


def words_of(action):
    return [word.lower() for word in re.findall("[A-Z][a-z]+", action)]


def to_json(value):
    return json.dumps(value, default=lambda data: base64.b64encode(data).decode())


def from_json(text):
    def decode(fields):
        if "BinaryValue" in fields:
            fields["BinaryValue"] = base64.b64decode(fields["BinaryValue"])
        return fields
    return json.loads(text, object_hook=decode)


class Driver:
    """Replaces the user's own AWS configuration with SETTINGS."""

    def __init__(self):
        self.settings = tempfile.NamedTemporaryFile("w")
        self.settings.write(SETTINGS)
        self.settings.flush()
        os.environ.update(AWS_CONFIG_FILE=self.settings.name, AWS_SHARED_CREDENTIALS_FILE=os.devnull, no_proxy="*")
        for name in ("AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_ENDPOINT_URL", "AWS_MAX_ATTEMPTS"):
            os.environ.pop(name, None)


class Boto3(Driver):
    """Debian's boto3: the Query protocol."""

    def __init__(self):
        super().__init__()
        import boto3
        self.clients = {service: boto3.client(service, endpoint_url=endpoint(service)) for service in ("sqs", "sns")}

    def call(self, service, action, parameters):
        client = self.clients[service]
        try:
            response = getattr(client, "_".join(words_of(action)))(**parameters)
        except client.exceptions.ClientError as error:
            status, details = error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]
            raise Refusal(service, status, details.get("Code"), details.get("Message")) from None
        del response["ResponseMetadata"]
        return response


class CommandLine(Driver):
    """Debian's `aws`: the Query protocol. It runs in this process, because each start takes about a second."""

    def __init__(self):
        super().__init__()
        self.programs = self.make_programs()
        self.status = None

    def make_programs(self):
        """Yields the program for each call. Making one is slow, and so is one that has run often: its hooks pile up."""
        from awscli.clidriver import create_clidriver
        while True:
            program = create_clidriver()
            program.session.register("after-call", self.note_status)
            program.session.create_client = functools.cache(program.session.create_client)
            yield from itertools.repeat(program, 100)

    def note_status(self, http_response, **_):
        self.status = http_response.status_code

    def call(self, service, action, parameters):
        program, out, err = next(self.programs), io.StringIO(), io.StringIO()
        with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
            exit_status = program.main([service, "-".join(words_of(action)), "--endpoint-url", endpoint(service),
                                        "--no-paginate", "--cli-input-json", to_json(parameters)])
        if exit_status == 0:
            return from_json(out.getvalue() or "{}")
        error = re.search(r"An error occurred \((.*?)\) when calling .*?\): (.*)", err.getvalue())
        if not error:
            raise RuntimeError(err.getvalue().strip())
        raise Refusal(service, self.status, error[1], error[2])


class Node(Driver):
    """The npm SDK in one process of its own: the JSON protocol for SQS, the Query protocol for SNS."""

    def __init__(self):
        super().__init__()
        self.process = subprocess.Popen(["node", Path(__file__).with_name("driver.mjs")], encoding="utf-8",
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def call(self, service, action, parameters):
        print(to_json({"service": service, "action": action, "parameters": parameters}),
              file=self.process.stdin, flush=True)
        reply = from_json(self.process.stdout.readline())
        if "response" in reply:
            return reply["response"]
        if reply.get("status", 0) < 400:
            raise RuntimeError(f"{reply['name']}: {reply['message']}")
        raise Refusal(service, reply["status"], reply.get("code"), reply["message"], reply["name"])


DRIVERS = {"boto3": Boto3, "cli": CommandLine, "node": Node}
