// support/bad_disk.h: the disk of one process hangs, is slow, or takes no more bytes though there
// seems to be room, as with a quota. From one moment to the next, without root.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "tests/support/temporary.h"

namespace cmq::support {

class BadDisk {
public:
    BadDisk();  // it is well; skips the test case without a C compiler ($CC)

    std::map<std::string, std::string> environment() const;  // of the process

    void slow(std::chrono::milliseconds a_sync);
    void hang();  // until `heal`
    void fill();  // no file grows
    void heal();

private:
    void set(std::chrono::milliseconds a_sync, bool full);

    TemporaryDirectory directory_;
    std::map<std::string, std::string> environment_;
};

}  // namespace cmq::support
