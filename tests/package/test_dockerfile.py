"""Carries out the Dockerfile in a root from debootstrap, and runs a broker from the result. `make test-dockerfile`.

It needs root and the machine's Debian mirror, and compiles everything. Two variables save time; what they name is
copied, not changed:

    DOCKERFILE_BUILD   this checkout's build/release after `make package` on Debian 12; make reuses what is up to date
    DOCKERFILE_ROOT    the result of `debootstrap --variant=minbase bookworm`
"""

import os
import shutil
import unittest
from types import SimpleNamespace

import dockerfile
from containers import Container, Image, run
from needs import need
from test_packages import MODES, PROJECT, files_of, scratch, succeeds


def make_debian(root):
    if os.environ.get("DOCKERFILE_ROOT"):
        run("cp", "--archive", os.environ["DOCKERFILE_ROOT"] + "/.", root)
    else:
        need(shutil.which("debootstrap"), "debootstrap")
        mirrors = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
        need(mirrors, "a Debian mirror in apt's lists")
        run("unshare", "--mount", "debootstrap", "--variant=minbase", "bookworm", root, mirrors[0], timeout=3600)
    # Debian's image has no lists of packages, and starts no services. An engine supplies the resolver's files.
    shutil.rmtree(root / "var/lib/apt/lists")
    (root / "var/lib/apt/lists").mkdir()
    (root / "usr/sbin/policy-rc.d").write_text("#!/bin/sh\nexit 101\n")
    (root / "usr/sbin/policy-rc.d").chmod(0o755)
    run("cp", "--remove-destination", "/etc/hosts", "/etc/resolv.conf", root / "etc")


def add_objects(stage, directory):
    stage.path("build").mkdir(exist_ok=True)
    run("cp", "--archive", f"{directory}/.", stage.path("build/release"))
    # clang's precompiled headers name their sources by absolute paths.
    if not stage.path(PROJECT).exists():
        stage.path(PROJECT).parent.mkdir(parents=True, exist_ok=True)
        stage.path(PROJECT).symlink_to(stage.directory)


def owners_and_modes(root):
    return sorted(run("find", root, "-mindepth", "1", "-printf", r"%P %U:%G %M\n").splitlines())


class Dockerfile(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        need(os.geteuid() == 0 and succeeds("unshare", "--mount", "--net", "true"), "root, to build and run the image")
        os.umask(0o022)
        directory = scratch(cls.addClassCleanup)
        context = directory / "context"
        dockerfile.copy_context(context)
        cls.commit = run("git", "-c", f"safe.directory={PROJECT}", "rev-parse", "--short=8", "HEAD", cwd=PROJECT)
        stages = dockerfile.stages()

        build = dockerfile.Stage(directory / "build", context)
        make_debian(build.root)
        for instruction, argument in stages["debian:12 AS build"]:
            if argument.startswith("make ") and os.environ.get("DOCKERFILE_BUILD"):
                add_objects(build, os.environ["DOCKERFILE_BUILD"])
            build.carry_out(instruction, argument)

        final = dockerfile.Stage(directory / "final", context, build=build)
        for instruction, argument in stages["scratch"]:
            if instruction in ("COPY", "RUN", "WORKDIR"):
                final.carry_out(instruction, argument)
        cls.image = SimpleNamespace(root=final.root, config=dockerfile.configuration(stages["scratch"]))
        (archive,) = build.path("build/packages").glob("*.oci.tar")
        cls.packaged = Image(f"oci-archive:{archive}", scratch(cls.addClassCleanup))

    def start(self, **options):
        container = Container(self.image, scratch(self.addCleanup), **options)
        self.addCleanup(container.remove)
        return container

    def test_image_is_that_of_make_package(self):
        self.assertEqual(self.image.config, self.packaged.config)
        self.assertEqual(files_of(self.image.root), files_of(self.packaged.root))
        self.assertEqual(owners_and_modes(self.image.root), owners_and_modes(self.packaged.root))

    def test_modes_of_the_context_do_not_reach_the_image(self):
        self.assertIn("etc/passwd 0:0 -rw-r--r--", owners_and_modes(self.image.root))

    def test_version_names_the_commit(self):
        need((PROJECT / ".git").is_dir(), "a clone, not a linked work tree")
        self.assertIn(self.commit.strip(), self.start(command=["cmq", "version"]).output())

    def test_broker_delivers_a_message(self):
        for mode, (environment, _) in MODES.items():
            with self.subTest(mode):
                container = self.start(environment=environment).await_health()
                container.execute("cmq", "queue", "create", "orders")
                container.execute("cmq", "send", "orders", "hello")
                self.assertEqual(container.execute("cmq", "receive", "orders"), "hello\n")
                container.stop()
