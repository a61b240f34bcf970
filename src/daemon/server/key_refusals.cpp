#include "server/key_refusals.h"

#include <algorithm>
#include <array>

#include "api/errors.h"

namespace cmq::server {
namespace {

bool only_reads(std::string_view action) {
    constexpr auto verbs = std::to_array<std::string_view>(
        {"Describe", "Diagnose", "Find", "Get", "List", "Match", "Peek", "Query", "Read", "Watch"});
    return std::ranges::any_of(verbs, [action](auto verb) { return action.starts_with(verb); });
}

/// Returns whether a client that works as it should can get this error. Any client asks what
/// exists. The toolkit also tries what its key may see and which parameters the broker takes.
bool is_sound_use(const RefusedRequest& request) {
    const auto kind = request.kind;
    if (kind == Code::empty || kind == Code::not_found || kind == Code::exists) return true;
    return request.is_from_toolkit &&
           (kind == Code::invalid || (kind == Code::forbidden && only_reads(request.action)));
}

}  // namespace

Code kind_of_refusal(const protocol::WireError& error) {
    using broker::Reason;
    const auto rows = api::error_table();
    const auto row = std::ranges::find(rows, error.module, &api::ErrorRow::number);
    if (row == rows.end()) return Code::empty;  // A TCP client looks for its cluster.
    const auto id = row->id;
    if (id == api::Row::unknown_action) return Code::not_found;
    const bool passes =
        id == Reason::removal_waits || id == Reason::watch_gap ||
        (id.is_reason && !cluster::RefusalLog::keeps(static_cast<Reason>(id.value)));
    return passes ? Code::empty : row->status;
}

void KeyRefusals::add(const RefusedRequest& request, Steady now) {
    using enum RefusedRequest::Access;
    if (!request.key || cluster::RefusalLog::is_counted_by_name(request.action)) return;
    if (request.access == admitted && is_sound_use(request)) return;
    // An open console learns from a refusal that its session is over, and tells its user.
    if (request.access == locked_out && request.key->for_console) return;
    broker::RecentRefusal entry{.space = request.key->space.value, .name = request.key->id};
    if (request.access == locked_out) entry.reason = broker::Reason::key_refused;
    entry.detail.append(request.action.empty() ? "a request" : request.action)
        .append(" from ")
        .append(request.remote)
        .append(": ")
        .append(request.text);
    if (request.access == unproven) return unproven_.count(std::move(entry), now);
    entry.code = request.code;
    proven_.count(std::move(entry), now);
}

void KeyRefusals::report_to(broker::NodeHealth& health, Steady now) {
    health.refused_keys = proven_.recent(now);
    health.wrong_signatures = unproven_.recent(now);
}

}  // namespace cmq::server
