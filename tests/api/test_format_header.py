"""HTTP answers of the CMQ API state the format in force."""

import os
from urllib.request import urlopen

import pytest

from api_clients import Key
from broker import Broker
from process import BINARY, Command
from waiting import TIMEOUT

PREVIOUS_BINARY = os.environ.get("CMQ_PREVIOUS_BINARY") or BINARY.with_name("cmq_previous")


def ask(key, action, **given):
    """Returns the number of the answer's error, and the format that it states."""
    form = key.form("POST", "/v2/index.php", action, **given)
    with urlopen(f"http://{key.host}/v2/index.php", form.encode(), timeout=TIMEOUT) as response:
        return key.cmq_answer(response.read()).error, response.headers["X-Cmq-Format"]


@pytest.mark.parametrize("binary", [BINARY, PREVIOUS_BINARY], ids=["newest", "previous"])
def test_answers_and_refusals_state_the_format(binary):
    with Command(binary) as cmq:
        broker = Broker(cmq).ready()
        key = Key(broker.address(), *broker.key)
        stated = str(key.must("DescribeCluster")["format_version"])

        assert ask(key, "CreateQueue", queueName="q") == (None, stated)
        assert ask(key, "ReceiveMessage", queueName="q", pollingWaitSeconds=0) == (10200, stated)
        assert ask(key, "SendMessage", queueName="q", msgBody="a") == (None, stated)
        assert ask(key, "ReceiveMessage", queueName="q") == (None, stated)
        assert ask(key, "SendMessage", queueName="missing", msgBody="a") == (10100, stated)
        assert ask(key, "NoSuchAction") == (10430, stated)
        error, header = ask(Key(key.host, key.id, "wrong"), "ListQueue")
        assert error is not None and header == stated
