// client/attributes.h: encodes changes of attributes (api/attributes.h) as API request parameters.
#pragma once

#include "api/attributes.h"
#include "client/calls.h"
#include "client/topics.h"

namespace cmq::client {

void add_numbers(auth::Parameters& parameters, const auto& table, const auto& changes) {
    for (const auto& row : table.numbers) add_given(parameters, row.name, changes.*row.change);
}

void add_texts_and_booleans(auth::Parameters& parameters, const auto& table, const auto& changes) {
    for (const auto& row : table.texts) {
        const auto& text = changes.*row.change;
        if (!text || !broker::is_tagged(row)) continue;
        if (text->empty()) {
            add_choice(parameters, row.clearing_name(), true);
        } else {
            parameters.emplace_back(row.name, *text);
        }
    }
    for (const auto& row : table.booleans) add_choice(parameters, row.name, changes.*row.change);
}

inline void add_check(auth::Parameters& parameters, broker::LossCheck check) {
    if (check == broker::LossCheck::none) return;
    add_choice(parameters, is_dry(check) ? "dryRun" : "refuseLoss", true);
    if (counts_history(check)) add_choice(parameters, "withHistory", true);
}

/// As Client::require_format.
Status check_format(Session& session, broker::FormatVersion needed, std::string_view what);

/// Returns whether `changes` insist on automatic history. If they also name a period, a broker
/// below format 22 uses that period instead.
bool needs_auto_rewind(const auto& changes) {
    return changes.rewind_auto.value_or(false) && !changes.rewind;
}

Status check_auto_rewind(Session& session, const auto& changes) {
    if (!needs_auto_rewind(changes)) return {};
    return check_format(session, broker::format_22, "--rewind auto");
}

// The calls behind Client::create_queue, Topics::create and Topics::subscribe, for a pipeline.
Call creating_queue(std::string_view queue, const broker::AttributeChanges& with);
Call creating_topic(std::string_view topic, bool by_routing_key,
                    const broker::AttributeChanges& with);
Call subscribing(std::string_view topic, std::string_view name, const SubscribeOptions& options);

}  // namespace cmq::client
