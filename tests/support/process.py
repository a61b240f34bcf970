"""Runs the `cmq` under test, and other programs beside it."""

import json
import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from waiting import TIMEOUT

ROOT = Path(__file__).resolve().parents[2]
BINARY = Path(os.environ.get("CMQ_BINARY") or ROOT / "build/release/cmq").absolute()


class Command(ExitStack):
    """A binary with an empty home directory, in which its commands run. Leaving it kills what still runs.

    `environment` is all that they inherit, so no broker, key or AWS profile of the user can take part.
    """

    def __init__(self, binary=BINARY):
        super().__init__()
        self.binary = Path(binary).absolute()
        self.home = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.environment = {name: os.environ[name] for name in os.environ if name.endswith("SAN_OPTIONS")}
        self.environment.update(HOME=str(self.home), PATH=os.environ["PATH"], AWS_EC2_METADATA_DISABLED="true",
                                PYTHONPATH=str(ROOT / "tests/support"), PYTHONDONTWRITEBYTECODE="1")

    def spawn(self, *words, variables=(), **options):
        """Starts any program. `variables` change the environment, where None unsets; `options` are those of Popen."""
        options = {"cwd": self.home, "stdin": subprocess.DEVNULL, **options}
        environment = self.environment | dict(variables)
        environment = {name: str(value) for name, value in environment.items() if value is not None}
        process = subprocess.Popen([str(word) for word in words], env=environment, **options)
        self.callback(process.wait, TIMEOUT)
        self.callback(process.kill)
        return process

    def start(self, *words, **options):
        return self.spawn(self.binary, *words, **options)

    def execute(self, *words, stdin="", statuses=(0,), timeout=TIMEOUT, **options):
        """Runs any program to its end, which must have one of `statuses`; None allows all. Bytes in, bytes out."""
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        process = self.spawn(*words, **{**pipes, "text": isinstance(stdin, str), **options})
        out, err = process.communicate(stdin, timeout)
        if statuses is not None and process.returncode not in statuses:
            raise AssertionError(f"{' '.join(process.args)}: exit status {process.returncode}:\n{out}{err}")
        return subprocess.CompletedProcess(process.args, process.returncode, out, err)

    def run(self, *words, **options):
        return self.execute(self.binary, *words, **options)

    def __call__(self, *words, **options):
        """Returns the output of `cmq` with these words."""
        return self.run(*words, **options).stdout

    def json(self, *words, **options):
        return json.loads(self(*words, "-o", "json", **options))

    def python(self, script, *words, timeout=1800, **options):
        """Runs a client program, whose path is relative to the checkout, and returns its output."""
        return self.execute(sys.executable, ROOT / script, *words, timeout=timeout, **options).stdout
