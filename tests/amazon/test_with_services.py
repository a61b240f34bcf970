"""What `cmq with` does for its services: SNS webhooks of --init get confirmed, and reports show their output."""

import os
import socket
import subprocess
import sys
from xml.etree import ElementTree

import pytest

from process import Command

SUBSCRIBE = """
import os, sys, urllib.parse, urllib.request
fields = {"Action": "Subscribe", "TopicArn": "arn:aws:sns:us-east-1:000000000000:news", "Protocol": "http",
          "Endpoint": f"http://127.0.0.1:{sys.argv[1]}/", "Version": "2010-03-31"}
urllib.request.urlopen(os.environ["AWS_ENDPOINT_URL_SNS"], urllib.parse.urlencode(fields).encode())
"""
HOOK = """
import http.server, json, subprocess, sys, time, urllib.request
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        post = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if post["Type"] == "Notification":
            subprocess.run(["cmq", "send", "out", post["Message"]], check=True)
        elif sys.argv[2] == "confirms":
            time.sleep(0.5)
            urllib.request.urlopen(post["SubscribeURL"])
        self.send_response(204)
        self.end_headers()
time.sleep(0.5)
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Hook).serve_forever()
"""


def run_with(cmq: Command, *words: object, status: int) -> subprocess.CompletedProcess:
    variables = {"PATH": f"{cmq.binary.parent}:{os.environ['PATH']}", "TMPDIR": cmq.home}
    return cmq.run("with", "--queue", "out", *words, variables=variables, statuses=[status])


def webhook_options(cmq: Command, behaviour: str) -> tuple[list[str], int]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    (cmq.home / "subscribe.py").write_text(SUBSCRIBE)
    (cmq.home / "hook.py").write_text(HOOK)
    return ["--init", f"cmq topic create news && {sys.executable} subscribe.py {port}",
            "--service", f"{sys.executable} hook.py {port} {behaviour}"], port


def test_a_webhook_of_init_is_confirmed_before_the_command_starts(cmq: Command) -> None:
    options, port = webhook_options(cmq, "confirms")
    # The broker's own retry comes after ten seconds or more.
    run_with(cmq, *options, "--ready", port, "--ready-timeout", "9s", "--", "cmq", "expect", "out", "--strict",
             "--match", "== hello", "--exactly", 1, "--", "cmq", "publish", "news", "hello", status=0)


def test_a_webhook_that_never_confirms_is_named_if_its_port_is_awaited(cmq: Command) -> None:
    options, port = webhook_options(cmq, "ignores")
    done = run_with(cmq, *options, "--ready", port, "--ready-timeout", "5s", "--", "echo", "ran", status=5)
    assert "news.web-" in done.stderr and "ran" not in done.stdout
    assert run_with(cmq, *options, "--", "echo", "ran", status=0).stdout == "ran\n"


def outputs_in_report(cmq: Command) -> list[list[str]]:
    cases = ElementTree.parse(cmq.home / "report.xml").iter("testcase")
    return [[line.partition("] ")[2] for line in case.findtext("system-out", "").splitlines()] for case in cases]


@pytest.mark.parametrize("lines", [40, 60_000])
def test_a_failure_in_the_report_has_the_end_of_each_service(cmq: Command, lines: int) -> None:
    (cmq.home / "test.yaml").write_text("[{queue: out, none: true, within: 0s}, {queue: out, within: 0s}]")
    script = f"""for n in $(seq 600); do
                     grep -q '] {lines}$' $CMQ_WITH/service-1.log && test -s $CMQ_WITH/service-3.log && break
                     sleep 0.1
                 done
                 test $(wc -c < $CMQ_WITH/service-1.log) -lt 1100000 || exit
                 cmq expect --file test.yaml --junit report.xml"""
    run_with(cmq, "--service", f"seq {lines}; exec sleep 600", "--service", "sleep 600",
             "--service", r"printf '<a & \033b>\n' >&2; exec sleep 600", "--", "sh", "-c", script, status=11)
    assert outputs_in_report(cmq) == [[], [*map(str, range(lines - 29, lines + 1)), "<a & \ufffdb>"]]


def test_the_report_of_a_run_that_never_starts_has_the_output(cmq: Command) -> None:
    run_with(cmq, "--service", "echo no database; exec sleep 600", "--ready", "queue:out", "--ready-timeout", "2s",
             "--", "cmq", "expect", "out", "--junit", "report.xml", status=5)
    assert outputs_in_report(cmq) == [["no database"]]
