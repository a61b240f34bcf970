// Freezes the bytes of the smaller messages between nodes.
#include <doctest/doctest.h>

#include "cluster/join/bootstrap.h"
#include "cluster/rpc/notices.h"
#include "engine/core/bulk.h"
#include "engine/core/journal_watch.h"
#include "node/monitor/health_survey.h"
#include "tests/support/frozen_bytes.h"
#include "tests/support/random_fields.h"

namespace cmq::node::message_bytes {
namespace {

support::RoundTrip round_trip(auto decoder, auto encoder) {
    return [=](const std::string& bytes) -> std::optional<support::Decoded> {
        const auto message = decoder(bytes);
        if (!message) return std::nullopt;
        return support::Decoded{support::printed(*message), encoder(*message)};
    };
}

support::RoundTrip round_trip(auto decoder) {
    return round_trip(decoder, [](const auto& message) {
        using cluster::encode;
        return encode(message);
    });
}

std::optional<engine::JournalNote> decode_note(std::string_view bytes) {
    Decoder in(bytes);
    const auto note = engine::decode_journal_note(in);
    return in.done() ? std::optional(note) : std::nullopt;
}

std::string encode_note(const engine::JournalNote& note) {
    std::string bytes;
    Encoder out(bytes);
    encode(note, out);
    return bytes;
}

}  // namespace

TEST_SUITE("unit/node") {
    TEST_CASE("messages between nodes keep their bytes, and damaged ones their meaning") {
        support::check_frozen("tests/unit/node/message_bytes.txt",
                              {{"bulk_request", round_trip(engine::decode_bulk_request)},
                               {"bulk_answer", round_trip(engine::decode_bulk_answer)},
                               {"configuration", round_trip(raft::decode_configuration)},
                               {"give_back", round_trip(cluster::decode_given)},
                               {"greeting", round_trip(cluster::decode_greeting)},
                               {"health", round_trip(health_in, health_answer)},
                               {"journal_note", round_trip(decode_note, encode_note)}});
    }
}

}  // namespace cmq::node::message_bytes
