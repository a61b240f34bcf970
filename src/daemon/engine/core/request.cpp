#include "engine/core/request.h"

#include <utility>

#include "broker/codec.h"
#include "engine/core/entry.h"

namespace cmq::engine {
namespace {

/// A command of this size begins an entry, which costs less than a copy of the command.
constexpr std::size_t own_entry_bytes_min = 48 << 10;

EncodedCommand with_entry_room(const broker::Command& command, std::size_t expected_bytes) {
    constexpr std::size_t room_behind = 1 << 10;
    EncodedCommand encoded;
    encoded.headroom = EntryWriter::head_bytes_for(expected_bytes);
    encoded.buffer.reserve(encoded.headroom + expected_bytes + room_behind);
    encoded.buffer.resize(encoded.headroom);
    broker::encode(command, encoded.buffer);
    // Long properties make it grow to twice its size, which the cache of entries would keep.
    if (encoded.buffer.capacity() - encoded.buffer.size() > 2 * room_behind)
        encoded.buffer.shrink_to_fit();
    return encoded;
}

/// Returns whether a delay, a group or a priority decides when the command's messages come next.
bool is_reordered(const broker::Command& command) {
    const auto is_ranked = [](const broker::Properties& properties) {
        return !properties.group.empty() || properties.priority != 0;
    };
    if (const auto* send = std::get_if<broker::Send>(&command.action))
        return send->delay > 0 || send->at != Stamp{} || is_ranked(send->properties);
    const auto* publish = std::get_if<broker::Publish>(&command.action);
    return publish && is_ranked(publish->properties);
}

}  // namespace

Request request_of(const broker::Command& command, std::optional<std::chrono::seconds> wait) {
    if (const auto* receive = std::get_if<broker::Receive>(&command.action))
        return Poll{.space = command.space,
                    .queue = std::string(receive->queue),
                    .wait = wait,
                    .caller = std::string(command.caller),
                    .visibility_timeout = receive->visibility_timeout,
                    .attempt = receive->attempt,
                    .worker = receive->worker.id,
                    .count = receive->count,
                    .sqs_rules = receive->sqs_rules};
    constexpr std::size_t usual_head_bytes = 128, length_bytes = 3;
    const auto& bodies = broker::bodies_of(command.action);
    auto bytes = usual_head_bytes;
    for (const auto body : bodies) bytes += length_bytes + body.size();
    Proposal proposal;
    // A job that has run must be able to end, so its report is not refused for lack of room.
    proposal.stores =
        !bodies.empty() && !holds<broker::DeleteMessages, broker::ChangeVisibility>(command.action);
    if (bytes >= own_entry_bytes_min) {
        proposal.command = with_entry_room(command, bytes);
    } else {
        proposal.command.buffer.reserve(bytes);
        broker::encode(command, proposal.command.buffer);
    }
    proposal.command.is_reordered = is_reordered(command);
    return proposal;
}

void cut_report(Proposal& proposal) {
    auto command = broker::decode(proposal.command);
    if (!command) return;  // then it has no report
    std::optional<broker::Report>* found = nullptr;
    if (auto* one = std::get_if<broker::DeleteMessages>(&command->action)) found = &one->report;
    if (auto* one = std::get_if<broker::ChangeVisibility>(&command->action)) found = &one->report;
    if (!found || !*found) return;
    auto& report = **found;
    for (auto& output : report.bodies) report.run.is_cut |= !std::exchange(output, "").empty();
    report.errors = "";
    std::string bytes;
    broker::encode(*command, bytes);
    proposal.command = std::move(bytes);
}

}  // namespace cmq::engine
