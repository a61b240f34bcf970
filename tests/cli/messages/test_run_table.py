"""Ordinary commands give the same with `cmq run`, with a ticket, and with xargs or a loop of the shell.

A second table has the results that `cmq run` and `cmq send --results` print alike.
"""

import gzip
import json
import re
import shlex

import pytest

from run_steps import lines

NAMES = ["in/a.txt", "in/b c.txt", "in/it's.txt", "in/\u00e9t\u00e9.txt"]
PLAIN = ["alpha", "beta-2", "me@host"]
NUMBERS = ["12", "1", "300"]


def like_xargs(given, command):
    return given, f"-- {command}", f"xargs -d '\\n' {'-I {}' if '{}' in command else '-n 1'} {command}"


def like_loop(given, words, body):
    return given, words, f'while IFS= read -r x; do {body}; done'


COMMANDS = [
    *(like_xargs(NAMES, command) for command in [
        "echo", "cat", "wc -l", "wc -c", "sha256sum", "head -n 1", "tail -n 2", "sort -r", "grep -c e", "grep -H '>'",
        "grep -e pear {}", "cut -d , -f 2", "sed s/pear/plum/", "awk -F , '{ print $1 }'", "od -c", "base64",
        "basename", "dirname", "stat -c '%n %s'", "ls -d", "gzip -n", "gzip -nc", "rm", "chmod 600", "truncate -s 3",
        "cp {} {}.bak", "mv {} out/", "ln -s ../{} out", "mkdir -p out/{}", "find {} -type f", "cmp {} {}",
        "dd if={} status=none", "printf '[%s]'", "env FILE={} printenv FILE", "timeout 60 cat",
        """sh -c 'tr a-z A-Z < "$1"' sh""", """bash -o pipefail -c 'sort "$1" | uniq -c' bash"""]),
    like_xargs(["big.gz", "big.gz"], "zcat"),
    like_xargs(NUMBERS, "factor"),
    like_xargs(NUMBERS, "seq"),
    like_xargs(NUMBERS, "expr {} + 1"),
    like_xargs(PLAIN, "echo 'Processing {}'"),
    like_xargs(PLAIN, "./ssh {} uptime"),
    like_xargs(PLAIN, "./train -c {}"),
    like_xargs(PLAIN, "echo https://example.com/{}.html"),
    like_loop(NAMES, "-- cp {} {.}@2x.png", 'cp "$x" "${x%.*}@2x.png"'),
    like_loop(NAMES, "-- cp {} out/{/}", 'cp "$x" "out/${x##*/}"'),
    like_loop(NAMES, "-- echo {#} {//}", 'echo $((n += 1)) "${x%/*}"'),
    like_loop(NAMES, "--shell 'gzip -n < {} > {}.gz'", 'gzip -n < "$x" > "$x.gz"'),
    like_loop(NAMES, "--shell 'sort {} | head -n 1'", 'sort "$x" | head -n 1')]
BIG = gzip.compress(lines(*range(250_000)).encode(), mtime=0)


def outcome(cmq, name, script, given):
    """Runs `script` in a new directory, and returns what it printed, and the files that it left."""
    folder = cmq.home / name
    (folder / "in").mkdir(parents=True)
    (folder / "out").mkdir()
    for number, file in enumerate(NAMES):
        (folder / file).write_text(lines("pear,3", *["apple,1"] * number, "a > b,2"))
    (folder / "big.gz").write_bytes(BIG)
    for program in "ssh", "train":
        (folder / program).write_text('#!/bin/sh\necho "$0" "$@"\n')
        (folder / program).chmod(0o755)
    printed = cmq.execute("sh", "-ec", script, cmq.binary, stdin=lines(*given).encode(), cwd=folder).stdout
    return printed, {path.relative_to(folder): (path.lstat().st_mode, path.is_file() and path.read_bytes())
                     for path in folder.rglob("*")}


@pytest.mark.parametrize("given, words, reference", COMMANDS, ids=[words for _, words, _ in COMMANDS])
def test_an_ordinary_command(cmq, given, words, reference):
    expected = outcome(cmq, "reference", reference, given)
    assert outcome(cmq, "unnamed", f'"$0" run -j3 {words}', given) == expected
    assert outcome(cmq, "named", f'"$0" run -j3 --ticket t {words}', given) == expected
    again = cmq("run", "--ticket=t", "--resume", *shlex.split(words), stdin=lines(*given).encode(),
                cwd=cmq.home / "named")
    assert again == expected[0]


JOB = r"""case $1 in
    silent) ;;
    open) printf 'no newline' ;;
    bytes) printf '\377\000\033[1m\n' ;;
    noisy) echo fine; echo 'a warning' >&2 ;;
    fails*) echo half; exit 3 ;;
    killed) printf half; kill -9 $$ ;;
    *) echo "did $1" ;;
esac"""
RESULTS = {"good": (["a", "", "silent", "open", "bytes", "noisy", 'two "words" \u00e9'], 0),
           "mixed": (["a", "fails", "killed", "fails " + "\u00e9" * 100, "b"], 10), "bad": (["fails"], 1)}
FORMS = ["plain", "json", "ndjson", "template={job} {line} {input:json} {outcome} {status} {attempts} {reason}"]


@pytest.fixture(scope="module")
def worker(file_broker):
    """The command of a broker whose queue `jobs` has a worker."""
    cmq = file_broker.cmq
    cmq("queue", "create", "jobs", "--results=on")
    cmq.start("receive", "jobs", "--follow", "--arg", "--", "sh", "-c", JOB)
    return cmq


@pytest.mark.parametrize("form", FORMS, ids=lambda form: form.partition("=")[0])
@pytest.mark.parametrize("case", RESULTS)
def test_run_and_send_print_results_alike(cmq, worker, case, form):
    def shown(done):
        complaints = re.findall(rb"(?m)^cmq: (?:job |\d+ of ).*", done.stderr)
        return re.sub(rb'"(id|duration_ms)":"?\d+"?', rb'"\1":0', done.stdout), complaints

    jobs, status = RESULTS[case]
    given = {"stdin": lines(*jobs).encode(), "statuses": [status]}
    ours = shown(cmq.run("run", "-o", form, "--", "sh", "-c", JOB, **given))
    assert ours == shown(worker.run("send", "jobs", "--lines", "--ticket=t", "--rerun", "--attempts=1", "-o", form,
                                    **given))
    assert bool(ours[1]) == bool(status)
    if form == "json":
        assert [one["input"] for one in json.loads(ours[0])["results"]] == [job for job in jobs if job]
