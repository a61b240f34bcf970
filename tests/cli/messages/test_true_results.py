"""A sender prints only what its own jobs wrote, and says only what is true of them."""

import json
import subprocess

import pytest

from waiting import TIMEOUT, wait_until

SEND = ("send", "q", "--ticket=t")


@pytest.fixture
def worker(cmq, broker):
    cmq("queue", "create", "q", "--results=on", "--max-message-size=1KiB")
    cmq.start("receive", "q", "--follow", "--", "sh", stderr=subprocess.DEVNULL)


def test_an_unordered_resume_ignores_a_running_job_of_another_input(cmq, worker):
    cmq(*SEND, "--lines", "--detach", stdin="echo a\ntouch started; exec sleep 600\n")
    wait_until("the second job", (cmq.home / "started").exists)
    sender = cmq.start(*SEND, "--lines", "--resume", "--unordered", f"--timeout={TIMEOUT}s", stdin=subprocess.PIPE,
                       stdout=subprocess.PIPE, text=True)
    sender.stdin.write("echo a\n")
    sender.stdin.flush()
    assert sender.stdout.readline() == "a\n"
    assert (sender.communicate("", TIMEOUT)[0], sender.returncode) == ("", 0)


def test_only_whole_lines_of_a_cut_output_are_printed(cmq, worker):
    jobs = "seq 10000 10999\nseq -s, 999\nprintf un\necho cut\n"
    expected = "".join(f"{number}\n" for number in range(10000, 10000 + 1024 // 6)) + "uncut\n"
    assert cmq(*SEND, "--lines", stdin=jobs, statuses=[10]) == expected
    assert cmq("results", "q", "t", statuses=[10]) == expected
    records = cmq.json("results", "q", "t", statuses=[10])["results"]
    assert [len(record["output"]) for record in records if record["output_cut"]] == [1024, 1024]


def test_a_resume_gives_no_line_the_result_for_other_attributes(cmq, worker):
    def resume(body, status=0, **attributes):
        line = json.dumps({"body": body, "attributes": attributes}) + "\n"
        return cmq.run(*SEND, "--ndjson", "--resume", "--attribute=site=x", stdin=line, statuses=[status],
                       variables={"TRACEPARENT": f"00-{'1' * 32}-{'2' * 16}-01"})

    assert resume("echo $CMQ_ATTRIBUTE_SIZE", size="small").stdout == "small\n"
    refused = resume("echo $CMQ_ATTRIBUTE_SIZE", 7, size="large")
    assert refused.stdout == "" and "cmq results q t" in refused.stderr
    assert resume("echo new $CMQ_ATTRIBUTE_SIZE", size="large").stdout == "new large\n"
    for _ in range(2):  # The attributes of the command are not the line's own.
        assert resume("echo $CMQ_ATTRIBUTE_SITE").stdout == "x\n"
    assert resume("echo $CMQ_ATTRIBUTE_SITE", 7, site="y").stdout == ""
    assert cmq("results", "q", "t") == "small\nnew large\nx\n"


def test_lines_that_a_halt_has_cancelled_do_not_count_as_run(cmq, worker):
    jobs = "true\nexit 1\nexit 2\nexit 3\nexit 4\n"
    cmq(*SEND, "--lines", "--halt=1", "--attempts=1", stdin=jobs, statuses=[10])
    assert " 1 of 5 lines " in cmq.run(*SEND, "--lines", "--resume", stdin=jobs, statuses=[10]).stderr
