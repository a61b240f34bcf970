"""`cmq run` needs less than 150 MiB for a huge output, and for the resume of a long list."""

import os
import sqlite3
import subprocess
from contextlib import closing
from functools import cache

import pytest

from run_steps import lines
from waiting import TIMEOUT

LONG = pytest.mark.long("run")
BYTES_MAX = 150 << 20


@cache
def is_sanitized(binary):
    return subprocess.run(["grep", "-q", "__[at]san_init", binary], timeout=TIMEOUT).returncode == 0


def printed_bytes(cmq, *words):
    """Runs the command on the file `list`, and checks its peak of memory, unless a sanitizer adds its own."""
    with open(cmq.home / "list") as source:
        command = cmq.start("run", *words, stdin=source, stdout=subprocess.PIPE)
    count = int(cmq.spawn("wc", "-c", stdin=command.stdout, stdout=subprocess.PIPE).communicate(timeout=1500)[0])
    _, status, usage = os.wait4(command.pid, 0)
    print(f"peak of memory: {usage.ru_maxrss >> 10} MiB")
    assert status == 0
    if not is_sanitized(cmq.binary):
        assert usage.ru_maxrss << 10 < BYTES_MAX
    return count


@pytest.mark.parametrize("size", [170_000_000, pytest.param(1_100_000_000, marks=LONG)])
@pytest.mark.parametrize("options, commands", [([], 1), (["--unordered"], 1), (["--ticket=t", "--resume"], 2)],
                         ids=["streamed", "waiting", "recorded"])
def test_a_huge_output(cmq, options, commands, size):
    (cmq.home / "list").write_text(lines(size))
    for _ in range(commands):
        assert printed_bytes(cmq, *options, "--shell", "echo >> ran; head -c {} /dev/zero") == size
    assert (cmq.home / "ran").read_text() == "\n"


@pytest.mark.parametrize("count", [20_000, pytest.param(1_000_000, marks=LONG)])
def test_the_resume_of_a_long_list(cmq, count):
    """The record has copies of one real job. A job that ran would print "new"."""
    words = ("--ticket=./t.db", "--resume", "--shell", ": {}; cat answer")
    (cmq.home / "answer").write_text("earlier\n")
    cmq("run", *words, stdin=lines("photos/1.jpg"))
    with closing(sqlite3.connect(cmq.home / "t.db")) as record:
        numbers = f"WITH RECURSIVE numbers(n) AS (SELECT 2 UNION ALL SELECT n + 1 FROM numbers WHERE n < {count})"
        own = {"number": "n", "body": "CAST('photos/' || n || '.jpg' AS BLOB)", "first_piece": "n",
               "end_piece": "n + 1"}
        columns = ", ".join(own.get(name, name) for _, name, *_ in record.execute("PRAGMA table_info(job)"))
        record.executescript(f"""
            {numbers} INSERT INTO job SELECT {columns} FROM (SELECT * FROM job LIMIT 1), numbers;
            {numbers} INSERT INTO output SELECT n, crc32c, bytes FROM (SELECT * FROM output LIMIT 1), numbers;""")
    (cmq.home / "answer").write_text("new\n")
    with open(cmq.home / "list", "w") as names:
        names.writelines(f"photos/{number}.jpg\n" for number in range(count + 1, 0, -1))
    assert printed_bytes(cmq, *words) == count * len("earlier\n") + len("new\n")
