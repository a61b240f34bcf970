// `cmq verify` checks a data directory offline. `cmq repair` lists what a damaged one would have to
// give up, and repairs it when asked to.
#include <sys/stat.h>

#include <array>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "node/repair/offline.h"
#include "recovery/backup.h"

namespace cmq::cmd {
namespace {

constexpr auto lost_by_leaving = "what only the other members have";

/// Adds advice if the data directory lies below `data`, as after `cmq init` and `cmq backup`.
template <class T>
Result<T> with_advice(store::Files& files, const std::filesystem::path& data, Result<T> result) {
    if (result || result.error().code != Code::not_found) return result;
    if (files.exists(data / "data" / "node.db").value_or(false))
        return fail(Code::not_found, data.string() +
                                         " holds the settings of a broker; its data directory is " +
                                         (data / "data").string());
    if (files.exists(data / manifest_name).value_or(false))
        return fail(Code::not_found, data.string() + " holds several shards; name one, such as " +
                                         (data / shard_folder(broker::first_shard)).string());
    const auto latest = backup_in(files, data, Stamp::max());
    if (!latest || *latest == data) return result;
    return fail(
        Code::not_found,
        data.string() + " holds backups; name one of them, the latest is " + latest->string());
}

/// Returns one report for all shards of a backup. Of each kind of problem it has the first.
Result<node::VerifyReport> verify_shards(store::Files& files, const std::filesystem::path& data) {
    using Report = node::VerifyReport;
    Report all;
    const auto manifest = CMQ_TRY(read_manifest(files, data));
    if (!manifest.missing.empty())
        all.log.findings.push_back({data / manifest_name, 0,
                                    "the backup lacks " + shard_names(manifest.missing),
                                    log::Severity::note});
    for (const auto& folder : manifest.folders) {
        const auto one = CMQ_TRY(node::verify(files, folder));
        all.log.findings.insert(all.log.findings.end(), one.log.findings.begin(),
                                one.log.findings.end());
        all.log.segments += one.log.segments;
        all.log.body_files += one.log.body_files;
        all.log.entries += one.log.entries;
        all.log.bytes += one.log.bytes;
        all.state.rows += one.state.rows;
        all.state.messages += one.state.messages;
        for (const auto problem :
             {&Report::state_problem, &Report::identity_problem, &Report::certificates_problem,
              &Report::membership_problem, &Report::secrets_problem})
            if (!(all.*problem)) all.*problem = one.*problem;
    }
    return all;
}

struct Verify final : Command {
    Verify() : Command("verify", "Check a data directory offline, without changing it") {}
    std::filesystem::path data;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Checks every checksum, chain and invariant in the log and the state, that the log "
            "contains every body that the state refers to, and the private CA if it is in the "
            "directory.\n\n"
            "The exit status is 0 if the directory is intact, so that a broker can start on it; 1 "
            "if it is damaged (each finding has a file and position); 3 if it is not a data "
            "directory; 7 if it was written by a newer release, which must be used to check it; "
            "and 9 if it is in use.");
        arguments.about(
            "The message count is taken from the last checkpoint, and includes deleted messages "
            "that a rewind can restore.");
        arguments.required("dir", data, "data directory of a stopped broker, or a backup")
            .offers(Offer::directory);
        arguments.output({Format::plain, Format::json}, keys_of(json_of({})));
        arguments.example("cmq verify ~/.local/state/cmq/dev",
                          "check the development broker's data for damage");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto files = store::system_files();
        const auto report = CMQ_TRY(with_advice(*files, data, verify_shards(*files, data)));
        if (form.format == Format::plain) {
            print_findings(context.out, report, form.color);
        } else {
            print(context.out, json_of(report), form);
        }
        CMQ_TRY(context.flush());
        if (report.sound()) return {};
        return fail(Code::corrupt, data.string() +
                                       " is damaged. To see how to repair it: cmq repair " +
                                       shell_word(data.string()));
    }

    /// The problems outside the log.
    static std::array<const std::optional<std::string>*, 5> problems_of(
        const node::VerifyReport& report) {
        return {&report.state_problem, &report.identity_problem, &report.certificates_problem,
                &report.membership_problem, &report.secrets_problem};
    }

    static void print_findings(std::ostream& out, const node::VerifyReport& report, Color color) {
        const auto damage_mark = tinted(Tint::red, "damage:", color);
        for (const auto& finding : report.log.findings)
            out << (finding.severity == log::Severity::damage ? damage_mark : "note:") << ' '
                << printable(finding.file.string()) << " at byte " << finding.position << ": "
                << finding.what << '\n';
        for (const auto* problem : problems_of(report))
            if (*problem) out << damage_mark << ' ' << printable(**problem) << '\n';
        const auto state = report.state_problem
                               ? "messages not counted"
                               : counted(report.state.rows, "state row") + " with " +
                                     counted(report.state.messages, "message");
        out << counted(report.log.segments, "segment") << ", "
            << counted(report.log.body_files, "body file") << ", " << report.log.entries
            << " entries, " << report.log.bytes << " bytes, " << state << ": "
            << (report.sound() ? tinted(Tint::green, "sound", color)
                               : tinted(Tint::red, "damaged", color))
            << '\n';
    }

    static nlohmann::ordered_json json_of(const node::VerifyReport& report) {
        nlohmann::ordered_json json;
        json["version"] = output_version;
        json["sound"] = report.sound();
        json["segments"] = report.log.segments;
        json["body_files"] = report.log.body_files;
        json["entries"] = report.log.entries;
        json["bytes"] = report.log.bytes;
        json["state_rows"] = report.state.rows;
        json["state_messages"] = report.state.messages;
        json["findings"] = nlohmann::ordered_json::array();
        for (const auto& finding : report.log.findings)
            json["findings"].push_back(
                {{"severity", finding.severity == log::Severity::damage ? "damage" : "note"},
                 {"file", finding.file.string()},
                 {"position", finding.position},
                 {"what", finding.what}});
        for (const auto* problem : problems_of(report))
            if (*problem)
                json["findings"].push_back({{"severity", "damage"},
                                            {"file", nullptr},
                                            {"position", nullptr},
                                            {"what", **problem}});
        return json;
    }
};

struct Repair final : Command {
    Repair() : Command("repair", "Repair a damaged data directory") {}
    std::filesystem::path data;
    bool apply = false;
    bool alone = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Reports what is damaged, how it can be repaired, and which messages would be lost; "
            "only unreadable messages are discarded. Nothing changes without --apply. Damaged "
            "files are first copied to log/damaged. After the repair, the broker can start.\n\n"
            "The exit status is 0 if nothing is damaged or the repair succeeded; 1 if damage "
            "remains, because --apply was not given or the repair failed; 3 if DIR is not a data "
            "directory; 7 if it was written by a newer release, or if it is intact and --alone was "
            "given without --apply; 9 if it is in use; and 12 if this cluster node cannot be "
            "repaired this way, in which case the error says what to do.");
        arguments.about(
            "If log entries are or may be lost, new message ids skip ahead, so that no id is "
            "reused.");
        arguments.about(
            "A cluster that has permanently lost a majority of its voters cannot serve requests. "
            "With --alone, one surviving node continues without the others, and anything it had "
            "not replicated is lost; without --apply the command shows the last term and index of "
            "the log, so that you can choose the most recent survivor. The others can return only "
            "by joining as new nodes, so stop them all first. If the command is interrupted, the "
            "node does not start until you run the command again. See cmq-recovery(7).");
        arguments.about(
            "If the cluster has other shards, the node stays in the cluster, and --alone applies "
            "only to the node's own shard; spares then replace the lost members. See "
            "cmq-shards(7).");
        arguments.required("dir", data, "data directory of a stopped broker")
            .offers(Offer::directory);
        arguments.output({Format::plain, Format::json}, keys_of(json_of({}, {})));
        arguments.flag("--apply", apply, "carry out the repair, discarding the data that it lists");
        arguments.flag("--alone", alone,
                       "make this node a new single-node cluster, and forget the other nodes");
        arguments.example("cmq repair ~/.local/state/cmq/dev", "show what a repair would discard");
        arguments.example("cmq repair ~/.local/state/cmq/dev --apply", "carry out the repair");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto files = store::system_files();
        const auto plan =
            CMQ_TRY(with_advice(*files, data, node::plan_repair(*files, data, alone)));
        if (form.format == Format::plain) {
            print_plan(context.out, plan);
        } else {
            print(context.out, json_of(data, plan), form);
        }
        CMQ_TRY(context.flush());
        umask(077);
        auto done = plan.empty() ? Status{} : mend(context, *files, plan);
        if (done && alone) done = leave_others(context, *files);
        const auto whole = node::check_may_start(*files, data);
        if (!done && !whole && whole.error().code == Code::unavailable)
            context.err << "cmq: " << printable(whole.error().message) << '\n';
        return done;
    }

    Status mend(Context& context, store::Files& files, const node::RepairPlan& plan) const {
        if (!apply)
            return fail(Code::corrupt,
                        std::string("nothing was changed. To carry out this repair") +
                            (alone ? ", and give up the other members" : "") + ": cmq repair " +
                            shell_word(data.string()) + (alone ? " --alone" : "") + " --apply");
        CMQ_TRY(node::apply_repair(files, data, plan));
        context.err << "cmq: repaired; the original files are in "
                    << printable((data / "log" / "damaged").string()) << '\n';
        if (!plan.certificates_problem.empty())
            context.err << "cmq: give all clients the new CA: "
                        << printable((data / "identity" / "ca.pem").string()) << '\n';
        return {};
    }

    Status leave_others(Context& context, store::Files& files) const {
        if (!apply)
            return fail(Code::exists,
                        "nothing was changed. To give up the other members, and the data that only "
                        "they have: cmq repair " +
                            shell_word(data.string()) + " --alone --apply");
        const bool was_removed = CMQ_TRY(node::was_removed(files, data));
        if (const auto shard = CMQ_TRY(node::go_on_alone(files, data))) {
            context.err << "cmq: this node continues shard " << shard->value
                        << " alone, and serves once the other shards have answered; never start "
                           "the other members of this shard again\n";
            return {};
        }
        context.err << "cmq: this node is a cluster of its own now; "
                    << (was_removed ? "its old cluster is not affected, but no client may have "
                                      "both clusters among its endpoints\n"
                                    : "never start the other members again, and take their "
                                      "addresses out of the endpoints of all clients\n");
        if (!was_removed)
            context.err << "cmq: to point a context at this node's URL: cmq context add NAME "
                           "--context NAME --endpoint URL --replace\n";
        return {};
    }

    static void print_plan(std::ostream& out, const node::RepairPlan& plan) {
        if (plan.goes_on_alone)
            out << (plan.keeps_cluster ? "continue its shard alone: " : "leave the cluster: ")
                << lost_by_leaving << " is given up\n"
                << "    the log ends at term " << plan.last_entry.term.value << ", index "
                << plan.last_entry.index.value
                << ": choose the survivor with the highest term, then the highest index\n"
                << "    recent changes of keys may be lost: a disabled key may work again, so "
                   "check cmq key list\n";
        if (plan.empty()) {
            if (!plan.goes_on_alone) out << "nothing to repair\n";
            return;
        }
        const auto& engine = plan.engine;
        if (plan.identity) out << "write node.db anew (" << plan.identity_problem << ")\n";
        if (!plan.certificates_problem.empty())
            out << "make new certificates (" << plan.certificates_problem
                << ")\n    clients that have a copy of the old ca.pem need the new one\n";
        if (!plan.membership_problem.empty())
            out << "make a new key for this node (" << plan.membership_problem << ")\n";
        if (!plan.secrets_problem.empty())
            out << "give up the root key, if it cannot be read (" << plan.secrets_problem
                << ")\n    keys made by commands and the secrets of subscriptions must then be "
                   "made again\n";
        out << engine.log.text();
        if (engine.state) out << "write the state anew (" << engine.state_problem << ")\n";
        if (engine.bodies_lack != raft::Index{})
            out << "get from the other nodes what cannot be read here\n";
        for (const auto& [queue, messages] : engine.given_up)
            out << "gives up " << counted(messages.size(), "message") << " of queue " << queue
                << ": " << ranges(messages) << '\n';
        if (engine.lost_entries > 0)
            out << "gives up what else " << engine.lost_entries
                << (engine.lost_entries == 1 ? " damaged entry" : " damaged entries")
                << " of the log said: receives and deletes of the last seconds, and messages that "
                   "are not named here\n";
        for (const auto& what : engine.forgotten) out << "gives up " << what << '\n';
        if (engine.again > 0)
            out << counted(engine.again, "message") << " may come again, though deleted before\n";
        if (engine.given_up.empty() && engine.lost_entries == 0 && engine.forgotten.empty())
            out << (plan.goes_on_alone ? "no message of this node" : "no message")
                << " is given up\n";
    }

    static nlohmann::ordered_json json_of(const std::filesystem::path& data,
                                          const node::RepairPlan& plan) {
        nlohmann::ordered_json json;
        json["version"] = output_version;
        json["sound"] = plan.empty() && !plan.was_leaving;
        json["steps"] = nlohmann::ordered_json::array();
        const auto add_step = [&json](const std::filesystem::path& file, const std::string& reason,
                                      const Words& given_up) {
            json["steps"].push_back(
                {{"file", file.string()}, {"reason", reason}, {"given_up", given_up}});
        };
        for (const auto& step : plan.engine.log.steps)
            add_step(step.file, step.reason, step.given_up);
        if (plan.engine.state)
            add_step(data / "state/0001.db", plan.engine.state_problem, plan.engine.forgotten);
        if (plan.identity) add_step(data / "node.db", plan.identity_problem, {});
        if (!plan.certificates_problem.empty())
            add_step(data / "identity", plan.certificates_problem, {"the CA that clients know"});
        if (!plan.membership_problem.empty())
            add_step(data / "identity", plan.membership_problem, {});
        if (!plan.secrets_problem.empty())
            add_step(data / "identity", plan.secrets_problem,
                     {"the root key, if it cannot be read"});
        if (plan.goes_on_alone)
            add_step(data / "node.db",
                     plan.keeps_cluster ? "it continues its shard alone" : "it leaves its cluster",
                     {lost_by_leaving});
        json["given_up"] = nlohmann::ordered_json::array();
        for (const auto& [queue, messages] : plan.engine.given_up) {
            auto ids = nlohmann::ordered_json::array();
            for (const auto id : messages) ids.push_back(std::to_string(id.value));
            json["given_up"].push_back(
                {{"queue", queue}, {"count", messages.size()}, {"message_ids", std::move(ids)}});
        }
        json["lost_entries"] = plan.engine.lost_entries;
        json["may_come_again"] = plan.engine.again;
        json["last_term"] = plan.last_entry.term.value;
        json["last_index"] = plan.last_entry.index.value;
        return json;
    }
};

}  // namespace

MadeCommand make_verify() { return std::make_unique<Verify>(); }
MadeCommand make_repair() { return std::make_unique<Repair>(); }

}  // namespace cmq::cmd
