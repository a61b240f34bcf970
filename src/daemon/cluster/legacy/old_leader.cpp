#include "cluster/legacy/old_leader.h"

#include <utility>

#include "cluster/legacy/relay.h"
#include "cluster/route/router.h"
#include "cluster/rpc/notices.h"

namespace cmq::cluster {

void Router::relay(const Shared& errand, raft::NodeId leader, Steady now) {
    const auto* client = dynamic_cast<const Relayable*>(errand.get());
    if (!client) return end(errand, refused(broker::Reason::not_leader));
    const auto waited = std::chrono::floor<std::chrono::milliseconds>(now - errand->asked_at);
    const Past past{waited, errand->routing_.may_be_done()};
    call_leader(errand, leader, encode(client->signed_request(), past, engine_.format()), now,
                &Router::on_relay_answer);
}

void Router::on_relay_answer(const Shared& errand, std::string&& bytes) {
    auto relayed = decode_relayed(bytes);
    if (!relayed) return end(errand, refused(broker::Reason::unknown_outcome));
    if (relayed->leads_not) return go_on(errand, errand->routing_.refused_there(clock_.steady()));
    auto on_written = [this, given = std::move(relayed->given)](bool is_written) {
        if (is_written || given.empty()) return;
        if (const auto leases = decode_given(given)) give_back(*leases);
    };
    if (errand->has_ended_.exchange(true)) return on_written(false);
    leave_lane(*errand, true);  // it may have succeeded
    dynamic_cast<Relayable&>(*errand).pass_on(std::move(relayed->response), std::move(on_written));
}

Status check_join_is_routable(broker::FormatVersion in_force, bool is_led_elsewhere) {
    if (in_force >= broker::call_format || !is_led_elsewhere) return {};
    return fail(Code::invalid,
                "the cluster is being upgraded; join once all its nodes run this release, "
                "or at the node that leads: cmq cluster status");
}

}  // namespace cmq::cluster
