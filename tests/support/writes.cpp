#include "tests/support/writes.h"
#include "tests/support/await.h"

#include <stdexcept>

#include "load/costs.h"

namespace cmq::support {
namespace {

using namespace std::chrono_literals;
using Figures = std::vector<load::BrokerFigures>;

constexpr double writes_awaited = 20;

bool wrote(const Figures& before, const Figures& now) {
    for (std::size_t node = 0; node < now.size(); ++node) {
        const auto& was = before[node].fsyncs;
        const auto& is = now[node].fsyncs;
        if (was && is && *is >= *was + writes_awaited) return true;
    }
    return false;
}

}  // namespace

void await_writes(const std::string& endpoints) {
    client::Options options;
    options.endpoints = endpoints;
    auto pages = load::FigurePages::open(options);
    if (!pages) throw std::runtime_error("no pages: " + pages.error().message);
    const auto before = pages->ask();
    await("a node to write", [&] { return wrote(before, pages->ask()); }, {.pause_max = 20ms});
}

}  // namespace cmq::support
