// The transcripts of the manual, run as a reader would type them.
#include <doctest/doctest.h>

#include <filesystem>
#include <regex>
#include <sstream>

#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;

namespace {

struct Transcript {
    std::string place, script, printed;
};

/// Reads the blocks fenced as `console`. A line that begins with "$ " is typed, and so are its
/// continuation lines and a here-document that ends with END. All else is standard output.
void read_transcripts(const std::filesystem::path& file, std::vector<Transcript>& all) {
    std::istringstream page(read_file(file));
    bool inside = false, in_document = false, continued = false;
    std::size_t indent = 0;
    int number = 0;
    for (std::string line; std::getline(page, line);) {
        ++number;
        if (!inside) {
            inside = line.ends_with("```console");
            indent = line.find('`');
            if (inside) all.push_back({file.string() + ':' + std::to_string(number), "", ""});
            continue;
        }
        line.erase(0, indent);
        if (line == "```") {
            inside = false;
        } else if (in_document) {
            all.back().script += line + '\n';
            in_document = line != "END";
        } else if (continued || line.starts_with("$ ")) {
            all.back().script += line.substr(continued ? 0 : 2) + '\n';
            continued = line.ends_with('\\');
            in_document = line.find("<<'END'") != std::string::npos;
        } else {
            all.back().printed += line + '\n';
        }
    }
}

std::string without_ids(const std::string& text) {
    return std::regex_replace(text, std::regex("[0-9]{10,}"), "N");
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("the transcripts of the manual print what they say") {
        std::vector<Transcript> all;
        for (const auto& page : std::filesystem::directory_iterator("man"))
            if (page.path().extension() == ".md") read_transcripts(page.path(), all);
        REQUIRE(all.size() >= 20);
        need_tools({"curl", "python3"});
        for (const auto& transcript : all) {
            CAPTURE(transcript.place);
            const TemporaryDirectory home;
            ProcessOptions options;
            options.environment["HOME"] = home.path();
            options.environment["PATH"] =
                std::filesystem::absolute(cmq_binary()).parent_path().string() + ":" +
                getenv("PATH");
            options.directory = home.path();
            const auto whole =
                "ip link set lo up\ncmq serve --dev 2> /dev/null &\n"
                "cmq health --wait 10s > /dev/null\n" +
                transcript.script +
                "for job in $(jobs -p | tac); do kill $job; wait $job; done\nwait\n";
            const auto outcome = run(in_private_network({"bash", "-c", whole}), options);
            CHECK_MESSAGE(without_ids(outcome.out) == without_ids(transcript.printed), outcome.err);
        }
    }
}
