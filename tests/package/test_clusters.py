"""Starts real nodes from what the Helm chart renders, and from the Compose file. Run by `make test-chart`.

Only paths and host names are replaced: each node gets a directory as its root, and a loopback address as its host.
"""

import base64
import http.server
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

import pytest
import yaml

from containers import STARTUP_SECONDS, run
from process import BINARY, ROOT

PACKAGE = ROOT / "src/packaging"
CHART = PACKAGE / "helm/cmq"
MANUAL = CHART / "README.md"
ALERTS = ROOT / "man/examples/alerts.yml"
PATH = f"{BINARY.parent}:{PACKAGE / 'image/usr/bin'}:{os.environ['PATH']}"
NETWORK = f"127.{os.getpid() // 256 % 200 + 1}.{os.getpid() % 256}"
EXISTING_SECRET = ("--set", "secrets.existingSecret=mine")


def helm(*words):
    with tempfile.TemporaryDirectory() as cache:
        return run("helm", *words, env={**os.environ, "KUBECONFIG": os.devnull, "KUBECACHEDIR": cache})


def render(*options, release="cmq"):
    """Returns the objects by kind and name."""
    objects = yaml.safe_load_all(helm("template", release, CHART, "--namespace", "shop", *options))
    return {(each["kind"], each["metadata"]["name"]): each for each in objects if each}


class Kubernetes(http.server.BaseHTTPRequestHandler):
    """As much of an API server as Helm needs to find the StatefulSet of an installation."""

    CLAIM = {"metadata": {"name": "data"}, "spec": {"resources": {"requests": {"storage": "1536Mi"}}}}
    PAGES = {
        "/version": {"major": "1", "minor": "31", "gitVersion": "v1.31.0"},
        "/apis": {"groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]}]},
        "/apis/apps/v1": {"groupVersion": "apps/v1",
                          "resources": [{"name": "statefulsets", "kind": "StatefulSet", "namespaced": True}]},
        "/apis/apps/v1/namespaces/shop/statefulsets/cmq": {"apiVersion": "apps/v1", "kind": "StatefulSet",
                                                           "spec": {"volumeClaimTemplates": [CLAIM]}},
    }

    def do_GET(self):
        page = self.PAGES.get(self.path.partition("?")[0])
        self.send_response_only(200 if page else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(page or {}).encode())


def pod_of(objects):
    return objects["StatefulSet", "cmq"]["spec"]["template"]["spec"]


class Node:
    """`hosts` maps the host names of all nodes to their addresses."""

    def __init__(self, root, number, hosts):
        self.root = root
        self.number = number
        self.address = f"{NETWORK}.{number}"
        self.hosts = {**hosts, "0.0.0.0": self.address}
        self.environment = {"PATH": PATH, "HOME": str(root), "XDG_CONFIG_HOME": str(root / "tmp")}
        (root / "tmp").mkdir(parents=True)

    def replaced(self, text):
        for host, address in self.hosts.items():
            text = text.replace(host, address)
        return re.sub(r"/(etc|var/lib)/cmq\b", lambda path: f"{self.root}{path[0]}", text)

    def mount(self, directory, files, mode):
        """As Kubernetes does: the files are symbolic links."""
        directory = Path(self.replaced(directory))
        (directory / "..data").mkdir(parents=True)
        for name, text in files.items():
            (directory / "..data" / name).write_text(text)
            (directory / "..data" / name).chmod(mode)
            (directory / name).symlink_to(f"..data/{name}")

    def start(self, command, variables):
        self.environment.update({name: self.replaced(value) for name, value in variables.items()})
        Path(self.replaced("/var/lib/cmq")).mkdir(parents=True, exist_ok=True)
        with (self.root / "log").open("a") as log:
            self.process = subprocess.Popen(command, env=self.environment, stdout=log, stderr=log)

    def log(self):
        return (self.root / "log").read_text()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def cmq(self, *words):
        """As `kubectl exec`."""
        return run("cmq", *words, env=self.environment)

    def get(self, path, port, ca):
        """Checks the certificate, for the node's address."""
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cadata=ca))
        opener = urllib.request.build_opener(https, urllib.request.ProxyHandler({}))
        with opener.open(f"https://{self.address}:{port}{path}") as response:
            return response.read().decode()

    def eventually(self, attempt):
        deadline = time.monotonic() + STARTUP_SECONDS
        while True:
            try:
                return attempt()
            except (AssertionError, OSError, pytest.fail.Exception) as failure:
                if self.process.poll() is not None or time.monotonic() > deadline:
                    raise AssertionError(f"node {self.number}:\n{self.log()}") from failure
            time.sleep(0.2)


class Site:
    """The nodes of one case, which end with `cmq`."""

    def __init__(self, cmq):
        self.cmq, self.directory = cmq, cmq.home

    def start(self, node, command, variables):
        node.start(command, variables)
        self.cmq.callback(node.kill)

    def await_members(self, node):
        def members():
            found = json.loads(node.cmq("cluster", "status", "-o", "json"))["nodes"]
            assert [member["in_sync"] for member in found] == [True] * 3
            return found

        return node.eventually(members)

    def check_one_cluster(self, nodes):
        for node in nodes:
            self.await_members(node)
        nodes[0].cmq("queue", "create", "orders")
        nodes[1].cmq("send", "orders", "hello")
        assert nodes[2].cmq("receive", "orders") == "hello\n"

    def install(self):
        """Follows the manual. Returns what the chart renders."""
        ca, secrets, key = (self.directory / name for name in ("ca.pem", "cluster-secrets", "secret-key"))
        ca.write_text(run(BINARY, "init", "--secrets", secrets))
        key.write_text(os.urandom(24).hex() + "\n")
        files = f"secrets.cluster={secrets},secrets.secretKey={key},secrets.ca={ca}"
        self.values = ("--set-file", files, "--set", "serviceMonitor.enabled=true,config.limits.disk_reserve=200MiB")
        return render(*self.values)

    def start_pod(self, objects, ordinal):
        pod = pod_of(objects)
        (container,) = pod["containers"]
        domain = objects["StatefulSet", "cmq"]["spec"]["serviceName"] + ".shop.svc.cluster.local"
        hosts = {f"cmq-{at}.{domain}": f"{NETWORK}.{at + 1}" for at in range(3)}
        hosts[f"{{name}}.{domain}"] = f"{NETWORK}.{{name}}"
        node = Node(self.directory / f"pod-{ordinal}", ordinal + 1, hosts)
        mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
        for volume in pod["volumes"]:
            if (source := volume.get("configMap")) and not source.get("optional"):
                data = objects["ConfigMap", source["name"]]["data"]
                files = {name: node.replaced(text) for name, text in data.items()}
            elif source := volume.get("secret"):
                data = objects["Secret", source["secretName"]]["data"]
                files = {name: base64.b64decode(text).decode() for name, text in data.items()}
            else:
                continue
            node.mount(mounts[volume["name"]], files, source["defaultMode"])
        zone = "abc"[ordinal % 3]
        fields = {"metadata.name": str(node.number), "metadata.labels['topology.kubernetes.io/zone']": zone}
        fields["status.podIP"] = node.address
        variables = {
            each["name"]: each["value"] if "value" in each else fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
            for each in container["env"]
        }
        self.start(node, container["command"], variables)
        return node

    def follow_recipe(self, title, objects, nodes):
        """Runs the commands under a heading of the manual, and does the part of Kubernetes."""
        pod = pod_of(objects)
        (init,), (container,) = pod["initContainers"], pod["containers"]
        (volume,) = (each for each in pod["volumes"] if each.get("configMap", {}).get("optional"))
        (mount,) = (each["mountPath"] for each in init["volumeMounts"] if each["name"] == volume["name"])
        config_map = f"configmap {volume['configMap']['name']}"
        held = []
        section = MANUAL.read_text().split(f"\n## {title}\n")[1].split("\n## ")[0]
        steps = re.findall("(?s)```sh\n(.*?) *```", section)
        assert steps, title
        for line in map(str.strip, "".join(steps).splitlines()):
            named = [nodes[int(ordinal)] for ordinal in re.findall(r"cmq-(\d)", line)]
            if line.startswith(f"kubectl create {config_map} "):
                for node in named:
                    node.mount(mount, {str(node.number): ""}, 0o644)
            elif line.startswith("kubectl delete pod "):
                for node in named:
                    node.kill()
                    node.start([node.replaced(word) for word in init["command"]], {})
                held = named
            elif line == f"kubectl delete {config_map}":
                for node in held:
                    assert node.process.poll() is None
                    shutil.rmtree(node.replaced(mount))
                for node in held:
                    assert node.process.wait() == 0
                    node.start(container["command"], {})
            else:
                for node in named:
                    choice = f"-c {init['name']} " if node in held else ""
                    inside, count = re.subn(rf"kubectl exec (-i )?\S+ {choice}-- ", "", line)
                    assert count == 1, line
                    inside = node.replaced(inside.replace("/tmp", str(node.root / "tmp")))
                    run("sh", "-ec", inside, env=node.environment, cwd=self.directory)
        for node in nodes:
            self.await_members(node)


@pytest.fixture
def site(cmq):
    return Site(cmq)


def test_the_chart_forms_a_cluster_whose_pods_can_be_replaced_repaired_and_restored(site):
    objects = site.install()
    (container,) = pod_of(objects)["containers"]
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    ca = (site.directory / "ca.pem").read_text()

    def probe(node, kind):
        request = container[kind]["httpGet"]
        return node.get(request["path"], ports[request["port"]], ca)

    def check_replicas():
        assert json.loads(first.cmq("cluster", "set", "-o", "json"))["replicas"] == 3

    def check_full(node):
        with pytest.raises(AssertionError, match="almost full"):
            node.cmq("health")

    first = site.start_pod(objects, 0)
    first.eventually(lambda: probe(first, "startupProbe"))
    probe(first, "livenessProbe")
    with pytest.raises(OSError, match="503"):
        probe(first, "readinessProbe")
    with pytest.raises(AssertionError, match="(?s)exited with 9.*in no cluster yet"):
        first.cmq("health")
    nodes = [first, site.start_pod(objects, 1), site.start_pod(objects, 2)]
    for node in nodes:
        node.eventually(lambda: probe(node, "readinessProbe"))
    site.check_one_cluster(nodes)
    assert sorted(member["zone"] for member in site.await_members(first)) == ["a", "b", "c"]
    first.eventually(check_replicas)
    (scrape,) = objects["ServiceMonitor", "cmq"]["spec"]["endpoints"]
    assert "\ncmq_nodes 3\n" in first.get(scrape["path"], ports[scrape["port"]], ca)
    with socket.create_connection((first.address, ports[scrape["port"]])) as connection:
        trusting = ssl.create_default_context(cadata=ca)
        trusting.wrap_socket(connection, server_hostname=scrape["tlsConfig"]["serverName"]).close()

    first.cmq("send", "orders", "kept")
    first.kill()
    shutil.rmtree(first.root)
    again = site.start_pod(objects, 0)
    again.eventually(lambda: probe(again, "readinessProbe"))
    site.await_members(again)
    nodes[0] = again
    site.follow_recipe("Backing up a cluster of pods", objects, nodes)
    assert again.cmq("receive", "orders") == "kept\n"
    site.follow_recipe("Repairing a pod's volume", objects, nodes)
    site.follow_recipe("Restoring a cluster of pods", objects, nodes)

    # With this reserve, all disks are full.
    for node in nodes:
        node.kill()
        config = Path(node.environment["CMQ_CONFIG"])
        config.chmod(0o640)
        config.write_text(config.read_text().replace("200MiB", "1000000GiB"))
    for node in nodes:
        node.start(container["command"], {})
    for node in nodes:
        node.eventually(lambda: check_full(node))
        node.eventually(lambda: probe(node, "readinessProbe"))
    assert nodes[2].cmq("receive", "orders") == "kept\n"


def test_four_more_pods_are_spares_and_allow_a_second_shard(site):
    three = site.install()
    nodes = [site.start_pod(three, ordinal) for ordinal in range(3)]
    site.check_one_cluster(nodes)
    first = nodes[0]
    first.cmq("send", "orders", "kept")
    seven = render(*site.values, "--set", "replicas=7")
    nodes += [site.start_pod(seven, ordinal) for ordinal in range(3, 7)]

    def check_shards(expected):
        members = json.loads(first.cmq("cluster", "status", "-o", "json"))["nodes"]
        assert sorted(member["shard"] or 0 for member in members if member["state"] == "up") == expected

    first.eventually(lambda: check_shards([0, 0, 0, 0, 1, 1, 1]))
    first.eventually(lambda: first.cmq("cluster", "split", "--queue", "orders", "--dry-run"))
    first.cmq("cluster", "split", "--queue", "orders")
    first.eventually(lambda: check_shards([0, 1, 1, 1, 2, 2, 2]))
    for node in nodes:
        node.eventually(lambda: node.get("/servingz", 7800, (site.directory / "ca.pem").read_text()))
    assert nodes[-1].cmq("receive", "orders") == "kept\n"


def test_the_compose_file_forms_a_cluster(site):
    services = yaml.safe_load((PACKAGE / "compose/compose.yaml").read_text())["services"]
    setup, secrets = services.pop("setup"), site.directory / "secrets"
    secrets.mkdir()
    made = []
    for _ in range(2):
        run(*setup["command"], cwd=secrets, env={"PATH": PATH, "HOME": str(site.directory)})
        made.append({file.name: file.read_text() for file in secrets.iterdir()})
    assert made[0] == made[1]
    hosts = {service["hostname"]: f"{NETWORK}.{at}" for at, service in enumerate(services.values(), 1)}
    nodes = []
    for number, service in enumerate(services.values(), 1):
        node = Node(site.directory / service["hostname"], number, hosts)
        volumes = dict(volume.split(":")[:2] for volume in service["volumes"])
        node.mount(volumes["secrets"], made[0], 0o600)
        config = node.replaced((PACKAGE / "compose/cmq.yaml").read_text())
        Path(node.replaced(volumes["./cmq.yaml"])).write_text(config)
        site.start(node, ["cmq-start"], {**service["environment"], "CMQ_NODE_NAME": service["hostname"]})
        nodes.append(node)
    site.check_one_cluster(nodes)


def test_it_passes_helm_lint_and_names_this_version():
    helm("lint", "--strict", CHART, *EXISTING_SECRET, "--set", "serviceMonitor.enabled=true,service.tcps=true")
    version = run(BINARY, "version").split()[1]
    assert pod_of(render(*EXISTING_SECRET))["containers"][0]["image"] == f"localhost/cmq:{version}"
    assert f"localhost/cmq:{version}}}" in (PACKAGE / "compose/compose.yaml").read_text()


def test_nodes_find_each_other_before_they_are_ready():
    objects = render(*EXISTING_SECRET)
    nodes = objects["StatefulSet", "cmq"]["spec"]
    peers = objects["Service", nodes["serviceName"]]["spec"]
    assert nodes["podManagementPolicy"] == "Parallel"
    assert (peers["clusterIP"], peers["publishNotReadyAddresses"]) == ("None", True)
    budget = objects["PodDisruptionBudget", "cmq"]["spec"]["selector"]["matchLabels"]
    for selector in (peers["selector"], objects["Service", "cmq"]["spec"]["selector"], budget):
        assert selector.items() <= nodes["template"]["metadata"]["labels"].items()


def test_more_replicas_restart_no_pod():
    three, seven = render(*EXISTING_SECRET), render(*EXISTING_SECRET, "--set", "replicas=7")
    seven["StatefulSet", "cmq"]["spec"]["replicas"] -= 4
    assert three == seven


def test_shards_have_three_replicas_unless_there_are_fewer_pods():
    for values, replicas in [("replicas=7", 3), ("replicas=1", None), ("replicas=5,config.cluster.replicas=5", 5)]:
        config = render(*EXISTING_SECRET, "--set", values)["ConfigMap", "cmq"]["data"]["cmq.yaml"]
        assert yaml.safe_load(config)["cluster"].get("replicas") == replicas, values


def test_a_zone_given_as_a_value_wins():
    variables = pod_of(render(*EXISTING_SECRET, "--set", "zone.value=west"))["containers"][0]["env"]
    assert [each.get("value") for each in variables if each["name"] == "CMQ_ZONE"] == ["west"]


def test_values_reach_the_pod_and_both_containers():
    values = {
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "a"}]}},
        "priorityClassName": "high",
        "extraEnv": [{"name": "CMQ_VERBOSE", "value": "true"}],
        "extraVolumes": [{"name": "backups", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
        "podSecurityContext": {"fsGroup": None, "runAsUser": 1000680000},
        "securityContext": {"readOnlyRootFilesystem": False},
    }
    pod = pod_of(render(*EXISTING_SECRET, *(f"--set-json={key}={json.dumps(values[key])}" for key in values)))
    assert (pod["affinity"], pod["priorityClassName"]) == (values["affinity"], "high")
    assert pod["volumes"][-1:] == values["extraVolumes"]
    security = [pod["securityContext"].get(key) for key in ("fsGroup", "runAsUser", "runAsNonRoot")]
    assert security == [None, 1000680000, True]
    for container in pod["initContainers"] + pod["containers"]:
        assert container["env"][-1:] == values["extraEnv"]
        assert container["volumeMounts"][-1:] == values["extraVolumeMounts"]
        assert container["securityContext"]["readOnlyRootFilesystem"] is False
        assert container["securityContext"]["capabilities"] == {"drop": ["ALL"]}


def test_the_pause_before_a_stop_adds_to_the_grace_period():
    for seconds, hook in [(0, None), (90, {"preStop": {"exec": {"command": ["sleep", "90"]}}})]:
        pod = pod_of(render(*EXISTING_SECRET, "--set", f"preStopSeconds={seconds}"))
        assert pod["containers"][0].get("lifecycle") == hook
        assert pod["terminationGracePeriodSeconds"] == 60 + seconds


def test_the_readiness_probe_has_the_chosen_path():
    for values, path in [("image.tag=ours", "/servingz"), ("readinessPath=/readyz", "/readyz")]:
        pod = pod_of(render(*EXISTING_SECRET, "--set-string", values))
        assert pod["containers"][0]["readinessProbe"]["httpGet"]["path"] == path


def test_the_values_of_an_older_chart_get_the_defaults():
    absent = "preStopSeconds=null,readinessPath=null,podSecurityContext=null,securityContext=null,extraEnv=null"
    assert render(*EXISTING_SECRET, "--set", absent) == render(*EXISTING_SECRET)


def test_it_can_be_a_conditional_dependency():
    with tempfile.TemporaryDirectory() as parent:
        shutil.copytree(CHART, Path(parent, "charts/cmq"))
        Path(parent, "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0, "
                                              "dependencies: [{name: cmq, version: '*', condition: cmq.enabled}]}")
        for enabled in (True, False):
            text = helm("template", parent, "--set", f"cmq.secrets.existingSecret=mine,cmq.enabled={enabled}")
            assert ("kind: StatefulSet" in text) == enabled


def test_other_volumes_are_refused_before_anything_changes():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Kubernetes) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        live = (*EXISTING_SECRET, "--dry-run=server", f"--kube-apiserver=http://127.0.0.1:{server.server_port}")
        try:
            with pytest.raises(AssertionError, match="storage.size is 1536Mi.*--cascade=orphan"):
                render(*live, "--set", "storage.size=50Gi")
            # The size is checked first, and this one is equal.
            with pytest.raises(AssertionError, match="storage.className differs"):
                render(*live, "--set", "storage.size=1.5Gi,storage.className=fast")
        finally:
            server.shutdown()


@pytest.mark.parametrize("options, name", [
    ((), "secrets.existingSecret"),
    (("--set", "secrets.cluster=x"), "secrets.secretKey"),
    ((*EXISTING_SECRET, "--set", "secrets.cluster=x"), "not both"),
    ((*EXISTING_SECRET, "--set", "enabled=false"), "condition: cmq.enabled"),
    ((*EXISTING_SECRET, "--set", "replica=5"), "replica"),
    ((*EXISTING_SECRET, "--set", "spread.zones=yes"), "zones"),
    ((*EXISTING_SECRET, "--set", "preStopSeconds=-1"), "preStopSeconds"),
    ((*EXISTING_SECRET, "--set", "extraEnv.TZ=UTC"), "extraEnv"),
], ids=lambda value: value if isinstance(value, str) else "".join(value[-1:]) or "nothing")
def test_bad_values_are_refused_by_name(options, name):
    with pytest.raises(AssertionError, match=f"(?s)Error:.*{name}"):
        render(*options)


def targets_of(release):
    """Returns the labels that the Prometheus operator gives to each pod of a release."""
    objects = render(*EXISTING_SECRET, "--set", "serviceMonitor.enabled=true", release=release).values()
    (monitor,) = (each for each in objects if each["kind"] == "ServiceMonitor")
    name, spec = monitor["metadata"]["name"], monitor["spec"]
    services = (each["metadata"] for each in objects if each["kind"] == "Service")
    (service,) = (each for each in services if spec["selector"]["matchLabels"].items() <= each["labels"].items())
    job = service["labels"].get(spec.get("jobLabel"), service["name"])
    shared = f'job="{job}",namespace="shop",service="{service["name"]}",container="cmq",endpoint="https"'
    return [f'{shared},pod="{name}-{at}",instance="{name}-{at}:7800"' for at in range(3)]


FOLLOWER = {"up": 1, "cmq_nodes": 3, "cmq_leader": 0, "cmq_copies_in_sync": 0, "cmq_shard": 1,
            'cmq_findings finding="no-spare",severity="suggestion"': 1,
            'cmq_findings finding="wrong-signatures",severity="suggestion"': 1}
LEADER = {**FOLLOWER, "cmq_leader": 1, "cmq_copies_in_sync": 3, "cmq_spares": 0}
# An alert, and the samples of the leader that cause it.
AT_THE_LEADER = [
    ("CmqNoLeader", {"cmq_leader": 0}),
    ("CmqCopyMissing", {"cmq_copies_in_sync": 2, "cmq_spares": "_"}),
    ("CmqShardDown", {'cmq_shard_serving shard="2"': 0}),
    ("CmqShardDown", {"cmq_shard": 2, "cmq_spares": "_"}),
    ("CmqDiskFills", {"cmq_disk_free_bytes": "1000-10"}),
    ("CmqShardShort", {'cmq_findings finding="shard-short"': 1}),
    ("CmqShardFull", {'cmq_findings finding="shard-full"': 1}),
    ("CmqOutboxBacklog", {'cmq_findings finding="outbox-backlog"': 1}),
    ("CmqReplicaDiffers", {'cmq_findings finding="replica-differs"': 1}),
    ("CmqDiskLow", {'cmq_findings finding="disk-full"': 1}),
    ("CmqFilesMissing", {'cmq_findings finding="files-missing",severity="warning"': 1}),
    ("CmqClusterChanged", {'cmq_findings finding="cluster-changed",severity="warning"': 1}),
    ("CmqQueueNotServed", {'cmq_findings finding="no-consumer"': 1}),
    ("CmqQueueNotServed", {'cmq_findings finding="consumers-behind"': 1}),
    ("CmqDeadLetters", {'cmq_findings finding="dead-letters"': 1}),
    ("CmqMessagesExpire", {'cmq_findings finding="messages-expire",severity="warning"': 1}),
    ("CmqMessagesDropped", {'cmq_findings finding="messages-dropped"': 1}),
    ("CmqNoProgress", {'cmq_findings finding="no-progress",severity="warning"': 1}),
    ("CmqRoomEnds", {'cmq_findings finding="backlog-fills",severity="warning"': 1}),
    ("CmqRoomEnds", {'cmq_findings finding="many-tickets",severity="warning"': 1}),
    ("CmqRequestsRefused", {'cmq_findings finding="requests-refused",severity="warning"': 1}),
    ("CmqCertificateEnds", {'cmq_findings finding="certificate-ends"': 1}),
    ("CmqCaEnds", {'cmq_certificate_expires_seconds certificate="ca"': 89 * 86400}),
    ("CmqFinding", {'cmq_findings finding="queue-full"': 1}),
    ("CmqFinding", {'cmq_findings finding="not-checked"': 1}),
    ("CmqDiskLow", {"cmq_log_waits": 1}),
    ("CmqBackupOld", {"cmq_backup_timestamp_seconds": -26 * 3600}),
    ("CmqBackupLags", {"cmq_backup_follow_timestamp_seconds": 0}),
    ("CmqClockOff", {"cmq_clock_error_seconds": 2}),
]


def case(targets, nodes, alerts):
    """Returns a test for promtool: after 40 minutes, each of `alerts` fires that many times, and no other."""
    series = [{"series": f"{metric.split()[0]}{{{target},{metric.partition(' ')[2]}}}", "values": f"{values}x10"}
              for target, samples in zip(targets, nodes) for metric, values in samples.items()]
    check = {"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "40m",
             "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": alerts[name]} for name in alerts]}
    return {"interval": "4m", "input_series": series, "promql_expr_test": [check]}


def test_each_alert_fires_on_the_labels_of_the_chart_even_beside_a_healthy_cluster():
    def linked(node, peer, state):
        return {**FOLLOWER, f'cmq_link_seconds from="{node}",to="1",state="up"': 60,
                f'cmq_link_seconds from="{node}",to="{peer}",state="{state}"': 60}

    healthy, down = [LEADER, FOLLOWER, FOLLOWER], {"up": 0}
    troubles = [
        (healthy, {}),
        ([*healthy[:2], down], {"CmqNodeDown": 1}),
        (healthy[:2], {"CmqNodeMissing": 1}),
        ([LEADER, linked(2, 3, "down"), linked(3, 2, "down")], {"CmqLinkBroken": 2}),
        ([LEADER, linked(2, 3, "down"), linked(3, 2, "up")], {"CmqLinkBroken": 1}),
        ([LEADER, linked(2, 3, "down"), FOLLOWER], {}),  # Node 3 runs 0.5.0.
        ([LEADER, linked(2, 3, "down"), down], {"CmqNodeDown": 1}),
        ([down] * 3, {"CmqNodeDown": 3, "CmqNoLeader": 1}),
    ]
    own, other = targets_of("cmq"), targets_of("billing")
    static = [f'job="cmq",instance="10.0.0.{at}:7800"' for at in range(3)]
    tests = [case(targets, *trouble) for targets in (other, static) for trouble in troubles]
    tests.append(case([], [], {"CmqNoLeader": 1}))
    troubles += [([{**LEADER, **samples}, *healthy[1:]], {name: 1}) for name, samples in AT_THE_LEADER]
    tests += [case(other + own, healthy + nodes, alerts) for nodes, alerts in troubles]
    tested = {name for _, alerts in troubles for name in alerts}
    assert tested == set(re.findall(r"alert: (\w+)", ALERTS.read_text()))
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"rule_files": [str(ALERTS)], "evaluation_interval": "4m", "tests": tests}, file)
        file.flush()
        run("promtool", "test", "rules", file.name)
