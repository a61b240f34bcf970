"""Starts real nodes from what the Helm chart renders, and from the Compose file. Run by `make test-chart`.

Only paths and host names are replaced: each node gets a directory as its root, and a loopback address as its host.
"""

import base64
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
import unittest
import urllib.request
from pathlib import Path

import yaml

from containers import STARTUP_SECONDS, run

PACKAGE = Path(__file__).resolve().parents[2] / "third_party/package"
CHART = PACKAGE / "helm/cmq"
BINARY = Path(os.environ["CMQ_BINARY"]).resolve()
PATH = f"{BINARY.parent}:{PACKAGE / 'image/usr/bin'}:{os.environ['PATH']}"
NETWORK = f"127.{os.getpid() // 256 % 200 + 1}.{os.getpid() % 256}"
EXISTING_SECRET = ("--set", "secrets.existingSecret=mine")


def helm(*words):
    return run("helm", *words, env={**os.environ, "KUBECONFIG": os.devnull})


def render(*options):
    """Returns the objects by kind and name."""
    objects = yaml.safe_load_all(helm("template", "cmq", CHART, "--namespace", "shop", *options))
    return {(each["kind"], each["metadata"]["name"]): each for each in objects if each}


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
            except (AssertionError, OSError) as failure:
                if self.process.poll() is not None or time.monotonic() > deadline:
                    raise AssertionError(f"node {self.number}:\n{self.log()}") from failure
            time.sleep(0.2)


class Clusters(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory(prefix="cmq-chart-")
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)

    def start(self, node, command, variables):
        node.start(command, variables)
        self.addCleanup(node.kill)

    def await_members(self, node):
        def members():
            found = json.loads(node.cmq("cluster", "status", "-o", "json"))["nodes"]
            self.assertEqual([member["in_sync"] for member in found], [True] * 3)
            return found

        return node.eventually(members)

    def check_one_cluster(self, nodes):
        for node in nodes:
            self.await_members(node)
        nodes[0].cmq("queue", "create", "orders")
        nodes[1].cmq("send", "orders", "hello")
        self.assertEqual(nodes[2].cmq("receive", "orders"), "hello\n")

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
            if source := volume.get("configMap"):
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
        variables = {
            each["name"]: each["value"] if "value" in each else fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
            for each in container["env"]
        }
        self.start(node, container["command"], variables)
        return node

    def test_the_chart_forms_a_cluster_and_a_pod_that_lost_its_volume_returns(self):
        objects = self.install()
        (container,) = pod_of(objects)["containers"]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        ca = (self.directory / "ca.pem").read_text()

        def probe(node, kind):
            request = container[kind]["httpGet"]
            return node.get(request["path"], ports[request["port"]], ca)

        first = self.start_pod(objects, 0)
        first.eventually(lambda: probe(first, "startupProbe"))
        probe(first, "livenessProbe")
        with self.assertRaisesRegex(OSError, "503"):
            probe(first, "readinessProbe")
        nodes = [first, self.start_pod(objects, 1), self.start_pod(objects, 2)]
        for node in nodes:
            node.eventually(lambda: probe(node, "readinessProbe"))
        self.check_one_cluster(nodes)
        self.assertEqual(sorted(member["zone"] for member in self.await_members(first)), ["a", "b", "c"])
        first.eventually(lambda: self.assertEqual(json.loads(first.cmq("cluster", "set", "-o", "json"))["replicas"], 3))
        (scrape,) = objects["ServiceMonitor", "cmq"]["spec"]["endpoints"]
        self.assertIn("cmq_", first.get(scrape["path"], ports[scrape["port"]], ca))
        with socket.create_connection((first.address, ports[scrape["port"]])) as connection:
            trusting = ssl.create_default_context(cadata=ca)
            trusting.wrap_socket(connection, server_hostname=scrape["tlsConfig"]["serverName"]).close()

        first.cmq("send", "orders", "kept")
        first.kill()
        shutil.rmtree(first.root)
        again = self.start_pod(objects, 0)
        self.await_members(again)
        self.assertEqual(again.cmq("receive", "orders"), "kept\n")

    def test_four_more_pods_are_spares_and_allow_a_second_shard(self):
        three = self.install()
        nodes = [self.start_pod(three, ordinal) for ordinal in range(3)]
        self.check_one_cluster(nodes)
        first = nodes[0]
        first.cmq("send", "orders", "kept")
        seven = render(*self.values, "--set", "replicas=7")
        nodes += [self.start_pod(seven, ordinal) for ordinal in range(3, 7)]

        def check_shards(expected):
            members = json.loads(first.cmq("cluster", "status", "-o", "json"))["nodes"]
            self.assertEqual(sorted(member["shard"] or 0 for member in members if member["state"] == "up"), expected)

        first.eventually(lambda: check_shards([0, 0, 0, 0, 1, 1, 1]))
        first.eventually(lambda: first.cmq("cluster", "split", "--queue", "orders", "--dry-run"))
        first.cmq("cluster", "split", "--queue", "orders")
        first.eventually(lambda: check_shards([0, 1, 1, 1, 2, 2, 2]))
        self.assertEqual(nodes[-1].cmq("receive", "orders"), "kept\n")

    def test_the_compose_file_forms_a_cluster(self):
        services = yaml.safe_load((PACKAGE / "compose/compose.yaml").read_text())["services"]
        setup, secrets = services.pop("setup"), self.directory / "secrets"
        secrets.mkdir()
        made = []
        for _ in range(2):
            run(*setup["command"], cwd=secrets, env={"PATH": PATH, "HOME": str(self.directory)})
            made.append({file.name: file.read_text() for file in secrets.iterdir()})
        self.assertEqual(made[0], made[1])
        hosts = {service["hostname"]: f"{NETWORK}.{at}" for at, service in enumerate(services.values(), 1)}
        nodes = []
        for number, service in enumerate(services.values(), 1):
            node = Node(self.directory / service["hostname"], number, hosts)
            volumes = dict(volume.split(":")[:2] for volume in service["volumes"])
            node.mount(volumes["secrets"], made[0], 0o600)
            config = node.replaced((PACKAGE / "compose/cmq.yaml").read_text())
            Path(node.replaced(volumes["./cmq.yaml"])).write_text(config)
            self.start(node, ["cmq-start"], {**service["environment"], "CMQ_NODE_NAME": service["hostname"]})
            nodes.append(node)
        self.check_one_cluster(nodes)


class Chart(unittest.TestCase):
    def test_it_passes_helm_lint_and_names_this_version(self):
        helm("lint", "--strict", CHART, *EXISTING_SECRET, "--set", "serviceMonitor.enabled=true,service.tcps=true")
        version = run(BINARY, "version").split()[1]
        self.assertEqual(pod_of(render(*EXISTING_SECRET))["containers"][0]["image"], f"localhost/cmq:{version}")
        self.assertIn(f"localhost/cmq:{version}}}", (PACKAGE / "compose/compose.yaml").read_text())

    def test_nodes_find_each_other_before_they_are_ready(self):
        objects = render(*EXISTING_SECRET)
        nodes = objects["StatefulSet", "cmq"]["spec"]
        peers = objects["Service", nodes["serviceName"]]["spec"]
        self.assertEqual(nodes["podManagementPolicy"], "Parallel")
        self.assertEqual((peers["clusterIP"], peers["publishNotReadyAddresses"]), ("None", True))
        budget = objects["PodDisruptionBudget", "cmq"]["spec"]["selector"]["matchLabels"]
        for selector in (peers["selector"], objects["Service", "cmq"]["spec"]["selector"], budget):
            self.assertLessEqual(selector.items(), nodes["template"]["metadata"]["labels"].items())

    def test_more_replicas_restart_no_pod(self):
        three, seven = render(*EXISTING_SECRET), render(*EXISTING_SECRET, "--set", "replicas=7")
        seven["StatefulSet", "cmq"]["spec"]["replicas"] -= 4
        self.assertEqual(three, seven)

    def test_shards_have_three_replicas_unless_there_are_fewer_pods(self):
        for values, replicas in [("replicas=7", 3), ("replicas=1", None), ("replicas=5,config.cluster.replicas=5", 5)]:
            config = render(*EXISTING_SECRET, "--set", values)["ConfigMap", "cmq"]["data"]["cmq.yaml"]
            self.assertEqual(yaml.safe_load(config)["cluster"].get("replicas"), replicas, values)

    def test_a_zone_given_as_a_value_wins(self):
        variables = pod_of(render(*EXISTING_SECRET, "--set", "zone.value=west"))["containers"][0]["env"]
        self.assertEqual([each.get("value") for each in variables if each["name"] == "CMQ_ZONE"], ["west"])

    def test_bad_values_are_refused_by_name(self):
        for options, name in [
            ((), "secrets.existingSecret"),
            (("--set", "secrets.cluster=x"), "secrets.secretKey"),
            ((*EXISTING_SECRET, "--set", "secrets.cluster=x"), "not both"),
            ((*EXISTING_SECRET, "--set", "replica=5"), "replica"),
            ((*EXISTING_SECRET, "--set", "spread.zones=yes"), "zones"),
        ]:
            with self.subTest(name), self.assertRaisesRegex(AssertionError, f"(?s)Error:.*{name}"):
                render(*options)


if __name__ == "__main__":
    unittest.main(verbosity=2)
