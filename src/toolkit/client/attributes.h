// client/attributes.h: changes of attributes (api/attributes.h) as parameters of the API.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/attributes.h"
#include "client/answer.h"
#include "client/calls.h"
#include "client/features.h"
#include "client/session.h"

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

/// An older broker ignores the attributes that it does not know. After a change, this reads the
/// object with `read`, and looks for each tagged attribute that was given another value than its
/// default. If that request fails, the change counts as made.
/// errors  invalid: names those that are missing, and the broker's release.
template <class Table>
Status check_attributes_known(Session& session, const Table& table,
                              const typename Table::Changes& changes, const Call& read) {
    const typename Table::Values defaults{};
    std::vector<std::pair<std::string, std::string_view>> expected;  // member and option
    broker::for_each_set(table, changes, [&](const auto& row, const auto& value) {
        if (!broker::is_tagged(row) || value == defaults.*row.value) return;
        std::string name(row.name);
        if constexpr (requires { row.secrecy; })
            if (row.secrecy == broker::Secrecy::secret) name += "Digest";
        expected.emplace_back(std::move(name), row.option.empty() ? row.name : row.option);
    });
    if (expected.empty()) return {};
    const auto answer = session.call(read.action, read.parameters, Session::Repeat::elsewhere);
    std::string ignored;
    for (const auto& [name, option] : expected)
        if (answer && lacks_member(*answer, name))
            ignored.append(ignored.empty() ? "" : ", ").append(option);
    return require(feature::tagged_attributes, ignored.empty(), {ignored}, &session);
}

/// Seeds turn `sqs_sizes` on for whatever they create, and must also work with a broker that lacks
/// it.
inline broker::AttributeChanges required_at_creation(broker::AttributeChanges changes) {
    changes.sqs_sizes.reset();
    return changes;
}

}  // namespace cmq::client
