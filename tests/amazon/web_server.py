"""A web server on the loopback address that records what is posted to it, and a client for the links in that."""

import http.server
import json
import queue
import ssl
import threading
import urllib.error
import urllib.request
from dataclasses import dataclass

# Only a test that is about to fail waits this long.
PATIENCE_SECONDS = 50


@dataclass
class Post:
    path: str
    headers: dict  # names in lower case
    text: str

    @property
    def json(self):
        return json.loads(self.text)

    @property
    def sns_headers(self):
        return {name.removeprefix("x-amz-sns-"): value for name, value in self.headers.items()
                if name.startswith("x-amz-sns-")}


class WebServer:
    """Answers each POST with `status`. `certificate` is a pair of paths, for HTTPS."""

    def __init__(self, certificate=None):
        self.status, self.posts = 200, queue.Queue()
        owner = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                text = self.rfile.read(int(self.headers["Content-Length"])).decode()
                status = owner.status
                owner.posts.put(Post(self.path, {name.lower(): value for name, value in self.headers.items()}, text))
                self.send_response(status)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server.server_port}/hook?a=1"

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()

    def next(self):
        return self.posts.get(timeout=PATIENCE_SECONDS)


def visit(url):
    """Returns the status and the body of an unsigned GET."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
