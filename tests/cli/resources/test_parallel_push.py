"""Webhooks with --parallel."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from waiting import TIMEOUT, wait_until


def test_a_fast_server_that_turns_slow_gets_its_requests_side_by_side(broker: Any) -> None:
    cmq, bodies, together = broker.cmq, [], threading.Barrier(4)

    class Hook(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            if body.startswith("slow"):
                together.wait(TIMEOUT)
            bodies.append(body)
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    with ThreadingHTTPServer(("127.0.0.1", 0), Hook) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        cmq("topic", "create", "news")
        cmq("subscribe", "news", "web", "--to", f"http://127.0.0.1:{server.server_port}/", "--content", "body",
            "--parallel", "4")
        for lines in [f"fast{number}" for number in range(200)], [f"slow{number}" for number in range(4)]:
            bodies.clear()
            cmq("publish", "news", "--lines", stdin="\n".join(lines))
            wait_until("all pushes", lambda: len(bodies) >= len(lines))
            assert sorted(bodies) == sorted(lines)
        server.shutdown()
