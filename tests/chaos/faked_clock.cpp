#include "tests/chaos/faked_clock.h"

#include "tests/support/needs.h"

namespace cmq::chaos {

FakedClock::FakedClock(std::filesystem::path file)
    : file_(std::move(file)),
      environment_(
          support::preloading("tests/support/faked_clock_preload.c", file_.string() + ".so")) {
    environment_["FAKED_CLOCK"] = file_;
    move({});
}

/// Whole at once: the node may look at any time.
void FakedClock::move(std::chrono::hours from_ours) const {
    const auto fresh = file_.string() + ".new";
    std::filesystem::create_symlink(std::to_string(std::chrono::seconds{from_ours}.count()), fresh);
    std::filesystem::rename(fresh, file_);
}

Place FakedClock::place() const {
    Place place;
    place.environment = environment_;
    return place;
}

}  // namespace cmq::chaos
