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

void Backlog::encode(Encoder& out) const {
    out.varint(sections_.size());
    for (const auto& [first, bytes] : sections_) out.varint(first).varint(bytes);
}

void Backlog::decode(Decoder& in) {
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        const auto first = in.varint();
        sections_.push_back({first, in.varint()});
        bytes_ += sections_.back().bytes;
    }
}

}  // namespace cmq::broker
