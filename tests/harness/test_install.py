"""Tests which packages third_party/install.sh chooses, on machines whose package managers are small scripts."""

import re
import shutil
import tempfile
from pathlib import Path

from process import ROOT

THIRD_PARTY = ROOT / "third_party"

LIBRARIES = set("""libcpp-httplib-dev libssl-dev libsqlite3-dev libyaml-cpp-dev libexpected-dev libcli11-dev
                   rapidjson-dev nlohmann-json3-dev libre2-dev libabsl-dev libxxhash-dev libisal-dev""".split())
TRY = LIBRARIES | {"pkgconf", "mold"}
BUILD = {"g++", "ccache", "go-md2man"}
TEST = set("doctest-dev python3 python3-jsonschema python3-boto3 curl jq openssl tzdata git strace".split())
TEST |= {"iproute2", "parallel", "python3-pytest", "python3-yaml", "xz-utils"}


def archive(clang, gcc, boost, others):
    """Maps packages to their versions. It lacks the numbered packages that it does not name, and has all others."""
    return {**dict.fromkeys(("clang", "clang-tidy", "libclang-rt-dev"), f"1:{clang}.0-55"),
            "g++": f"4:{gcc}.2.0-3", "libboost-dev": f"{boost}.0.3", **others}


CLANG_16 = dict.fromkeys(("clang-16", "clang-tidy-16", "libclang-rt-16-dev"), "1:16.0.6-15")
DEBIAN_12 = archive(14, 12, "1.74", {**CLANG_16, "libboost1.81-dev": "1.81.0-5"})
DEBIAN_13 = archive(19, 14, "1.83", {"clang-17": "1:17.0.6-22"})
UBUNTU_22 = archive(14, 11, "1.74", {"chromium": "(none)"})
UBUNTU_24 = archive(18, 13, "1.83", {**CLANG_16, "chromium": "(none)", "awscli": "(none)"})

# These keep the machine's state in the working directory.
APT = {
    "dpkg-query": "sed 's/$/ install ok installed/' installed",
    "version-of": """while read -r name version; do [ $name != $1 ] || { echo $version; exit; }; done <archive
        case $1 in *clang*-[0-9]* | libboost1*) echo '(none)' ;; *) echo 1.0 ;; esac""",
    "apt-cache": r"""shift; [ -e lists ] || exit 0
        for name; do printf '%s:\n  Installed: (none)\n  Candidate: ' $name; version-of $name; done""",
    "apt-get": """while [ "${1#-}" != "$1" ]; do shift; done
        case $1 in
        indextargets) [ ! -e lists ] || echo lists; exit ;;
        download) : >$2_1_all.deb; exit ;;
        esac
        echo "apt-get $*" >>calls
        [ "$(id -u)" = 0 ] || exit 100
        if [ -s locks ]; then sed -i 1d locks; echo 'E: Could not get lock. It is held by process 7'; exit 100; fi
        if [ $1 = update ]; then : >lists; [ ! -e broken-repository ]; exit; fi
        [ "$1 $2 $3" = 'install --no-install-recommends --no-remove' ] && shift 3 || exit 100
        for name; do [ ! -e conflict-$name ] || { echo "E: $name conflicts"; exit 100; }; done
        for name; do echo $name $(version-of $name); done >>installed""",
    "dpkg-deb": "mkdir -p $3/usr/include/doctest $3/usr/sbin && cd $3/usr && : >include/doctest/doctest.h >sbin/nginx",
}
SUDO = {"sudo": '[ $1 = -n ] || USER_ID=0 exec "$@"'}
CONDA = {"micromamba": """echo "micromamba $*" >>calls
    mkdir -p build/conda/conda-meta && cd build/conda/conda-meta && : >history
    until [ $1 = conda-forge ]; do shift; done; shift
    for name; do : >"${name%[>=]=*}-1-h.json"; done"""}


class Machine:
    """A fresh machine, whose apt has no lists."""

    def __init__(self, cmq, offers, programs=APT, user=0, installed=()):
        self.cmq, self.home, self.user = cmq, Path(tempfile.mkdtemp(dir=cmq.home)), user
        (self.home / "bin").mkdir()
        for name in "awk cat cp dirname echo env grep mkdir rm sed tr xargs".split():
            (self.home / "bin" / name).symlink_to(shutil.which(name))
        for name, body in {"id": "echo $USER_ID", "sleep": ":", **programs}.items():
            self.write(f"bin/{name}", f"#!/bin/sh\n{body}\n")
            (self.home / "bin" / name).chmod(0o755)
        self.write("archive", "".join(f"{name} {version}\n" for name, version in offers.items()))
        self.write("installed", "".join(f"{name} {offers.get(name, '1.0')}\n" for name in installed))

    def write(self, name, text=""):
        (self.home / name).write_text(text)

    def packages(self):
        return set((self.home / "installed").read_text().split()[::2]) | {
            "conda:" + path.name.removesuffix("-1-h.json") for path in self.home.glob("build/conda/conda-meta/*.json")}

    def script(self, name, *words, status=0, **variables):
        self.write("calls")
        variables.update(PATH=self.home / "bin", USER_ID=self.user)
        done = self.cmq.execute(THIRD_PARTY / name, *words, cwd=self.home, variables=variables, statuses=[status])
        assert "not found" not in done.stderr
        self.said, self.calls = done.stderr, (self.home / "calls").read_text()

    def install(self, *sections, **options):
        """Returns the packages that are new afterwards."""
        before = self.packages()
        self.script("install.sh", *sections, **options)
        return self.packages() - before


def test_debian_12_gets_numbered_versions_and_each_section_only_its_own(cmq):
    machine = Machine(cmq, DEBIAN_12, installed=["clang"])
    assert machine.install("try") == TRY | {"clang-16", "libboost1.81-dev"}
    assert machine.install("test") == TEST
    assert machine.install() == BUILD
    assert {"chromium", "awscli", "clang-tidy-16", "libclang-rt-16-dev"} < machine.install("testall")
    assert (machine.home / "build/nginx/nginx").exists() and "nginx" not in machine.packages()
    machine.install("testall")
    assert machine.calls + machine.said == ""


def test_newer_systems_get_their_default_versions_by_sudo(cmq):
    for offers in (DEBIAN_13, UBUNTU_24):
        machine = Machine(cmq, offers, APT | SUDO | CONDA, user=1000)
        assert machine.install("test") == TRY | TEST | {"clang", "libboost-dev"}


def test_installed_clang_is_enough(cmq):
    machine = Machine(cmq, DEBIAN_13, installed=["clang-17"])
    assert machine.install("try") == TRY | {"libboost-dev"}


def test_tools_that_ubuntu_lacks_are_named_and_block_nothing(cmq):
    machine = Machine(cmq, UBUNTU_24, APT | CONDA)
    assert TRY | BUILD | TEST | {"nodejs", "clang-tidy"} < machine.install("testall")
    machine.install("testall")
    assert "without awscli chromium," in machine.said
    assert machine.calls == ""


def test_conflict_stops_only_what_the_build_needs(cmq):
    machine = Machine(cmq, DEBIAN_13)
    machine.write("conflict-jq")
    assert machine.install("test") == TRY | TEST - {"jq"} | {"clang", "libboost-dev"}
    machine.write("conflict-g++")
    machine.install(status=1)
    assert "g++ conflicts" in machine.said


def test_broken_repository_blocks_nothing(cmq):
    machine = Machine(cmq, UBUNTU_24)
    machine.write("broken-repository")
    assert TRY < machine.install("try")


def test_ubuntu_22_without_conda_ends_with_a_remedy(cmq):
    machine = Machine(cmq, UBUNTU_22)
    assert machine.install("try", status=1) == set()
    assert "clang>=16 libboost-dev>=1.81; install micromamba" in machine.said
    assert machine.install("try", DEPS="none") == set()


def test_conda_supplies_what_apt_cannot(cmq):
    for kind in ((UBUNTU_22, APT | CONDA), ({}, CONDA), (DEBIAN_12, APT | CONDA, 1000)):
        machine = Machine(cmq, *kind)
        new = machine.install("try")
        assert {"conda:clangxx", "conda:mold", "conda:libboost-headers"} < new
        assert not new & (TRY | {"conda:gxx", "conda:python"})
        assert machine.install() == {"conda:gxx", "conda:ccache", "conda:go-md2man"}
        assert re.search(r"^micromamba install (?!.*freeze).* clangxx==1 .* openssl==1 .* gxx>=", machine.calls)


def test_conda_gets_both_bounds_for_every_compiler_and_library(cmq):
    def rows(name):
        return [line.split() for line in (THIRD_PARTY / name).read_text().splitlines() if line[:1].isalpha()]

    machine = Machine(cmq, {}, CONDA)
    machine.install("testall")
    bounded = [row[0] for row in rows("conda.txt") if len(row) > 1]
    for name in ["clangxx", "gxx", "python", "boto3", *bounded, *(row[3] for row in rows("libraries.txt"))]:
        assert re.search(rf" {name}>=[\d.]+,<[\d.]+\s", machine.calls)
    machine.install("testall")
    assert machine.calls == ""


def test_machine_that_cannot_install_uses_what_it_has(cmq):
    for programs, reason in (({}, "no apt"), (APT, "needs root or sudo")):
        machine = Machine(cmq, DEBIAN_12, programs, user=1000)
        assert machine.install("test") == set()
        assert reason in machine.said
        machine.install("test", status=1, DEPS="apt")


def test_user_without_root_keeps_the_compiler_of_the_machine(cmq):
    installed = LIBRARIES | {"clang", "libboost-dev", "pkgconf"}
    machine = Machine(cmq, UBUNTU_24, APT | CONDA, user=1000, installed=installed)
    for section in ("try", "test"):
        machine.install(section)
        assert machine.calls == ""
    assert re.search("without mold .*jq.* root or sudo", machine.said)
    assert (machine.home / "build/include/doctest/doctest.h").exists()


def test_wait_for_the_lock_ends(cmq):
    machine = Machine(cmq, DEBIAN_12)
    machine.write("locks", "held\n" * 5)
    machine.install("try", status=1, APT_WAIT="6")
    assert re.search("has not ended in 6 seconds.*process 7", machine.said)
    assert TRY < machine.install("try", APT_WAIT="6")


def test_packaging_needs_debian(cmq):
    machine = Machine(cmq, DEBIAN_13)
    machine.write("os-release", "ID=ubuntu\n")
    assert machine.install("packaging", status=1, OS_RELEASE="os-release") == set()
    machine.write("os-release", "ID=debian\n")
    assert TRY | BUILD | {"rpm"} < machine.install("packaging", OS_RELEASE="os-release")


def test_mistakes_are_refused(cmq):
    machine = Machine(cmq, DEBIAN_12)
    machine.install("tests", status=1)
    machine.install(status=1, DEPS="yum")


def test_hint_names_the_package_of_this_machine(cmq):
    old_boost = {"compiler": '[ $1 = --version ] || ! grep -q BOOST_VERSION', "pkgconf": ":"}
    for offers, hint in ((DEBIAN_12, "install libboost1.81-dev\n"), (UBUNTU_24, "install libboost-dev\n"),
                         (UBUNTU_22, "does not offer libboost-dev>=1.81")):
        machine = Machine(cmq, offers, APT | old_boost)
        machine.write("lists")
        machine.script("libraries.sh", "--cflags", "try", "compiler", status=1, PKG_CONFIG="pkgconf")
        assert hint in machine.said
