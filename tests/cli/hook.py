"""A web server that is told by the path how to behave; prints a JSON line for each request."""
import http.server
import json
import ssl
import sys
import time


class Hook(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    failures = {}

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        sys.stdout.write(json.dumps({"path": self.path, "body": body,
                                     "headers": dict(self.headers)}) + "\n")
        sys.stdout.flush()
        getattr(self, self.path[1:].split("/")[0].replace("-", "_"))()

    def good(self, status=200, body=b"thanks", headers=()):
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def fails_once(self):
        before = self.failures.setdefault(self.path, 0)
        self.failures[self.path] += 1
        self.good(200 if before else 503)

    def missing(self):
        self.good(404)

    def redirects(self):
        self.good(302, headers=[("Location", "/good")])

    def empty(self):
        self.send_response(204)
        self.end_headers()

    def chunked(self):
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for piece in (b"6\r\nthanks\r\n", b"0\r\n\r\n"):
            self.wfile.write(piece)
            self.wfile.flush()
            time.sleep(0.05)

    def without_length(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"thanks")
        self.close_connection = True

    def closes_early(self):
        self.send_response(200)
        self.send_header("Content-Length", "100")
        self.end_headers()
        self.wfile.write(b"thanks")
        self.close_connection = True

    def says_nothing(self):
        self.close_connection = True

    def hangs(self):
        time.sleep(3600)

    def log_message(self, *words):
        pass


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook)
server.daemon_threads = True
if len(sys.argv) > 1:  # A certificate and its key: HTTPS, with P-384 as the only group.
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*sys.argv[1:])
    tls.set_ecdh_curve("secp384r1")
    server.socket = tls.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
