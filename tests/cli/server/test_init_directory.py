"""`cmq with --init DIRECTORY` runs the scripts of a directory such as LocalStack's ready.d."""

import sys
from pathlib import Path

import pytest

from process import Command


def write(directory: Path, files: dict[str, str]) -> None:
    """None of the files is executable."""
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def test_scripts_run_in_order_and_other_files_are_named(cmq: Command) -> None:
    others = dict.fromkeys(["README.md", "data.json", ".gitkeep", "LICENSE", "old.sh.disabled"], "echo no >> log")
    write(cmq.home / "my init", others | {
        "20 it's.sh": "#!/usr/bin/env bash\n[[ $AWS_ENDPOINT_URL_SQS ]] && echo 2 >> log\n",
        "10.sh": "echo 1 >> log; echo noise",
        "30.py": "print(3, file=open('log', 'a'))",
        "40.py": f"#!{sys.executable}\r\nprint(4, file=open('log', 'a'))\r\n",
        "50-plain": "#! /bin/sh -e \necho 5 >> log\n",
        "05/b/1.sh": "echo 8 >> log",
        "05/z.sh": "echo 7 >> log",
        "05-more/1.sh": "echo 9 >> log",
        "..data/60.sh": "echo 6 >> log"})
    (cmq.home / "my init/60.sh").symlink_to("..data/60.sh")  # as in a volume of Kubernetes
    done = cmq.run("with", "--init", "my init/", "--", "cat", "log")
    assert done.stdout.split() == list("123456789")
    assert all(name in done.stderr for name in others)


@pytest.mark.parametrize("script", ["exit 3", "#!/bin/sh -e\nfalse\ntrue\n", "#!/no/such/shell\n"])
def test_a_failing_script_ends_the_run(cmq: Command, script: str) -> None:
    write(cmq.home / "ready.d", {"1.sh": script, "2.sh": "touch ran"})
    assert "ready.d/1.sh" in cmq.run("with", "--init", "ready.d", "--", "touch", "ran", statuses=[1]).stderr
    assert not (cmq.home / "ran").exists()


@pytest.mark.parametrize("files, named", [({"1.sh": "touch ran", "2.sh": "#!/bin/sh\r\ntrue\r\n"}, "hooks/2.sh"),
                                          ({"main.tf": ""}, "main.tf"),
                                          ({"boot.d/1.sh": "touch ran", "ready.d/1.sh": ""}, "hooks/ready.d")])
def test_an_unusable_directory_is_refused_before_anything_runs(cmq: Command, files: dict[str, str], named: str) -> None:
    write(cmq.home / "hooks", files)
    assert named in cmq.run("with", "--init", "hooks", "--", "touch", "ran", statuses=[2]).stderr
    assert not (cmq.home / "ran").exists()


def test_a_script_that_cannot_be_read_is_not_skipped(cmq: Command) -> None:
    write(cmq.home / "hooks", {"1.sh": "true"})
    (cmq.home / "hooks/2.sh").symlink_to("gone")
    done = cmq.run("with", "--init", "hooks", "--", "true", statuses=None)
    assert done.returncode != 0 and "hooks/2.sh" in done.stderr


def test_a_program_is_preferred_to_a_directory_of_its_name(cmq: Command) -> None:
    write(cmq.home / "true", {"1.sh": "exit 1"})
    assert "./true" in cmq.run("with", "--init", "true", "--", "true").stderr
