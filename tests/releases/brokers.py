"""Runs the brokers and commands of one binary, and calls the APIs. Works with every release."""

import base64
import copy
import hashlib
import hmac
import http.client
import http.server
import json
import os
import subprocess
import sys
import threading
import time
from pathlib import Path
from urllib.parse import urlencode

CLOCK_SOURCE = Path(__file__).resolve().parents[1] / "support/faked_clock_preload.c"
PATIENCE = 300  # seconds that any one wait may take; only a safety net


def faked_clock(directory, offset):
    """Returns the variables that move the wall clock of a program by `offset` seconds."""
    library, link = directory / "clock.so", directory / "clock"
    if not library.exists():
        compiler = (os.environ.get("CC") or "cc").split()
        subprocess.run([*compiler, "-shared", "-fPIC", "-O1", "-o", library, CLOCK_SOURCE, "-ldl"], check=True,
                       timeout=PATIENCE)
    link.unlink(missing_ok=True)
    link.symlink_to(str(offset))
    return {"LD_PRELOAD": str(library), "FAKED_CLOCK": str(link), "ASAN_OPTIONS": "verify_asan_link_order=0"}


def wait_until(what, holds):
    """Returns the first true result of `holds`."""
    deadline = time.monotonic() + PATIENCE
    while not (result := holds()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"still not: {what}")
        time.sleep(0.05)
    return result


def show_signs_of_life():
    """Prints dots, because tests/support/process.h gives up on a silent program before a wait here does."""
    def tick():
        while True:
            time.sleep(10)
            os.write(sys.stderr.fileno(), b".")
    threading.Thread(target=tick, daemon=True).start()


class Program:
    """A binary with a private home directory, and a clock that is `offset` seconds off."""

    def __init__(self, binary, home, offset=0):
        self.binary = os.path.abspath(binary)
        self.home = Path(home)
        self.offset = offset
        self.environment = {"HOME": str(home), "PATH": os.environ["PATH"]}
        self.environment.update({name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")})
        if offset:
            self.environment.update(faked_clock(self.home, offset))
        self.started = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.started:
            process.kill()
            process.wait(PATIENCE)

    def now(self):
        return int(time.time()) + self.offset

    def command(self, words):
        return [self.binary, *map(str, words)]

    def start(self, *words, **options):
        process = subprocess.Popen(self.command(words), env=self.environment, cwd=self.home, **options)
        self.started.append(process)
        return process

    def run(self, *words, stdin=b"", statuses=(0,)):
        """Returns the output, and with status 2 the error text, too."""
        process = self.start(*words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        out, err = process.communicate(stdin, PATIENCE)
        if process.returncode not in statuses:
            raise RuntimeError(f"cmq {words}: exit status {process.returncode}: {out.decode()}{err.decode()}")
        return (out + err if process.returncode == 2 else out).decode()

    def json(self, *words, **options):
        return json.loads(self.run(*words, "-o", "json", **options))


class Broker:
    """A `cmq serve --dev` on the directory `name` in the program's home."""

    def __init__(self, program, name, *options):
        self.program = program
        self.data = program.home / name
        self.port_file = program.home / f"{name}.json"
        self.log = program.home / f"{name}.log"
        self.port_file.unlink(missing_ok=True)
        with open(self.log, "ab") as log:
            self.process = program.start("serve", *self.set_up(), "--port-file", self.port_file, *options,
                                         stdout=log, stderr=log)

    def set_up(self):
        """Returns the options that say which broker to run."""
        return "--dev", "--data", self.data

    def ready(self):
        """Waits until it serves, and returns what it wrote to its port file."""
        wait_until("the broker starts", lambda: self.port_file.exists() or self.process.poll() is not None)
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.data.name} did not start: {self.log.read_text()}")
        return json.loads(self.port_file.read_text())

    def use(self, key=None):
        """Points the program's commands at this broker, and returns a client."""
        told = self.ready()
        key = key or (told["secret_id"], Path(told["secret_key_file"]).read_text().strip())
        self.program.environment.update(CMQ_ENDPOINT=told["endpoint"], CMQ_CA_FILE=told["ca_file"],
                                        CMQ_SECRET_ID=key[0], CMQ_SECRET_KEY=key[1])
        return Client(told["http"], key, self.program.now)

    def stop(self):
        self.process.terminate()
        if self.process.wait(PATIENCE) != 0:
            raise RuntimeError(f"{self.data.name} did not stop cleanly: {self.log.read_text()}")


class Client:
    """Calls the HTTP listener of a development broker."""

    def __init__(self, port, key, now):
        self.host = f"127.0.0.1:{port}"
        self.key = key
        self.now = now

    def with_key(self, key):
        other = copy.copy(self)
        other.key = key
        return other

    def request(self, method, path, body=None, headers=None):
        """Returns status and body."""
        connection = http.client.HTTPConnection(self.host, timeout=PATIENCE)
        try:
            connection.request(method, path, body, headers or {})
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def signed(self, action, method="POST", path="/v2/index.php", **given):
        """Returns the answer to an action of the CMQ API. A list becomes name.0, name.1 and so on."""
        form = {"Action": action, "Nonce": 1, "SecretId": self.key[0], "Timestamp": self.now(),
                "SignatureMethod": "HmacSHA256"}
        for name, value in given.items():
            if isinstance(value, list):
                form.update({f"{name}.{at}": one for at, one in enumerate(value)})
            else:
                form[name] = value
        text = f"{method}{self.host}{path}?" + "&".join(f"{name}={form[name]}" for name in sorted(form))
        form["Signature"] = base64.b64encode(hmac.digest(self.key[1].encode(), text.encode(), hashlib.sha256))
        if method == "GET":
            return json.loads(self.request(method, f"{path}?{urlencode(form)}")[1])
        return json.loads(self.request(method, path, urlencode(form))[1])

    def __call__(self, action, **given):
        """The same for an action that must succeed."""
        answer = self.signed(action, **given)
        if answer["code"] != 0:
            raise RuntimeError(f"{action} {given}: {answer}")
        return answer

    def amazon(self, service, body, headers):
        """A development broker accepts any key of AWS, so the signature only names the service."""
        stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(self.now()))
        authorization = (f"AWS4-HMAC-SHA256 Credential=any/{stamp[:8]}/us-east-1/{service}/aws4_request, "
                         f"SignedHeaders=host;x-amz-date, Signature={'0' * 64}")
        return self.request("POST", "/", body, {"X-Amz-Date": stamp, "Authorization": authorization, **headers})

    def sqs(self, action, **given):
        return self.amazon("sqs", json.dumps(given),
                           {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"})

    def sns(self, action, **given):
        return self.amazon("sns", urlencode({"Action": action, "Version": "2010-03-31", **given}),
                           {"Content-Type": "application/x-www-form-urlencoded"})


class PatientClient(Client):
    """Repeats a request that was refused for lack of a leader, as happens when a busy machine stalls a node."""

    def request(self, *arguments):
        def served():
            status, body = Client.request(self, *arguments)
            is_refused = "no leader, try again" in body or "a shard is unavailable, try again" in body
            return None if is_refused else (status, body)
        return wait_until("the request finds a leader", served)


class Endpoint(http.server.ThreadingHTTPServer):
    """Accepts pushes, and keeps their paths and bodies, and for each path the headers of the last one."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            self.server.headers[self.path] = self.headers
            self.server.pushed.append((self.path, body.decode()))
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_):
            pass

    def __init__(self, port=0):
        super().__init__(("127.0.0.1", port), self.Handler)
        self.pushed = []
        self.headers = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()
