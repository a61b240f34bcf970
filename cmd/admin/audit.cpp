// `cmq audit` shows who changed what, and `cmq audit retention` how long that is kept.
#include <algorithm>

#include "cli/print.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "config/times.h"

namespace cmq::cmd {
namespace {

const std::vector<Column> audit_columns{{"number", "NUMBER", 0, true},
                                        {"time", "TIME"},
                                        {"namespace", "NAMESPACE"},
                                        {"key", "KEY", 0, false, true},
                                        {"client", "CLIENT", 0, true},
                                        {"action", "ACTION"},
                                        {"target", "TARGET", 0, false, true},
                                        {"detail", "DETAIL"},
                                        {"parent_key", "PARENT KEY", 0, true, true},
                                        {"key_label", "KEY LABEL", 0, true}};

constexpr broker::Range audit_lines{1, 1'000'000, 100};

struct ShowAudit final : Command {
    ShowAudit() : Command("audit", "Show who changed queues, keys and the cluster") {}
    std::optional<std::string> space, key, action, target, since;
    Stamp from;
    std::int64_t count = audit_lines.usual;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Each control command that took effect has one record. Messages and refused calls have "
            "none. An admin sees the records of its namespace, and an operator sees all records. "
            "The oldest record is shown first.");
        arguments.option("--namespace", space, "only records of this namespace")
            .placeholder("NAMESPACE")
            .offers(Offer::name_space);
        arguments
            .option("--key", key,
                    "only changes by this key or its temporary keys: its id, its name, or its "
                    "description if it has no name")
            .placeholder("ID")
            .offers(Offer::key);
        arguments.option("--action", action, "only this API action, such as DeleteQueue")
            .placeholder("NAME");
        arguments
            .option("--target", target, "only changes of this queue, topic, key or other object")
            .placeholder("NAME");
        arguments
            .option("--since", since,
                    "how far back to look: a duration, or a time such as 'yesterday 14:30'")
            .placeholder("TIME");
        arguments.option("--count", count, "show at most this many of the latest records",
                         count_within(audit_lines));
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(audit_columns));
        arguments.connects();
        arguments.example("cmq audit --target orders", "show who changed the queue orders");
        arguments.example("cmq audit --since 24h --count 100000 -o ndjson",
                          "export the records of the last day");
    }

    Status run(Context& context) override {
        for (const auto* filter : {&space, &key, &action, &target})
            if (*filter == "") return fail(Code::invalid, "an option has an empty value");
        const auto form = CMQ_TRY(context.form());
        const auto ago = config::parse_time_ago(since.value_or(""));
        if (since && !ago)
            from = CMQ_TRY(
                config::parse_time("--since", *since, context.err, ", or a duration such as 10m"));
        auto client = CMQ_TRY(context.connect());
        if (ago) from = client.broker_time() - *ago;
        const auto wanted = static_cast<std::size_t>(count);
        auto records = CMQ_TRY(latest(client, wanted + 1));
        if (records.size() > wanted) {
            context.err << "cmq: earlier records are left out; see --count\n";
            records.resize(wanted);
        }
        if (records.empty() && key && !key->starts_with("AKID"))
            context.err << "cmq: no record has the key id or label " << in_quotes(*key)
                        << "; give the whole name, or the description of a key without a name\n";
        std::ranges::reverse(records);
        Table table{"records", audit_columns, {}, audit_columns.size() - 2};
        const bool is_brief = form.format == Format::table && !form.is_wide;
        for (const auto& record : records) {
            const auto who = is_brief && !record.parent_key.empty()
                                 ? record.parent_key + " (temporary)"
                                 : record.key;
            table.rows.push_back({record.number, record.at, or_none(record.namespace_name),
                                  or_none(who), or_none(client_address(record.client, form.format)),
                                  record.action, or_none(record.target), or_none(record.detail),
                                  or_none(record.parent_key), or_none(record.key_label)});
        }
        print(context.out, table, form);
        return {};
    }

private:
    /// Returns up to `most` records, the newest first.
    Result<std::vector<broker::AuditRecord>> latest(client::Client& client,
                                                    std::size_t most) const {
        constexpr auto page_max = static_cast<std::size_t>(broker::audit_page.most);
        broker::ListAudit query{space, key.value_or(""), action.value_or(""), target.value_or("")};
        if (since) query.from = from;
        std::vector<broker::AuditRecord> records;
        do {
            query.limit = std::min(most - records.size(), page_max);
            const auto page = CMQ_TRY(client.tenants().audit(query));
            records.insert(records.end(), page.records.begin(), page.records.end());
            query.before = page.next;
        } while (query.before && records.size() < most);
        return records;
    }
};

Record audit_limits_record(const broker::AuditLimits& limits) {
    return {{{{"retention", "retention"}, std::chrono::seconds{limits.retention}},
             {{"max_records", "maximum records"}, limits.records_max}}};
}

struct AuditRetention final : Command {
    AuditRetention() : Command("audit retention", "Show or set how long audit records are kept") {}
    std::optional<std::chrono::seconds> retention;
    std::optional<std::int64_t> records_max;

    void describe(Arguments& arguments) override {
        arguments.about(
            "The limits apply to the whole cluster, and only an operator may change them. Records "
            "beyond new limits are deleted at once. By default, records are kept for 90 days, up "
            "to 10000 for each namespace.");
        arguments.optional(
            "duration", retention,
            "how long a record is kept, " + seconds_within(broker::audit_retention).text);
        arguments.option("--max-records", records_max, "records kept for each namespace",
                         count_within(broker::audit_records));
        arguments.output({Format::table, Format::plain, Format::json},
                         keys_of(audit_limits_record({})));
        arguments.connects();
        arguments.example("cmq audit retention 365d", "keep the records for a year");
    }

    Status run(Context& context) override {
        if (retention && !broker::audit_retention.holds(retention->count()))
            return fail(Code::invalid, "DURATION: " + config::format_duration(*retention) +
                                           " is not within " +
                                           seconds_within(broker::audit_retention).text);
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto limits = CMQ_TRY(apply(client.tenants(), context.err));
        print(context.out, audit_limits_record(limits), form);
        return {};
    }

private:
    Result<broker::AuditLimits> apply(client::Tenants tenants, std::ostream& err) const {
        broker::SetAuditRetention command{{}, records_max};
        if (retention) command.retention = retention->count();
        const auto page = tenants.audit({.limit = 1});
        if (!retention && !records_max) return CMQ_TRY(page).limits;
        // After an error the change fails, too.
        if (page && (command.retention.value_or(INT64_MAX) < page->limits.retention ||
                     records_max.value_or(INT64_MAX) < page->limits.records_max))
            err << "cmq: warning: this deletes the audit records beyond the new limits\n";
        return tenants.set_audit_retention(command);
    }
};

}  // namespace

MadeCommand make_audit() { return std::make_unique<ShowAudit>(); }
MadeCommand make_audit_retention() { return std::make_unique<AuditRetention>(); }

}  // namespace cmq::cmd
