"""Text that looks like a variable survives an export and `cmq apply --var`."""

import pytest

BODY = "echo ${HOME} $${HOME} ${HOME:-x} ${UNSET} $1 \\x24{A"


@pytest.mark.usefixtures("broker")
def test_an_exported_body_is_applied_as_it_was(cmq):
    cmq("queue", "create", "q")
    cmq("schedule", "add", "nightly", "--to", "q", "--every", "1d", BODY)
    exported = cmq("apply", "--export")
    cmq("reset")
    cmq("apply", "-", "--var", "HOME=/root", stdin=exported)
    assert cmq("apply", "--export") == exported


@pytest.mark.usefixtures("broker")
def test_a_variable_beside_an_escaped_one_is_replaced(cmq):
    cmq("apply", "-", "--var", "A=1", stdin=r"""queues: {q: {messages: ["$ \x24{A} ${A} \\x24 ${A} \u0024{A}"]}}""")
    assert cmq("receive", "q") == "$ ${A} 1 \\x24 1 ${A}\n"
