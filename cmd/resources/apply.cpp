// `cmq apply` gives a broker what a file describes: it shows or runs a plan (cmd/plan/plan.h).
#include "cmd/resources/apply.h"

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <map>
#include <span>
#include <utility>

#include "base/text.h"
#include "cli/consent.h"
#include "cli/description.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/answer.h"
#include "cmd/admin/remaining_access.h"
#include "cmd/commands.h"
#include "cmd/plan/export.h"
#include "cmd/plan/plan.h"
#include "cmd/resources/outbox_notice.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// "+ queue orders", and a line for each difference.
std::string described(const Step& step, Color color) {
    const bool is_new = step.action == Step::Action::create || step.action == Step::Action::send;
    const bool is_gone = step.action == Step::Action::remove;
    const auto tint = is_new ? Tint::green : is_gone ? Tint::red : Tint::bold;
    const auto title = (is_new ? "+ " : is_gone ? "- " : "~ ") + step.kind + ' ' + step.name;
    auto text = tinted(tint, title, color) + (step.loses.empty() ? "" : " with " + step.loses);
    if (step.undecided > 0)
        text += (step.loses.empty() ? " with " : " and ") +
                counted(step.undecided, "undecided transaction");
    text += '\n';
    for (const auto& [key, before, after] : step.differences) {
        const auto begin = "    " + key + ": ";
        const auto change = is_new ? after : before + " -> " + after;
        const bool fits = is_new || begin.size() + change.size() <= line_width;
        text +=
            begin +
            (fits ? change : before + '\n' + std::string(begin.size() - 3, ' ') + "-> " + after) +
            '\n';
    }
    if (!step.loss.empty())
        text += "    " + tinted(Tint::red, "! " + printable(step.loss), color) + '\n';
    return text;
}

/// "changed orders: retention 4d -> 1d"
std::string done(const Step& step) {
    const bool shows_kind = step.kind == "namespace" || step.kind == "key" ||
                            step.kind == "secret" || step.kind.starts_with("setting ");
    const auto name = shows_kind ? step.kind + ' ' + step.name : step.name;
    switch (step.action) {
        case Step::Action::create:
            return "created " + name;
        case Step::Action::send:
            return "sent " + step.kind + ' ' + step.name;
        case Step::Action::keep:
            return (step.conflict.empty() ? "unchanged " : "skipped ") + name;
        case Step::Action::remove:
            return "deleted " + name;
        case Step::Action::change:
            break;
    }
    auto text = "changed " + name;
    for (const auto& [key, before, after] : step.differences)
        text += (&key == &step.differences.front().key ? ": " : ", ") + key + ' ' + before +
                " -> " + after;
    return text;
}

/// Other shards learn of a new namespace or quota a moment after the first one has it.
Status run_step(client::Client& client, const Step& step, const Step& first) {
    const bool may_lag = first.kind == "namespace" && first.run && step.adds != broker::Usage{};
    const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds{10};
    auto status = step.run(client);
    while (!status && may_lag && std::chrono::steady_clock::now() < give_up &&
           (status.error().code == Code::throttled || status.error().code == Code::not_found)) {
        ::poll(nullptr, 0, 200);
        status = step.run(client);
    }
    if (status || first.kind != "namespace") return status;
    return fail_in("namespace " + in_quotes(first.name), status.error());
}

/// Returns a clause for each step that drops something. What a deletion drops is part of the
/// question about deletions, so it counts only for --refuse-loss.
Words losses_in(const Steps& steps, const Consent& consent) {
    Words all;
    for (const auto& step : steps) {
        if (step.action == Step::Action::remove && !consent.refuses) continue;
        const auto name = in_quotes(step.name) + ": ";
        const auto deletion = name + "the deletion would drop ";
        if (!step.loss.empty()) all.push_back(name + step.loss);
        if (!step.loses.empty()) all.push_back(deletion + step.loses);
        if (step.history > 0) all.push_back(deletion + counted(step.history, "rewindable message"));
        if (step.undecided > 0)
            all.push_back(deletion + counted(step.undecided, "undecided transaction"));
    }
    return all;
}

/// Whether a seed skips `step` although it has failed: messages that the step would drop may have
/// arrived since the dry run.
bool is_skipped(const Step& step, const Status& status, Occasion occasion) {
    return !status && status.error().code == Code::exists && occasion == Occasion::seed &&
           step.action == Step::Action::change &&
           (step.kind == "queue" || step.kind == "subscription");
}

/// Returns the first of `steps`, with those after it that may be under way at the same time. The
/// broker lists the objects of one commit by name, so names must ascend to keep the file's order.
std::span<Step> next_batch(std::span<Step> steps) {
    constexpr std::size_t batch_max = 256;
    steps = steps.first(std::min(steps.size(), batch_max));
    const auto last = std::ranges::adjacent_find(steps, [](const Step& one, const Step& next) {
        return !one.call || !next.call || one.kind != next.kind || one.name >= next.name;
    });
    return last == steps.end() ? steps : std::span(steps.begin(), last + 1);
}

/// Sends the calls of `batch` at once, so that they share commits, and returns their outcomes.
/// Sends nothing if they are too few to pay for the connection of a pipeline.
Result<std::vector<Status>> send_together(client::Client& client, std::span<const Step> batch) {
    constexpr std::size_t batch_min = 16;
    std::vector<Status> outcomes;
    if (batch.size() < batch_min) return outcomes;
    const auto pipeline = CMQ_TRY(client.pipeline());
    for (const auto& step : batch)
        if (step.call) pipeline->ask(*step.call);
    while (outcomes.size() < batch.size()) {
        const auto answer = pipeline->next();
        outcomes.push_back(answer ? client::decode_done(*answer) : tl::unexpected(answer.error()));
    }
    return outcomes;
}

void report(Context& context, const Step& step) {
    context.out << done(step) << '\n';
    if (step.undecided > 0)
        context.err << "cmq: deleted " << counted(step.undecided, "undecided transaction")
                    << " with " << step.name << '\n';
}

/// A call that was refused in the pipeline runs again alone, which retries or explains the refusal.
/// After a failure, only the steps that the pipeline has carried out are still reported.
Status run_batch(Context& context, client::Client& client, std::span<Step> batch, const Step& first,
                 Occasion occasion) {
    const auto outcomes = CMQ_TRY(send_together(client, batch));
    Status status;
    for (std::size_t at = 0; at < batch.size(); ++at) {
        auto& step = batch[at];
        const bool was_sent = at < outcomes.size();
        if (step.run && !(was_sent && outcomes[at])) {
            if (!status) continue;
            const bool is_in_doubt = was_sent && outcomes[at].error().code == Code::unknown_outcome;
            status = is_in_doubt ? explain(client, "create", step.name, outcomes[at])
                                 : run_step(client, step, first);
            if (is_skipped(step, status, occasion))
                step = skipped_step("setting of " + step.kind, step.name,
                                    std::exchange(status, {}).error().message);
            if (!status) continue;
        }
        report(context, step);
    }
    return status;
}

/// Notes a conflict in each step that a seed skips.
Status run_steps(Context& context, const client::Options& options, Plan& plan, Occasion occasion) {
    for (auto& part : plan) {
        auto client = CMQ_TRY(connect_to(options, part.space));
        for (std::span rest(part.steps); !rest.empty();) {
            const auto batch = next_batch(rest);
            CMQ_TRY(run_batch(context, client, batch, part.steps.front(), occasion));
            rest = rest.subspan(batch.size());
        }
    }
    return {};
}

/// Reports the access that remains at the end, since a later step may revoke more.
Status carry_out(Context& context, Plan& plan, Occasion occasion) {
    const auto options = CMQ_TRY(context.client_options());
    auto status = run_steps(context, options, plan, occasion);
    std::map<std::string, broker::KeyChanged> newest;  // of each series of rotations
    for (const auto& part : plan)
        for (const auto& step : part.steps) {
            if (!step.revoked || step.revoked->view.key.id.empty()) continue;
            const auto& key = *step.revoked;
            auto& known = newest.try_emplace(key.view.key.series(), key).first->second;
            if (known.view.created < key.view.created) known.view = key.view;
            for (const auto& link : key.links)
                if (std::ranges::count(known.links, link) == 0) known.links.push_back(link);
        }
    for (const auto& [series, key] : newest) report_remaining_access(options, key, context.err);
    return status;
}

Words conflicts_in(const Plan& plan) {
    Words all;
    for (const auto& part : plan)
        for (const auto& step : part.steps)
            if (!step.conflict.empty())
                all.push_back(step.kind + ' ' + in_quotes(step.name) +
                              " is skipped: " + step.conflict);
    return all;
}

/// Otherwise, deleting a line from the file would seem to have reset that setting.
void hint_at_defaults(const Context& context, const Steps& steps) {
    const auto omits = [](const Step& step) { return !step.omitted.empty(); };
    const auto first = std::ranges::find_if(steps, omits);
    if (first == steps.end()) return;
    const auto others = static_cast<std::uint64_t>(std::ranges::count_if(steps, omits)) - 1;
    context.err << "cmq: " << first->kind << ' ' << in_quotes(first->name) << " keeps "
                << joined(first->omitted, ", ") << ", which the file omits"
                << (others == 0 ? "" : " (likewise " + counted(others, "other") + ')')
                << "; --defaults resets omitted settings\n";
}

/// Lists the files of new keys one by one, since the directory may also hold the user's own.
void hide_secrets_from_git(const Context& context, const fs::path& directory, const Steps& steps) {
    if (directory.empty()) return;
    const auto file = directory / ".gitignore";
    const auto present = '\n' + config::read_text(file).value_or("");
    std::string added;
    for (const auto& step : steps) {
        if (step.new_secret.empty()) continue;
        for (const auto* suffix : {".id", ".key"}) {
            const auto line = '/' + step.new_secret.string() + suffix + '\n';
            if (present.find('\n' + line) == std::string::npos) added += line;
        }
    }
    if (added.empty()) return;
    std::ofstream out(file, std::ios::app);
    out << (present.ends_with('\n') ? "" : "\n") << added << std::flush;
    if (!out)
        context.err << "cmq: warning: cannot write " << printable(file.string())
                    << ", so git may see the new secrets\n";
}

/// Names the settings that could not be compared, and returns whether there are any.
bool warn_of_uncompared(const Context& context, const Step& step) {
    const auto warning = "cmq: warning: " + step.kind + ' ' + in_quotes(step.name);
    if (step.has_unchecked_secret)
        context.err << warning
                    << ": secret_file cannot be compared while the key is disabled or expired\n";
    if (step.has_unchecked_secret || !step.conflict.empty()) return true;
    if (!step.hidden.empty()) {
        context.err << warning << ": only a key with the "
                    << (step.kind == "schedule" ? "peek" : "manage")
                    << " right can compare these: " << joined(step.hidden, ", ") << '\n';
        return true;
    }
    // An unchanged subscription is set again if the broker does not show its secret.
    if (step.kind != "subscription" || step.action != Step::Action::keep || !step.run) return false;
    context.err << warning << ": the broker shows no secret to compare with secret_file\n";
    return true;
}

struct Apply final : Command {
    Apply() : Command("apply", "Create or update queues, topics and schedules from a file") {}
    fs::path file, secrets;
    Pairs variables;
    bool compares = false, prunes = false, resets = false, exports = false;
    bool exports_all = false, is_strict = false;
    Consent consent;

    void describe(Arguments& arguments) override {
        arguments.about(
            "The file, called a seed file, describes queues, topics with their subscriptions, and "
            "schedules. Its keys are the options of `cmq queue create`, `cmq topic create`, `cmq "
            "subscribe` and `cmq schedule add`, with _ in place of -. Existing objects are updated "
            "to match; settings that the file omits keep their values, unless --defaults is given. "
            "`messages` is a list of bodies, which are sent only if the queue has never had a "
            "message. Errors in the file, and changes that would drop stored messages, are "
            "reported before anything changes.");
        arguments.about(
            "With the line `rules: amazon`, queues, topics and subscriptions get the settings that "
            "they would have if created through SQS and SNS; see cmq-sqs(7).");
        arguments.about(
            "Under `namespaces`, the file describes tenants, each with its quotas, keys, queues, "
            "topics and schedules; see cmq-tenants(7). A quota that is too low, or a right that "
            "your key lacks, is also reported before anything changes.");
        arguments.about(
            "The message of a schedule is given as `body` or `body_base64`, and must be text. "
            "Changing a schedule restarts it and resets its counters.");
        arguments.about(
            "The file is YAML or JSON, with at most 4 MiB, 500,000 values and 64 levels of "
            "nesting, also once its aliases are expanded. See cmq-file-formats(5) for the format "
            "and the accepted encodings.");
        arguments.optional("file", file, "YAML file, such as `queues: {orders: {retention: 1d}}`")
            .offers(Offer::file);
        arguments.option("--file", file, "same as FILE").short_name("-f").offers(Offer::file);
        describe_variables(arguments, variables);
        arguments.flag("--defaults", resets,
                       "return the settings that the file omits to their defaults");
        arguments.flag("--diff", compares,
                       "show the changes without applying them; exit with 11 if there are any");
        arguments.flag(
            "--strict", is_strict,
            "exit with 11 if an entry is skipped, or if --diff cannot compare a setting");
        arguments.flag("--prune", prunes,
                       "delete queues, topics and subscriptions that are not in the file, and "
                       "schedules that send to those queues; if the file has a `schedules` key, "
                       "also delete every schedule that it does not list, and likewise for `keys`; "
                       "never deletes a namespace or your own key");
        consent.describe(arguments,
                         "do not ask before --prune deletes, or before a change drops messages; "
                         "required for that without a terminal");
        arguments.flag("--export", exports,
                       "print the current definitions in this format, without messages, secrets, "
                       "or SQS tags and policies");
        arguments
            .flag("--all-namespaces", exports_all,
                  "export every namespace with its quotas and keys; needs an operator")
            .goes_with("--export");
        arguments
            .option("--save-secrets", secrets,
                    "write the id and the secret of each new key to NAMESPACE/NAME.id and .key in "
                    "this directory (mode 0600), and list them in its .gitignore")
            .offers(Offer::directory);
        arguments.output({Format::plain}, {});
        arguments.connects_to_namespace();
        arguments.example("echo 'queues: {orders: {messages: [hello]}}' > b.yaml; cmq apply b.yaml",
                          "create a queue that contains one message");
        arguments.example("cmq apply --export > b.yaml; cmq apply b.yaml --prune --defaults --diff",
                          "save the definitions, then check whether they have changed");
    }

    Status run(Context& context) override {
        if (exports == !file.empty() ||
            (exports && (compares || prunes || consent.refuses || consent.is_sure || resets ||
                         is_strict || !variables.empty() || !secrets.empty())))
            return fail(Code::invalid, "give a FILE to apply, or --export alone to write one");
        if (!exports) return apply(context);
        if (exports_all && context.has_given("namespace"))
            return fail(Code::invalid, "give either --namespace or --all-namespaces, not both");
        auto client = CMQ_TRY(context.connect());
        return exports_all ? write_namespaces(context, client) : write_all(context, client);
    }

private:
    Status apply(Context& context) {
        const auto wanted = CMQ_TRY(read_description(file, variables, context.err));
        if (!wanted.misread.empty()) return fail(Code::invalid, wanted.misread.front());
        if (!wanted.namespaces.empty() && context.has_given("namespace"))
            return fail(Code::invalid, "--namespace is for a file without namespaces");
        const bool is_empty = wanted.is_empty() && wanted.namespaces.empty();
        if (is_empty && !prunes)
            context.err << "cmq: warning: " << printable(file.string()) << " names nothing\n";
        if (is_empty && prunes)
            return fail(Code::invalid,
                        file.string() +
                            ": names nothing, and --prune would delete everything on the broker");
        const PlanOptions options{prunes ? Others::go : Others::stay,
                                  resets ? Omitted::reset : Omitted::keep,
                                  secrets,
                                  Occasion::apply,
                                  consent.is_given(),
                                  compares || consent.guards_history(context)};
        auto plan = CMQ_TRY(make_plan(context, wanted, options));
        Steps steps;
        for (const auto& part : plan)
            steps.insert(steps.end(), part.steps.begin(), part.steps.end());
        hint_at_defaults(context, steps);
        const auto conflicts = conflicts_in(plan);
        for (const auto& conflict : conflicts) context.err << "cmq: warning: " << conflict << '\n';
        if (compares) return compare(context, plan, steps);
        CMQ_TRY(check_can_run(plan, options, context.err));
        const auto losses = losses_in(steps, consent);
        CMQ_TRY(consent.ask(context, joined(losses, "; ")));
        if (!consent.is_sure) CMQ_TRY(confirm_deletions(context, steps));
        if (consent.is_sure)
            for (const auto& loss : losses)
                context.err << "cmq: warning: " << printable(loss) << "; accepted by --yes\n";
        hide_secrets_from_git(context, secrets, steps);
        CMQ_TRY(carry_out(context, plan, Occasion::apply));
        if (!is_strict || conflicts.empty()) return {};
        context.status = exit_code::unmet;
        context.err << "cmq: applied the file except for what is skipped\n";
        return {};
    }

    Status compare(Context& context, const Plan& plan, const Steps& steps) const {
        const auto color = context.color_for(context.reader_of_out());
        std::uint64_t count = 0;
        bool is_complete = true;
        for (const auto& step : steps) {
            if (warn_of_uncompared(context, step)) is_complete = false;
            if (step.action == Step::Action::keep) continue;
            ++count;
            context.out << described(step, color);
        }
        CMQ_TRY(context.flush());
        CMQ_TRY(check_quotas(plan, context.err));
        if (consent.refuses) CMQ_TRY(consent.ask(context, joined(losses_in(steps, consent), "; ")));
        const bool saves =
            std::ranges::any_of(steps, [](const Step& step) { return !step.new_secret.empty(); });
        if (count > 0) {
            context.status = exit_code::unmet;
            context.err << "cmq: " << counted(count, "difference") << "; to apply: cmq apply "
                        << printable(shell_quoted(file.string())) << (prunes ? " --prune" : "")
                        << (resets ? " --defaults" : "") << (variables.empty() ? "" : " --var ...")
                        << (saves ? " --save-secrets DIRECTORY" : "") << context.namespace_option()
                        << '\n';
        } else if (is_strict && !is_complete) {
            context.status = exit_code::unmet;
            context.err << "cmq: some settings could not be compared\n";
        } else if (context.reader_of_err() == Reader::terminal) {
            context.err << "cmq: nothing differs\n";
        }
        return {};
    }

    Status confirm_deletions(Context& context, const Steps& steps) const {
        std::uint64_t count = 0;
        bool has_messages = false;
        for (const auto& step : steps) {
            if (step.action != Step::Action::remove) continue;
            ++count;
            has_messages |= !step.loses.empty();
            context.err << described(step, context.color_for(context.reader_of_err()));
        }
        if (count == 0) return {};
        auto client = CMQ_TRY(context.connect());
        return context.confirm("Delete " +
                               (count == 1 ? "this" : "these " + std::to_string(count)) +
                               ", which " + in_quotes(file.string()) + " does not name?" +
                               (has_messages ? outbox_notice(client, "NAME") : ""));
    }
};

}  // namespace

Result<Words> apply_file(Context& context, const Description& wanted, Occasion occasion) {
    const bool resets = occasion == Occasion::reset;
    const PlanOptions options{.omitted = resets ? Omitted::reset : Omitted::keep,
                              .occasion = occasion,
                              .may_drop = resets,
                              .refuses_hidden_fifo = wanted.refuses_hidden_fifo && !resets};
    auto plan = CMQ_TRY(make_plan(context, wanted, options));
    CMQ_TRY(check_can_run(plan, options, context.err));
    CMQ_TRY(carry_out(context, plan, occasion));
    return conflicts_in(plan);
}

MadeCommand make_apply() { return std::make_unique<Apply>(); }

}  // namespace cmq::cmd
