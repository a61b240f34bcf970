#include "engine/storage/checked_blocks.h"

#include "base/bytes.h"

namespace cmq::engine {
namespace {

constexpr std::size_t checked_sums_max = 4'096;  // 2.4 MB, for 16 million messages
constexpr broker::Table table_of_sums{255};      // the state has none of that number

// Kind 3 are blocks, kind 255 their sums: one statement reads both, so that they are of the same
// flush.
constexpr auto select_group =
    "SELECT kind, minor, value FROM row WHERE kind = 3 AND major = ?1 AND minor BETWEEN ?2 AND ?3 "
    "UNION ALL "
    "SELECT kind, minor, value FROM row WHERE kind = 255 AND major = ?1 AND minor = ?4";
constexpr auto select_groups =
    "SELECT major, minor / 64 FROM row WHERE kind = 3 "
    "UNION SELECT major, minor FROM row WHERE kind = 255";

std::string text(broker::Key key) {
    return std::to_string(key.major) + '/' + std::to_string(key.minor);
}

RowSum sum_of(const BlockHashes::Group& group) {
    RowSum sum;
    for (const auto hash : group) {
        sum.count += hash != 0 ? 1 : 0;
        sum.hash += hash;
    }
    return sum;
}

}  // namespace

RowName sum_over(broker::Key block) {
    return {table_of_sums, {block.major, block.minor / blocks_a_sum}};
}

std::string encoded(const RowSum& sum) {
    std::string bytes;
    Encoder(bytes).u64(sum.count).u64(sum.hash);
    return bytes;
}

Result<RowSum> decoded_sum(std::string_view bytes) {
    Decoder in(bytes);
    RowSum sum;
    sum.count = in.u64();
    sum.hash = in.u64();
    if (!in.done()) return fail(Code::corrupt, "a sum over blocks has another length");
    return sum;
}

void BlockHashes::remember(broker::Key block, const Group& group) {
    const std::lock_guard lock(mutex_);
    if (groups_.size() == checked_sums_max) groups_.clear();
    groups_[sum_over(block).key] = group;
}

void BlockHashes::update(broker::Key block, std::uint64_t hash) {
    const std::lock_guard lock(mutex_);
    const auto found = groups_.find(sum_over(block).key);
    if (found != groups_.end()) found->second.at(block.minor % blocks_a_sum) = hash;
}

std::optional<BlockHashes::Group> BlockHashes::group_of(broker::Key block) const {
    const std::lock_guard lock(mutex_);
    const auto found = groups_.find(sum_over(block).key);
    if (found == groups_.end()) return std::nullopt;
    return found->second;
}

Result<CheckedBlocks> CheckedBlocks::prepare(store::Database& database, std::filesystem::path file,
                                             std::shared_ptr<BlockHashes> known) {
    auto select = CMQ_TRY(store::Statement::prepare(database, select_group));
    return CheckedBlocks(std::move(select), std::move(file), std::move(known));
}

Result<std::string> CheckedBlocks::read(broker::Key block) {
    if (const auto known = known_->group_of(block)) {
        auto one = CMQ_TRY(read_rows(block, block.minor, block.minor));
        if (one.wanted && one.stored_sum == sum_of(*known) &&
            one.sum.hash == known->at(block.minor % blocks_a_sum))
            return *std::move(one.wanted);
    }
    auto all = CMQ_TRY(read_with_neighbours(block));
    if (!all.wanted) return corrupt("the block " + text(block) + " is missing");
    known_->remember(block, all.hashes);
    return *std::move(all.wanted);
}

Status CheckedBlocks::verify(store::Database& database) {
    auto groups = CMQ_TRY(store::Statement::prepare(database, select_groups));
    while (CMQ_TRY(groups.step()))
        (void)CMQ_TRY(
            read_with_neighbours({static_cast<std::uint64_t>(groups.number(0)),
                                  static_cast<std::uint64_t>(groups.number(1)) * blocks_a_sum}));
    return {};
}

Result<CheckedBlocks::Found> CheckedBlocks::read_with_neighbours(broker::Key block) {
    const auto first = block.minor - block.minor % blocks_a_sum;
    const auto last = first + blocks_a_sum - 1;
    auto found = CMQ_TRY(read_rows(block, first, last));
    if (found.sum == found.stored_sum) return found;
    return corrupt("of the blocks " + text({block.major, first}) + " to " +
                   text({block.major, last}) + " there are " + std::to_string(found.sum.count) +
                   ", which are not the " + std::to_string(found.stored_sum.count) +
                   " that were written");
}

Result<CheckedBlocks::Found> CheckedBlocks::read_rows(broker::Key wanted, std::uint64_t first,
                                                      std::uint64_t last) {
    select_.bind(1, store::to_signed(wanted.major)).bind(2, store::to_signed(first));
    select_.bind(3, store::to_signed(last)).bind(4, store::to_signed(sum_over(wanted).key.minor));
    auto found = step_through(wanted);
    select_.reset();
    return found;
}

Result<CheckedBlocks::Found> CheckedBlocks::step_through(broker::Key wanted) {
    Found found;
    while (CMQ_TRY(select_.step())) {
        const auto stored = select_.bytes(2);
        const RowName name{static_cast<broker::Table>(select_.number(0)),
                           {wanted.major, static_cast<std::uint64_t>(select_.number(1))}};
        auto value = CMQ_TRY(unsealed(name, stored, file_));
        if (name.table == table_of_sums) {
            found.stored_sum = CMQ_TRY(decoded_sum(value));
            continue;
        }
        ++rows_read_;
        found.hashes.at(name.key.minor % blocks_a_sum) = found.sum.add(name, stored);
        if (name.key == wanted) found.wanted = std::move(value);
    }
    return found;
}

tl::unexpected<Error> CheckedBlocks::corrupt(const std::string& what) const {
    return fail(Code::corrupt, file_.string() + ": " + what);
}

}  // namespace cmq::engine
