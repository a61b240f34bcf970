"""The context that `cmq with` saves leaves those of other brokers alone."""

from broker import Broker


def test_a_stopped_broker_keeps_its_context(cmq):
    Broker(cmq).ready().stop()
    before = cmq.json("context", "list")
    inside = cmq("with", "--http-port", "0", "--", cmq.binary, "context", "list", "-o", "template={name}")
    assert inside.split() == ["dev", "dev-2"]
    assert cmq.json("context", "list") == before
