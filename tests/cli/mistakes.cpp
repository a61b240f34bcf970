// Errors of the command line name what was typed, before any request is sent.
#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <regex>
#include <set>

#include "api/errors.h"
#include "tests/cli/listed.h"
#include "tests/support/file_broker.h"

using namespace cmq::support;
using Words = std::vector<std::string>;

namespace {

/// What the group of `pattern` matched.
std::set<std::string> found_in(const std::string& text, const char* pattern) {
    const std::regex wanted(pattern);
    std::set<std::string> found;
    for (std::sregex_iterator at(text.begin(), text.end(), wanted), end; at != end; ++at)
        found.insert((*at)[1]);
    return found;
}

/// The string literals of a source file; adjacent ones are one text.
std::string texts_in(const std::string& source) {
    std::string texts;
    bool is_inside = false, is_adjacent = false;
    for (std::size_t at = 0; at < source.size(); ++at) {
        const char letter = source[at];
        if (letter == '\\') {
            ++at;
            texts += ' ';
        } else if (letter == '"' && source[at - 1] != '\'') {
            if (!is_inside && !is_adjacent) texts += '\n';
            is_inside = !is_inside;
            is_adjacent = true;
        } else if (is_inside) {
            texts += letter;
        } else if (letter != ' ' && letter != '\n') {
            is_adjacent = false;
        }
    }
    return texts;
}

/// Returns the options that the --help of `command` has an entry for, or names in a list.
std::set<std::string> options_shown_by(Words command) {
    command.insert(command.begin(), cmq_binary());
    command.emplace_back("--help");
    const auto help = run(command).out;
    auto shown = found_in(help, R"(\n +(?:-\w, )?--([a-z][a-z0-9-]*))");
    for (const auto& list : found_in(help, R"(\(see [a-z -]+\):\n((?:  --.*\n)+))"))
        shown.merge(found_in(list, "--([a-z0-9-]+)"));
    return shown;
}

/// Returns what `text` advises in vain. An option belongs to the command before it in its clause.
std::string wrong_advice_in(const std::string& text) {
    static const auto commands = listed_commands();
    std::string wrong;
    for (const auto& clause : found_in(text, R"((cmq [^;]*|--[a-z-]+))")) {
        const auto command = std::ranges::find_if(commands, [&clause](const Words& words) {
            std::string start = "cmq ";
            for (const auto& word : words) start += word + ' ';
            return (clause + ' ').starts_with(start);
        });
        if (command == commands.end()) {
            wrong += clause + ';';
            continue;
        }
        const auto shown = options_shown_by(*command);
        for (const auto& option : found_in(clause, R"( --([a-z0-9-]+))"))
            if (!shown.contains(option)) wrong += "--" + option + ';';
    }
    return wrong;
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("a value out of range is named with its option and the range") {
        REQUIRE(broker().cmq({"queue", "create", "ranges", "--retention", "4d"}).status == 0);
        struct Case {
            Words words;
            std::string said;
        };
        for (const auto& [words, said] : std::vector<Case>{
                 {{"queue", "set", "ranges", "--max-messages", "0"},
                  "--max-messages: 0 is not within 1 to 1000000000"},
                 {{"queue", "set", "ranges", "--retention", "10s"},
                  "--retention: 10s is not within 1m to 3650d, or forever"},
                 {{"queue", "create", "other", "--max-message-size", "2MiB"},
                  "--max-message-size: 2MiB is not within 1KiB to 1MiB"},
                 {{"queue", "create", "other", "--rewind", "5d", "--retention", "4d"},
                  "--rewind 5d is longer than the retention of 4d"},
                 {{"queue", "set", "ranges", "--rewind", "2h", "--retention", "1h"},
                  "--rewind 2h is longer than the retention of 1h"},
                 {{"queue", "set", "ranges", "--rewind", "5d"},
                  "--rewind cannot be greater than --retention"},
                 {{"queue", "create", ""}, "queueName is missing"},
                 {{"receive", "ranges", "--null", "-o", "json"}, "--null separates bodies"},
                 {{"cluster", "token", "--ttl", "5s"}, "--ttl: 5s is not within 1m to 1d"},
                 {{"extend", "ranges", "1", "--for", "13h"}, "--for: 13h is not within 1s to 12h"},
                 {{"extend", "ranges", "1", "--for", "0"}, "--for: 0 is not within 1s to 12h"},
                 {{"send", "ranges", "x", "--delay", "366d"},
                  "--delay: 366d is not within 0s to 365d"}}) {
            CAPTURE(said);
            const auto wrong = broker().cmq(words);
            CHECK(wrong.status == 2);
            CHECK(wrong.out.empty());
            CHECK_MESSAGE(wrong.err.find(said) != std::string::npos, wrong.err);
        }
        CHECK(broker().cmq({"queue", "set", "ranges", "--rewind", "4d"}).status == 0);
        CHECK(broker().cmq({"queue", "set", "ranges", "--retention", "15d"}).status == 0);
        CHECK(broker().cmq({"queue", "set", "ranges", "--max-message-size", "1KiB"}).status == 0);
    }

    TEST_CASE("a program to run is never taken for an argument") {
        REQUIRE(broker().cmq({"queue", "create", "kept"}).status == 0);
        REQUIRE(broker().cmq({"send", "kept", "x"}).status == 0);
        const auto wrong = broker().cmq({"receive", "kept", "true"});
        CHECK(wrong.status == 2);
        CHECK_MESSAGE(wrong.err.find("a program to run goes after --") != std::string::npos,
                      wrong.err);
        CHECK(broker().cmq({"receive", "kept", "--", "cat"}).out == "x\n");
    }

    TEST_CASE("the nearest name is the one that was begun, and never a far one") {
        for (const auto* queue : {"o2", "orders"})
            REQUIRE(broker().cmq({"queue", "create", queue}).status == 0);
        const auto said = [](const Words& words) {
            return broker().cmq(words).with_status({0, 2, 3}).err;
        };
        CHECK(said({"queue", "show", "ord"}).find("Did you mean \"orders\"?") != std::string::npos);
        CHECK(said({"queue", "show", "odrers"}).find("Did you mean \"orders\"?") !=
              std::string::npos);
        CHECK(said({"queue", "show", "abc"}).find("Did you mean") == std::string::npos);
        CHECK(said({"queue", "create", "q", "--delay", "1s"}).find("did you mean") ==
              std::string::npos);
        CHECK(said({"queue", "create", "q", "--retire", "1d"}).find("--retention") ==
              std::string::npos);
        CHECK(
            said({"queue", "create", "q", "--reten", "1d"}).find("did you mean \"--retention\"") !=
            std::string::npos);
        CHECK(said({"queue", "create", "q", "--hepl"}).find("did you mean") == std::string::npos);
    }

    TEST_CASE("an argument that is typed as an option is named") {
        CHECK(broker()
                  .cmq({"queue", "drain", "a", "--to", "b"})
                  .with_status({2})
                  .err.find("there is no option \"--to\"; TO is an argument") != std::string::npos);
        CHECK(broker()
                  .cmq({"send", "--queue", "a"})
                  .with_status({2})
                  .err.find("QUEUE is an argument") != std::string::npos);
    }

    TEST_CASE("a file that cannot be read is named, with the reason") {
        REQUIRE(broker().cmq({"queue", "create", "files"}).status == 0);
        for (const auto& [file, reason] : std::vector<std::pair<std::string, std::string>>{
                 {"/tmp", "Is a directory"}, {"/none", "No such file or directory"}}) {
            const auto wrong = broker().cmq({"send", "files", "--file", file});
            CHECK(wrong.status != 0);
            CHECK_MESSAGE(wrong.err.find(file + ": ") != std::string::npos, wrong.err);
            CHECK(wrong.err.find(reason) != std::string::npos);
        }
    }

    TEST_CASE("what errors and help advise exists") {
        CHECK(broker()
                  .cmq({"expect", "orders", "--count", "0"})
                  .with_status({2})
                  .err.find("use --none") != std::string::npos);
        const auto completions = read_file("completions/cmq.fish");
        const auto known = found_in(completions, R"( -l ([a-z-]+))");
        auto commands = std::set<std::string>{"help"};
        for (const auto& words : listed_commands()) {
            commands.insert(words.front());
            if (words.size() > 1) commands.insert(words[0] + ' ' + words[1]);
        }
        for (const auto& entry : std::filesystem::recursive_directory_iterator("cmd")) {
            if (entry.is_directory()) continue;
            CAPTURE(entry.path().string());
            const auto texts = texts_in(read_file(entry.path()));
            for (const auto& option : found_in(texts, R"([ `;(]--([a-z][a-z-]+))"))
                CHECK_MESSAGE((known.contains(option) || option == "version"), option);
            for (const auto& command : found_in(texts, R"((?:: |`|see |run )cmq ([a-z]+))"))
                CHECK_MESSAGE(commands.contains(command), command);
        }
    }

    TEST_CASE("each row of the error table advises only what --help shows") {
        CHECK(
            wrong_advice_in("give --drain; see: cmq queue; run: cmq receive q --drain --shell x") ==
            "--drain;cmq queue;--shell;");
        for (const auto& row : cmq::api::error_table()) {
            auto text = std::string(row.sentence.empty() ? row.text : row.sentence);
            text.append("; ").append(row.remedy).append("; ").append(row.console);
            CAPTURE(text);
            CHECK((row.remedy.empty() || !row.sentence.empty()));  // It would not be shown.
            for (const auto* kind : {"queue", "topic"}) {
                const auto said = std::regex_replace(text, std::regex("KIND"), kind);
                CHECK(wrong_advice_in(said) == "");
            }
        }
    }

    TEST_CASE("findings and the details of errors advise only options that --help shows") {
        auto shown = options_shown_by({});
        for (const auto& words : listed_commands()) shown.merge(options_shown_by(words));
        for (const auto* folder : {"src/common/api", "src/common/diagnosis", "src/common/wire"}) {
            for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
                if (entry.is_directory()) continue;
                CAPTURE(entry.path().string());
                const auto texts = texts_in(read_file(entry.path()));
                const auto advised = found_in(texts, R"([\s`;(]--([a-z][a-z0-9-]*\w)(?![\w-]))");
                for (const auto& option : advised) CHECK_MESSAGE(shown.contains(option), option);
            }
        }
    }

    TEST_CASE("the second word of a command alone leads to it") {
        CHECK(broker()
                  .cmq({"peek", "orders"})
                  .with_status({2})
                  .err.find("did you mean \"queue peek\"") != std::string::npos);
        CHECK(broker().cmq({"ls"}).with_status({2}).err.find("did you mean \"queue list\"") !=
              std::string::npos);
        CHECK(broker()
                  .cmq({"queue", "prge"})
                  .with_status({2})
                  .err.find("did you mean \"queue purge\"") != std::string::npos);
        CHECK(broker().cmq({"queue", "rename"}).with_status({2}).err.find("did you mean") ==
              std::string::npos);
    }

    TEST_CASE("a message of several words needs quotes, and the error says so") {
        CHECK(broker()
                  .cmq({"send", "orders", "hello", "world"})
                  .with_status({2})
                  .err.find("put quotes around") != std::string::npos);
    }

    TEST_CASE("an option that there is not is named, with or without a command") {
        for (const auto& [word, name] : std::vector<std::pair<std::string, std::string>>{
                 {"-z", "-z"}, {"--foo", "--foo"}, {"--foo=bar", "--foo"}}) {
            CAPTURE(word);
            const auto wrong = broker().cmq({"--color", "never", word});
            CHECK(wrong.status == 2);
            CHECK(wrong.err == "cmq: there is no option \"" + name + "\"; see: cmq --help\n");
        }
        CHECK(broker().cmq({"--endpoint", "http://a"}).with_status({2}).err ==
              "cmq: a command is missing; see: cmq --help\n");
    }
}
