#include "cmd/plan/seed_history.h"

#include <algorithm>
#include <iomanip>
#include <sstream>

#include "base/hash.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

SeedEntry entry_with(const Resources& part, const auto& wish, const auto& table,
                     const auto& changes) {
    SeedEntry entry{part.space, wish.full_name()};
    for (const auto& [key, value] : wish.written) entry.values[key] += key + '=' + value + '\n';
    broker::for_each_set(table, changes, [&entry](const auto& row, const auto& value) {
        if (row.option.empty() || !entry.values.contains(key_of(row.option))) return;
        if constexpr (requires { row.secrecy; })
            if (row.secrecy == broker::Secrecy::secret) return;
        std::ostringstream text;
        text << row.name << '=' << std::boolalpha << value;
        entry.values[key_of(row.option)] = text.str();
    });
    return entry;
}

/// Returns the settings that the audit log has for `entry` after a record, between spaces.
Result<std::string> audited_settings(client::Client& client, const SeedEntry& entry,
                                     std::uint64_t after) {
    const auto space = CMQ_TRY(client.tenants().name_space());
    broker::ListAudit query{.space = std::to_string(space.number.value), .target = entry.name};
    std::string all = " ";
    do {
        const auto page = CMQ_TRY(client.tenants().audit(query));
        for (const auto& record : page.records)
            if (record.number > after) all += record.detail + ' ';
        query.before = page.next;
    } while (query.before > after);
    return all;
}

/// Returns nothing if the other keys do not work without `keys`.
Result<std::optional<SeedLoss>> loss_if_valid(const LossWithout& loss_without, const Words& keys) {
    const auto loss = loss_without(keys);
    if (!loss && loss.error().code != Code::invalid) return tl::unexpected(loss.error());
    return loss ? std::optional(*loss) : std::nullopt;
}

}  // namespace

SeedEntry seed_entry(const Resources& part, const QueueWish& queue) {
    const auto changes = queue.given.changes({}).value_or(broker::AttributeChanges{});
    return entry_with(part, queue, broker::queue_table, changes);
}

SeedEntry seed_entry(const Resources& part, const SubscriptionWish& subscription) {
    return entry_with(part, subscription, broker::subscription_table,
                      subscription.given.rows.changes());
}

/// The file has a checksum, then a line for each entry: its name and the members of Applied.
SeedHistory::SeedHistory(const std::filesystem::path& data) : file_(data / "seed.applied") {
    const auto text = config::read_text(file_).value_or("");
    const auto rest = text.substr(text.find('\n') + 1);
    if (!text.starts_with(std::to_string(xxh3(rest, 0)) + '\n')) return;
    std::istringstream lines(rest);
    for (std::string line, name; std::getline(lines, line);) {
        std::istringstream words(line);
        words >> std::quoted(name);
        words >> entries_[name].audited;
        for (std::uint64_t digest = 0; words >> digest;) entries_[name].digests.insert(digest);
    }
}

Words SeedHistory::unedited(client::Client& client, const SeedEntry& entry,
                            const std::vector<Difference>& differences) const {
    const auto last = entries_.find(entry.space + '/' + entry.name);
    // Without an audit log, the node's own record decides.
    const auto since = last == entries_.end()
                           ? ""
                           : audited_settings(client, entry, last->second.audited).value_or("");
    Words keys;
    for (const auto& [key, value] : entry.values)
        if (std::ranges::count(differences, key, &Difference::key) > 0 &&
            (last == entries_.end() || last->second.digests.contains(xxh3(value, 0)) ||
             since.find(' ' + value + ' ') != std::string::npos))
            keys.push_back(key);
    return keys;
}

Status SeedHistory::record(client::Client& client, const Description& seed) {
    // After an error, the whole audit log counts as later, which errs on the side of keeping.
    const auto page = client.tenants().audit({.limit = 1}).value_or(broker::AuditPage{});
    const auto newest = page.records.empty() ? 0 : page.records.front().number;
    const auto note = [this, newest](const SeedEntry& entry) {
        auto& applied = entries_[entry.space + '/' + entry.name] = {newest};
        for (const auto& [key, value] : entry.values) applied.digests.insert(xxh3(value, 0));
    };
    const auto note_all = [&note](const Resources& part) {
        for (const auto& wish : part.queues) note(seed_entry(part, wish));
        for (const auto& wish : part.subscriptions) note(seed_entry(part, wish));
    };
    note_all(seed);
    for (const auto& space : seed.namespaces) note_all(space.resources);
    std::ostringstream lines;
    for (const auto& [name, applied] : entries_) {
        lines << std::quoted(name) << ' ' << applied.audited;
        for (const auto digest : applied.digests) lines << ' ' << digest;
        lines << '\n';
    }
    return config::write_private(file_, std::to_string(xxh3(lines.str(), 0)) + '\n' + lines.str());
}

Result<Words> keys_to_skip(const SeedEntry& entry, const Words& unedited,
                           const LossWithout& loss_without) {
    const auto asked_for = CMQ_TRY(loss_if_valid(loss_without, unedited));
    Words keys;
    if (!asked_for) {  // An edited value depends on one of them.
        for (const auto& [key, value] : entry.values) keys.push_back(key);
        return keys;
    }
    for (const auto& key : unedited) {
        auto others = unedited;
        std::erase(others, key);
        if (CMQ_TRY(loss_if_valid(loss_without, others)) > asked_for) keys.push_back(key);
    }
    // Some settings drop messages only together.
    const auto left = CMQ_TRY(loss_if_valid(loss_without, keys));
    return left && left <= asked_for ? keys : unedited;
}

}  // namespace cmq::cmd
