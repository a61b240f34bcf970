#include "broker/catalog/backlog.h"

namespace cmq::broker {

void Backlog::add(std::uint64_t sequence, std::uint64_t bytes, std::uint64_t most) {
    constexpr std::uint64_t sections = 32;
    if (sections_.empty() || sections_.back().bytes >= most / sections)
        sections_.push_back({sequence, 0});
    sections_.back().bytes += bytes;
    bytes_ += bytes;
}

void Backlog::forget_below(std::uint64_t sequence) {
    while (sections_.size() > 1 && sections_[1].first <= sequence) (void)drop_first(sequence);
}

std::uint64_t Backlog::drop_first(std::uint64_t next) {
    bytes_ -= sections_.front().bytes;
    sections_.erase(sections_.begin());
    return sections_.empty() ? next : sections_.front().first;
}

}  // namespace cmq::broker
