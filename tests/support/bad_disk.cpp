#include "tests/support/bad_disk.h"

#include <filesystem>

#include "tests/support/needs.h"

namespace cmq::support {

using namespace std::chrono_literals;

BadDisk::BadDisk()
    : environment_(
          preloading("tests/support/bad_disk_preload.c", directory_.path() / "preload.so")) {
    environment_["BAD_DISK"] = directory_.path() / "fault";
    heal();
}

std::map<std::string, std::string> BadDisk::environment() const { return environment_; }

void BadDisk::slow(std::chrono::milliseconds a_sync) { set(a_sync, false); }
void BadDisk::hang() { set(24h, false); }
void BadDisk::fill() { set(0ms, true); }
void BadDisk::heal() { set(0ms, false); }

/// Whole, whenever it is read.
void BadDisk::set(std::chrono::milliseconds a_sync, bool full) {
    directory_.write("fault.new", std::to_string(a_sync.count()) + (full ? " 1\n" : " 0\n"));
    std::filesystem::rename(directory_.path() / "fault.new", directory_.path() / "fault");
}

}  // namespace cmq::support
