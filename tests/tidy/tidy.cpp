// The house rules as tests: which way modules look, what may be called where, how large things are.
// Runs in the project's root.

#include <doctest/doctest.h>
#include <regex.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

namespace {

namespace fs = std::filesystem;

struct Source {
    fs::path path;
    std::vector<std::string> lines;
    /// The path as an #include has it.
    fs::path included_as() const {
        static const std::regex root("^src/((common|toolkit|daemon)/)?");
        return std::regex_replace(path.string(), root, "");
    }
    std::string module() const { return included_as().begin()->string(); }
};

std::vector<std::string> read_lines(const fs::path& path) {
    std::ifstream file(path);
    REQUIRE_MESSAGE(file.good(), path.string());
    std::vector<std::string> lines;
    for (std::string line; std::getline(file, line);) lines.push_back(line);
    return lines;
}

std::vector<Source> sources_under(std::initializer_list<const char*> folders) {
    std::vector<Source> sources;
    for (const auto* folder : folders)
        for (const auto& entry : fs::recursive_directory_iterator(folder)) {
            if (entry.path().parent_path() == "src/make") continue;  // not a module
            const auto extension = entry.path().extension();
            if (extension == ".cpp" || extension == ".h")
                sources.push_back({entry.path(), read_lines(entry.path())});
        }
    REQUIRE(!sources.empty());
    return sources;
}

std::map<std::string, std::set<std::string>> read_modules() {
    std::map<std::string, std::set<std::string>> modules;
    for (const auto& line : read_lines("tests/tidy/modules.txt")) {
        if (line.empty() || line[0] == '#') continue;
        std::istringstream words(line);
        std::string module, word;
        words >> module;
        module.pop_back();
        modules[module].insert(module);
        const auto prefix = module.substr(0, module.find('/') + 1);  // empty for a whole module
        while (words >> word) {
            CHECK_MESSAGE(modules.contains(prefix + word), module << " points up to " << word);
            modules[module].insert(prefix + word);
        }
    }
    return modules;
}

/// Returns the name that modules.txt has for the folder of `file`, as an #include has it.
std::string folder_of(const fs::path& file) {
    const auto folder = file.parent_path();
    return (folder.has_parent_path() ? folder : folder / ".").string();
}

std::string without_comment(const std::string& line) { return line.substr(0, line.find("//")); }

/// A POSIX regular expression, which searches many times faster than std::regex.
class Pattern {
public:
    explicit Pattern(const std::string& text) {
        REQUIRE(regcomp(&compiled_, text.c_str(), REG_EXTENDED | REG_NOSUB) == 0);
    }
    Pattern(const Pattern&) = delete;
    ~Pattern() { regfree(&compiled_); }

    bool is_in(const std::string& line) const {
        return regexec(&compiled_, line.c_str(), 0, nullptr, 0) == 0;
    }

private:
    regex_t compiled_{};
};

/// Every line of `sources` that `forbidden` matches, but in files for which `excused` is true.
template <class Excused>
void forbid(const std::vector<Source>& sources, const char* forbidden, Excused excused) {
    const Pattern pattern(forbidden);
    for (const auto& source : sources) {
        if (excused(source.path.string())) continue;
        for (std::size_t at = 0; at < source.lines.size(); ++at)
            CHECK_MESSAGE(!pattern.is_in(without_comment(source.lines[at])),
                          source.path.string() << ':' << at + 1 << ": " << source.lines[at]);
    }
}

bool starts_with_any(const std::string& path, std::initializer_list<const char*> prefixes) {
    for (const auto* prefix : prefixes)
        if (path.rfind(prefix, 0) == 0) return true;
    return false;
}

}  // namespace

TEST_SUITE("tidy") {
    // g++ does not destroy what a list holds so far when a later element returns.
    TEST_CASE("CMQ_TRY never comes behind a comma") {
        const auto all = sources_under({"src", "cmd"});
        forbid(all, R"(, CMQ_TRY\()", [](const auto&) { return false; });
        const std::regex begins(R"(^ +CMQ_TRY\()");
        for (const auto& source : all)
            for (std::size_t at = 1; at < source.lines.size(); ++at)
                if (std::regex_search(source.lines[at], begins))
                    CHECK_MESSAGE(source.lines[at - 1].back() != ',', source.path.string()
                                                                          << ':' << at + 1);
    }

    TEST_CASE("modules include only what modules.txt allows") {
        const auto modules = read_modules();
        const std::regex include(R"re(^#include "([a-z_]+)/)re");
        for (const auto& source : sources_under({"src"})) {
            const auto module = modules.find(source.module());
            REQUIRE_MESSAGE(module != modules.end(), source.path.string());
            for (const auto& line : source.lines) {
                std::smatch match;
                if (!std::regex_search(line, match, include)) continue;
                CHECK_MESSAGE(module->second.contains(match[1]), source.path.string()
                                                                     << " includes " << match[1]);
            }
        }
    }

    TEST_CASE("neither wing may include the other") {
        const auto modules = read_modules();
        const std::set<std::string> clients{"client", "expect", "cli", "flow"};
        std::set<std::string> servers{"raft", "log", "broker"};
        for (std::size_t round = 0; round < modules.size(); ++round)
            for (const auto& [module, allowed] : modules)
                for (const auto& other : allowed)
                    if (servers.contains(other)) servers.insert(module);
        for (const std::string& module : servers) {
            if (module == "launch" || module == "load" || module.starts_with("unit.")) continue;
            for (const auto& client : clients)
                CHECK_MESSAGE(!modules.at(module).contains(client), module << " sees both wings");
        }
    }

    TEST_CASE("the folders of a module include only what modules.txt allows") {
        const auto modules = read_modules();
        const std::regex include(R"re(^#include "(([a-z_]+)/.*)")re");
        for (const auto& source : sources_under({"src"})) {
            const auto folder = folder_of(source.included_as());
            const auto allowed = modules.find(folder);
            for (const auto& line : source.lines) {
                std::smatch match;
                if (!std::regex_search(line, match, include) || match[2] != source.module())
                    continue;
                const auto target = folder_of(match.str(1));
                const bool is_listed = allowed != modules.end() && allowed->second.contains(target);
                CHECK_MESSAGE((target == folder || is_listed), source.path.string()
                                                                   << " includes " << target);
            }
        }
    }

    TEST_CASE("folders are small") {
        std::map<fs::path, unsigned> files;
        for (const auto& source : sources_under({"src", "cmd"})) ++files[source.path.parent_path()];
        for (const auto& folder : files)
            CHECK_MESSAGE(folder.second <= 45, folder.first.string() << ": " << folder.second);
    }

    TEST_CASE("heavy libraries stay behind one header of ours") {
        const auto all = sources_under({"src", "cmd"});
        forbid(all, "#include <(boost)/", [](const auto& path) {
            return starts_with_any(path, {"src/common/net/", "src/common/base/small_vector.h"});
        });
        forbid(all, "#include <httplib",
               [](const auto& path) { return starts_with_any(path, {"src/toolkit/client/"}); });
        forbid(all, "#include <CLI/", [](const auto& path) {
            return starts_with_any(path, {"src/toolkit/cli/parser.cpp"});
        });
        forbid(all, "#include <yaml-cpp",
               [](const auto& path) { return starts_with_any(path, {"src/common/config/"}); });
        forbid(all, "#include <sqlite3", [](const auto& path) {
            return starts_with_any(path, {"src/common/store/", "src/daemon/log/"});
        });
    }

    TEST_CASE("clocks and chance are asked in base only") {
        forbid(sources_under({"src"}), R"(_clock::now\(|\brand\(|random_device|\btime\(nullptr)",
               [](const auto& path) {
                   return starts_with_any(
                       path, {"src/common/base/", "src/common/net/", "src/toolkit/client/",
                              "src/load/", "src/toolkit/cli/", "src/toolkit/flow/", "src/launch/"});
               });
        forbid(
            sources_under({"src/daemon/raft", "src/daemon/broker", "src/common/check",
                           "src/daemon/protocol", "src/daemon/amazon", "src/daemon/auth"}),
            R"(\bClock\b|random_bytes|random_number|std::thread|std::mutex|fstream|log::(info|warn|error|debug))",
            [](const auto&) { return false; });
    }

    TEST_CASE("files are opened and sockets made only where they belong") {
        forbid(
            sources_under({"src"}),
            R"((^|[^[:alnum:]_>])::open\(|\bfopen\(|fstream|\W::socket\(|\bfsync\(|\bfdatasync\()",
            [](const auto& path) {
                return starts_with_any(
                    path, {"src/common/store/", "src/common/net/", "src/common/config/",
                           "src/toolkit/cli/", "src/toolkit/flow/", "src/launch/"});
            });
    }

    /// Otherwise a better message changes what the program does.
    TEST_CASE("the text of an error is searched in one place only") {
        auto all = sources_under({"src", "cmd"});
        for (const auto& file : fs::recursive_directory_iterator("src/daemon/console"))
            if (file.path().extension() == ".js")
                all.push_back({file.path(), read_lines(file.path())});
        // These find a path or a parameter in order to insert or replace it, and decide nothing.
        const Pattern edits(R"((message|text)\.find\(("%s"|name|folder_\.string\(\))\))");
        for (auto& source : all)
            for (auto& line : source.lines)
                if (edits.is_in(line)) line.clear();
        const std::string text =
            R"((message|failure|refusal|reason|why|[eE]rror|error\.text|what\(\)|explain\(\w+\))_?)";
        const std::array searches{
            text + R"((\.|->)(r?find|(starts|ends)(_with|With)|compare)\(([^']|$))",
            text + R"(\??\.(includes|indexOf|match|search)\()",
            R"((\.test|\.exec|strstr|regex_search|regex_match)\(([][:alnum:]_.()>-]*\.)?)" + text +
                "[,)]",
            std::string(R"re((\.|->)(message|failure) [!=]==? "[^"]|\(1[01][0-9]{3}\)")re")};
        for (const auto& search : searches)
            forbid(all, search.c_str(), [](const auto& path) {
                return starts_with_any(
                    path, {"src/common/api/error_texts.cpp", "src/daemon/console/data/errors.js"});
            });
    }

    TEST_CASE("functions are small") {
        for (const auto& source : sources_under({"src", "cmd"})) {
            std::size_t begin = 0;
            bool inside = false;
            for (std::size_t at = 0; at < source.lines.size(); ++at) {
                const auto& line = source.lines[at];
                const bool opens = !line.empty() && line[0] != ' ' && line[0] != '}' &&
                                   line.back() == '{' && line.find("namespace") == line.npos &&
                                   line.find('(') != line.npos;
                if (opens) begin = at, inside = true;
                if (!inside || line != "}") continue;
                inside = false;
                CHECK_MESSAGE(at - begin <= 60, source.path.string()
                                                    << ':' << begin + 1 << ": a function of "
                                                    << at - begin << " lines");
            }
        }
    }

    TEST_CASE("classes are small") {
        constexpr unsigned methods_max = 40;
        const std::regex begins(R"(^(class|struct) (\w+).*\{$)"), method(R"(^    [^ /}].*\()"),
            neither(R"(^    (using|friend|struct|enum|static) )");
        for (const auto& source : sources_under({"src", "cmd"})) {
            unsigned methods = 0;
            std::smatch name;
            std::string inside;
            for (const auto& line : source.lines) {
                if (std::regex_search(line, name, begins)) {
                    inside = name[2];
                    methods = 0;
                } else if (line == "};") {
                    CHECK_MESSAGE(methods <= methods_max, source.path.string()
                                                              << ": " << inside << ": " << methods);
                    inside.clear();
                } else if (!inside.empty() && !std::regex_search(line, neither)) {
                    const auto code = without_comment(line);
                    const bool is_function_object = code.find("std::function<") != code.npos;
                    if (!is_function_object && std::regex_search(code, method)) ++methods;
                }
            }
        }
    }

    /// So that readers meet the terms of the field, and one term for each thing.
    TEST_CASE("words that have a plainer one are not used") {
        const Pattern avoided(
            R"(\b([Dd]oors?|[Kk]eeper|how-manieth|says goodbye|[Ww]ho leads|the lead)\b)");
        auto all = sources_under({"src", "cmd", "tests"});
        for (const auto* page :
             {"README.md", "src/README.md", "src/DECISIONS.md", "tests/README.md"})
            all.push_back({page, read_lines(page)});
        for (const auto& page : fs::recursive_directory_iterator("man"))
            if (page.is_regular_file()) all.push_back({page.path(), read_lines(page.path())});
        for (const auto& source : all) {
            if (source.path == "tests/tidy/tidy.cpp") continue;
            for (std::size_t at = 0; at < source.lines.size(); ++at)
                CHECK_MESSAGE(!avoided.is_in(source.lines[at]),
                              source.path.string() << ':' << at + 1 << ": " << source.lines[at]);
        }
    }

    TEST_CASE("no unfinished work is left behind") {
        const Pattern unfinished(std::string("\\b(TO") + "DO|FIX" + "ME|XX" + "X|HA" + "CK)\\b");
        for (const auto& source : sources_under({"src", "cmd", "tests"}))
            for (const auto& line : source.lines)
                CHECK_MESSAGE(!unfinished.is_in(line), source.path.string() << ": " << line);
    }

    /// A loop that begins with a pause is polling. So is an empty loop in a test of real processes.
    TEST_CASE("tests poll with support/await.h, which has a deadline") {
        const Pattern loop(R"(^ *(while \(|for \([^;]*; *;))");
        const Pattern pauses(R"(\)[ {]+std::this_thread::(sleep_for|yield)\()");
        const Pattern spins(R"(^ *while \([^;{]*(\{[^;]*\}[^;{]*)?\) +(continue;|\{ *\}))");
        for (const auto& source : sources_under({"tests"})) {
            const auto path = source.path.string();
            const bool has_processes = starts_with_any(
                path,
                {"tests/amazon/", "tests/api/", "tests/chaos/", "tests/cli/", "tests/cluster/"});
            for (std::size_t at = 0; at + 1 < source.lines.size(); ++at) {
                if (!loop.is_in(source.lines[at])) continue;
                const auto code = without_comment(source.lines[at]) + source.lines[at + 1];
                const bool polls = pauses.is_in(code) || (has_processes && spins.is_in(code));
                CHECK_MESSAGE(!polls, path << ':' << at + 1 << ": " << source.lines[at]);
            }
        }
    }

    TEST_CASE("only two macros, and no naked new or sleep") {
        const auto all = sources_under({"src", "cmd"});
        const Pattern allowed("^#define (CMQ_TRY|CMQ_CHECK|CPPHTTPLIB_|RAPIDJSON_|BOOST_)");
        for (const auto& source : all)
            for (const auto& line : source.lines)
                if (line.starts_with("#define "))
                    CHECK_MESSAGE(allowed.is_in(line), source.path.string() << ": " << line);
        forbid(all, R"(\bsleep_for\(|\busleep\(|\bsleep\()", [](const auto&) { return false; });
    }
}
