#include "flow/queue_watch.h"

#include "cli/errors.h"

namespace cmq::cmd {
namespace {

/// Whether the node that was asked, or another one of its cluster, runs an earlier release.
bool cannot_watch(const Error& error) {
    return is_unknown_action(error) || is_format_too_old(error);
}

}  // namespace

Status QueueWatch::start() {
    auto page = fetch();
    if (page) {
        first_page_ = *std::move(page);
        return {};
    }
    is_sampling_ = cannot_watch(page.error());
    if (is_sampling_) return {};
    if (is_queue_missing(page.error())) options_.since_creation = true;
    return tl::unexpected(page.error());
}

Status QueueWatch::read(const TakePeeked& take) {
    if (is_sampling_)
        return look_through(client_, queue_, options_.with_deleted ? "" : "undeleted",
                            options_.from, take);
    const auto first = std::exchange(first_page_, {});
    if (first && !CMQ_TRY(deliver(*first, take))) return {};
    // The first answer fixes the end, or producers could keep this loop going for ever.
    for (std::optional<std::uint64_t> end;;) {
        const auto page = CMQ_TRY(explain(client_, "watch", queue_, fetch()));
        if (!end) end = page.end;
        if (!CMQ_TRY(deliver(page, take)) || page.next >= *end) return {};
    }
}

Result<client::Watched> QueueWatch::fetch() {
    auto page = client_.watch(queue_, options_);
    has_failed_ = !page;
    if (page) options_.cursor = page->cursor;
    return page;
}

/// A rewind may take the cursor below the sequence that was asked for.
Result<bool> QueueWatch::deliver(const client::Watched& page, const TakePeeked& take) const {
    for (const auto& message : page.messages)
        if (message.sequence >= options_.from && !CMQ_TRY(take(message))) return false;
    return true;
}

void QueueWatch::close() {
    if (options_.cursor.empty() || has_failed_) return;
    (void)client_.unwatch(queue_, std::exchange(options_.cursor, {}));  // else the watch expires
}

}  // namespace cmq::cmd
