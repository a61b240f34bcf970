#include "flow/run/cores.h"

#include <re2/re2.h>
#include <sched.h>

#include <algorithm>
#include <filesystem>
#include <string>

#include "config/files.h"

namespace cmq::cmd {

std::uint64_t usable_cores() {
    cpu_set_t allowed;
    // The call fails only on a machine with more cores than the set can hold.
    const bool is_known = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0;
    auto cores = static_cast<std::uint64_t>(is_known ? CPU_COUNT(&allowed) : CPU_SETSIZE);

    std::string own;  // stays empty, which is the root, without cgroup version 2
    RE2::PartialMatch(config::read_text("/proc/self/cgroup").value_or(""), "(?m)^0::/(.*)$", &own);
    const RE2 limited(R"(([1-9]\d*) ([1-9]\d*)\n)");
    for (std::filesystem::path group = own;; group = group.parent_path()) {
        const auto limit = config::read_text("/sys/fs/cgroup" / group / "cpu.max").value_or("");
        if (std::uint64_t quota = 0, period = 1; RE2::FullMatch(limit, limited, &quota, &period))
            cores = std::min(cores, (quota + period - 1) / period);
        if (group.empty()) return cores;
    }
}

}  // namespace cmq::cmd
