"""The commands that `cmq run` runs or refuses, its --shell, and its answers to the habits of xargs and parallel."""

import os
import re

import pytest

AWKWARD = ["a  b", "it's", '"q"', "$(touch made)", "`touch made`", "a; touch made", "*", "-n", "back\\slash", "a\nb",
           "$1 ${_cmq_1}", "{}", "é #"]
# Like ssh, it gives the words after the host to a shell.
SSH = '#!/bin/sh\nhost=$1; shift; export host; exec sh -c "$*"\n'


@pytest.fixture(autouse=True)
def programs(cmq):
    """Installs `ssh`, and `show`, which prints each argument in brackets. No value may create the file `made`."""
    folder = cmq.home / "bin"
    folder.mkdir()
    for name, text in ("ssh", SSH), ("show", "#!/bin/sh\nprintf '[%s]' \"$@\"\n"):
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    cmq.environment["PATH"] = f"{folder}:{os.environ['PATH']}"
    yield
    assert not (cmq.home / "made").exists()


def run(cmq, *words, values=("a",), status=0):
    return cmq.run("run", "-0", *words, stdin="".join(f"{value}\0" for value in values), statuses=[status])


def refusal(cmq, *words):
    """Returns the error, which may name only options that the command has, apart from those typed."""
    done = cmq.run("run", *words, stdin="made\n", statuses=[2])
    assert done.stdout == "" and "$(cat)" not in done.stderr
    named = set(re.findall(r"--[a-z][\w-]*", done.stderr.replace("jq --arg", "")))
    assert all(option in " ".join(words) or option in cmq("run", "--help") for option in named), done.stderr
    return done.stderr


@pytest.mark.parametrize("words, printed", [
    (["show"], "[{}]"),
    (["show", "{}@2x.png", "a={},b"], "[{}@2x.png][a={},b]"),
    (["show", "My Out/{}"], "[My Out/{}]"),
    (["show", "HEAD@{1}", ">", "|", "{}"], "[HEAD@{1}][>][|][{}]"),
    (["sh", "-c", 'show "$1"'], "[{}]")])
def test_an_argument_takes_any_value(cmq, words, printed):
    assert run(cmq, "--", *words, values=AWKWARD).stdout == "".join(printed.replace("{}", one) for one in AWKWARD)


@pytest.mark.parametrize("words, printed", [
    (["--", "ssh", "{}", "show $host"], "[{}]"),
    (["--", "ssh", "host", "show"], "[{}]"),
    (["--", "ssh", "host", "show in/{}"], "[in/{}]"),
    (["--", "show", "-c", "{}"], "[-c][{}]"),
    (["--", "show", "Processing {}"], "[Processing {}]"),
    (["--", "show", "cat in/{}"], "[cat in/{}]"),
    (["--shell", "eval show {}"], "[{}]"),
    (["--shell", "echo {} | xargs show"], "[{}]"),
    (["--shell", "echo show {} | /bin/sh"], "[{}]"),
    (["--shell", "line={}; ssh host show $line"], "[{}]"),
    (["--shell", "true && > /dev/null true; 2>&1 show -e {}"], "[-e][{}]")])
def test_what_could_be_code_fails_only_the_jobs_whose_values_are_not_plain(cmq, words, printed):
    plain = ["me@host:/a_b+c,d=e-1.txt", "été"]
    done = run(cmq, *words, values=[plain[0], *AWKWARD, plain[1]], status=10)
    assert done.stdout == "".join(printed.replace("{}", one) for one in plain)


@pytest.mark.parametrize("words", [
    ["{}"], ["sh", "-c", "touch {}"], ["bash", "-c"], ["python3", "-c", "open('{}', 'w')"], ["awk", "/{}/", "log"],
    ["jq", ".a // {}", "file"], ["flock", "lock", "-c", "touch {}"], ["su", "-c", "touch {}"], ["ssh", "host"],
    ["ssh", "host", "{} a"], ["touch", "{}", "out/{%.}.png"], ["touch", "{}", "{^.txt}.md"], ["touch", "{}", "{:}"],
    ["touch", "{}", "{..}.png"], ["touch", "{}", "out/{file}"], ["touch", "out/{%}"], ["touch", "{1}"],
    ["sh", "-c", 'touch "$1"', "{}", "b"], ["touch", ":::", "a", ":::", "b"], ["touch", ":::+", "a"]], ids=" ".join)
def test_certain_code_and_the_syntax_of_other_tools_are_refused(cmq, words):
    refusal(cmq, "--", *words)


@pytest.mark.parametrize("words, printed", [
    (["--", "show", "x y", "{.}", ":::", "a.txt", "b c.txt"], "[x y][a][x y][b c]"),
    (["--", "show", "::::", "FILE"], "[show 1; show 2]"),
    (["--shell", "{}"], "[1][2]"),
    (["--", "{}"], "[1][2]")])
def test_the_command_that_a_refusal_shows_works(cmq, words, printed):
    (cmq.home / "FILE").write_text("show 1; show 2\n")
    (cmq.home / "bin/cmq").symlink_to(cmq.binary)
    assert cmq.execute("sh", "-c", refusal(cmq, *words).partition("write: ")[2]).stdout == printed


@pytest.mark.parametrize("script, printed", [
    ("show {}", "[{}]"),
    ("true && show", "[{}]"),
    ("show a{}b {}{} \"a/\"{}'.b' | cat", "[a{}b][{}{}][a/{}.b]"),
    ('f() { show "$1" {}; }; set -- x; f y', "[y][{}]"),
    ('show "$(printf %s {})" $#', "[{}][0]"),
    ("printf %s {} > ./{}.out; cat < ./{}.out", "{}"),
    ("mkdir ./{}.d; : > ./{}.d/f; show ./{}.d/*", "[./{}.d/f]"),
    ('for x in {} b; do show "$x"; done', "[{}][b]"),
    ("case {} in none) ;; *) show {};; esac", "[{}]"),
    ("IFS=a; x=${HOME:+y}; (show \\\n {} $x{})", "[{}][y{}]"),
    ("show 'a\"' \"b'\" \\' '{ }' '{x}/' {}", "[a\"][b']['][{ }][{x}/][{}]"),
    ('line={}; # a comment\nshow "`echo a`" $((1 + 1)) "$line"', "[a][2][{}]"),
    ("show " + "{} " * 11, "[{}]" * 11)])
def test_a_script_gets_each_value_exactly(cmq, script, printed):
    done = run(cmq, "--shell", script, values=AWKWARD)
    assert done.stdout == "".join(printed.replace("{}", one) for one in AWKWARD)


def test_the_braces_of_find_are_not_taken_for_the_line(cmq):
    (cmq.home / "made.d").mkdir()
    for name in "a.tmp", "kept":
        (cmq.home / "made.d" / name).touch()
    refusal(cmq, "--", "find", "{}.d", "-name", "*.tmp", "-exec", "rm", "-r", "{}", ";")
    refusal(cmq, "--shell", "find {}.d -name '*.tmp' -exec rm -r {} +")
    run(cmq, "--shell", r'find {} -name "*.tmp" -exec rm \{\} +', values=["made.d"])
    assert os.listdir(cmq.home / "made.d") == ["kept"]


def test_a_name_that_is_only_an_extension_does_not_become_its_directory(cmq):
    done = run(cmq, "--", "show", "{.}.bak", values=["x/.env", "x/a.env", "x/.a.env", "x/"], status=10)
    assert done.stdout == "[x/a.bak][x/.a.bak][x/.bak]"


def test_a_script_has_all_placeholders_and_columns(cmq):
    done = run(cmq, "-j1", "--shell", "show {.} {/} {//} {/.} {#} {%}", values=["in/a b.c"])
    assert done.stdout == "[in/a b][a b.c][in][a b][1][1]"
    done = run(cmq, "--colsep", ",", "--shell", "show out/{2} {}", values=["a b,*", "missing", "empty,"], status=10)
    assert done.stdout == "[out/*][a b][*]"
    run(cmq, "--colsep", ",", "--shell", ": > made{2}.txt; touch made", values=["a,"], status=1)
    run(cmq, "--shell", "show {} | false", status=1)


@pytest.mark.parametrize("script", [
    "", "touch '{}'", 'touch "{}"', "touch \\{}", "touch ${}", "touch `echo {}`", "cat <<E\n{}\nE", "echo $(({} + 1))",
    "(( {} ))", "[[ {} -eq 1 ]]", "true # {}", "touch ${a:-{}}", "touch ${a:-'b'} {}", "touch $'\\'' {}",
    'touch "$(case a in a) echo {};; esac)"', 'touch "$(true) {}"', "{} a", "true; {}", "true | {}", "> out {}",
    "2> out A=b {}", "if {}; then true; fi", "exec {}", "echo $({})", "true;", "for a in b; do true; done",
    "> out sh -c {}", "true && awk {} f", "ssh host {}", 'touch "$1"', "touch {1}", "echo {} > $HOME/{%.}.txt",
    "touch {%}"])
def test_a_script_is_refused_where_a_value_would_not_stay_one_word_of_data(cmq, script):
    refusal(cmq, "--shell", script)


@pytest.mark.parametrize("options", ["-j 2", "-j2", "-P 2", "-P2"])
def test_the_short_options_for_the_number_of_jobs(cmq, options):
    script = "touch slot{%}; until [ -e slot1 ] && [ -e slot2 ]; do sleep 0.01; done; : {}; echo {%}"
    assert set(run(cmq, *options.split(), "--shell", script, values="abcdef").stdout.split()) == {"1", "2"}


@pytest.mark.parametrize("options, advice", [
    ("-n 1", "xargs"), ("-n1", "xargs"), ("-k", "order"), ("-j4 -k", "order"), ("-P 4 -0 -k", "order"),
    ("-a list", "< FILE"), ("-I {}", "write {}"), ("-I{}", "write {}"), ("-I%", "write {}"), ("--dryrun", "echo"),
    ("--dry-run", "echo"), ("--tag", "{input}"), ("--pipe", "split"), ("-d,", "--null"), ("--jobs 4", "--parallel"),
    ("--joblog=log", "--log"), ("--retries 3", "--attempts"), ("--resume-failed", "--retry"),
    ("--context c", "cmq send")])
def test_an_option_of_another_tool_gets_advice(cmq, options, advice):
    for dashes in [], ["--"]:
        error = cmq.run("run", *options.split(), *dashes, "touch", "-c", stdin="made\n", statuses=[2]).stderr
        assert advice in error and "--rerun" not in error


def test_the_advice_for_tag_works(cmq):
    template = re.search(r"'(template=.*)'", refusal(cmq, "--tag", "--", "echo"))[1]
    assert run(cmq, "-o", template, "--", "show", values="ab").stdout == "a\t[a]\nb\t[b]\n"


@pytest.mark.usefixtures("broker")
@pytest.mark.parametrize("options", [[], ["--batch-size=10"]])
def test_a_worker_gives_ssh_only_plain_bodies(cmq, options):
    cmq("queue", "create", "failed")
    cmq("queue", "create", "files", "--dead-letter=failed", "--max-receives=2", "--retry-delay=0s")
    cmq("send", "files", "--lines", stdin="a.txt\nb c\nd; touch made\ne.txt\n")
    worker = ("receive", "files", "--drain", "--arg", *options, "--", "ssh", "host", "show")
    printed = cmq(*worker, statuses=[1, 10]) + cmq(*worker, statuses=[1, 10])
    assert sorted(re.findall(r"\[(.*?)\]", printed)) == ["a.txt", "e.txt"]
    assert sorted(cmq("receive", "failed", "--count=2", "--wait=10s").splitlines()) == ["b c", "d; touch made"]
    cmq("receive", "files", "--replace", "--", "ssh", "{}", "uptime", statuses=[2])
