// support/command.h: the fixture that runs `cmq`. Brokers and clusters derive from it, and run it
// as their client.
#pragma once

#include <filesystem>
#include <map>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <source_location>
#include <string>
#include <vector>

#include "tests/support/process.h"
#include "tests/support/temporary.h"

namespace cmq::support {

class Command {
public:
    using Words = std::vector<std::string>;
    using Environment = std::map<std::string, std::string>;

    /// Its commands have `home()` as HOME and as their working directory, and know no broker.
    Command();
    /// Its commands get exactly these options.
    explicit Command(ProcessOptions options);

    /// Runs `cmq` with these words to its end. Its status must be 0, unless the test reads it.
    Outcome cmq(Words words, const std::string& input = {},
                std::source_location place = std::source_location::current()) const;
    /// The same, still running.
    std::unique_ptr<Process> start_cmq(Words words) const;
    /// Returns the output of a command that must succeed; throws if it fails.
    std::string out(const Words& words, const std::string& input = {}) const;
    /// The same with `-o json`, parsed.
    nlohmann::json json(Words words, const std::string& input = {}) const;
    /// Runs a script with `sh -e`, in which `cmq` and `$0` are the program under test.
    Outcome shell(const std::string& script,
                  std::source_location place = std::source_location::current()) const;

    /// Returns a copy in which these variables are set: `with({{"CMQ_ENDPOINT", url}}).cmq(...)`.
    Command with(const Environment& variables) const;
    /// Returns a copy that signs with another key.
    Command with_key(const std::string& id, const std::string& secret) const;
    /// The same for a key as `cmq key create -o json` prints it.
    Command with_key(const nlohmann::json& key) const;

    ProcessOptions& options() { return options_; }
    const ProcessOptions& options() const { return options_; }
    Environment& environment() { return options_.environment; }
    const Environment& environment() const { return options_.environment; }

    /// A temporary directory, empty at first. Copies share it, and the last one removes it.
    const TemporaryDirectory& home() const { return *home_; }
    const std::filesystem::path& directory() const { return home_->path(); }

private:
    std::shared_ptr<TemporaryDirectory> home_ = std::make_shared<TemporaryDirectory>();
    ProcessOptions options_;
};

}  // namespace cmq::support
