// api/run_python.h: runs a script of this folder against a broker.
#pragma once

#include <string>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"

namespace cmq::support {

/// The script gets the broker's address, the id and the secret of its key, and then `more`.
inline Outcome run_python(const Broker& broker, const std::string& script,
                          const std::vector<std::string>& more = {}) {
    const auto& environment = broker.environment();
    const auto key = read_file(environment.at("CMQ_SECRET_KEY_FILE"));
    const auto address = broker.http().substr(std::string("http://").size());
    std::vector<std::string> words{python(), script, address, environment.at("CMQ_SECRET_ID"),
                                   key.substr(0, key.find('\n'))};
    words.insert(words.end(), more.begin(), more.end());
    return run(words);
}

}  // namespace cmq::support
