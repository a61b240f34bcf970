#include "tests/support/command.h"

#include <nlohmann/json.hpp>
#include <stdexcept>
#include <utility>

namespace cmq::support {

Command::Command() : options_{.environment = {{"HOME", directory()}}, .directory = directory()} {}

Command::Command(ProcessOptions options) : options_(std::move(options)) {}

Outcome Command::cmq(Words words, const std::string& input, std::source_location place) const {
    words.insert(words.begin(), cmq_binary());
    return run(words, options_, input, place);
}

std::unique_ptr<Process> Command::start_cmq(Words words) const {
    words.insert(words.begin(), cmq_binary());
    return std::make_unique<Process>(words, options_);
}

std::string Command::out(const Words& words, const std::string& input) const {
    const auto outcome = cmq(words, input);
    if (outcome.status == 0) return outcome.out;
    std::string line = "cmq";
    for (const auto& word : words) line += ' ' + word;
    throw std::runtime_error(line + ": exit status " + std::to_string(outcome.status) + ":\n" +
                             outcome.out + outcome.err);
}

nlohmann::json Command::json(Words words, const std::string& input) const {
    words.insert(words.end(), {"-o", "json"});
    return nlohmann::json::parse(out(words, input));
}

Outcome Command::shell(const std::string& script, std::source_location place) const {
    return run({"/bin/sh", "-ec", "cmq() { \"$0\" \"$@\"; }\n" + script, cmq_binary()}, options_,
               {}, place);
}

Command Command::with(const Environment& variables) const {
    auto changed = *this;
    for (const auto& [name, value] : variables) changed.environment()[name] = value;
    return changed;
}

Command Command::with_key(const std::string& id, const std::string& secret) const {
    auto changed = with({{"CMQ_SECRET_ID", id}, {"CMQ_SECRET_KEY", secret}});
    changed.environment().erase("CMQ_SECRET_KEY_FILE");
    return changed;
}

Command Command::with_key(const nlohmann::json& key) const {
    return with_key(key.at("secret_id"), key.at("secret_key"));
}

}  // namespace cmq::support
