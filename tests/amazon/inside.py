"""Lets cases run as if pytest were the command of `cmq with`: Amazon's clients find the broker by the environment."""

import os
import subprocess
import sys
from contextlib import contextmanager
from unittest import mock

from client import Client
from drivers import Boto3, Node
from needs import need_modules
from process import Command
from waiting import TIMEOUT, wait_until


@contextmanager
def inside(*options):
    """Replaces the environment with that of a command under `cmq with`, which must end well after the block."""
    with Command() as cmq:
        saved = cmq.home / "environment"
        process = cmq.start("with", *options, "--", "sh", "-c", "env -0 > part && mv part environment && cat",
                            variables={"CMQ_BINARY": cmq.binary, "TEST_SKIP": os.environ.get("TEST_SKIP")},
                            stdin=subprocess.PIPE)
        try:
            wait_until("the command of cmq with", lambda: saved.exists() or process.poll() is not None)
            assert process.poll() is None, "cmq with did not start"
            variables = dict(entry.split("=", 1) for entry in saved.read_text().split("\0")[:-1])
            if boto3 := sys.modules.get("boto3"):
                boto3.DEFAULT_SESSION = None  # It remembers the key and the settings of an earlier environment.
            with mock.patch.dict(os.environ, variables, clear=True):
                yield
        finally:
            process.communicate(timeout=TIMEOUT)
        assert process.returncode == 0


@contextmanager
def boto3_inside(*options):
    """Does the same, and yields a Client."""
    need_modules("boto3")
    with inside(*options):
        yield Client(Boto3())


def close(driver):
    """Ends the process of a driver that has one."""
    if isinstance(driver, Node):
        driver.process.communicate(timeout=TIMEOUT)
