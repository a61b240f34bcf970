"""The context that `cmq with` saves leaves those of other brokers alone."""

import subprocess

from waiting import TIMEOUT, wait_until


def test_a_stopped_broker_keeps_its_context(cmq):
    lasting = cmq.start("serve", "--dev", "--data", "data", "--port", "0", stderr=subprocess.DEVNULL)
    wait_until("its context", lambda: cmq("context", "list", "-o", "template={context}", statuses=None) == "dev\n")
    lasting.terminate()
    assert lasting.wait(TIMEOUT) == 0
    before = cmq.json("context", "list")
    inside = cmq("with", "--http-port", "0", "--", cmq.binary, "context", "list", "-o", "template={context}")
    assert inside.split() == ["dev", "dev-2"]
    assert cmq.json("context", "list") == before
