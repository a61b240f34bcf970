"""An HTTP proxy that opens tunnels, only to this machine; prints a JSON line for each CONNECT."""
import http.server
import json
import select
import socket


class Proxy(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self):
        print(json.dumps({"to": self.path, "headers": dict(self.headers)}), flush=True)
        with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as server:
            self.send_response(200)
            self.end_headers()
            other = {self.connection: server, server: self.connection}
            while True:
                source = select.select(list(other), [], [])[0][0]
                data = source.recv(65536)
                if not data:
                    return
                other[source].sendall(data)

    def log_message(self, *words):
        pass


proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
print(proxy.server_port, flush=True)
proxy.serve_forever()
