// WatchMessages and UnwatchMessages, which are ours (engine/serve/watches.h).

#include <algorithm>
#include <array>

#include "base/text.h"
#include "protocol/decoding.h"

namespace cmq::protocol {
namespace {

/// The fields of a cursor, in the order of its text. Clients pass that on without reading it.
auto fields_of_cursor(broker::WatchCursor& cursor) {
    return std::array{&cursor.term,          &cursor.watch, &cursor.queue.value,
                      &cursor.complete_from, &cursor.epoch, &cursor.next};
}

Decoded<broker::WatchCursor> parse_cursor(std::string_view text) {
    constexpr std::uint64_t number_max = INT64_MAX;
    broker::WatchCursor cursor;
    const auto fields = fields_of_cursor(cursor);
    if (std::ranges::count(text, '-') + 1 != std::ssize(fields))
        return refuse(Row::wrong_type, "cursor");
    for (auto* field : fields) {
        const auto digits = text.substr(0, text.find('-'));
        const auto number = parse_digits(digits);
        if (!number || *number > number_max) return refuse(Row::wrong_type, "cursor");
        *field = *number;
        text.remove_prefix(std::min(digits.size() + 1, text.size()));
    }
    return cursor;
}

std::string cursor_text(broker::WatchCursor cursor) {
    std::string text;
    for (const auto* field : fields_of_cursor(cursor))
        text.append(text.empty() ? "" : "-").append(std::to_string(*field));
    return text;
}

}  // namespace

Decoded<Call> decoders::watch_messages(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    broker::Watch watch{place.queue};
    if (const auto cursor = fields.find("cursor")) watch.cursor = CMQ_TRY(parse_cursor(*cursor));
    const auto from = CMQ_TRY(within(fields, "startSequence", {0, INT64_MAX, 0}));
    watch.from = static_cast<std::uint64_t>(from.value_or(0));
    watch.with_deleted = CMQ_TRY(truth(fields, "withDeleted")).value_or(false);
    watch.since_creation = CMQ_TRY(truth(fields, "sinceCreation")).value_or(false);
    return call_of(place.space, broker::Question{watch});
}

Decoded<Call> decoders::unwatch_messages(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    const auto cursor = CMQ_TRY(fields.required("cursor"));
    broker::Watch watch{place.queue};
    watch.cursor = CMQ_TRY(parse_cursor(cursor));
    watch.ends = true;
    return call_of(place.space, broker::Question{watch});
}

void encoders::watched(JsonWriter& json, const broker::Answer& answer,
                       const EncodeOptions& options) {
    const auto& reply = std::get<broker::Watched>(*answer.outcome);
    peeked(json, {reply.page, answer.bodies}, options);
    auto cursor = reply.cursor;
    cursor.next = reply.page.next.value_or(cursor.next);
    json.count("endSequence", reply.end).text("cursor", cursor_text(cursor));
}

}  // namespace cmq::protocol
