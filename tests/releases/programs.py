"""Runs the last release's own examples, manual sessions and API scripts against $CMQ_BINARY.

    programs.py TEST_PROGRAM [DOCTEST_OPTION...]
    programs.py --files   prints the test files that TEST_PROGRAM must contain

Those tests find what they run by relative paths, so they are started in a copy of that release's files. The copy is
first patched with differences.diff, which explains itself.
"""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

FOLDER = Path(__file__).resolve().parent
ROOT = FOLDER.parents[1]
DIFFERENCES = FOLDER / "differences.diff"
DRIVERS = [f"tests/{name}.cpp" for name in ("cli/examples", "cli/examples_folder", "cli/first_page", "cli/transcripts",
                                            "cli/permissions", "api/sdk", "api/crowds", "amazon/amazon")]
# Endpoints that the broker must refuse. If it failed to, it could push to them, so they are moved to loopback.
LOOPBACK = {"10.1.2.3": "127.1.2.3", "169.254.169.254": "127.0.0.2", "http://a.org/": "http://127.0.0.1:1/"}


def keep_on_loopback(tree):
    for script in tree.glob("tests/api/*.py"):
        text = script.read_text()
        for remote, local in LOOPBACK.items():
            text = text.replace(remote, local)
        script.write_text(text)


def apply_differences(tree):
    manual = " ".join((ROOT / "man/upgrading.md").read_text().split())
    for entry in re.split(r"^Listed as: ", DIFFERENCES.read_text(), flags=re.MULTILINE)[1:]:
        words, _, patch = entry.partition("\n")
        if not words.strip() or words not in manual:
            sys.exit(f"{DIFFERENCES.name}: man/upgrading.md does not say: {words}")
        alone = {**os.environ, "GIT_CEILING_DIRECTORIES": str(tree.parent)}
        subprocess.run(["git", "apply"], input=patch, text=True, cwd=tree, env=alone, check=True)
        print("expected difference:", words, flush=True)


def write_examples(tree):
    """Returns a folder with the examples of each command's --help, which its man page repeats."""
    folder = tree / "examples"
    folder.mkdir()
    for page in tree.glob("man/man1/cmq-*.1"):
        section = page.read_text().partition(".SH EXAMPLES\n")[2].partition("\n.SH ")[0]
        lines = "".join(re.findall(r"^\.B (.*\n)", section, re.MULTILINE))
        escapes = {r"\-": "-", r"\(dq": '"', r"\&": "", r"\e": "\\"}
        for escape, text in escapes.items():
            lines = lines.replace(escape, text)
        (folder / page.stem).write_text(lines)
    return folder


def cases_for(tree):
    """Yields doctest's filter for each case, unless the release lacks it, or its script, page or example."""
    readme = (tree / "README.md").read_text()
    for driver in DRIVERS:
        released = (tree / driver).read_text()
        for case in re.split(r"\b(?:SCENARIO|TEST_CASE)\(", (ROOT / driver).read_text())[1:]:
            name = case.split('"')[1]
            lacks = [words for words in re.findall(r'block_with\("([^"]+)"', case) if words not in readme]
            needed = re.findall(r'(?<!write\()"((?:tests|man)/[\w/.]+)[ "]', case)
            lacks += [file for file in needed if not (tree / file).exists()]
            if f'"{name}"' not in released:
                lacks.append("this case")
            if lacks:
                print(f"left out, as the release lacks {lacks[0]}: {name}", flush=True)
            else:
                yield "*" + name.replace(",", "?") + "*"


def link_moved_files(tree):
    """The release's scripts and today's drivers look for some files in different places."""
    (tree / "src/console").mkdir(parents=True)  # for comparisons with what the binary embeds
    for file in (ROOT / "src/daemon/console").rglob("*.*"):
        (tree / "src/console" / file.name).symlink_to(file)
    for folder in ("src/daemon", "src/packaging", "third_party"):
        (tree / folder).symlink_to(ROOT / folder)
    if not (tree / "man/examples").exists():
        (tree / "man/examples").symlink_to("../tests/examples")


def main(program, *options):
    release = (FOLDER / "releases.txt").read_text().split()[-1]
    with tempfile.TemporaryDirectory() as place:
        tree = Path(place).resolve()
        archive = subprocess.check_output(["git", "archive", release, "README.md", "man", "tests"], cwd=ROOT)
        subprocess.run(["tar", "--extract", "--directory", tree], input=archive, check=True)
        (tree / "build").symlink_to(ROOT / "build")  # for the npm packages
        link_moved_files(tree)
        apply_differences(tree)
        keep_on_loopback(tree)
        environment = {**os.environ, "CMQ_BINARY": os.path.abspath(os.environ["CMQ_BINARY"]), "AMAZON_CASES": "all",
                       "CMQ_EXAMPLES": str(write_examples(tree))}
        filters = ["--source-file=" + ",".join(f"*{driver}" for driver in DRIVERS),
                   "--test-case=" + ",".join(cases_for(tree))]
        print(f"running the programs of {release}", flush=True)
        return subprocess.run([os.path.abspath(program), *filters, *options], cwd=tree, env=environment).returncode


if __name__ == "__main__":
    if sys.argv[1:] == ["--files"]:
        print(*DRIVERS)
    else:
        sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
