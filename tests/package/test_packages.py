"""Tests the files of `make package`, unpacked outside the checkout. Run by `make test-package`."""

import hashlib
import json
import os
import re
import shutil
import stat
import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml

import dockerfile
from containers import Container, Image, run
from needs import need

PROJECT = Path(__file__).resolve().parents[2]
PACKAGES = PROJECT / "build/packages"
COMPOSE = PROJECT / "man/examples/compose.yaml"
DEVELOPMENT = {"CMQ_DEV": "true", "CMQ_LISTEN": "0.0.0.0", "CMQ_NAME": "cmq", "CMQ_DATA": "/data"}
# The environment and the volume of each way to run the image.
MODES = {"development": (DEVELOPMENT, "/data"), "configured": ({}, "/var/lib/cmq")}
FS_GROUP = 2000


def succeeds(*words):
    return subprocess.run(words, capture_output=True).returncode == 0


def package(pattern):
    (path,) = PACKAGES.glob(pattern)
    return path


def version():
    return run("dpkg-deb", "--field", package("*.deb"), "Version").strip()


def scratch(add_cleanup):
    directory = tempfile.TemporaryDirectory(prefix="cmq-package-")
    add_cleanup(directory.cleanup)
    return Path(directory.name)


def quick_start():
    """The cmq commands of the README's first block that starts a broker."""
    blocks = re.findall(r"^```\w*\n(.*?)^```", (PROJECT / "README.md").read_text(), re.M | re.S)
    block = next(block for block in blocks if "cmq serve --dev --background" in block)
    return "\n".join(re.findall(r"^(?:\$ )?(cmq .*)", block, re.M))


def files_of(root):
    """Maps the path of each file to its mode and digest, and that of each link to its target."""
    found = {}
    for path in root.rglob("*"):
        if path.is_symlink():
            found[str(path.relative_to(root))] = os.readlink(path)
        elif path.is_file():
            digest = hashlib.sha256(path.read_bytes()).hexdigest()
            found[str(path.relative_to(root))] = (stat.S_IMODE(path.stat().st_mode), digest)
    return found


class Packages(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        directory = scratch(cls.addClassCleanup)
        cls.deb, cls.rpm, cls.tar = directory / "deb", directory / "rpm", directory / "tar"
        cls.rpm.mkdir()
        cls.tar.mkdir()
        run("dpkg-deb", "--extract", package("*.deb"), cls.deb)
        run("bash", "-o", "pipefail", "-c", 'rpm2archive - <"$0" | tar -xpz', package("*.rpm"), cwd=cls.rpm)
        run("tar", "-C", cls.tar, "--strip-components=1", "-xpf", package("*.tar.gz"))
        cls.prefixes = {"deb": cls.deb / "usr", "tar": cls.tar}

    def query_rpm(self, *options):
        return run("rpm", "--dbpath", scratch(self.addCleanup), "--query", *options, "--package", package("*.rpm"))

    def test_checksums_cover_every_file(self):
        checked = run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=PACKAGES, env={"LC_ALL": "C"})
        expected = [f"{package(pattern).name}: OK" for pattern in ("*.deb", "*.rpm", "*.tar.gz", "*.oci.tar")]
        self.assertCountEqual(checked.splitlines(), expected)

    def test_quick_start(self):
        isolate = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--mount-proc"]
        need(succeeds(*isolate, "true"), "user namespaces")
        for kind, prefix in self.prefixes.items():
            with self.subTest(kind):
                home = scratch(self.addCleanup)
                printed = run(*isolate, "sh", "-ec", f"ip link set lo up\ncommand -v cmq\n{quick_start()}", cwd=home,
                              env={"HOME": str(home), "PATH": f"{prefix}/bin:/usr/bin:/usr/sbin"})
                self.assertRegex(printed, rf"^{re.escape(str(prefix))}/bin/cmq\ncreated orders\n\d+\nhello\n")

    def test_binary_is_stripped_and_needs_only_glibc(self):
        binary = self.tar / "bin/cmq"
        self.assertEqual(binary.read_bytes(), (self.deb / "usr/bin/cmq").read_bytes())
        self.assertNotRegex(run("readelf", "--sections", "--wide", binary), r"\.symtab|\.debug_")
        needed = re.findall(r"NEEDED.*\[(.*)\]", run("readelf", "--dynamic", binary))
        self.assertIn("libc.so.6", needed)
        for library in needed:
            self.assertRegex(library, r"^(libc|libm|ld-linux.*)\.so")
        newest = max(map(int, re.findall(r"GLIBC_2\.(\d+)", run("objdump", "--dynamic-syms", binary))))
        if os.confstr("CS_GNU_LIBC_VERSION") == "glibc 2.36":  # Debian 12, where releases are built
            self.assertLessEqual(newest, 35)
        self.assertIn(f"libc6 (>= 2.{newest})", run("dpkg-deb", "--field", package("*.deb"), "Depends"))
        self.assertEqual(run(binary, "version").splitlines()[0], f"cmq {version()}")

    def test_documents_are_included(self):
        sources = {"share/doc/cmq/README.md": "README.md",
                   "share/doc/cmq/man/console.png": "man/console.png",
                   "share/cmq/alerts.yml": "man/examples/alerts.yml",
                   "share/cmq/grafana.json": "man/examples/grafana.json"}
        for path in ("man/examples/compose.yaml", "src/packaging/compose/compose.yaml",
                     "src/packaging/helm/cmq/values.yaml", "src/packaging/helm/cmq/README.md"):
            sources[f"share/doc/cmq/{path}"] = path
        for pattern in ("man/*.md", "man/*.svg"):
            sources |= {f"share/doc/cmq/man/{page.name}": f"man/{page.name}" for page in PROJECT.glob(pattern)}
        for kind, prefix in self.prefixes.items():
            with self.subTest(kind):
                for installed, source in sources.items():
                    self.assertEqual((prefix / installed).read_bytes(), (PROJECT / source).read_bytes(), installed)
                for page in ("man1/cmq.1", "man1/cmq-send.1", "man5/cmq.yaml.5", "man7/cmq-install.7"):
                    self.assertTrue(list((prefix / "share/man").glob(page + "*")), page)

    def test_examples_keep_their_execute_bit(self):
        for kind, prefix in {**self.prefixes, "rpm": self.rpm / "usr"}.items():
            with self.subTest(kind):
                installed = files_of(prefix / "share/doc/cmq/man/examples")
                self.assertEqual(installed["flow/hook"][0], 0o755)
                for path, (mode, _) in installed.items():
                    is_program = (PROJECT / "man/examples" / path).stat().st_mode & stat.S_IXUSR
                    self.assertEqual(mode, 0o755 if is_program else 0o644, path)

    def test_licences_are_included(self):
        for kind, prefix in self.prefixes.items():
            with self.subTest(kind):
                text = (prefix / "share/doc/cmq/copyright").read_text()
                headings = " ".join(re.findall(r"^==== (.*) ====$", text, re.M))
                for library in ("boost", "ssl", "sqlite", "yaml-cpp", "httplib", "absl", "expected", "rapidjson",
                                "nlohmann", "re2", "xxhash", "isal"):
                    self.assertIn(library, headings)
                self.assertIn("TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION", text)  # Apache 2.0

    def test_rpm_has_the_files_of_the_deb(self):
        expected = {re.sub(r"^lib/", "usr/lib/", path).replace("zsh/vendor-completions", "zsh/site-functions"): file
                    for path, file in files_of(self.deb).items()}
        del expected["usr/share/doc/cmq/changelog.gz"]
        self.assertIn("usr/lib/systemd/system/cmq.service", expected)
        self.assertEqual(files_of(self.rpm), expected)
        self.assertEqual(self.query_rpm("--queryformat", "%{VERSION}"), version())
        self.assertEqual(set(self.query_rpm("--queryformat", "[%{FILEUSERNAME}:%{FILEGROUPNAME} ]").split()),
                         {"root:root"})

    def test_rpm_creates_the_user_and_manages_the_service(self):
        # The scriptlets run with commands that only print their arguments.
        commands = scratch(self.addCleanup)
        for name, body in {"getent": "exit 2", **dict.fromkeys(("groupadd", "useradd", "systemctl"),
                                                               'echo "${0##*/} $*"')}.items():
            (commands / name).write_text(f"#!/bin/sh\n{body}\n")
            (commands / name).chmod(0o755)

        def scriptlet(tag, versions_afterwards):
            script = self.query_rpm("--queryformat", f"%{{{tag}}}").replace("/run/systemd/system", str(commands))
            return run("/bin/sh", "-c", script, tag, versions_afterwards, env={"PATH": str(commands)})

        self.assertRegex(scriptlet("PREIN", 1), r"groupadd --system cmq\nuseradd --system --gid cmq .* cmq\n")
        self.assertRegex(scriptlet("POSTIN", 1), r"(?s)enable cmq.service.* start cmq.service")
        upgrade = scriptlet("POSTIN", 2) + scriptlet("PREUN", 1) + scriptlet("POSTUN", 1)
        self.assertEqual(upgrade, "systemctl daemon-reload\nsystemctl try-restart cmq.service\n")
        self.assertRegex(scriptlet("PREUN", 0), r"(?s)disable cmq.service.* stop cmq.service")


class Archive(unittest.TestCase):
    def test_dockerfile_has_the_same_configuration(self):
        image = Image(f"oci-archive:{package('*.oci.tar')}", scratch(self.addCleanup))
        self.assertEqual(dockerfile.configuration(dockerfile.stages()["scratch"]), image.config)

    def test_both_formats_describe_one_image(self):
        archive, name = package("*.oci.tar"), f"localhost/cmq:{version()}"
        oci, docker = (Image(f"{transport}:{archive}:{name}", scratch(self.addCleanup))
                       for transport in ("oci-archive", "docker-archive"))
        self.assertEqual(oci.description, docker.description)
        self.assertEqual(files_of(oci.root), files_of(docker.root))
        self.assertEqual(oci.description["architecture"],
                         run("dpkg-deb", "--field", package("*.deb"), "Architecture").strip())
        self.assertRegex(oci.config["User"], r"^[1-9]\d*:[1-9]\d*$")
        self.assertLess(archive.stat().st_size, 15_000_000)
        self.assertGreater((oci.root / "etc/ssl/certs/ca-certificates.crt").read_text().count("BEGIN CERT"), 100)
        for included in ("cmq", "libc6", "busybox*"):
            self.assertTrue(list(oci.root.glob(f"usr/share/doc/{included}/copyright")), included)


class Containers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        need(os.geteuid() == 0 and succeeds("unshare", "--mount", "--net", "true"), "root, to run the image")
        cls.image = Image(f"oci-archive:{package('*.oci.tar')}", scratch(cls.addClassCleanup))

    def start(self, **options):
        container = Container(self.image, scratch(self.addCleanup), **options)
        self.addCleanup(container.remove)
        return container

    def volume(self, mode, group=0, owner=0):
        directory = scratch(self.addCleanup)
        (directory / "lost+found").mkdir(mode=0o700)
        os.chown(directory, owner, group)
        directory.chmod(mode)
        return directory

    def check_message_survives(self, before_start=lambda: None, **options):
        """Sends in one container, and receives in a new one with the same volumes."""
        before_start()
        first = self.start(**options).await_health()
        first.execute("cmq", "queue", "create", "orders")
        first.execute("cmq", "send", "orders", "hello")
        first.stop()
        before_start()
        second = self.start(**options).await_health()
        self.assertEqual(second.execute("cmq", "receive", "orders"), "hello\n")
        second.stop()

    def test_command_replaces_the_broker(self):
        self.assertEqual(self.start(command=["cmq", "version"]).output().splitlines()[0], f"cmq {version()}")

    def test_quick_start(self):
        printed = self.start(command=["sh", "-ec", quick_start()]).output()
        self.assertRegex(printed, r"\ncreated orders\n\d+\nhello\n")

    def test_default_command_serves_without_a_volume(self):
        for mode, (environment, _) in MODES.items():
            with self.subTest(mode):
                container = self.start(environment=environment).await_health()
                self.assertEqual(container.execute("cat", "/proc/1/comm"), "cmq\n")
                self.assertEqual(container.execute("stat", "-c", "%U", "/proc/1"), "cmq\n")
                container.execute("cmq", "queue", "create", "orders")
                self.assertIn("orders", container.execute("cmq", "queue", "list"))
                container.execute("cmq", "schedule", "add", "morning", "tick", "--to", "orders",
                                  "--cron", "0 8 * * *", "--time-zone", "Europe/Berlin")
                container.stop()
                self.assertIn("Ready.", container.log().splitlines())

    def test_variables_set_the_name_and_the_port(self):
        for development in ("true", "false"):
            with self.subTest(development=development):
                environment = {"CMQ_DEV": development, "CMQ_NAME": "cmq.example.org,cmq", "CMQ_PORT": "9000"}
                container = self.start(environment=environment).await_health()
                container.execute("cmq", "queue", "list", "--endpoint", "https://cmq:9000")

    def test_configuration_from_elsewhere(self):
        volumes = {"/data": self.volume(0o700, owner=999)}
        self.start(command=["cmq", "init", "/data/own", "--port", "9000"], volumes=volumes).output()
        container = self.start(environment={"CMQ_CONFIG": "/data/own/cmq.yaml"}, volumes=volumes).await_health()
        container.execute("cmq", "queue", "create", "orders")
        self.assertEqual(container.execute("ls", "-A", "/var/lib/cmq"), "")

    def test_invalid_variable_stops_the_container(self):
        for name, value in {"CMQ_DEV": "yes", "CMQ_LISTEN": "nowhere", "CMQ_PORT": "http"}.items():
            with self.subTest(name):
                container = self.start(environment={name: value})
                self.assertEqual(container.process.wait(), 2, container.log())
                self.assertIn(f'"{value}"', container.log())

    def test_key_in_the_environment_needs_development_mode(self):
        container = self.start(environment={"CMQ_SECRET_KEY": "not-a-secret"}).await_health()
        self.assertIn("only with CMQ_DEV=true", container.log())
        self.assertNotIn("not-a-secret", container.log())

    def test_volume_of_another_user(self):
        for mode, (environment, path) in MODES.items():
            with self.subTest(mode):
                self.check_message_survives(environment=environment, user="1234:1234",
                                            volumes={path: self.volume(0o755, owner=1234)})

    def test_kubernetes_volume_open_to_all(self):
        for mode, (environment, path) in MODES.items():
            with self.subTest(mode):
                self.check_message_survives(environment=environment, read_only=True,
                                            volumes={path: self.volume(0o777), "/tmp": self.volume(0o777)})

    def test_kubernetes_volume_with_fs_group(self):
        for mode, (environment, path) in MODES.items():
            for group in (FS_GROUP, 999):
                with self.subTest(mode, group=group):
                    volume = self.volume(0o755)
                    self.check_message_survives(lambda: apply_fs_group(volume, group), environment=environment,
                                                group=group, volumes={path: volume})

    def test_compose_example(self):
        services = yaml.safe_load(COMPOSE.read_text())["services"]
        for service in services.values():
            self.assertEqual(service["image"], f"${{CMQ_IMAGE:-localhost/cmq:{version()}}}")
        broker = self.start(environment=services["cmq"]["environment"]).await_health()
        application = self.start(command=services["app"]["command"], environment=services["app"]["environment"],
                                 network=broker)
        self.assertRegex(application.output(), r"(?m)^\d+\nhello\n")


def apply_fs_group(volume, group):
    """Does what the kubelet does at each mount of a volume."""
    for path in (volume, *volume.rglob("*")):
        os.chown(path, -1, group)
        path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))


class Definitions(unittest.TestCase):
    """Debian 12 has neither tool, so these are skipped even in CI. conda-forge has both."""

    @unittest.skipUnless(shutil.which("actionlint"), "needs actionlint")
    def test_workflows(self):
        workflows = sorted(PROJECT.glob(".github/workflows/*.yml"))
        self.assertTrue(workflows)
        run("actionlint", *workflows, cwd=PROJECT)

    @unittest.skipUnless(shutil.which("docker-compose"), "needs docker-compose")
    def test_compose_file(self):
        if run("docker-compose", "version", "--short").startswith("1."):
            self.skipTest("needs docker-compose 2 or later")
        run("docker-compose", "--file", PROJECT / "src/packaging/compose/compose.yaml", "config", "--quiet")
        services = json.loads(run("docker-compose", "--file", COMPOSE, "config", "--format", "json"))["services"]
        self.assertEqual(services["app"]["environment"]["AWS_SECRET_ACCESS_KEY"],
                         services["cmq"]["environment"]["CMQ_SECRET_KEY"])
