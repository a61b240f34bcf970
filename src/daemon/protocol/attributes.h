// protocol/attributes.h: reads and writes the text and boolean attributes (api/attributes.h) in
// requests and answers of the CMQ API. Each action handles its numeric attributes itself.
#pragma once

#include "api/attributes.h"
#include "base/text.h"
#include "protocol/decoding.h"
#include "wire/json.h"

namespace cmq::protocol {

/// Copies a request's string and boolean attributes from `fields` to `changes`; checks no sizes.
template <class Table>
Decoded<typename Table::Changes> with_texts_and_booleans(const Table& table, const Fields& fields,
                                                         typename Table::Changes changes) {
    for (const auto& row : table.texts) {
        if (!broker::is_tagged(row)) continue;
        auto& text = changes.*row.change;
        text = fields.find(row.name);
        if (text && !is_utf8(*text)) return refuse(Row::wrong_type, std::string(row.name));
        const auto is_cleared = CMQ_TRY(truth(fields, row.clearing_name()));
        if (!is_cleared.value_or(false)) continue;
        if (text) return refuse(Row::out_of_range, row.clearing_name());
        text = std::string_view();
    }
    for (const auto& row : table.booleans) changes.*row.change = CMQ_TRY(truth(fields, row.name));
    return changes;
}

/// Writes the text and boolean attributes in `values` as JSON, except secrets and empty texts.
template <class Table>
void write_texts_and_booleans(JsonWriter& json, const Table& table,
                              const typename Table::Values& values) {
    for (const auto& row : table.texts)
        if (broker::is_tagged(row) && row.secrecy == broker::Secrecy::open &&
            !(values.*row.value).empty())
            json.text(row.name, values.*row.value);
    for (const auto& row : table.booleans)
        if (broker::is_listed(row, values)) json.truth(row.name, values.*row.value);
}

}  // namespace cmq::protocol
