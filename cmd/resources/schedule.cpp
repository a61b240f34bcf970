// `cmq schedule ...` makes, lists and removes messages that recur.
#include "api/errors.h"
#include "api/limits.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/input.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "cmd/messages/misreading.h"

namespace cmq::cmd {
namespace {

Record schedule_record(const std::string& name) { return {{{{"schedule", "SCHEDULE"}, name}}}; }

struct ScheduleAdd final : Command {
    ScheduleAdd() : Command("schedule add", "Send a message on a recurring schedule") {}
    client::Schedule schedule;

    void describe(Arguments& arguments) override {
        arguments.about(
            "The message is sent exactly once per occurrence, even if the leader changes. "
            "After an outage, the latest missed occurrence is sent; earlier ones are only logged "
            "and counted.");
        arguments.required("name", schedule.name,
                           "schedule name: a letter, then up to 63 letters, digits, '-' or '_'");
        arguments.required("body", schedule.body,
                           "message body, up to 16 KiB; - reads it from standard input");
        arguments.option("--to", schedule.queue, "destination queue")
            .placeholder("QUEUE")
            .offers(Offer::queue)
            .is_required = true;
        arguments.option("--every", every_, "send at this interval, starting one interval from now",
                         seconds_within(broker::schedule_interval));
        arguments
            .option("--cron", schedule.cron,
                    "crontab expression (minute, hour, day of month, month, day of week), or "
                    "@hourly, @daily, @weekly, @monthly or @yearly")
            .placeholder("'M H D M W'");
        arguments.option("--time-zone", schedule.time_zone, "time zone for --cron; UTC by default")
            .placeholder("ZONE");
        arguments.output({Format::plain, Format::json}, keys_of(schedule_record({})));
        arguments.connects_to_namespace();
        arguments.example("cmq schedule add tick --every 5m --to orders 'look for new orders'",
                          "send a message every five minutes");
        arguments.example(
            "cmq schedule add night --cron '0 3 * * *' --time-zone Asia/Tokyo --to orders go",
            "send a message every day at 03:00 Tokyo time");
    }

    Status run(Context& context) override {
        schedule.every = every_.value_or(schedule.every);
        if (every_.has_value() != schedule.cron.empty())
            return fail(Code::invalid, schedule.cron.empty()
                                           ? "give --every or --cron"
                                           : "give either --every or --cron, not both");
        if (!schedule.time_zone.empty() && schedule.cron.empty())
            return fail(Code::invalid, "--time-zone is for --cron");
        CMQ_TRY(check_no_file_as_body(context, schedule.body, "- < FILE"));
        if (means_standard_input(context, schedule.body))
            schedule.body = CMQ_TRY(read_all(context.in, broker::schedule_body_bytes_max));
        if (schedule.body.size() > broker::schedule_body_bytes_max)
            return fail(Code::invalid, "the body of a schedule may have at most " +
                                           std::to_string(broker::schedule_body_bytes_max) +
                                           " bytes");
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (const auto added = client.add_schedule(schedule); !added) {
            if (is_queue_missing(added.error()))
                return explained(client, "send messages to", schedule.queue, added.error(),
                                 Advice::create);
            return fail_in("could not add the schedule \"" + schedule.name + '"',
                           api::about(added.error(), Error::Subject::queue, schedule.queue));
        }
        const auto next = first_run(client);
        print(context.out,
              "added " + schedule.name + (next ? "; next at " + to_rfc3339(*next) : ""),
              schedule_record(schedule.name), form);
        return {};
    }

private:
    /// The broker computes it shortly after the request. Nothing: it was not known in time.
    std::optional<Stamp> first_run(client::Client& client) const {
        constexpr int attempts = 20;
        constexpr std::chrono::milliseconds pause{100};
        const Interrupt interrupt([&client] { client.cancel(); });
        for (int attempt = 0; attempt < attempts && !interrupt.happened(); ++attempt) {
            const auto all = client.schedules();
            if (!all) return {};
            for (const auto& each : *all)
                if (each.name == schedule.name && each.next) return each.next;
            (void)interrupt.wait_for(pause);
        }
        return {};
    }

    std::optional<std::chrono::seconds> every_;
};

struct ScheduleRemove final : Command {
    ScheduleRemove()
        : Command("schedule remove", "Remove a schedule; messages already sent are kept") {}
    std::string name;

    void describe(Arguments& arguments) override {
        arguments.required("name", name, "schedule name; see cmq schedule list");
        arguments.output({Format::plain, Format::json}, keys_of(schedule_record({})));
        arguments.connects_to_namespace();
        arguments.example("cmq schedule remove tick",
                          "stop sending the messages of the schedule tick");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (const auto removed = client.remove_schedule(name); !removed)
            return fail(removed.error().code, "could not remove \"" + name +
                                                  "\": " + removed.error().message +
                                                  ". To list schedules: cmq schedule list");
        print(context.out, "removed " + name, schedule_record(name), form);
        return {};
    }
};

const std::vector<Column> schedule_columns{{"schedule", "SCHEDULE"},
                                           {"queue", "QUEUE"},
                                           {"when", "WHEN"},
                                           {"next", "NEXT"},
                                           {"last", "LAST", 0, true},
                                           {"sent", "SENT"},
                                           {"missed", "MISSED", 0, true},
                                           {"failure", "FAILURE"},
                                           {"body", "BODY"}};

struct ScheduleList final : Command {
    ScheduleList() : Command("schedule list", "List schedules and when they next run") {}

    void describe(Arguments& arguments) override {
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(schedule_columns));
        arguments.connects_to_namespace();
        arguments.example("cmq schedule list", "show every schedule and its next run");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        Table table{"schedules", schedule_columns, {}};
        for (const auto& each : CMQ_TRY(client.schedules()))
            table.rows.push_back({each.name, each.queue, when(each), or_none(each.next),
                                  or_none(each.last), each.runs, each.missed, or_none(each.failure),
                                  or_none(each.body)});
        print(context.out, table, form);
        return {};
    }

private:
    static std::string when(const client::Schedule& schedule) {
        if (schedule.cron.empty()) return "every " + config::format_duration(schedule.every);
        return schedule.cron + (schedule.time_zone.empty() ? "" : ' ' + schedule.time_zone);
    }
};

}  // namespace

MadeCommand make_schedule_add() { return std::make_unique<ScheduleAdd>(); }
MadeCommand make_schedule_list() { return std::make_unique<ScheduleList>(); }
MadeCommand make_schedule_remove() { return std::make_unique<ScheduleRemove>(); }

}  // namespace cmq::cmd
