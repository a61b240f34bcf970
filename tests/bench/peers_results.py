"""The raw results of peers.sh: a file of JSON lines, first the conditions and then one line for each run."""

import json
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any


@dataclass
class Run:
    round: int
    system: str
    load: str
    seconds: int = 0
    target_rate: int | None = None  # messages a second, if the load is paced
    error: str = ""
    report: dict[str, Any] | None = None  # of the load generator, as from `cmq bench -o json`; None if it failed
    costs: dict[str, float] = field(default_factory=dict)  # totals: machine_us, nodes_us, bytes_written, fsyncs

    def figure(self, *keys: str) -> float | None:
        """Returns a value of the report, such as ("send", "p99_ms")."""
        value: Any = self.report
        for key in keys:
            value = (value or {}).get(key)
        return value

    @property
    def consumes(self) -> bool:
        return self.load.startswith("publish+consume") and self.system != "limit"

    @property
    def messages(self) -> float | None:
        return self.figure("deleted" if self.consumes else "sent")

    @property
    def rate(self) -> float | None:
        return self.figure("round_trips_per_second" if self.consumes else "sends_per_second")


def begin(path: Path, conditions: dict[str, str]) -> None:
    path.write_text(json.dumps(conditions) + "\n")


def append(path: Path, run: Run) -> None:
    with path.open("a") as file:
        print(json.dumps(asdict(run)), file=file)


def read(path: Path) -> tuple[dict[str, str], list[Run]]:
    conditions, *runs = map(json.loads, path.read_text().splitlines())
    return conditions, [Run(**run) for run in runs]
