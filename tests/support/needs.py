"""What a case needs from the machine. Without it the case is skipped, or fails with TEST_SKIP=never."""

import importlib.util
import os
import shutil
import subprocess
import sys

import pytest

from process import ROOT
from waiting import TIMEOUT


def need(is_there, what):
    """`what` completes the sentence "it needs ..."."""
    if not is_there:
        (pytest.fail if os.environ.get("TEST_SKIP") == "never" else pytest.skip)(f"needs {what}")


def need_tools(*names):
    for name in names:
        need(shutil.which(name), name)


def need_modules(*names):
    for name in names:
        need(importlib.util.find_spec(name), f"the Python module {name} for {sys.executable}")


def need_npm_packages():
    need_tools("node")
    need((ROOT / "build/npm/installed").exists(), "the npm packages of make deps")


def need_to_run(probe, what):
    """If the command `probe` fails, its error explains the skip."""
    need_tools(probe[0])
    done = subprocess.run(probe, capture_output=True, text=True, timeout=TIMEOUT)
    need(done.returncode == 0, f"{what} ({done.stderr.partition(chr(10))[0]})")


def strace():
    need_to_run(["strace", "-qq", "-o/dev/null", "/bin/sh", "-c", ":"], "ptrace")
    return "strace"


def private_network():
    """Returns the words that run a command as root of a new network namespace, where it can use `ip`."""
    words = ["unshare", "--map-root-user", "--net"]
    need_tools("ip")
    need_to_run([*words, "ip", "link", "set", "lo", "up"], "user and network namespaces")
    return words


def compiled(name, target, *options):
    """Compiles support/NAME.c, unless `target` exists: a running program may have it mapped. Returns `target`."""
    compiler, source = (os.environ.get("CC") or "cc").split(), ROOT / f"tests/support/{name}.c"
    need_tools(compiler[0])
    if not target.exists():
        subprocess.run([*compiler, "-O1", "-o", target, source, *options], check=True, timeout=TIMEOUT)
    return target


def preloading(name, folder):
    """Compiles support/NAME_preload.c into `folder`, and returns the variables that preload it."""
    library = compiled(f"{name}_preload", folder / f"{name}.so", "-shared", "-fPIC", "-ldl")
    return {"LD_PRELOAD": str(library), "ASAN_OPTIONS": "verify_asan_link_order=0"}  # ASan wants to be loaded first.
