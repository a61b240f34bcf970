// The house rules as tests: which way modules look, what may be called where, how large things are.
// Each has samples that must fail it (rule.h). Runs in the project's root.

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "tests/tidy/rule.h"

using namespace cmq::tidy;

namespace {

constexpr auto modules_file = "tests/tidy/modules.txt";
constexpr auto formats_file = "src/common/api/format_version.h";
constexpr auto sample_file = "src/daemon/broker/sample.cpp";

/// The C++ files below `folders`, and then the patterns of `more`. src/make is not a module.
Scope cpp_in(const Strings& folders, const Scope& more = {}) {
    Scope scope;
    for (const auto& folder : folders)
        scope.insert(scope.end(), {folder + "/*.cpp", folder + "/*.h"});
    scope.emplace_back("!src/make/*");
    scope.insert(scope.end(), more.begin(), more.end());
    return scope;
}

Scope product(const Scope& more = {}) { return cpp_in({"src", "cmd"}, more); }

template <class... More>
Samples samples(const std::string& first, const More&... more) {
    Samples all(sample_file, first);
    (all.also(more), ...);
    return all;
}

std::string repeated(const std::string& line, unsigned times) {
    std::string text;
    for (unsigned done = 0; done < times; ++done) text += line;
    return text;
}

/// Forbids a pattern outside of comments, except on lines that `excused` matches.
void forbid(const Scope& scope, const std::string& forbidden, const Samples& bad,
            const char* excused = "^$") {
    const Pattern pattern(forbidden), excuse(excused);
    enforce_in_each(scope, bad, [&](const Source& source) {
        auto found = pattern.find_in(source.code);
        std::erase_if(found, [&](auto at) { return excuse.is_in(line_at(source.code, at)); });
        return found;
    });
}

/// Forbids whole words, also in comments. Each word is its own sample.
void forbid_words(Scope scope, const Strings& words) {
    scope.emplace_back("!tests/tidy/tidy.cpp");
    auto bad = samples(words.at(0));
    std::string choices;
    for (const auto& word : words) {
        bad.also("// " + word + '.');
        choices += '|' + word;
    }
    const Pattern pattern("\\b(" + choices.substr(1) + ")\\b");
    enforce_in_each(scope, bad, [&](const Source& source) { return pattern.find_in(source.text); });
}

struct Modules {
    std::map<std::string, std::set<std::string>> allowed;
    Strings pointing_up;
};

Modules read_modules(const Sources& sources) {
    const auto file = std::ranges::find(sources, std::string(modules_file), &Source::path);
    REQUIRE(file != sources.end());
    Modules modules;
    std::istringstream lines((*file)->text);
    for (std::string line; std::getline(lines, line);) {
        if (line.empty() || line[0] == '#') continue;
        std::istringstream words(line);
        std::string module, word;
        words >> module;
        module.pop_back();
        modules.allowed[module].insert(module);
        const auto prefix = module.substr(0, module.find('/') + 1);  // empty for a whole module
        while (words >> word) {
            if (!modules.allowed.contains(prefix + word))
                modules.pointing_up.push_back(module + " points up to " + word);
            modules.allowed[module].insert(prefix + word);
        }
    }
    return modules;
}

/// Returns a path below src as an #include has it.
std::string included_as(const std::string& path) {
    for (const std::string root : {"src/common/", "src/toolkit/", "src/daemon/", "src/"})
        if (path.starts_with(root)) return path.substr(root.size());
    return path;
}

std::string module_of(const std::string& file) { return file.substr(0, file.find('/')); }

/// Returns the name that modules.txt has for the folder of `file`, as an #include has it.
std::string folder_of(const std::string& file) {
    const auto folder = file.substr(0, file.rfind('/'));
    return folder == module_of(file) ? folder + "/." : folder;
}

Strings forbidden_includes(const Sources& sources) {
    const auto allowed = read_modules(sources).allowed;
    const Pattern include(R"(^#include "[a-z_]+/)");
    Strings found;
    for (const auto* source : sources) {
        if (source->path == modules_file) continue;
        const auto file = included_as(source->path);
        if (!allowed.contains(module_of(file))) found.push_back(source->path + " is in no module");
        for (const auto at : include.find_in(source->code)) {
            const auto begin = source->code.find('"', at) + 1;
            const auto header = source->code.substr(begin, source->code.find('"', begin) - begin);
            const auto name_of = module_of(header) == module_of(file) ? folder_of : module_of;
            const auto from = name_of(file), to = name_of(header);
            if (from != to && !(allowed.contains(from) && allowed.at(from).contains(to)))
                found.push_back(source->quote(at));
        }
    }
    return found;
}

Strings modules_in_both_wings(const Sources& sources) {
    const auto modules = read_modules(sources).allowed;
    std::set<std::string> servers{"raft", "log", "broker"};
    for (std::size_t round = 0; round < modules.size(); ++round)
        for (const auto& [module, allowed] : modules)
            for (const auto& other : allowed)
                if (servers.contains(other)) servers.insert(module);
    Strings found;
    for (const auto& module : servers) {
        if (module == "launch" || module == "load" || module == "recovery" ||
            module.starts_with("unit."))
            continue;
        for (const auto* client : {"client", "match", "cli", "flow", "expect"})
            if (modules.at(module).contains(client)) found.push_back(module + " sees both wings");
    }
    return found;
}

/// Returns what precedes `offset` since the last semicolon or brace, on one line.
std::string statement_before(const Source& source, std::size_t offset) {
    const auto begin = offset == 0 ? 0 : source.syntax.find_last_of(";{}", offset - 1) + 1;
    auto statement = source.syntax.substr(begin, offset - begin);
    std::ranges::replace(statement, '\n', ' ');
    return statement;
}

/// Finds the long blocks that are not namespaces, types or lists of values.
Offsets long_functions(const Source& source) {
    constexpr unsigned lines_max = 60;
    static const Pattern type(R"(\b(namespace|class|struct|union|enum)\b( \w+<.*>)?[^()]*$)");
    // clang-format puts exactly one space before the brace of a body.
    static const Pattern body("(^|[^=,( ]) $");
    Offsets found;
    std::vector<std::pair<std::size_t, unsigned>> open;
    unsigned line = 0;
    for (std::size_t at = 0; at < source.syntax.size(); ++at) {
        if (source.syntax[at] == '\n') ++line;
        if (source.syntax[at] == '{') open.emplace_back(at, line);
        if (source.syntax[at] != '}') continue;
        if (open.empty()) FAIL("unbalanced braces: " << source.quote(at));
        const auto [begin, first_line] = open.back();
        open.pop_back();
        if (line - first_line <= lines_max) continue;
        const auto head = statement_before(source, begin);
        if (body.is_in(head) && !type.is_in(head)) found.push_back(begin);
    }
    return found;
}

/// make_unique cannot call a private constructor, so a smart pointer may take a `new` directly.
/// Placement new allocates nothing.
Offsets naked_news(const Source& source) {
    static const Pattern allocates(R"(\bnew\b *([^ (>]|$|\(std::nothrow))");
    static const Pattern owner(R"(((unique|shared)_ptr<[^()]*>( \w+)?|\.reset)\( *$)");
    auto found = allocates.find_in(source.syntax);
    std::erase_if(found, [&](auto at) { return owner.is_in(statement_before(source, at)); });
    return found;
}

/// Returns the named format versions.
std::map<std::string, unsigned long> formats_in(const Source& source) {
    std::map<std::string, unsigned long> formats;
    for (const auto at : Pattern(R"(FormatVersion \w+\{[0-9]+\};)").find_in(source.code)) {
        const auto name = source.code.find(' ', at) + 1, brace = source.code.find('{', at);
        formats[source.code.substr(name, brace - name)] = std::stoul(source.code.substr(brace + 1));
    }
    return formats;
}

/// Finds the formats that every serving leader has in force, by name or by number. A test for one
/// of them always has the same result. The console has no constants, so its texts count, too.
Strings needless_format_gates(const Sources& sources) {
    const auto header = std::ranges::find(sources, std::string(formats_file), &Source::path);
    REQUIRE(header != sources.end());
    const auto formats = formats_in(**header);
    const auto served = formats.at("oldest_served_format");
    std::string choices = R"(FormatVersion\{[1-9][0-9]*\})";
    for (const auto& [name, version] : formats)
        if (version <= served && !name.starts_with("oldest_") && name != "latest_format")
            choices += '|' + name + "\\b";
    const Pattern gate("\\b(" + choices + ')'), numbered("[Ff]ormat(\\(\\)|[ (<>=!])*[1-9][0-9]");
    Strings found;
    for (const auto* source : sources) {
        if (source == *header) continue;
        if (source->path.ends_with(".js")) {
            const auto& text = source->text;
            for (const auto at : numbered.find_in(text))
                if (std::stoul(text.substr(text.find_first_of("0123456789", at), 3)) <= served)
                    found.push_back(source->quote(at));
            continue;
        }
        for (const auto at : gate.find_in(source->syntax)) found.push_back(source->quote(at));
    }
    return found;
}

}  // namespace

TEST_SUITE("tidy") {
    // g++ does not destroy what a list holds so far when a later element returns.
    TEST_CASE("CMQ_TRY never comes behind a comma") {
        forbid(product(), R"(,\s+CMQ_TRY\()", samples("{a, CMQ_TRY(b)}", "{a,\n CMQ_TRY(b)}"));
    }

    TEST_CASE("modules.txt has no cycle") {
        enforce({modules_file}, {modules_file, "a: b\nb: a"},
                [](const Sources& sources) { return read_modules(sources).pointing_up; });
    }

    TEST_CASE("modules and their folders include only what modules.txt allows") {
        Samples bad({Source(sample_file, R"(#include "net/loops.h")"),
                     Source(modules_file, "net:\nbroker:\nbroker/.:\nbroker/rows: .")});
        enforce(cpp_in({"src"}, {modules_file}), bad.also(R"(#include "broker/rows/row.h")"),
                forbidden_includes);
    }

    TEST_CASE("neither wing may include the other") {
        const std::string wings = "cli:\nraft:\nlog:\nbroker:\nengine: log\n";
        enforce({modules_file},
                Samples(modules_file, wings + "node: engine cli").also(wings + "flow: engine"),
                modules_in_both_wings);
    }

    TEST_CASE("folders are small") {
        const Samples bad(std::vector(46, Source(sample_file, "")));
        enforce(product(), bad, [](const Sources& sources) {
            std::map<std::string, unsigned> files;
            Strings found;
            for (const auto* source : sources)
                if (++files[folder_of(source->path)] > 45)
                    found.push_back(folder_of(source->path) + " has more than 45 files");
            return found;
        });
    }

    TEST_CASE("heavy libraries stay behind one header of ours") {
        forbid(product({"!src/common/net/*", "!src/common/base/small_vector.h"}),
               "#include <boost/", samples("#include <boost/asio.hpp>"));
        forbid(product({"!src/toolkit/client/*"}), "#include <httplib",
               samples("#include <httplib.h>"));
        forbid(product({"!src/toolkit/cli/parser.cpp"}), "#include <CLI/",
               samples("#include <CLI/CLI.hpp>"));
        forbid(product({"!src/common/config/*"}), "#include <yaml-cpp",
               samples("#include <yaml-cpp/yaml.h>"));
        forbid(product({"!src/common/store/*", "!src/daemon/log/*"}), "#include <sqlite3",
               samples("#include <sqlite3.h>"));
    }

    TEST_CASE("clocks and chance are asked in base only") {
        forbid(
            cpp_in({"src"},
                   {"!src/common/base/*", "!src/common/net/*", "!src/toolkit/client/*",
                    "!src/load/*", "!src/toolkit/cli/*", "!src/toolkit/flow/*", "!src/launch/*",
                    "!src/toolkit/expect/consuming.cpp", "!src/toolkit/expect/expecting.*",
                    "!src/toolkit/expect/stepping.cpp"}),
            R"(_clock::now\(|\brand\(|random_device|\btime\(nullptr)",
            samples("steady_clock::now()", "rand()", "std::random_device seed;", "time(nullptr)"));
        forbid(
            cpp_in({"src/daemon/raft", "src/daemon/broker", "src/common/check",
                    "src/daemon/protocol", "src/daemon/amazon", "src/daemon/auth"}),
            R"(\bClock\b|random_bytes|random_number|std::thread|std::mutex|fstream|log::(info|warn|error|debug))",
            samples("Clock& clock", "random_bytes(8)", "random_number()", "std::thread a;",
                    "std::mutex a;", "std::ifstream a;", "log::warn(a)"));
    }

    TEST_CASE("files are opened and sockets made only where they belong") {
        forbid(
            cpp_in({"src"}, {"!src/common/store/*", "!src/common/net/*", "!src/common/config/*",
                             "!src/toolkit/cli/*", "!src/toolkit/flow/*", "!src/launch/*",
                             "!src/recovery/backup_follow.cpp"}),
            R"((^|[^[:alnum:]_>])::open\(|\bfopen\(|fstream|\W::socket\(|\bfsync\(|\bfdatasync\()",
            samples("a = ::open(b)", "fopen(a)", "std::ofstream a;", "a = ::socket(b)", "fsync(a)",
                    "fdatasync(a)"));
    }

    /// Otherwise a better message changes what the program does.
    TEST_CASE("the text of an error is searched in one place only") {
        const auto scope = product({"src/daemon/console/*.js", "!src/common/api/error_texts.cpp",
                                    "!src/daemon/console/data/errors.js"});
        // These find a path, a parameter or the user's own word, and only edit the text.
        const auto* edits =
            R"((message|text)\.find\(("%s"|name|folder_\.string\(\)|in_quotes\(word\))\))";
        const std::string text =
            R"((message|failure|refusal|reason|why|[eE]rror|error\.text|what\(\)|explain\(\w+\))_?)";
        forbid(scope, text + R"((\.|->)(r?find|(starts|ends)(_with|With)|compare)\(([^']|$))",
               samples(R"(error.message.find("full"))", "reason->starts_with(\n"), edits);
        forbid(scope, text + R"(\??\.(includes|indexOf|match|search)\()",
               {"src/daemon/console/sample.js", "error.message?.includes('full')"});
        forbid(scope,
               R"((\.test|\.exec|strstr|regex_search|regex_match)\(([][:alnum:]_.()>-]*\.)?)" +
                   text + "[,)]",
               samples("strstr(thrown.what(), word)"));
        forbid(scope, R"re((\.|->)(message|failure) [!=]==? "[^"]|\(1[01][0-9]{3}\)")re",
               samples(R"(error.message == "full")", R"re(has(text, "(10100)"))re"));
    }

    /// So each release deletes the gates of the one before last, when it raises that constant.
    TEST_CASE("only replay and stored data know the formats up to oldest_served_format") {
        const auto scope =
            product({"src/daemon/console/*.js",
                     // Old log entries replay under their own rules.
                     "!src/daemon/broker/*",
                     // These say in which format an attribute or a command is stored.
                     "!src/common/api/attribute*", "!src/common/api/scale_rows.h",
                     "!src/common/api/tenant_requests.h",
                     // These read or write stored data of any format.
                     "!src/daemon/engine/core/fork.cpp", "!src/daemon/engine/repair/sole_voter.cpp",
                     "!src/daemon/node/repair/offline.cpp", "!src/recovery/backup_shards.cpp",
                     "!src/daemon/node/shards/directory_file.cpp",
                     // A node that joins writes its journal note in the oldest format.
                     "!src/daemon/engine/core/journal_watch.cpp",
                     // Answers between nodes have the stored bytes of attributes.
                     "!src/daemon/cluster/route/call_codec.cpp"});
        Samples bad(
            {Source("src/daemon/server/sample.cpp", "if (format() < broker::old_format) f();"),
             Source(formats_file,
                    "FormatVersion oldest_served_format{3};\n"
                    "FormatVersion old_format{2};\nFormatVersion format_3{3};")});
        bad.also("return in_force >= format_3;").also("in_force >= broker::FormatVersion{2}");
        enforce(scope, bad, needless_format_gates);
        Samples in_console({Source("src/daemon/console/sample.js", "if (api.hasFormat20()) f();"),
                            Source(formats_file, "FormatVersion oldest_served_format{20};")});
        in_console.also("return this.#format >= 20;").also("say('Format 19 is in force');");
        enforce(scope, in_console, needless_format_gates);
    }

    /// Such a fallback names no format, so the rule above would never ask for its deletion.
    TEST_CASE("a request that the format in force refuses is not imitated") {
        forbid(product(),
               R"((is_refused|api::is)\([^;]*format_too_old|[=!]= *[a-zA-Z:]*format_too_old)",
               samples("if (is_refused(outcome, broker::Reason::format_too_old)) f();",
                       "if (refusal.reason == Reason::format_too_old) f();"));
    }

    TEST_CASE("functions are small") {
        const auto body =
            " {\n" + repeated("    f(1'000, '}', \"}\", R\"(\"})\");  // }\n", 60) + "}";
        enforce_in_each(
            product(),
            samples("void function()" + body, "void wrapped(int a,\n    B b = {})" + body,
                    "class A {\n    void method() const" + body + "\n};",
                    "A::A() : member_{1}" + body, "auto lambda = []" + body,
                    "template <class T>\nvoid create_namespace(T)" + body),
            long_functions);
    }

    /// So that readers meet the terms of the field, and one term for each thing.
    TEST_CASE("words that have a plainer one are not used") {
        forbid_words(cpp_in({"src", "cmd", "tests"},
                            {"README.md", "src/*.md", "tests/README.md", "man/*", "!*.png"}),
                     {"door", "Door", "doors", "Doors", "keeper", "Keeper", "how-manieth",
                      "says goodbye", "who leads", "Who leads", "the lead"});
    }

    TEST_CASE("no unfinished work is left behind") {
        const auto marker = [](const std::string& half, const char* rest) { return half + rest; };
        forbid_words(cpp_in({"src", "cmd", "tests"}), {marker("TO", "DO"), marker("FIX", "ME"),
                                                       marker("XX", "X"), marker("HA", "CK")});
    }

    /// A loop that begins with a pause is polling. So is an empty loop in a test of real processes.
    TEST_CASE("tests poll with support/await.h, which has a deadline") {
        const auto* test = "tests/cli/sample.cpp";
        forbid(cpp_in({"tests"}),
               "^ *(while \\(|for \\([^;]*; *;).*(\n.*\\)[ {]+|\\)[ "
               "{\n]+)std::this_thread::(sleep_for|yield)\\(",
               Samples(test, "while (!done) std::this_thread::yield();")
                   .also("for (;;) {\n    std::this_thread::sleep_for(1ms);")
                   .also("while (a &&\n       b) std::this_thread::yield();"));
        forbid(cpp_in({"tests/amazon", "tests/api", "tests/chaos", "tests/cli", "tests/cluster"}),
               "^ *while \\(([^;{]|\n)*(\\{([^;]|\n)*\\}([^;{]|\n)*)?\\)\\s+(continue;|\\{\\s*\\})",
               Samples(test, "while (!done()) continue;").also("while (!run({a})) {\n}"));
    }

    TEST_CASE("only two macros") {
        forbid(product(), "^#define ", samples("#define MAX 1"),
               "^#define (CMQ_TRY|CMQ_CHECK|CPPHTTPLIB_|RAPIDJSON_|BOOST_)");
    }

    TEST_CASE("no naked new") {
        enforce_in_each(
            product(),
            samples("auto* a = new A;", "f(new char[8]);", "return new (std::nothrow) A;",
                    "std::unique_ptr<A> a(new A(new B));"),
            naked_news);
    }

    TEST_CASE("no sleep") {
        forbid(product(), R"(\b(sleep_for|usleep|sleep)\()",
               samples("std::this_thread::sleep_for(1s);", "usleep(1);",
                       R"(f("http://a"), sleep(1);)"));
    }
}
