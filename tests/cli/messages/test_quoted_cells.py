"""Tab-separated text whose cells have quotes: `--colsep` refuses what may be CSV, and `--exact` passes it."""

ROWS = '"Heroes"\t12" single\n"open\t""\n'
SHOW = ("--colsep", r"\t", "--", "printf", r"[%s] [%s]\n", "{1}", "{2}")
SHOWN = '["Heroes"] [12" single]\n["open] [""]\n'


def fill(cmq):
    cmq("queue", "create", "q")
    cmq("send", "q", "--lines", stdin=ROWS)


def test_the_error_names_both_options(cmq, broker):
    fill(cmq)
    failed = cmq.run("receive", "q", "--replace", *SHOW, statuses=[1])
    assert failed.stdout == ""
    assert "--csv" in failed.stderr and "--exact" in failed.stderr


def test_a_worker_passes_the_quotes(cmq, broker):
    fill(cmq)
    assert cmq("receive", "q", "--drain", "--replace", "--exact", *SHOW) == SHOWN


def test_a_stage_passes_the_quotes(cmq, broker):
    fill(cmq)
    cmq("queue", "create", "next")
    cmq("receive", "q", "--drain", "--output-to", "next", "--lines", "--replace", "--exact", *SHOW)
    assert cmq("receive", "next", "--drain") == SHOWN


def test_run_passes_the_quotes(cmq):
    assert cmq("run", "--exact", *SHOW, stdin=ROWS) == SHOWN
    assert cmq("run", "--exact", "--null", *SHOW, stdin=ROWS.replace("\n", "\0")) == SHOWN
    assert cmq.run("run", *SHOW, stdin=ROWS, statuses=[1]).stdout == ""


def test_exact_is_refused_beside_csv(cmq, broker):
    fill(cmq)
    cmq("receive", "q", "--replace", "--exact", "--csv", *SHOW, statuses=[2])
