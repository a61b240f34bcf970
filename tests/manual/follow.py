"""Follows a page of the manual, or one section, in one shell and an empty directory.

    follow.py CMQ PAGE [SECTION] [--production]

A block that begins with a file's name in a comment is saved. In a `shell-session` block, each line after "$ " must
succeed and print the lines below it, where "..." stands for any text. `python3` is the Python that runs this file.
It is a program so that it can run in a network namespace, and with any Python; tests/support must be on PYTHONPATH.
"""

import argparse
import contextlib
import os
import re
import shlex
import signal
import sys
import tempfile
from pathlib import Path

from process import ROOT, Command

PAGE_SECONDS = 600
PRODUCTION = """
cmq init broker >&2
echo 'keys: [{id: reader, secret_key: secret}]' > broker/keys.yaml
cmq serve --config broker/cmq.yaml >&2 &
export AWS_ENDPOINT_URL_SQS=https://127.0.0.1:7800 AWS_CA_BUNDLE=broker/identity/ca.pem
export AWS_ACCESS_KEY_ID=reader AWS_SECRET_ACCESS_KEY=secret AWS_REGION=us-east-1
CMQ_CA_FILE=$AWS_CA_BUNDLE cmq health --endpoint $AWS_ENDPOINT_URL_SQS --wait 2m >&2
"""


def steps(text):
    """Yields each command, and what it prints."""
    for language, block in re.findall(r"(?ms)^```(\S*)\n(.*?)^```", text):
        if language == "shell-session":
            yield from re.findall(r"(?m)^\$ (.*)\n((?:[^$].*\n)*)", block)
        else:
            name = re.match(r"(?:#|//) (\S+)\n", block)
            assert name, f"neither a file nor a session:\n{block}"
            yield f"printf %s {shlex.quote(block)} > {name[1]}", ""


def matches(expected, printed):
    pattern = ".*".join(re.escape(part) for part in expected.strip().split("..."))
    return re.fullmatch(re.sub(r"\d{16}", r"\\d{16}", pattern), printed.strip(), re.S)


def run(script, binary):
    """Returns the script's output, and stops what it leaves running."""
    with Command(binary) as cmq, tempfile.TemporaryFile("w+") as output:
        (cmq.home / "node_modules").symlink_to(ROOT / "build/npm/node_modules")
        programs = cmq.home / "bin"
        programs.mkdir()
        (programs / "cmq").symlink_to(cmq.binary)
        (programs / "python3").write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} "$@"\n')
        (programs / "python3").chmod(0o755)
        cmq.environment.update(PATH=f"{programs}:{os.environ['PATH']}", PYTHONPATH=None)
        shell = cmq.spawn("bash", "-ec", script, stdout=output, start_new_session=True)
        try:
            shell.wait(PAGE_SECONDS)
        finally:
            cmq("stop", "--data", "broker", statuses=None)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGTERM)
        output.seek(0)
        return output.read()


def problems(options):
    text = options.page.read_text()
    if options.section:
        text = text.split(f"\n## {options.section}\n")[1].split("\n## ")[0]
    commands = list(steps(text))
    assert any(expected for _, expected in commands), "there is no session"
    yield from differences(commands, options.cmq)
    if options.production:
        requests = [(command, expected.replace("http://", "https://")) for command, expected in commands
                    if not re.search(r"cmq (serve --dev|stop)", command)]
        yield from differences([(PRODUCTION, ""), *requests], options.cmq)


def differences(commands, cmq):
    script = "".join(f"{command}\nprintf '\\0'\n" for command, _ in commands)
    *outputs, rest = run(script, cmq.resolve()).split("\0")
    for (command, expected), printed in zip(commands, outputs):
        if not matches(expected, printed):
            yield f"$ {command}\n{printed}but the page says:\n{expected}"
    if len(outputs) < len(commands):
        yield f"$ {commands[len(outputs)][0]}\n{rest}failed"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("cmq", type=Path)
    parser.add_argument("page", type=Path)
    parser.add_argument("section", nargs="?")
    parser.add_argument("--production", action="store_true", help="then repeat with a production broker on port 7800")
    sys.exit("\n".join(problems(parser.parse_args())) or 0)
