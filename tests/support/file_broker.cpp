#include "tests/support/file_broker.h"

#include <map>
#include <mutex>
#include <string>

namespace cmq::support {

const Broker& broker(std::source_location caller) {
    static std::mutex mutex;
    static std::map<std::string, Broker> by_file;
    const std::lock_guard lock(mutex);
    return by_file.try_emplace(caller.file_name()).first->second;
}

}  // namespace cmq::support
