"""Random tables, saved as spreadsheets do, give the cells that Python's csv reads, or nothing is sent.

SEEDS=n runs more seeds, and SEED=n replays one.
"""

import csv
import io
import os
import random
from typing import Any

import pytest

SEEDS = [int(os.environ["SEED"])] if "SEED" in os.environ else range(int(os.environ.get("SEEDS", 4)))
TABLES = 30
SEPARATORS = {",": ",", ";": ";", "\t": r"\t", "|": r"\|"}
PIECES = ["a", "Zürich", "订单", "12,50", '27"', '"', " ", "\n", "x y", "{1}", *SEPARATORS]
PRINT_CELLS = r'printf "%s\037" "$@"; printf "\036"'

Rows = list[list[str]]


def saved(rows: Rows, separator: str, quoting: Any, line_end: str) -> str:
    text = io.StringIO()
    csv.writer(text, delimiter=separator, quoting=quoting).writerows(rows)
    return text.getvalue().replace("\r\n", line_end)


def read(text: str, separator: str, quoting: Any) -> Rows:
    """Returns the rows that are not empty, with the cells trimmed that the writer did not quote."""
    def trimmed(cell: str) -> str:
        is_quoted = quoting == csv.QUOTE_ALL or any(special in cell for special in separator + '"\n')
        return cell if is_quoted else cell.strip(" \t")

    rows = [[trimmed(cell) for cell in row] for row in csv.reader(io.StringIO(text, newline=""), delimiter=separator)]
    return [row for row in rows if any(row)]


def worked(cmq: Any, queue: str) -> Rows:
    out = cmq("receive", queue, "--drain", "--replace", "--csv", "--", "sh", "-c", PRINT_CELLS, "sh", statuses=(0, 4))
    return [row.split("\x1f")[:-1] for row in out.split("\x1e")[:-1]]


def check_table(cmq: Any, queue: str, chance: random.Random) -> bool:
    """Sends one table, and returns whether the command accepted it without --colsep."""
    separator, width = chance.choice(list(SEPARATORS)), chance.randint(1, 4)
    quoting = chance.choice([csv.QUOTE_MINIMAL, csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
    header = [f"name{column}" for column in range(width)]
    titles = [["Report"] + [""] * (width - 1)] * chance.choice([0, 0, 0, 0, 1, 2]) if width > 1 else []
    rows = [["".join(chance.choices(PIECES, k=chance.randint(0, 3))) for _ in header]
            for _ in range(chance.randint(1, 5))]
    # Without a header, nothing tells one column of 12,50 from two columns.
    has_header = bool(titles) or width == 1 or chance.random() < 0.6
    text = saved(titles + [header] * has_header + rows, separator, quoting, chance.choice(["\n", "\r\n"]))
    data = text.encode(chance.choice(["utf-8", "utf-8-sig", "utf-16"]))
    send = ["send", queue, "--csv"] + ["--skip-header"] * has_header
    expected = read(text, separator, quoting)[has_header:]

    accepted = []
    for options in [], ["--colsep", SEPARATORS[separator]]:
        sent = cmq.run(*send, *options, stdin=data, statuses=(0, 2))
        accepted.append(sent.returncode == 0)
        assert worked(cmq, queue) == (expected if accepted[-1] else []), (text, options)
        if titles:
            assert not accepted[-1] and b"line 1" in sent.stderr, (text, options)
    assert accepted[1] or titles, text
    return accepted[0]


@pytest.mark.parametrize("seed", SEEDS)
def test_random_tables(file_broker: Any, seed: int) -> None:
    print(f"SEED={seed}")
    cmq, queue, chance = file_broker.cmq, f"tables{seed}", random.Random(seed)
    cmq("queue", "create", queue)
    accepted = sum(check_table(cmq, queue, chance) for _ in range(TABLES))
    assert accepted >= TABLES // 4
