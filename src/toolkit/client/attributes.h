// client/attributes.h: encodes changes of attributes (api/attributes.h) as API request parameters.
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

/// Checks that the broker has applied `changes`, since an older broker ignores unknown attributes.
/// `read` fetches the changed resource; if that call fails, the check passes. Fails with `invalid`
/// if the response lacks an attribute that was set to a non-default value. Attributes of format
/// version 11 or older are not checked.
template <class Table>
Status check_attributes_known(Session& session, const Table& table,
                              const typename Table::Changes& changes, const Call& read) {
    const typename Table::Values defaults{};
    std::vector<std::pair<std::string, std::string_view>> expected;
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

/// Returns `changes` without `sqs_sizes` (use SQS's message size limit). `cmq apply` always sets
/// it for a new queue or topic, but an older broker may ignore it; all the rest is mandatory.
inline broker::AttributeChanges required_at_creation(broker::AttributeChanges changes) {
    changes.sqs_sizes.reset();
    return changes;
}

}  // namespace cmq::client
