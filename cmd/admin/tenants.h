// cmd/admin/tenants.h: what `cmq namespace` and `cmq key` share.
#pragma once

#include "base/result.h"
#include "cli/print.h"

namespace cmq::cmd {

/// Returns `result`; if it is an error, prefixes the message with "could not " and `attempt`.
template <class T>
Result<T> attempted(const std::string& attempt, Result<T> result) {
    if (result) return result;
    return fail_in("could not " + attempt, result.error());
}

/// Returns the columns of a table whose rows are records like `record`.
inline std::vector<Column> columns_of_list(const Record& record) {
    std::vector<Column> columns;
    for (const auto& field : record.fields) {
        columns.push_back(field.first);
        columns.back().title = upper(field.first.title);
    }
    return columns;
}

inline std::vector<Value> row_of_list(const Record& record) {
    std::vector<Value> row;
    for (const auto& field : record.fields) row.push_back(field.second);
    return row;
}

}  // namespace cmq::cmd
