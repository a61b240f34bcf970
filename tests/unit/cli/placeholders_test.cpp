#include "cli/replace/placeholders.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cli/replace/columns.h"

namespace {

using cmq::cmd::Placeholders;

/// Splits at blanks. A ^ stands for a blank inside an argument.
std::vector<std::string> command_of(const std::string& line) {
    std::vector<std::string> words;
    for (const auto word : cmq::split(line, ' '))
        std::ranges::replace(words.emplace_back(word), '^', ' ');
    return words;
}

bool can_replace_in(const std::string& line) {
    const auto is_program = [](const std::string& name) {
        return name == "test" || name == "./run";
    };
    return Placeholders{true}.check(command_of(line), is_program).has_value();
}

/// Returns the arguments in brackets and then any warnings, or the error.
std::string filling_of(const Placeholders& rules, const std::string& word,
                       const std::string& body) {
    const auto filled = rules.fill({word}, {body, "1"});
    if (!filled) return filled.error().message;
    std::string text;
    for (const auto& one : *filled) text += '[' + one + ']';
    return text;
}

}  // namespace

TEST_SUITE("unit/cli") {
    TEST_CASE("where a body could be code, --replace refuses and --arg warns") {
        const auto check = [](const std::string& program, bool is_data) {
            for (const auto* wrapper : {"", "/bin/", "nice -n 5 ", "timeout 5s env A=/bin/gcc "})
                for (const auto* end : {"", " {}", " {} x"}) {
                    const auto line = wrapper + program + end;
                    INFO(line);
                    CHECK(can_replace_in(line) == is_data);
                    CHECK(Placeholders{}.code_warning(command_of(line)).has_value() != is_data);
                }
        };
        for (const auto* data : {"gcc -O2 -c", "aarch64-linux-gnu-g++-12 -c", "gzip -c", "unxz -c",
                                 "sha256sum -c", "wget -c", "grep -c", "grep -e", "test -e",
                                 "sh -c script sh", "jq -c .", "rsync -e ssh", "grep ssh"})
            check(data, true);
        for (const auto* code :
             {"sh -c", "bash -lc", "psql -c", "flock l -c", "flock gzip -c", "sudo -u gzip psql -c",
              "wget -e", "jq -c", "sed -e", "unknown -c", "gzip2 -c", "gzip/run -c",
              "gzip --command", "node --eval", "ssh host gzip -c", "rsync -e"})
            check(code, false);
    }

    TEST_CASE("--replace fills URLs and paths with blanks, but no script") {
        for (const std::string data :
             {"item?id={}", "https://me@[::1]/~a%20b/{}?c=d,e&f={#}#g", "--url=http://h/?{}",
              "My^Out/{/}", "--to=My^Out/{}", "{.}^copy", "{//}/Été,^1^-^2/{/}", "out/{.}^(2).jpg",
              "./test^data/{}", "./Copy^of^{}"}) {
            INFO(data);
            CHECK(can_replace_in("tool " + data));
            CHECK_FALSE(can_replace_in("sh -c " + data));
        }
        for (const std::string code :
             {"echo^{}",         "test^data/{}",  "^test^a/{}",     "./run^{}",
              "--with=./run^{}", "cd^in/{}",      "other^-r^in/{}", "other^/in/{}",
              "other^{}^out/",   "drop^table^{}", "s/a^b/{}/",      "a/{};b",
              "a/{}|b",          "a/{}&b",        "a/{}>b",         "$a/{}",
              "f(a/{})",         "'a/{}'",        "a?{}:b",         "get^http://h/?a={}",
              "http://h/{};b",   "a/\n{}"}) {
            INFO(code);
            CHECK_FALSE(can_replace_in("tool " + code));
        }
        CHECK(Placeholders{true}.warnings({"cp", "My Out/{1}/{}"}).size() == 1);
    }

    TEST_CASE("cmq run refuses certain code, and takes only plain values for possible code") {
        const Placeholders rules{.is_on = true, .is_own_input = true};
        const auto is_program = [](const std::string& name) { return name == "gzip"; };
        const auto verdict = [&](const std::string& line) -> std::string {
            const auto words = command_of(line);
            if (!rules.check(words, is_program)) return "refused";
            REQUIRE(rules.fill(words, {"a.b", "1"}, is_program));
            return rules.fill(words, {"a b", "1"}, is_program) ? "any" : "plain";
        };
        const std::vector<std::pair<std::string, std::string>> verdicts{
            {"any",
             "python3 {}|bash {}|awk -f {}|awk {print} {}|awk -F , -v a={} -f p|jq . {}|jq -f {}|"
             "jq --arg a {} .|perl -pe s/a/b/ {}|gzip -c {}|echo awk {}|echo jq|"
             "cp {} {.}@2x.png|tool a={},b+c|git show HEAD@{1} {}|git show @{u}:a/b {}|"
             "cp {} My^Out/{/}|tool -o jsonpath={.a.b} {}|tool {:05d} {}|parallel echo ::: {}|"
             "env GPU={%} tool {}|grep > {}"},
            {"plain",
             "ssh {} uptime|ssh -p 22 -v {} uptime|ssh -l {} host id|ssh host gzip|ssh host A={} b|"
             "ssh host gzip^{}|ufw allow ssh from|./train -c {}|sed -e s/a/{}/|bash -e {}|"
             "perl -c {}|python3 a.py -c {}|python3 -m a -c {}|flock l gzip -c {}|psql -c a^{}|"
             "echo Processing^{}|watch gzip^in/{}|grep sh -c {}|docker run --name node -e A={} "
             "image"},
            {"refused",
             "{}|./{} a|sh -c {}|bash -o pipefail -lc a^{}|docker run image sh -c a^{}|"
             "python3 -uc a({})|perl -ne{}|ruby -e {}|node --eval={}|php -r {}|awk|awk -F: /{}/ f|"
             "sudo -u a gawk -v a=b {} f|jq -r .{} f|jq --arg a b {}|su - a -c b^{}|"
             "flock -w 5 l -c a^{}|ssh host|ssh -p 22 host -- ./{} a|timeout 5 ssh host {}^a|"
             "cp {} {%.}|cp {} out/{/:}.png|cp {} {%.a}|cp {} {@(a)}|cp {} {..}|"
             "cp {} {name}@2x.png|cp {} out/{:03d}.png|echo {%}|gzip ::: a|gzip :::: a"}};
        for (const auto& group : verdicts)
            for (const auto part : cmq::split(group.second, '|')) {
                const std::string line(part);
                INFO(line);
                CHECK(verdict(line) == group.first);
            }
    }

    TEST_CASE("a row is identified by the columns that the command uses") {
        const Placeholders rules{true, ","};
        const auto are_same = [&](const std::string& line, const char* first, const char* second) {
            return rules.used_part(command_of(line), first) ==
                   rules.used_part(command_of(line), second);
        };
        CHECK(are_same("mail {1} {#}", "ann,1", " ann ,2,3"));
        CHECK(are_same("cp {3} out/{1/}", "a,b,c", "a,x,c"));
        CHECK_FALSE(are_same("mail {1}", "ann,1", "bob,1"));
        CHECK_FALSE(are_same("mail {1} {2}", "ab,c", "a,bc"));
        CHECK_FALSE(are_same("mail {1}", ",a", ","));
        for (const auto* all : {"mail", "mail {} {1}"}) CHECK_FALSE(are_same(all, "a,1", "a,2"));
        for (const auto* row : {"a", "a,\"b"}) CHECK(rules.used_part({"mail", "{2}"}, row) == row);
        CHECK(Placeholders{true}.used_part({"mail", "{/}"}, "a/b,c") == "a/b,c");
    }

    TEST_CASE("an empty row has no command, and an empty value in a path fails") {
        const Placeholders loose{true, ","}, csv{true, {}, true};
        for (const auto& rules : {loose, csv}) {
            for (const auto* row : {",", " ,\t,\r", " "})
                CHECK(filling_of(rules, "{}", row).empty());
            CHECK(filling_of(rules, "{}", "a,") == "[a][]");
            for (const std::string start : {"", "--title=", "http://h/a?b="})
                CHECK(filling_of(rules, start + "{2}", "a,") == '[' + start + ']');
        }
        CHECK(filling_of(csv, "{}", R"("","")").empty());
        for (const std::string path : {"out/{2}", "{2}/x", "{1}{2}", "{2}.png", "x.{2}",
                                       "--to=a/b{2}", "{1/}", "http://h/{2}?a=b"}) {
            INFO(path);
            CHECK(filling_of(loose, path, "a/,").ends_with("is empty in a path"));
            CHECK(filling_of(csv, path, "a/,").ends_with("is empty in a path"));
            CHECK(filling_of(csv, path, "a,b").ends_with(']'));
        }
        CHECK(filling_of(csv, "out/{2//}", "a,") == "{2//} is empty in a path");
        CHECK(filling_of(loose, "out/{2//}", "a,") == "{2//} is empty in a path");
        CHECK(filling_of(csv, "out/{2//}", ",b") == "[out/.]");
        CHECK(filling_of({true}, "out/{.}", ".rc").starts_with("{.} is empty"));
    }

    TEST_CASE("a shell script is refused only if it certainly needs the $1 that it lacks") {
        const auto runs = [](const std::string& shell, const std::string& script) {
            auto words = command_of(shell);
            words.push_back(script);
            return Placeholders{}.check_script(words, cmq::cmd::BodyIn::input).has_value();
        };
        for (const std::string certain : {"rm out/$1",
                                          R"(rm "$@")",
                                          "rm $*",
                                          "rm ${1%.jpg}.png",
                                          R"x(rm "$(basename "$1")")x",
                                          "set -euo pipefail; rm $1",
                                          "set -e\n# clean up\nrm $1",
                                          R"(echo "it's"; rm $1)",
                                          R"(printf '%s\n' "$1" | tr 'a' 'b')",
                                          "touch a$$; rm $1",
                                          R"(rm "${OUT:-out}/$1")",
                                          R"(echo -n "$1")",
                                          "cp $1 . ; ls",
                                          "cat $1 <<END\nEND",
                                          "rm out/$1 data-set/x$1",
                                          "python eval.py $1",
                                          "./set $1",
                                          "cp source $1 function argv",
                                          "# don't keep it\n# it's \"old\nrm $1",
                                          "set -e # don't go on\nrm $1"}) {
            INFO(certain);
            CHECK_FALSE(runs("sh -c", certain));
        }
        for (const std::string other : {"echo $0",
                                        "echo $$1",
                                        R"(echo \$1 "\$1")",
                                        "true # $1",
                                        "# it's\nawk '{print $1}'",
                                        "awk '{print $1}'",
                                        R"(echo "it's"; awk '{print $1}')",
                                        R"x(echo "$(awk '{print $1}')")x",
                                        R"(echo "`awk '{print $1}'`")",
                                        R"x(echo "$(echo "it's" '$1')")x",
                                        R"(echo $'it\'s $1')",
                                        "cat <<'END'\n$1\nEND",
                                        "f () { echo $1; }; f a",
                                        "function f { echo $1; }",
                                        "set -- a; echo $1",
                                        "set -e a; echo $1",
                                        "set a; echo $1",
                                        ". ./args; echo $1",
                                        "eval $A; echo $1",
                                        "echo ${1:-a}",
                                        "echo ${1-a}",
                                        R"(echo ${1+"$@"})",
                                        "a=$1; echo ${a:-b}",
                                        "[ $# = 0 ] || echo $1",
                                        R"([ -z "$1" ] || echo $1)",
                                        "if true; then set -- a; fi; echo $1",
                                        "case a in a) set -- a;; esac; echo $1",
                                        "IFS=, command set -- a; echo $1",
                                        "if source args; then echo $1; fi",
                                        "argv=(a); echo $1",
                                        "echo a#'\n$1'",
                                        R"(echo "$0" --fast "$@")",
                                        R"(case "$1" in -v) x=1;; esac; echo got "$0")",
                                        R"(exec "$0" "$@")"}) {
            INFO(other);
            CHECK(runs("sh -c", other));
        }
        for (const std::string shell :
             {"/bin/bash -lc", "bash -o pipefail -c", "dash -c -e --", "timeout 5 env A=b zsh -c",
              "timeout -k 5 10 sh -c", "timeout -s KILL 1 sh -c", "env -i sh -c",
              "sudo -E -u bob env -u A -- sh -c"})
            CHECK_FALSE(runs(shell, "echo $1"));
        for (const std::string other :
             {"xargs sh -c", "env -i xargs sh -c", "echo sh -c", "sh job -c", "perl -c", "sh"})
            CHECK(runs(other, "echo $1"));
    }

    TEST_CASE("one value after a shell script is its $0 and $1, and several are refused") {
        using cmq::cmd::BodyIn;
        const Placeholders one{true}, columns{true, ","};
        for (const std::string shell : {"sh -c", "/bin/bash +x -O extglob -lc", "dash -c -e --",
                                        "flock lock sh -c", "docker run image sh -c"}) {
            INFO(shell);
            const auto line = [&](const char* end) { return command_of(shell + " script" + end); };
            CHECK(one.fill(line(""), {"a", "1"}).value() == line(" a a"));
            CHECK(one.fill(line(" in/{}"), {"a", "1"}).value() == line(" in/a in/a"));
            CHECK(one.fill(line(" sh"), {"a", "1"}).value() == line(" sh a"));
            CHECK(columns.fill(line(" {2}"), {"a,b", "1"}).value() == line(" b b"));
            for (const auto* end : {"", " {}"}) {
                CHECK(one.check_script(line(end), BodyIn::arguments));
                CHECK_FALSE(one.check_script(line(end), BodyIn::batch_arguments));
                CHECK_FALSE(columns.check_script(line(end), BodyIn::arguments));
            }
            CHECK_FALSE(one.check_script(line(" {} x"), BodyIn::arguments));
            CHECK(one.check_script(line(" sh"), BodyIn::batch_arguments));
        }
    }

    TEST_CASE("--csv reads back any quoted cells, with any separator") {
        const std::vector<std::string> cells{"",   "a",     " a ",    ",;\t",
                                             "\"", "\",\"", "a\r\nb", "\xff"};
        const auto in_cell = [](const std::string& cell) {
            std::string text = "\"";
            for (const char c : cell) text.append(c == '"' ? 2 : 1, c);
            return text + '"';
        };
        for (const std::string separator : {",", ";", "\t", " "})
            for (const auto& first : cells)
                for (const auto& last : cells) {
                    auto row = in_cell(first);
                    row.append(separator).append(separator).append(in_cell(last));
                    INFO(row);
                    const auto read = scan_row(row, separator, cmq::cmd::RowSyntax::csv_table);
                    REQUIRE(read);
                    CHECK(read->cells == std::vector<std::string>{first, "", last});
                    const auto body = cmq::cmd::csv_row_of(read->cells);
                    CHECK(scan_row(body, ",", cmq::cmd::RowSyntax::csv_body).value().cells ==
                          read->cells);
                }
    }

    TEST_CASE("--csv names what is wrong with a row") {
        const std::vector<std::pair<std::string, std::string>> rows{
            {R"( a , "b" ,)", "[a][b][]"},
            {R"(a,"b)", "column 2 has no closing quote"},
            {R"("a"")", "column 1 has no closing quote"},
            {R"(a",b)", "column 1 has a quote, but is not quoted"},
            {R"("a";"b")", "column 1 has text after its closing quote"},
            {"a;1,5", "the first column has a semicolon"}};
        for (const auto& row : rows)
            CHECK(filling_of({true, {}, true}, "{}", row.first).substr(0, row.second.size()) ==
                  row.second);
        CHECK(filling_of({true, {}, true}, "{2}", "a;b").ends_with("--colsep ,"));
        CHECK(filling_of({true, ",", true}, "{}", "a;1,5") == "[a;1][5]");
        CHECK(filling_of({true, ";", true}, "{}", R"(a,b;"c;")") == "[a,b][c;]");
    }
}
