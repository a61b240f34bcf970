"""Runs every command of man/upgrading.md on the stored data of the release that its section upgrades from.

The commands are the blocks of shell code, and the code spans that begin with `cmq`. A span that only names a command is
run with --help. One that leaves something to the reader has its completion in COMPLETED. The nodes keep their ports, as
in test_stored.py.
"""

import re

import pytest

from needs import preloading
from process import ROOT
from stored import Cluster, check_that_ports_are_free, extract, nodes_of, set_clock
from waiting import wait_until

PAGE = (ROOT / "man/upgrading.md").read_text()
COMMITS = dict(re.findall(r"(?m)^\| ([\d.]+) \| (\w{8}) \|", PAGE))
INTRODUCTION, *PARTS = re.split(r"(?m)^#+ (?:Upgrading from|From) ([\d.]+)", PAGE)
SECTIONS = dict(zip(PARTS[::2], PARTS[1::2]))
SECTIONS[max(SECTIONS)] += INTRODUCTION

# What the placeholders stand for: in a span, objects that the release stored; in a block, new ones.
STORED = {"QUEUE": "logged-batch", "TOPIC NAME": "logged-news pulled", "TIME": "10m"}
NEW = {"QUEUE": "new", "TOPIC": "new", "NAME": "new"}
SEED = "echo 'queues: {logged-rewound: {retention: 1m, rewind: 0s}}' |"
COMPLETED = {
    "cmq version": "cmq version",
    "cmq cluster status": "cmq cluster status",
    "cmq doctor": "cmq doctor || [ $? = 1 ]",  # The stored webhooks fail.
    "cmq key list": "cmq key list",
    "cmq key enable": "cmq key enable AKIDsecond",
    "cmq key disable": "cmq key disable AKIDsecond",
    "cmq apply --yes": f"{SEED} cmq apply --yes -",
    "cmq audit --key NAME": "cmq audit --key AKIDsecond",
    "cmq audit --action RewindQueue": "cmq audit --action RewindQueue | grep -q logged-rewound",
    "cmq audit --action RestoreMessages":
        "cmq rewind logged-orders --to oldest; cmq audit --action RestoreMessages | grep -q logged-orders",
    "cmq backup --follow": "cmq backup --follow copy --port 7890 > following.log 2>&1 & "
                           "until grep -q 'current as of' following.log; do kill -0 $!; sleep 0.1; done; kill -9 $!",
    "cmq expect --order-by": "cmq with --queue q -- sh -c 'cmq send q [1]; cmq expect q --order-by /0'",
    "cmq expect --strict": "cmq with --queue q -- sh -c 'cmq send q x; cmq expect --strict q'",
    "cmq receive --arg": "cmq queue create arg; cmq send arg x; cmq receive arg --arg -- true",
    "cmq receive --replace": "cmq queue create replace; cmq send replace x; cmq receive replace --replace -- true {.}",
    "cmq expect --none": "cmq with --queue q -- cmq expect q --none --match '/total < 0' --within 0s",
    "cmq release TOPIC.NAME --delayed": "cmq release logged-news.pulled --delayed",
    "cmq run --shell 'grep ::: {}'": "echo ::: > colons; echo colons | cmq run --shell 'grep ::: {}'",
    "cmq run --ticket": "echo x | cmq run --ticket first -- echo",
    "cmq send --ticket": "cmq send QUEUE x --ticket shared --detach",
    "cmq rewind --to TIME": "cmq rewind logged-orders --to TIME",
    "cmq send --ndjson": """echo '{"body": "x"}' | cmq send logged-orders --ndjson""",
    "cmq send --supersede": "cmq queue create deploys --fifo; cmq send deploys x --group main --supersede",
    "cmq send --rerun": "cmq send QUEUE x --ticket weekly --rerun --detach",
    "cmq serve --dev --background":
        "CMQ_ENDPOINT=https://127.0.0.1:1 cmq serve --dev --background --data own --port 0 && exit 1 || [ $? = 7 ]",
}


def filled(script, values):
    return re.sub(rf"\b({'|'.join(values)})\b", lambda found: values[found[1]], script)


def spans_of(text):
    spans = re.findall(r"`([^`]+)`", re.sub(r"(?s)```.*?```", "", text))
    return list(dict.fromkeys(" ".join(span.split()) for span in spans if span.startswith("cmq ")))


def scripts_of(text):
    """Yields the spans, and then the blocks. Each block runs twice, as a deployment script would."""
    for span in spans_of(text):
        is_name = re.fullmatch(r"cmq( [a-z]+)+", span)
        yield filled(COMPLETED.get(span, f"{span} --help" if is_name else span), STORED)
    for block in re.findall(r"(?s)```sh\n(.*?)```", text):
        yield from [filled(block, NEW)] * 2


def old_limits_in(cmq):
    exported = cmq("apply", "--export", "--all-namespaces")
    return re.findall(r"(?m)^ +(retention: [14]d|max_message_size: 64KiB|max_queries: 15|max_size: 10GiB)$", exported)


def test_every_completion_belongs_to_a_command_of_the_page():
    assert set(COMPLETED) <= set(spans_of(PAGE))
    assert set(SECTIONS) == set(COMMITS)


@pytest.mark.parametrize("release", [release for release, text in SECTIONS.items() if any(scripts_of(text))])
def test_the_commands_work_on_what_the_release_stored(cmq, release):
    check_that_ports_are_free()
    stored = extract(cmq, COMMITS[release])
    cmq.environment.update(preloading("faked_clock", cmq.home))
    set_clock(cmq, stored["time"])
    (cmq.home / "bin").mkdir()
    (cmq.home / "bin/cmq").symlink_to(cmq.binary)
    cmq.environment["PATH"] = f"{cmq.home / 'bin'}:{cmq.environment['PATH']}"
    cluster = Cluster(cmq)
    cluster.start(*nodes_of(stored["format"]))
    if cluster.await_newest_format() > stored["format"]:
        log = cluster.nodes["node1"].log
        wait_until("the old limits are logged", lambda: re.search(r"old_limits queues=[1-9]", log.read_text()))

    for script in scripts_of(SECTIONS[release]):
        cmq.execute("sh", "-ec", script)
    if release == "0.6.0":
        assert not old_limits_in(cmq)
    cluster.kill()
