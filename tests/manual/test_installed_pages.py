"""src/packaging/install.sh replaces the manual of an earlier release, and touches no page of another program."""

import shutil

from needs import need_tools
from process import ROOT

FOREIGN = {"share/man/man1/cmqtt.1": '.TH CMQTT 1 "" "cmqtt 2.0"\n',
           "share/man/man7/cmq-plugin.7": ".TH CMQ-PLUGIN 7\n"}
OUTDATED = {"share/man/man1/cmq-gone.1": '.TH CMQ-GONE 1 "" "cmq 0.7.0" "cmq"\n',
            "share/man/man7/cmq-scaling.7": '\'\\" t\n.TH CMQ-SCALING 7 "" "cmq 0.7.0" cmq\n',
            "share/doc/cmq/man/scaling.md": "# Scaling\n"}


def files_in(prefix):
    return {str(file.relative_to(prefix)) for file in prefix.rglob("*") if file.is_file()}


def test_only_the_pages_of_this_release_and_of_other_programs_remain(cmq):
    need_tools("go-md2man")
    prefix = cmq.home / "my prefix"
    for name, text in (FOREIGN | OUTDATED).items():
        (prefix / name).parent.mkdir(parents=True, exist_ok=True)
        (prefix / name).write_text(text)

    # Any small program can stand for cmq, and is not stripped.
    cmq.execute("src/packaging/install.sh", "copy", shutil.which("sh"), prefix, cwd=ROOT, variables={"STRIP": "true"})
    installed = files_in(prefix)
    assert not installed & set(OUTDATED)
    assert installed >= {*FOREIGN, "share/man/man1/cmq.1", "share/man/man5/cmq.yaml.5", "share/doc/cmq/man/install.md"}

    cmq.execute("src/packaging/install.sh", "remove", prefix, cwd=ROOT)
    assert files_in(prefix) == set(FOREIGN)
