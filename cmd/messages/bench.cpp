// `cmq bench` loads one queue, measures it, and with --verify checks every delivery.
#include <algorithm>
#include <chrono>
#include <cmath>
#include <iomanip>
#include <nlohmann/json.hpp>
#include <optional>
#include <ostream>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/form.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "cmd/commit.h"
#include "load/load.h"

namespace cmq::cmd {
namespace {

using load::LoadReport;
using Json = nlohmann::ordered_json;

constexpr std::pair<const char*, double> percentiles[] = {
    {"p50", 0.5}, {"p90", 0.9}, {"p99", 0.99}, {"p999", 0.999}};

double milliseconds_in(std::chrono::nanoseconds time) {
    return std::chrono::duration<double, std::milli>(time).count();
}

double rate(std::uint64_t count, std::chrono::duration<double> time) {
    return time.count() > 0 ? static_cast<double>(count) / time.count() : 0;
}

std::string fixed(double value, int digits) {
    std::ostringstream text;
    text << std::fixed << std::setprecision(digits) << value;
    return text.str();
}

void print_sends(std::ostream& out, const LoadReport& report) {
    if (report.sent + report.refused + report.unknown == 0) return;
    out << "sends        " << report.sent << " in " << fixed(report.send_time.count(), 2) << " s, "
        << fixed(rate(report.sent, report.send_time), 0) << "/s, longest gap "
        << fixed(milliseconds_in(report.longest_gap), 1) << " ms";
    if (report.refused > 0) out << ", " << report.refused << " refused";
    if (report.unknown > 0) out << ", " << report.unknown << " without an answer";
    out << '\n';
}

void print_round_trips(std::ostream& out, const LoadReport& report) {
    if (report.received + report.failed == 0) return;
    out << "round trips  " << report.deleted << " in " << fixed(report.round_trip_time.count(), 2)
        << " s, " << fixed(rate(report.deleted, report.round_trip_time), 0) << "/s";
    if (report.failed > 0) out << ", " << report.failed << " receives and deletes failed";
    out << '\n';
}

void print_latencies(std::ostream& out, const LoadReport& report) {
    out << '\n'
        << std::left << std::setw(11) << "latency ms" << std::right << std::setw(12) << "requests";
    for (const auto& [name, share] : percentiles) out << std::setw(10) << name;
    out << std::setw(10) << "max" << '\n';
    const auto row = [&](const char* name, const load::Latency& latency) {
        if (latency.count() == 0) return;
        out << std::left << std::setw(11) << name << std::right << std::setw(12) << latency.count();
        for (const auto& [label, share] : percentiles)
            out << std::setw(10) << fixed(milliseconds_in(latency.percentile(share)), 2);
        out << std::setw(10) << fixed(milliseconds_in(latency.max()), 2) << '\n';
    };
    row("send", report.send);
    row("receive", report.receive);
    row("delete", report.remove);
    row("delivery", report.delivery);
}

void print_costs(std::ostream& out, const LoadReport& report) {
    out << "\neach message";
    if (report.costs.fsyncs) out << "   " << fixed(*report.costs.fsyncs, 4) << " fsyncs";
    if (report.costs.bytes_written)
        out << "   " << fixed(*report.costs.bytes_written, 0) << " bytes written";
    if (report.costs.broker_cpu_us)
        out << "   " << fixed(*report.costs.broker_cpu_us, 1) << " us of the broker's CPU";
    out << "   " << fixed(report.own_cpu_us, 1) << " us here\n";
}

void print_verdict(std::ostream& out, const LoadReport& report, Color color) {
    const auto& verdict = *report.verdict;
    out << "\nverified: "
        << (verdict.good() && report.drained ? tinted(Tint::green, "nothing is wrong", color)
                                             : tinted(Tint::red, "SOMETHING IS WRONG", color))
        << '\n'
        << "  " << verdict.acknowledged << " acknowledged, " << verdict.received << " received, "
        << verdict.deleted << " deleted\n"
        << "  " << verdict.unknown << " sends without an answer, " << verdict.unknown_appeared
        << " of them appeared\n"
        << "  " << verdict.duplicates << " duplicates: " << verdict.explained.lapsed_lease
        << " lapsed leases, " << verdict.explained.lost_answer << " lost answers, "
        << verdict.duplicates_unexplained() << " unexplained\n";
    if (!report.drained)
        out << "  the queue did not become empty: what came had come before, again and again\n";
    for (std::size_t each = 0; each < check::violations; ++each)
        if (verdict.counts[each] > 0)
            out << "  " << verdict.counts[each] << ' '
                << name_of(static_cast<check::Violation>(each)) << '\n';
    for (const auto& example : verdict.examples) out << "    " << example << '\n';
}

void print_load_text(std::ostream& out, const LoadReport& report, Color color) {
    print_sends(out, report);
    print_round_trips(out, report);
    if (!report.failure.empty()) out << "one failure  " << printable(report.failure) << '\n';
    print_latencies(out, report);
    print_costs(out, report);
    if (report.verdict) print_verdict(out, report, color);
}

/// Rounds to a multiple of 1 / `parts`. Dividing gives the double that prints shortest.
double rounded(double value, double parts) { return std::round(value * parts) / parts; }

template <class Known>
Json or_null(const std::optional<Known>& known) {
    return known ? Json(*known) : Json();
}

Json json_of(const load::Latency& latency) {
    Json json;
    json["count"] = latency.count();
    for (const auto& [name, share] : percentiles)
        json[std::string(name) + "_ms"] = milliseconds_in(latency.percentile(share));
    json["max_ms"] = milliseconds_in(latency.max());
    return json;
}

Json json_of(const check::Verdict& verdict) {
    Json json;
    json["good"] = verdict.good();
    json["sent"] = verdict.sent;
    json["acknowledged"] = verdict.acknowledged;
    json["refused"] = verdict.refused;
    json["unknown"] = verdict.unknown;
    json["unknown_appeared"] = verdict.unknown_appeared;
    json["received"] = verdict.received;
    json["deleted"] = verdict.deleted;
    json["deletes_refused"] = verdict.deletes_refused;
    json["duplicates"] = verdict.duplicates;
    json["duplicates_explained"] = {{"lapsed_lease", verdict.explained.lapsed_lease},
                                    {"lost_answer", verdict.explained.lost_answer},
                                    {"rewind", verdict.explained.rewind}};
    json["duplicates_unexplained"] = verdict.duplicates_unexplained();
    for (std::size_t each = 0; each < check::violations; ++each)
        json[std::string(name_of(static_cast<check::Violation>(each)))] = verdict.counts[each];
    json["out_of_order_by_producer"] = verdict.out_of_order_by_producer;
    json["examples"] = verdict.examples;
    return json;
}

Json json_of(const load::LoadCosts& costs, double own_cpu_us) {
    return {{"fsyncs", or_null(costs.fsyncs)},
            {"bytes_written", or_null(costs.bytes_written)},
            {"broker_cpu_us", or_null(costs.broker_cpu_us)},
            {"client_cpu_us", own_cpu_us}};
}

Json json_of(const load::LoadOptions& options) {
    Json json;
    json["queue"] = options.queue;
    json["endpoint"] = options.broker.endpoints;
    json["tcp"] = options.over == load::Over::tcp;
    json["senders"] = options.senders;
    json["receivers"] = options.receivers;
    json["window"] = options.window;
    json["batch"] = options.batch;
    json["size"] = options.body_bytes;
    std::optional<double> seconds;
    if (options.duration) seconds = std::chrono::duration<double>(*options.duration).count();
    json["duration_s"] = or_null(seconds);
    json["count"] = or_null(options.count);
    json["rate"] = or_null(options.rate);
    json["verify"] = options.verify == load::Verify::yes;
    return json;
}

Json json_of(const load::LoadOptions& options, const LoadReport& report) {
    const auto time = report.sent > 0 ? report.send_time : report.round_trip_time;
    Json json;
    json["version"] = output_version;
    json["config"] = json_of(options);
    json["sent"] = report.sent;
    json["refused"] = report.refused;
    json["unknown"] = report.unknown;
    json["received"] = report.received;
    json["deleted"] = report.deleted;
    json["seconds"] = rounded(time.count(), 1000);
    json["sends_per_second"] = rounded(rate(report.sent, report.send_time), 10);
    json["round_trips_per_second"] = rounded(rate(report.deleted, report.round_trip_time), 10);
    json["longest_gap_ms"] = milliseconds_in(report.longest_gap);
    json["send"] = json_of(report.send);
    json["receive"] = json_of(report.receive);
    json["delete"] = json_of(report.remove);
    json["delivery"] = json_of(report.delivery);
    json["per_message"] = json_of(report.costs, report.own_cpu_us);
    json["verify"] = Json();
    if (report.verdict) {
        json["verify"] = json_of(*report.verdict);
        json["verify"]["drained"] = report.drained;
    }
    json["failed"] = report.failed;
    return json;
}

std::vector<std::string> load_keys() {
    LoadReport all;
    all.costs = {0, 0, 0};
    all.verdict.emplace();
    load::LoadOptions options;
    options.duration.emplace();
    options.count = options.rate = 0;
    return keys_of(json_of(options, all));
}

void print_load(std::ostream& out, const load::LoadOptions& options, const LoadReport& report,
                const Form& form) {
    const bool is_for_programs = form.format == Format::json || form.format == Format::pattern;
    if (!is_for_programs) return print_load_text(out, report, form.color);
    print(out, json_of(options, report), form);
}

/// Messages that were due and never sent are in no latency, which then looks too good.
void warn_of_unsent(std::ostream& err, const load::LoadOptions& options, const LoadReport& report) {
    if (!options.rate || !options.duration) return;
    const auto time = std::min<std::chrono::duration<double>>(report.send_time, *options.duration);
    const auto by_rate =
        static_cast<std::uint64_t>(time.count() * static_cast<double>(*options.rate));
    const auto due = std::min(by_rate, options.count.value_or(by_rate));
    const auto begun = report.sent + report.refused + report.unknown;
    if (due <= begun + due / 100 + options.batch) return;
    err << "cmq: warning: --rate was not reached: " << due - begun
        << " messages were due but not sent, and are not included in the statistics\n";
}

/// A quarter of the cores, since the broker may run on this machine, too.
unsigned default_loops() { return std::max(1u, std::thread::hardware_concurrency() / 4); }

std::string fresh_name() { return "bench-" + hex_encode(random_bytes(4)); }

struct Bench final : Command {
    Bench() : Command("bench", "Measure throughput and latency on one queue") {
        options.senders = 8;
    }

    load::LoadOptions options;
    Size size{1024};
    bool verify = false;
    bool tcp = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Each sender and receiver has its own connection, with --window requests outstanding. "
            "Connections are opened before the measurement begins. A receiver asks for its next "
            "messages without waiting for the answers to its last --window deletes. Bodies are "
            "JSON. Requests are never retried; unanswered ones are counted. Receive latency "
            "includes the wait for a message; \"delivery\" is the time from send to receive. With "
            "a --rate above 2000 requests per second, a request may be sent up to 0.5 ms late, "
            "which counts as latency. Over HTTP, a receiver with a backlog gets its next messages "
            "with a delete; that request counts as both.");
        arguments.about(
            "Multiple endpoints must belong to one cluster. Senders and receivers are spread "
            "across them, and fail over to the next endpoint when theirs is down, unresponsive, or "
            "has no leader. The \"longest gap\" is the longest time without an acknowledged send, "
            "up to the end of sending.");
        arguments.about(
            "--tcp uses the broker's unencrypted port for the CMQ TCP protocol. To measure that "
            "protocol with TLS, use an endpoint such as tcps://host:port. The broker's resource "
            "usage is reported only for HTTP and HTTPS endpoints.");
        arguments.about(
            "--verify records a history and drains the queue at the end. It fails if a message is "
            "lost, was never sent, is redelivered without a reason, or is redelivered endlessly. "
            "The broker, or individual nodes, may be killed and restarted during the run. The "
            "queue must be empty, with a visibility timeout of at most one minute.");
        arguments
            .option(
                "--queue", options.queue,
                "queue to use; if it does not exist, it is created for the run and deleted "
                "afterwards. It must hold only messages of cmq bench (default: a temporary queue)")
            .placeholder("QUEUE")
            .offers(Offer::queue);
        arguments.option("--senders", options.senders,
                         "number of senders, up to 1024; 0 to receive only");
        arguments.option("--window", options.window,
                         "outstanding requests per sender or receiver, 1 to 1024");
        arguments.option("--batch", options.batch, "messages per request, 1 to 16");
        arguments.option("--size", size, "body size, from 53 bytes up to the queue's maximum");
        arguments.option("--receivers", options.receivers,
                         "number of receivers, up to 1024; they delete what they receive");
        arguments.option("--duration", options.duration, "how long to send (default: 10s)");
        arguments.option("--count", options.count, "number of messages to send");
        arguments.option("--rate", options.rate,
                         "total messages per second for all senders; latency is then measured from "
                         "when each message was due (default: as fast as possible)");
        arguments.flag("--tcp", tcp, "use the CMQ TCP protocol instead of HTTP");
        arguments.flag("--verify", verify,
                       "check for loss, duplicates and reordering; exit with 1 if the check fails");
        arguments.connects();
        arguments.output({Format::table, Format::json}, load_keys());
        arguments.example("cmq bench --senders 8 --window 32 --batch 16 --duration 3s",
                          "measure send throughput with batches");
        arguments.example("cmq bench --window 16 --receivers 4 --count 10000 --verify",
                          "send, receive and delete messages, and check each one");
    }

    Status run(Context& context) override {
        CMQ_TRY(complete_options(context));
        const auto form = CMQ_TRY(context.form());
        if (!is_optimized()) context.err << "cmq: warning: " << not_optimized << '\n';
        Interrupt interrupt([] {});
        Progress shown(context.err, context.progress(), "sent");
        bool is_late = false;
        const auto report = CMQ_TRY(load::run_load(options, [&](const auto& progress) {
            show(shown, progress);
            const auto& deadline = options.broker.deadline;
            is_late = deadline && std::chrono::steady_clock::now() >= *deadline;
            return interrupt.happened() || is_late ? load::LoadWish::end : load::LoadWish::go_on;
        }));
        shown.clear();
        if (!options.duration && !options.count) options.duration = load::load_duration_default;
        print_load(context.out, options, report, form);
        warn_of_unsent(context.err, options, report);
        if (interrupt.happened()) context.status = exit_code::interrupted;
        CMQ_TRY(context.flush());
        if (report.verdict && (!report.verdict->good() || !report.drained))
            return fail(Code::internal,
                        "the queue \"" + options.queue + "\" failed verification; see the verdict");
        if (is_late) return fail(Code::timed_out, "--timeout ended the run early");
        return {};
    }

    Status complete_options(const Context& context) {
        options.broker = CMQ_TRY(context.client_options());
        if (options.queue.empty()) options.queue = fresh_name();
        options.body_bytes = size.bytes;
        options.verify = verify ? load::Verify::yes : load::Verify::no;
        options.over = tcp ? load::Over::tcp : load::Over::endpoints;
        options.loops = default_loops();
        return {};
    }

    void show(Progress& shown, const load::LoadProgress& progress) const {
        auto more = progress.deleted > 0 ? std::to_string(progress.deleted) + " deleted" : "";
        if (progress.draining) more += more.empty() ? "draining" : ", draining";
        shown.show(progress.sent, share_of(progress), more);
    }

    std::optional<double> share_of(const load::LoadProgress& progress) const {
        if (progress.draining) return {};
        if (options.count)
            return static_cast<double>(progress.sent) / static_cast<double>(*options.count);
        return progress.since_start / options.duration.value_or(load::load_duration_default);
    }
};

}  // namespace

MadeCommand make_bench() { return std::make_unique<Bench>(); }

}  // namespace cmq::cmd
