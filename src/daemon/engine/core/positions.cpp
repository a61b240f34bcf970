#include "engine/core/positions.h"

#include <string>

namespace cmq::engine {
namespace {

Status check_not_ahead(const char* name, raft::Index index, const char* limit_name,
                       raft::Index limit) {
    if (index <= limit) return {};
    return fail(Code::internal, std::string(name) + ' ' + std::to_string(index.value) +
                                    " is ahead of " + limit_name + ' ' +
                                    std::to_string(limit.value));
}

}  // namespace

Status check_invariants(const LogPositions& at) {
    // The state has every entry that consensus released, and only committed ones.
    CMQ_TRY(check_not_ahead("applied", at.applied, "released", at.released));
    CMQ_TRY(check_not_ahead("released", at.released, "applied", at.applied));
    CMQ_TRY(check_not_ahead("released", at.released, "committed", at.committed));
    // Truncation spares committed entries, and what it removes is not durable any more.
    CMQ_TRY(check_not_ahead("committed", at.committed, "last", at.last));
    CMQ_TRY(check_not_ahead("durable", at.durable, "last", at.last));
    // A restart replays the log from the checkpoint on, so the log must reach that far (D5).
    CMQ_TRY(check_not_ahead("checkpoint", at.checkpoint, "applied", at.applied));
    CMQ_TRY(check_not_ahead("checkpoint", at.checkpoint, "durable", at.durable));
    // An acknowledgement promises that the entry survives a crash (D1).
    CMQ_TRY(check_not_ahead("acked_to_clients", at.acked_to_clients, "applied", at.applied));
    return check_not_ahead("acked_to_leader", at.acked_to_leader, "durable", at.durable);
}

}  // namespace cmq::engine
