"""Adds a binary's new lines to interface.txt, and removes the lost ones that differences.toml lists.

    interface.py --add BINARY [SOURCE]

The list has commands, options, defaults, variables, exit codes, JSON and template keys, metrics, configuration keys,
routes and actions. `make interface` runs this program, and test_interface.py compares the list with the binary.

Every line comes from the binary: from the manual that it generates, from what its commands print,
and from what a broker answers. The source tree only suggests paths and actions to try.
"""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

from broker import Broker  # noqa: E402
from brokers import Endpoint, client_for  # noqa: E402
from differences import REMOVED_LINES, matches_line  # noqa: E402
from process import ROOT, Command  # noqa: E402
from waiting import TIMEOUT, wait_until  # noqa: E402

LIST = Path(__file__).resolve().with_name("interface.txt")

# The values of these labels are data, not names.
OPEN_LABELS = {"cluster", "le", "namespace", "node", "queue", "subscription", "topic", "version", "zone"}


def sections(page):
    """Returns the text of each section of a manual page, without roff's escapes."""
    text = page.read_text().replace("\\-", "-").replace("\\(dq", '"').replace("\\&", "")
    return dict(part.split("\n", 1) for part in text.split("\n.SH ")[1:])


def default_in(explanation):
    """Returns a list with the default, if that is a value and not a description."""
    return re.findall(r"\(default: ([^ ,)]+)[,)]", explanation)


def option_lines(command, label, explanation):
    names = re.findall(r"(?:^|, )(--?[\w-]+)", label)
    value = label.partition(names[-1])[2].strip()
    yield from (f"option {command}: {name}{' VALUE' if value else ''}" for name in names)
    if "|" in value:
        yield from (f"option {command}: {names[-1]} {choice}" for choice in value.split("|"))
    yield from (f"default {command}: {names[-1]} {default}" for default in default_in(explanation))
    yield from (f"variable {command}: {name}" for name in re.findall(r"\[(CMQ_\w+)\]$", explanation))


def command_lines(cmq, command, page):
    usage, *aliases = re.findall(r"^\.B cmq (.*)", page["SYNOPSIS"], re.M)
    yield from (f"command {name}" for name in [command, *aliases])
    for place, word in enumerate(re.findall(r"\[?(?:-- )?[A-Z]+\.*", usage.replace("[OPTIONS]", "")), 1):
        yield f"argument {command}: {place}"
        if word.startswith("["):
            yield f"argument {command}: {place} optional"
        if word.endswith("..."):
            yield f"argument {command}: {place} repeated"
    for text in page.values():
        for label, explanation in re.findall(r"^\.TP\n\.B (-.*)\n((?:[^.].*\n?)*)", text, re.M):
            yield from option_lines(command, label, " ".join(explanation.split()))
    keys = page.get("KEYS OF TEMPLATES", "")
    if ";" in keys:  # The manual names only some nested keys; the error for an unknown key names all.
        keys = cmq.run(*command.split(), "-o", "template={?}", statuses=(2,)).stderr.partition("there are")[2]
    yield from (f"template {command}: {key}" for key in re.findall(r"\{([\w.]+)\}", keys))


def manual_lines(cmq):
    manual = cmq.home / "man"
    cmq("docs", "man", manual)
    for file in manual.glob("cmq-*.1"):
        page = sections(file)
        command = re.match(r"\.B cmq ([a-z -]*[a-z])", page["SYNOPSIS"])[1]
        yield from command_lines(cmq, command, page)
    overview = sections(manual / "cmq.1")
    yield from (f"variable all: {name}" for name in re.findall(r"^\.B (\w+)$", overview["ENVIRONMENT"], re.M))
    project = re.search(r"directory or above: ([\w,\s]+)", overview["FILES"])[1]
    yield from (f"config .cmq.yaml: {key}" for key in re.findall(r"\w+", project))
    server = sections(manual / "cmq.yaml.5")
    for key, explanation in re.findall(r"^\.BI ([\w.]+):.*\n(.*)", server["KEYS"], re.M):
        yield f"config cmq.yaml: {key}"
        yield from (f"default cmq.yaml: {key} {default}" for default in default_in(explanation))
    yield from (f"config keys.yaml: {key}" for key in re.findall(r"^[ -]+(\w+):", server["KEYS FILE"], re.M))


def key_paths(value, path=""):
    if isinstance(value, list):
        for one in value:
            yield from key_paths(one, path + "[]")
    elif isinstance(value, dict) and not path.endswith(".attributes"):  # Users choose those keys.
        for key, one in value.items():
            yield f"{path}.{key}"
            yield from key_paths(one, f"{path}.{key}")


class Tour:
    """Runs commands and notes the keys that they print."""

    def __init__(self, cmq, lines):
        self.cmq = cmq
        self.lines = lines
        self.commands = [line.removeprefix("command ") for line in lines if line.startswith("command ")]
        self.offered = {match.groups() for line in lines
                        if (match := re.fullmatch(r"option (.*): --output (json|ndjson)", line))}
        self.seen = set()

    def note(self, command, form, text):
        self.seen.add((command, form))
        printed = [json.loads(one) for one in ([text] if form == "json" else text.splitlines())]
        self.lines.update(f"{form} {command}: {path}" for one in printed for path in key_paths(one))
        return printed[0]

    def __call__(self, line, forms=("json", "ndjson"), **options):
        """Runs `line` in each of the forms that it offers, and returns what the first printed."""
        command = max((one for one in self.commands if f"{line} ".startswith(one + " ")), key=len, default=None)
        printed = [self.note(command, form, self.cmq(*line.split(), "-o", form, **options))
                   for form in forms if (command, form) in self.offered]
        return printed[0] if printed else None

    def follow(self, line, form, cause):
        """Repeats `cause` until a command that never ends has printed something."""
        out = self.cmq.home / "followed"
        with open(out, "wb") as file:
            process = self.cmq.start(*line.split(), "-o", form, stdout=file, stderr=subprocess.DEVNULL)

        def has_printed():
            if process.poll() is not None:
                raise RuntimeError(f"cmq {line} ended with status {process.returncode}")
            cause()
            return b"}" in out.read_bytes()

        wait_until(f"cmq {line} prints something", has_printed)
        process.terminate()
        process.wait(TIMEOUT)
        self.note(line.split()[0], form, out.read_text())

    def variables(self, command, out):
        settings = re.findall(r"\b((?:CMQ|AWS)_\w+)=(.*)", out)
        self.lines.update(f"variable {command} sets: {name}" for name, value in settings
                          if self.cmq.environment.get(name) != value)

    def without_broker(self):
        """These commands do not use the broker of the tour."""
        cmq = self.cmq
        self.lines.update(f"exit {code['status']}" for code in self("help exit-codes")["exit_codes"])
        self("version")
        self.variables("with", cmq("with", "--", "env"))
        self.variables("serve", cmq("serve", "--dev", "--data", "printed", "--port", "0", "--port-file",
                                    "printed.json", "--print-env", "--background"))
        cmq("stop", "--data", "printed")

    def settings(self):
        self.lines.update(f"setting {one['setting']}" for one in self("config explain")["settings"])
        told = json.loads((self.cmq.home / "data.json").read_text())
        self.lines.update(f"json serve --port-file: {path}" for path in key_paths(told))
        self.cmq("context", "add", "here", "--use", "--endpoint", told["endpoint"], "--ca-file", told["ca_file"],
                 "--secret-id", told["secret_id"], "--secret-key-file", told["secret_key_file"])
        contexts = (self.cmq.home / ".config/cmq/contexts.yaml").read_text()
        self.lines.update(f"config contexts.yaml: {key}" for key in re.findall(r"^(?:    )?(\w+):", contexts, re.M))
        for line in ("context list", "context show --reveal", "context check", "health", "cluster status"):
            self(line)

    def queues(self):
        for line in ("queue create plain --rewind 1h", "queue set plain --retention 1d", "send plain one",
                     "send plain two", "queue list", "queue show plain", "queue peek plain", "receive plain"):
            self(line)
        for command in ("extend", "release", "delete"):
            self("send plain three")
            handle = self("receive plain --no-ack", forms=["json"])["messages"][0]["handle"]
            self(f"{command} plain {handle}")
        self(f"edit plain {self('send plain four')['messages'][0]['id']} five")
        self("queue consumers plain")
        self.variables("receive", self.cmq("receive", "plain", "--", "env"))
        for line in ("rewind plain --to 10m --dry-run", "queue purge plain --yes", "queue pause plain",
                     "queue resume plain"):
            self(line)
        self("send plain - --base64", stdin=b"\xff")
        for line in ("queue peek plain --base64 --phase ready", "receive plain --base64", "queue delete plain --yes",
                     "bench --count 20 --senders 1 --receivers 1 --verify", "bench --duration 100ms --senders 1"):
            self(line)

    def dead_letters(self):
        cmq = self.cmq
        self("queue create failed")
        self("queue create rich --max-receives 1 --max-age 1h --dead-letter failed --trace on --retry-delay 1s..1m "
             "--visibility-timeout 1h --polling-wait 1s --retention 1d --rewind 2h --max-message-size 2KiB "
             "--max-messages 2000000")
        self("queue create ordered --fifo --delay 1s --dedup-by-content on --dedup-by-group on")
        self("send rich --group g --attribute order-id=1 dead")
        self("release rich " + self("receive rich --no-ack", forms=["json"])["messages"][0]["handle"])
        self.variables("receive", cmq("receive", "failed", "--wait", "300s", "--", "env"))
        self("cancel rich " + self("send rich --delay 1h later")["messages"][0]["id"])
        for line in ("tail rich --count 1", "top --count 1 --interval 100ms", "trace --queue rich"):
            self(line)
        self("doctor --idle 0s", statuses=(0, 1))
        exported = cmq("export", "rich")
        self.note("export", "ndjson", exported)
        self("import failed", stdin=exported)
        for line in ("queue copy rich failed", "queue redrive failed --dry-run", "queue drain failed rich"):
            self(line)

    def topics(self):
        self("topic create news --trace on --dedup-by-content on")
        self("topic set news --max-message-size 1KiB")
        self("topic create routed --by-routing-key")
        self("topic create live")
        for form in ("json", "ndjson"):
            self.follow("subscribe live", form, lambda: self.cmq("publish", "live", "x", statuses=range(13)))
        with Endpoint() as endpoint:
            url = f"http://127.0.0.1:{endpoint.server_port}/"
            for line in (f"news pushed --tag b --to {url} --retry backoff --content body --parallel 2",
                         "news own --tag a --max-messages 1000 --max-size 1MiB", "routed own --binding-key a.*",
                         'live own --filter-policy {"a":["b"]} --filter-scope body'):
                self.cmq("subscribe", *line.split())
            self("subscription test news pushed")
            endpoint.shutdown()
        for line in ("publish news --tag a hello", "topic list", "topic show news", "subscription list news",
                     "subscription show news own --reveal", "topic match news --tag a",
                     "subscription set news own --tag c",
                     "subscription pause news own", "subscription resume news own"):
            self(line)
        seed = "queues:\n  seeded:\n    messages: [hello]\n"  # An export has no messages.
        (self.cmq.home / "seed.yaml").write_text(seed)
        self.cmq("apply", "seed.yaml")
        seed += self.cmq("apply", "--export")
        # The keys at every second level are names that users choose.
        self.lines.update(f"config seed: {key}" for key in re.findall(r"^(?:    )*([\w-]+):", seed, re.M))
        self("subscription delete routed own --yes")
        self("topic delete routed")

    def results(self):
        self("queue create convert --results on")
        worker = self.cmq.start("receive", "convert", "--follow", "--", "cat", stderr=subprocess.DEVNULL)
        self("send convert --results job")
        for form in ("json", "ndjson"):
            with open("/dev/full", "wb") as full:  # A result that cannot be printed stays with the broker.
                sender = self.cmq.start("send", "convert", "--results", "job", stdout=full, stderr=subprocess.PIPE)
            self(re.search(r"results convert \w+", sender.communicate(timeout=TIMEOUT)[1].decode())[0], forms=[form])
        if any(line.startswith("option send: --ticket") for line in self.lines):
            for line in ("send convert --results --ticket named --rerun job", "results convert",
                         "results convert named"):
                self(line)
        worker.terminate()
        worker.wait(TIMEOUT)
        if any(line.startswith("option run: ") for line in self.lines):
            for form in ("json", "ndjson"):
                self.note("run", form, self.cmq("run", "-o", form, "--", "echo", stdin="job\n"))

    def transactions_and_time(self):
        for command in ("commit", "rollback"):
            message = self("send failed --transaction x")["messages"][0]["id"]
            self("transaction list failed")
            self(f"transaction {command} failed {message}")
        for line in ("schedule add often --every 1h --to failed tick", "schedule list", "schedule remove often",
                     "clock freeze", "clock advance 1s", "clock resume"):
            self(line)
        names = (f"event{number}" for number in range(10000))
        self.follow("events --interval 100ms", "ndjson", lambda: self("queue create " + next(names)))

    def copies(self):
        self("backup backups")
        self("restore backups --data restored --port 0")

    def joins(self):
        """These nodes never start."""
        def join(command, data):
            token = self.cmq("cluster", "token").strip()
            address = self.cmq.environment["CMQ_ENDPOINT"]
            return self(f"cluster {command} {address} --port 0 --data {data} --token {token}")
        joined = join("join", "second")
        join(f"replace {joined['id']}", "third")

    def tenants(self):
        for line in ("namespace create shop --max-queues 3", "namespace set shop --max-bytes 1GiB",
                     "namespace suspend shop", "namespace resume shop", "namespace defaults",
                     "namespace show shop", "namespace list", "namespace delete shop", "key create --ttl 1h",
                     "console"):
            self(line)
        key = self("key create web --allow send:* --expires 1h")["secret_id"]
        self("key import AKIDknown --from - --role admin", stdin="its secret")
        for line in ("key set {} --description site", "key show {}", "key rotate {}", "key disable {}",
                     "key enable {}", "key list", "key delete {} --yes", "audit", "audit retention"):
            self(line.format(key))

    def secrets(self):
        self("cluster rotate start")
        self("key owner data/identity/secrets.pem")

    def shards(self):
        """Needs a cluster of its own: three replicas and three spares."""
        brokers = [Broker(self.cmq, "--queue", "orders", "--queue", "invoices", name="shard1")]
        api = client_for(brokers[0])
        self("cluster set --replicas 3 --split-at-disk 0")
        for number in range(2, 7):
            joining = "--join", self.cmq.environment["CMQ_ENDPOINT"], "--token", self.cmq("cluster", "token").strip()
            brokers.append(Broker(self.cmq, *joining, name=f"shard{number}").ready())
        wait_until("there are three spares", lambda: api.signed("PlanShard", dryRun="true")["code"] == 0)
        for line in ("cluster add-shard --dry-run", "cluster split --queue orders", "cluster status",
                     "namespace create elsewhere --shard 2", "top --shards --count 1 --interval 100ms"):
            self(line)
        for line in ("send orders full", "queue set orders --max-messages 1", "topic create news",
                     "subscribe news all --to queue:orders", "publish news waits"):
            self.cmq(*line.split())
        self("cluster outboxes")
        self("cluster remove-shard 2 --dry-run")
        for broker in reversed(brokers):
            broker.stop()

    def damage(self):
        """Damages the body of a message, so that the lists of verify and repair have items."""
        body = "a body that is damaged on disk"
        broker = Broker(self.cmq, name="damaged")
        api = client_for(broker)
        api("CreateQueue", queueName="orders")
        for one in (body, "sound"):
            api("SendMessage", queueName="orders", msgBody=one)
        broker.stop()
        shutil.rmtree(broker.data / "log/pool")
        with open(broker.data / "log/1.seg-wal", "r+b") as file:
            frames = file.read(1 << 20)  # Several of them hold the page with the body.
            file.seek(0)
            file.write(frames.replace(body.encode(), b"x" * len(body)))
        self("verify damaged", statuses=(1,))
        self("repair damaged", statuses=(0, 1))
        self("repair damaged --apply")


def metric_lines(api):
    page = api.request("GET", "/metrics")[1]
    types = dict(re.findall(r"^# TYPE (\w+) (\w+)", page, re.M))
    yield from (f"metric {name}: {kind}" for name, kind in types.items())
    for name, labels in re.findall(r"^(\w+)\{(.*)\}", page, re.M):
        family = name if name in types else name.rpartition("_")[0]
        for label, value in re.findall(r'(\w+)="([^"]*)"', labels):
            is_name = label not in OPEN_LABELS and re.fullmatch(r"[A-Za-z_-]+", value)
            yield f"metric {family}: {label}={value if is_name else '*'}"


def literals(pattern, source, *modules):
    return {found for module in modules for file in source.glob(f"src/**/{module}/*.*")
            for found in re.findall(f'"({pattern})"', file.read_text())}


def route_lines(api, source, listed):
    """A path is a route if it is answered differently from one that nobody knows."""
    def shape(method, path):
        status, body = api.request(method, path, "" if method == "POST" else None)
        return status, sorted(key_paths(json.loads(body))) if body.startswith("{") else None

    paths = literals(r"/[a-z0-9/._-]*", source, "server", "node", "cluster")
    paths |= {line.split()[2].rstrip(":") for line in listed if re.match("route (GET|POST) ", line)}
    for method in ("GET", "POST"):
        unknown = shape(method, "/no-such-path")
        for path in paths:
            status, keys = shape(method, path)
            if (status, keys) != unknown and status not in (404, 405) and ".requestId" not in (keys or []):
                yield f"route {method} {path}"
                yield from (f"route {method} {path}: {key}" for key in (keys or []) if status == 200)
        for path in ("/", "/v2/index.php", "/any/path"):
            if api.signed("ListQueue", method, path)["code"] == 0:
                yield f"route CMQ {method} {path}"


def action_lines(api, source, listed):
    """An action exists if it is not refused in the way that an invented one is."""
    def codes(answer):
        return re.findall(r'(?:"[Cc]ode": ?"|<Code>|"__type": ?"|"message": "\()([^"<)]*)', answer)[:1]

    apis = {
        "CMQ": ("protocol", lambda name: json.dumps(api.signed(name))),
        "cmq-3.0": ("protocol", lambda name: json.dumps(api.signed(name, path="/", Version="2019-03-04"))),
        "tdmq-3.0": ("protocol", lambda name: json.dumps(api.signed(name, path="/", Version="2020-02-17"))),
        "SQS": ("amazon", lambda name: api.sqs(name)[1]),
        "SNS": ("amazon", lambda name: api.sns(name)[1]),
    }
    for title, (module, call) in apis.items():
        unknown = call("NoSuchAction")
        names = literals(r"(?:[A-Z][a-z]+)+", source, module)
        names |= {line.split()[2] for line in listed if line.startswith(f"action {title}: ")}
        yield from (f"action {title}: {name}" for name in sorted(names) if codes(call(name)) != codes(unknown))


def interface_of(binary, source, listed):
    with Command(binary) as cmq:
        broker = Broker(cmq, name="data")
        api = client_for(broker)
        lines = set(manual_lines(cmq))
        tour = Tour(cmq, lines)
        tour.without_broker()
        lines.update(route_lines(api, source, listed))  # early, as one of them resets the broker
        tour.settings()
        tour.queues()
        for part in (tour.dead_letters, tour.topics, tour.results, tour.transactions_and_time):
            part()
        tour.tenants()
        lines.update(metric_lines(api))
        tour.copies()
        lines.update(action_lines(api, source, listed))
        tour.joins()
        tour.secrets()
        broker.stop()
        tour.shards()
        tour.damage()
    if missed := tour.offered - tour.seen:
        sys.exit(f"The class Tour of {__file__} must also run: {sorted(missed)}")
    return lines


def add(binary, source=ROOT):
    listed = set(LIST.read_text().splitlines())
    found = interface_of(binary, Path(source), listed)
    removed = {line for line in listed - found if any(matches_line(pattern, line) for pattern in REMOVED_LINES)}
    LIST.write_text("".join(line + "\n" for line in sorted((listed | found) - removed)))
    print("".join(f"removed: {line}\n" for line in sorted(removed)), end="")
    print("".join(f"added: {line}\n" for line in sorted(found - listed)), end="")


if __name__ == "__main__":
    sys.exit(add(*sys.argv[2:]) if len(sys.argv) in (3, 4) and sys.argv[1] == "--add" else __doc__)
