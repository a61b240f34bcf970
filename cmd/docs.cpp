// `cmq docs man` and `cmq docs completions` write the files that are installed beside the binary.
#include "cli/docs/docs.h"

#include <filesystem>
#include <fstream>
#include <system_error>

#include "cmd/commands.h"
#include "node/config/server.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

struct Docs final : Command {
    using Make = std::vector<Page> (*)(const Commands&);

    Docs(std::string path_, std::string summary_, Make make)
        : Command(std::move(path_), std::move(summary_)), make_(make) {}

    void describe(Arguments& arguments) override {
        arguments.required("directory", directory_, "output directory").offers(Offer::directory);
        arguments.example("cmq " + path + " ./docs", "write the files to ./docs");
    }

    Status run(Context& context) override {
        std::error_code failed;
        fs::create_directories(directory_, failed);
        if (failed)
            return fail(Code::io, "cannot make " + directory_.string() + ": " + failed.message());
        for (const auto& page : make_(context.commands)) {
            std::ofstream file(directory_ / page.name, std::ios::binary);
            file << page.text;
            if (!file.flush())
                return fail(Code::io, "cannot write " + (directory_ / page.name).string());
        }
        return {};
    }

private:
    Make make_;
    fs::path directory_;
};

}  // namespace

MadeCommand make_docs_man() {
    return std::make_unique<Docs>("docs man", "Generate the manual pages", [](const Commands& all) {
        return manual_pages(all, config::server_keys());
    });
}
MadeCommand make_docs_completions() {
    return std::make_unique<Docs>("docs completions",
                                  "Generate shell completions for bash, zsh and fish", completions);
}

}  // namespace cmq::cmd
