#include "broker/queue/blocks.h"

#include <algorithm>
#include <utility>

#include "base/result.h"

namespace cmq::broker {
namespace {
// Few enough to be quick: the end of a flush can leave any number of clean blocks.
constexpr std::size_t trim_at_once = 256;
constexpr std::size_t reserved_max = 250'000;  // 2 MB of buckets
}  // namespace

Block& Blocks::get(QueueId queue, std::uint64_t number) {
    ++looked_at_;
    const Key key{queue.value, number};
    const auto found = blocks_.find(key);
    if (found != blocks_.end()) {
        if (idle_.holds(found->second)) idle_.push_back(found->second);
        return found->second;
    }
    const auto bytes = rows_.read(Table::block, key);
    CMQ_CHECK(bytes.has_value());
    auto& block = blocks_.try_emplace(key, key).first->second;
    CMQ_CHECK(block.decode(*bytes));
    ++read_since_trim_;
    flush_.loaded(block);
    idle_.push_back(block);
    return block;
}

Block& Blocks::create(QueueId queue, std::uint64_t number) {
    const Key key{queue.value, number};
    const auto [at, is_new] = blocks_.try_emplace(key, key);
    CMQ_CHECK(is_new);
    flush_.add(at->second);
    return at->second;
}

void Blocks::remove(Block& block) {
    const auto key = block.key;
    flush_.forget(block);
    blocks_.erase(key);
}

void Blocks::reserve(std::size_t count) {
    count = std::min(count, reserved_max);
    if (count > blocks_.bucket_count()) blocks_.reserve(count);  // A lower count would shrink it.
}

void Blocks::trim() {
    const auto most = std::exchange(read_since_trim_, 0) + trim_at_once;
    for (std::size_t i = 0; i < most && idle_.size() > clean_max_; ++i) {
        auto& oldest = idle_.front();
        const auto key = oldest.key;
        RecordList::unlink(oldest);
        blocks_.erase(key);
    }
}

std::string Blocks::encoded(QueueId queue, std::uint64_t number) const {
    const Key key{queue.value, number};
    const auto found = blocks_.find(key);
    if (found != blocks_.end()) return found->second.encoded();
    const auto bytes = rows_.read(Table::block, key);
    CMQ_CHECK(bytes.has_value());
    return *bytes;
}

}  // namespace cmq::broker
