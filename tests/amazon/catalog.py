"""The SQS and SNS APIs as AWS's own clients see them.

    cmq with -- python3 tests/amazon/run.py boto3|cli|node [PATTERN|--sample]

Every public function in cases/ is a case, and each driver (drivers.py) runs the same ones. PATTERN is a regular
expression for "file: name of the case", with spaces for underscores. CMQ_BINARY is the path of `cmq`.

--sample runs the cases of sample.txt, and those that boto3 cannot express. It fails unless they call every action.
"""

import importlib
import inspect
import re
import sys
import textwrap
import traceback
from pathlib import Path

from client import Client
from drivers import DRIVERS
from errors import Refusal

HERE = Path(__file__).resolve().parent


def cases():
    for path in sorted((HERE / "cases").glob("*.py")):
        module = importlib.import_module(f"cases.{path.stem}")
        for name, case in vars(module).items():
            if inspect.isfunction(case) and case.__module__ == module.__name__ and not name.startswith("_"):
                yield f"{path.stem}: {name}".replace("_", " "), case


def explain(error, client):
    """Returns the lines of the case that failed, the error, and the last calls with their results."""
    frames = [frame for frame in traceback.extract_tb(error.__traceback__) if Path(frame.filename).name != "run.py"]
    lines = [f"{Path(frame.filename).name}:{frame.lineno}: {frame.line}" for frame in frames[:4]]
    return "\n".join([*lines, f"{type(error).__name__}: {error}"[:1000], "last calls:", *client.last_calls()])


def passes(title, case, client):
    try:
        case(client)
    except Exception as error:
        print(f"FAIL  {title}\n{textwrap.indent(explain(error, client), ' ' * 6)}", flush=True)
        return False
    print(f"ok    {title}", flush=True)
    return True


def sample():
    """Returns the titles of its cases."""
    listed = {line for line in (HERE / "sample.txt").read_text().splitlines() if not line.startswith("#")}
    if unknown := listed - dict(cases()).keys():
        sys.exit(f"sample.txt names cases that do not exist: {sorted(unknown)}")
    return listed | {title for title, case in cases() if "boto3" not in getattr(case, "drivers", DRIVERS)}


def actions_of(driver_name):
    """Returns the actions that the broker has and the client knows. Debian's botocore is older than move tasks."""
    actions = re.findall(r"(?m)^action S[QN]S: (\w+)$", (HERE.parent / "releases/interface.txt").read_text())
    return {action for action in actions if driver_name == "node" or "MoveTask" not in action}


def main(driver_name, pattern=""):
    driver = DRIVERS[driver_name]()
    sampled = sample() if pattern == "--sample" else set()
    uncalled = actions_of(driver_name) if sampled else set()
    passed = failed = skipped = left = 0
    for title, case in cases():
        if not sampled and not re.search(pattern, title):
            continue
        if driver_name not in getattr(case, "drivers", DRIVERS):
            print(f"skip  {title}")
            skipped += 1
            continue
        if sampled and title not in sampled:
            left += 1
            continue
        client = Client(driver)
        if passes(title, case, client):
            passed += 1
        else:
            failed += 1
        uncalled -= {action for action, _, result in client.calls if not isinstance(result, Refusal)}
    if uncalled:
        print(f"FAIL  the sample has no successful call of {', '.join(sorted(uncalled))}")
        failed += 1
    if left:
        print(f"skipped: {left} cases through {driver_name}: left to make test-long")
    print(f"{driver_name}: {passed} passed, {failed} failed, {skipped} skipped")
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3) or sys.argv[1] not in DRIVERS:
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
