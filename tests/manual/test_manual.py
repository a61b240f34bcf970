"""The manual is complete and current."""

import os
import re
import subprocess
from pathlib import Path
from urllib.parse import unquote

from needs import need_tools
from process import ROOT
from waiting import TIMEOUT

PAGES = sorted((ROOT / "man").glob("*.md"))


def project_files():
    for folder, folders, names in os.walk(ROOT):
        folders[:] = [name for name in folders if name not in ("build", ".git", "__pycache__", "node_modules")]
        yield from (Path(folder, name) for name in sorted(names))


def prose(file):
    return re.sub(r"(?ms)^ *```.*?^ *```", "", file.read_text())


def anchors(file):
    """Returns the anchors that GitHub makes of the headings."""
    found = set()
    for heading in re.findall(r"(?m)^#+ (.*)", prose(file)):
        anchor = re.sub(r"[^\w -]", "", re.sub(r"\]\(.*?\)", "", heading).lower()).replace(" ", "-")
        found.add(next(name for count in range(len(found) + 1)
                       if (name := f"{anchor}-{count}" if count else anchor) not in found))
    return found


def links(file):
    """Yields each link within the project, its target file and its anchor."""
    text = re.sub(r"`[^`]*`", "code", prose(file))
    for link in re.findall(r"\]\(([^\s)]*)", text) + re.findall(r"(?m)^\[[^]]+\]: +(\S+)", text):
        if not re.match(r"[a-z]+:", link):
            path, _, anchor = unquote(link).partition("#")
            yield link, (file.parent / path).resolve() if path else file, anchor


def link_problems():
    for file in project_files():
        for link, target, anchor in links(file) if file.suffix == ".md" else ():
            if not target.exists() or not target.is_relative_to(ROOT):
                yield f"{file.relative_to(ROOT)}: {link}: no such file"
            elif anchor and (target.suffix != ".md" or anchor not in anchors(target)):
                yield f"{file.relative_to(ROOT)}: {link}: no such heading"
    index = ROOT / "man/README.md"
    listed = {index, *(target for _, target, _ in links(index))}
    yield from (f"man/README.md does not list {page.name}" for page in PAGES if page not in listed)
    for page in PAGES:
        for span in re.findall(r"`[^`]*`", prose(page)):
            if span[1].isspace() or span[-2].isspace():
                yield f"man/{page.name} has nested or unpaired backticks: {span}"
        if not re.match(r"# .+\n\n[^\[\n]+\.\n\n", page.read_text()):
            yield f"man/{page.name} does not begin with a title and a summary of one line, without links"


def page_problems(folder):
    subprocess.run([ROOT / "src/make/man_pages.sh", folder], check=True, timeout=600)
    installed = {page.name for page in folder.glob("man?/*")}
    for page in sorted(folder.glob("man[57]/*")):
        shown = subprocess.run(["groff", "-k", "-t", "-man", "-ww", "-Tutf8", "-P-cbou", "-rLL=78n", page],
                               cwd=folder, capture_output=True, encoding="utf-8", timeout=TIMEOUT)
        if shown.returncode or shown.stderr:
            yield f"{page.name}: {shown.stderr}"
        if not re.search(r"\nNAME\n +cmq\S+ \S \w", shown.stdout):
            yield f"{page.name} has no NAME line"
        for rest in re.findall(r".*(?:\]\(|```|<!--|\|---|\.md\b\)|[\1-\3]).*", shown.stdout):
            yield f"{page.name} shows Markdown: {rest}"
    names = {name.rpartition(".")[0] for name in installed}
    for file in project_files():
        text = file.read_text(errors="replace").replace("\\-", "-")
        missing = set(re.findall(r"\bman[ :](cmq(?:\.yaml|[a-z-]*[a-z]))(?![\w-])", text)) - names
        missing |= {f"{name}.{section}" for name, section in re.findall(r"\b(cmq[a-z.-]*) ?\(([157])\)", text)}
        yield from (f"{file.relative_to(ROOT)} names {name}, which is no page" for name in sorted(missing - installed))


def test_the_pages_of_commands_the_completions_and_the_tables_are_up_to_date(cmq):
    cmq.python("tests/manual/generate.py", "--check", cmq.binary)


def test_no_link_is_dead_the_index_lists_every_page_and_backticks_pair_up():
    problems = "\n".join(link_problems())
    assert not problems, problems


def test_every_man_page_that_is_named_anywhere_is_installed_and_renders(tmp_path):
    need_tools("go-md2man", "groff")
    problems = "\n".join(page_problems(tmp_path))
    assert not problems, problems
