"""The Content-Type that a webhook gets, and how a redirect is reported."""

import http.server
import re
import threading

import pytest


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.types.append(self.headers["Content-Type"])
        self.send_response(307 if self.path == "/moved" else 204)
        self.send_header("Location", "/")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def server(cmq, broker):
    cmq("topic", "create", "t")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.types = []
        server.url = f"http://127.0.0.1:{server.server_port}/"
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield server
        server.shutdown()


def pushed_type(cmq, server, name):
    cmq("subscription", "test", "t", name)
    return server.types.pop()


def test_commands(cmq, server):
    for name, options, wanted in [
        ("json", [], "application/json"),
        ("body", ["--content", "body"], "text/plain"),
        ("named", ["--content-type", "a/b"], "a/b"),
        ("plain", ["--content-type", ""], "text/plain"),
    ]:
        for _ in range(2):  # A script may subscribe each time that it runs.
            cmq("subscribe", "t", name, "--to", server.url, *options)
        assert pushed_type(cmq, server, name) == wanted
        cmq("subscription", "set", "t", name, "--to", server.url + "other")
        assert pushed_type(cmq, server, name) == wanted

    for content, wanted in [("body", "text/plain"), ("json", "application/json")]:
        cmq("subscription", "set", "t", "json", "--content", content)
        assert pushed_type(cmq, server, "json") == wanted
        cmq("subscription", "set", "t", "named", "--content", content)
        assert pushed_type(cmq, server, "named") == "a/b"

    cmq("subscribe", "t", "pull")
    cmq("subscription", "set", "t", "pull", "--to", server.url)
    assert pushed_type(cmq, server, "pull") == "application/json"
    cmq("queue", "create", "q")
    cmq("subscription", "set", "t", "pull", "--to", "queue:q")


def test_a_type_that_follows_the_content_is_printed(cmq, server):
    def types_in_notice(*options):
        return re.findall(r"\w+/\w+", cmq.run("subscription", "set", "t", "s", *options).stderr)

    cmq("subscribe", "t", "s", "--to", server.url, "--content-type", "application/json")
    assert types_in_notice("--content", "body") == ["application/json", "text/plain"]
    assert types_in_notice("--content", "body") == []
    assert types_in_notice("--content", "json") == ["text/plain", "application/json"]
    assert types_in_notice("--to", server.url + "other") == []
    assert types_in_notice("--content", "body", "--content-type", "application/json") == []
    assert pushed_type(cmq, server, "s") == "application/json"
    cmq("queue", "create", "q")
    assert types_in_notice("--to", "queue:q") == []


def test_files(cmq, server, tmp_path):
    def apply(names, *options, rules="", more=""):
        entries = "".join(f"      {name}: {{to: '{server.url}'{more}}}\n" for name in names)
        (tmp_path / "seed.yaml").write_text(f"{rules}topics:\n  t:\n    subscriptions:\n{entries}")
        return cmq("apply", tmp_path / "seed.yaml", *options)

    cmq("subscribe", "t", "plain", "--to", server.url, "--content-type", "")
    cmq("subscribe", "t", "named", "--to", server.url, "--content-type", "a/b")
    cmq("subscribe", "t", "pull")
    wanted = {"plain": "text/plain", "named": "a/b", "pull": "application/json", "new": "application/json"}
    for options in [], [], ["--defaults"]:
        apply(wanted, *options)
        assert {name: pushed_type(cmq, server, name) for name in wanted} == wanted

    assert "content_type" in apply(["new", "named"], more=", content: body")
    wanted["new"] = "text/plain"
    assert {name: pushed_type(cmq, server, name) for name in wanted} == wanted

    apply(["amazon"], rules="rules: amazon\n")
    wanted["amazon"] = pushed_type(cmq, server, "amazon")
    assert wanted["amazon"].startswith("text/plain")

    (tmp_path / "saved.yaml").write_text(cmq("apply", "--export"))
    for name in wanted:
        cmq("subscription", "delete", "t", name)
    cmq("apply", tmp_path / "saved.yaml")
    assert {name: pushed_type(cmq, server, name) for name in wanted} == wanted


def test_a_redirect_is_not_followed(cmq, server):
    cmq("subscribe", "t", "s", "--to", server.url + "moved")
    tested = cmq.run("subscription", "test", "t", "s", statuses=[9])
    assert "redirects are not followed" in tested.stdout + tested.stderr
    assert len(server.types) == 1
