// broker/rows/row_map.h: the rows of a checkpoint in memory.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "broker/state.h"

namespace cmq::broker {

class RowMap : public Rows {
public:
    using ByPlace = std::map<std::pair<Table, Key>, std::string>;

    std::optional<std::string> read(Table table, Key key) override {
        const auto at = rows_.find({table, key});
        if (at == rows_.end()) return std::nullopt;
        return at->second;
    }
    std::vector<Row> scan(Table table) override {
        std::vector<Row> found;
        for (auto at = rows_.lower_bound({table, Key{}});
             at != rows_.end() && at->first.first == table; ++at)
            found.push_back(Row{table, at->first.second, at->second});
        return found;
    }

    void put(Row row) {
        const std::pair place{row.table, row.key};
        if (row.value) {
            rows_[place] = *std::move(row.value);
        } else {
            rows_.erase(place);
        }
    }
    void write(std::vector<Row> rows) {
        for (auto& row : rows) put(std::move(row));
    }
    void drop(Table table) {
        rows_.erase(rows_.lower_bound({table, Key{}}),
                    rows_.upper_bound({table, Key{UINT64_MAX, UINT64_MAX}}));
    }

    const ByPlace& all() const { return rows_; }

protected:
    ByPlace rows_;
};

}  // namespace cmq::broker
