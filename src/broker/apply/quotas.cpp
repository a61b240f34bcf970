#include "broker/apply/quotas.h"

namespace cmq::broker {
namespace {

std::uint64_t count_of_kind(const Core& core, Namespace space, Kind kind) {
    const auto found = core.queues_of.find(space_of(space, kind));
    return found == core.queues_of.end() ? 0 : static_cast<std::uint64_t>(found->second.count);
}

std::uint64_t bytes_stored_by(const Core& core, Namespace space) {
    const auto part_of = [space](const auto& sums) -> std::uint64_t {
        const auto found = sums.find(space_of(space, Kind::queue).value);
        return found == sums.end() ? 0 : found->second;
    };
    return part_of(core.store.stored_bytes) - part_of(core.store.foreign.bytes);
}

}  // namespace

Usage usage_of(const Core& core, Namespace space) {
    return {count_of_kind(core, space, Kind::queue), count_of_kind(core, space, Kind::topic),
            static_cast<std::uint64_t>(core.tenants.count_keys(space)),
            bytes_stored_by(core, space)};
}

bool quota_allows_another(const Core& core, Namespace space) {
    const auto kind = kind_of(space);
    if (kind != Kind::queue && kind != Kind::topic) return true;
    const auto& quotas = core.tenants.quotas_of(space);
    const auto& most = kind == Kind::queue ? quotas.queues : quotas.topics;
    return !most || count_of_kind(core, space, kind) < static_cast<std::uint64_t>(*most);
}

bool quota_allows_bytes(const Core& core, Namespace space, std::uint64_t bytes) {
    const auto& most = core.tenants.quotas_of(space).stored_bytes;
    return !most || bytes_stored_by(core, space) + bytes <= static_cast<std::uint64_t>(*most);
}

}  // namespace cmq::broker
