"""Reads our Dockerfile, and carries out its steps with chroot. An instruction that it does not know is an error."""

import json
import shlex
import shutil
import subprocess
from pathlib import Path

from containers import run

PROJECT = Path(__file__).resolve().parents[2]
STEP_SECONDS = 3 * 3600  # only ends a step that hangs

# The mounts end with the step's namespace.
ENTER = """
mount -t proc proc "$1/proc"
mount -t tmpfs -o mode=755 dev "$1/dev"
for device in null zero random urandom; do
    touch "$1/dev/$device"
    mount --bind "/dev/$device" "$1/dev/$device"
done
ln -s /proc/self/fd "$1/dev/fd"
exec chroot "$1" /usr/bin/env -i -C "$2" HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin /bin/sh -c "$3"
"""


def lines_of(name):
    lines = (PROJECT / name).read_text().replace("\\\n", "").splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def stages():
    """Maps what follows each FROM to its steps, which are pairs of an instruction and its argument."""
    found = {}
    for line in lines_of("src/packaging/Dockerfile"):
        instruction, argument = line.split(" ", 1)
        if instruction == "FROM":
            steps = found[argument] = []
        else:
            steps.append((instruction, argument))
    return found


def health_check(argument):
    options, command = argument.split("CMD ", 1)
    check = {"Test": ["CMD", *json.loads(command)]}
    for option in options.split():
        name, seconds = option.split("=")
        check[name.title().replace("-", "")] = int(seconds.removesuffix("s")) * 10**9
    return check


SETTINGS = {
    "CMD": ("Cmd", json.loads),
    "ENTRYPOINT": ("Entrypoint", json.loads),
    "ENV": ("Env", shlex.split),
    "EXPOSE": ("ExposedPorts", lambda ports: {port: {} for port in ports.split()}),
    "HEALTHCHECK": ("Healthcheck", health_check),
    "LABEL": ("Labels", lambda labels: dict(label.split("=", 1) for label in shlex.split(labels))),
    "STOPSIGNAL": ("StopSignal", str),
    "USER": ("User", str),
    "VOLUME": ("Volumes", lambda paths: {path: {} for path in paths.split()}),
    "WORKDIR": ("WorkingDir", str),
}


def configuration(steps):
    """What an engine records for a stage that begins with nothing."""
    config = {}
    for instruction, argument in steps:
        if instruction not in ("COPY", "RUN"):
            key, read = SETTINGS[instruction]
            assert key not in config, f"a second {instruction}"
            config[key] = read(argument)
    return config


def copy_context(target):
    """Copies what .dockerignore admits, with every file executable, as an engine gets it from Windows."""
    rules = lines_of(".dockerignore")
    assert not set("*?[") & set("".join(rules)), "only plain paths are understood"
    ignored = {PROJECT / rule for rule in rules if rule[0] != "!"}
    shutil.copytree(PROJECT, target, symlinks=True,
                    ignore=lambda folder, names: [name for name in names if Path(folder, name) in ignored])
    for rule in rules:
        if rule[0] == "!" and (PROJECT / rule[1:]).exists():
            run("cp", "--archive", "--parents", rule[1:], target, cwd=PROJECT)
    run("chmod", "-R", "755", target)


class Stage:
    """A stage in the directory `root`. `earlier` has the stages that it may copy from, by name."""

    def __init__(self, root, context, **earlier):
        self.root, self.context, self.earlier = root, context, earlier
        self.directory = Path("/")

    def path(self, inside):
        return self.root / (self.directory / inside).relative_to("/")

    def carry_out(self, instruction, argument):
        print(instruction, argument, flush=True)
        if instruction == "RUN":
            subprocess.run(["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", ENTER, "sh", self.root,
                            self.directory, argument], stdin=subprocess.DEVNULL, check=True, timeout=STEP_SECONDS)
        elif instruction == "COPY":
            self.copy(argument.split())
        else:
            assert instruction == "WORKDIR", f"{instruction} is not understood here"
            self.directory /= argument
            self.path(".").mkdir(parents=True, exist_ok=True)

    def copy(self, words):
        origin, options = self.context, ["--no-preserve=ownership"]
        if words[0].startswith("--from="):
            origin, options = self.earlier[words.pop(0).removeprefix("--from=")].root, []
        *sources, target = words
        assert target.endswith(("/", ".")), "the target must be a directory"
        self.path(target).mkdir(parents=True, exist_ok=True)
        for source in sources:
            path = origin / source.lstrip("/")
            run("cp", "--archive", *options, f"{path}/." if path.is_dir() else path, self.path(target))
