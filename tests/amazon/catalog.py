"""Finds and runs the cases of SQS and SNS: every public function in cases/ is one, and takes a Client."""

import importlib
import inspect
import traceback
from pathlib import Path

from drivers import DRIVERS

HERE = Path(__file__).resolve().parent


def cases():
    for path in sorted((HERE / "cases").glob("*.py")):
        module = importlib.import_module(f"cases.{path.stem}")
        for name, case in vars(module).items():
            if inspect.isfunction(case) and case.__module__ == module.__name__ and not name.startswith("_"):
                yield f"{path.stem}: {name}".replace("_", " "), case


def drivers_of(case):
    return getattr(case, "drivers", DRIVERS)


def explain(error, client):
    """Returns the lines of the case that failed, the error, and the last calls with their results."""
    frames = traceback.extract_tb(error.__traceback__)[1:]
    lines = [f"{Path(frame.filename).name}:{frame.lineno}: {frame.line}" for frame in frames[:4]]
    return "\n".join([*lines, f"{type(error).__name__}: {error}"[:1000], "last calls:", *client.last_calls()])


def check(title, case, client):
    try:
        case(client)
    except Exception as error:
        raise AssertionError(f"{title}\n{explain(error, client)}") from error
