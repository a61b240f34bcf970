#include "cli/consent.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "api/errors.h"
#include "api/format_version.h"
#include "api/limits.h"
#include "api/refusal.h"
#include "cli/attributes.h"

namespace cmq::cmd {
namespace {

using broker::LossCheck;

/// Whether a change sets a retention or a backlog limit, rather than lifting it.
bool is_limit(std::optional<std::int64_t> wanted, std::int64_t unlimited) {
    return wanted && *wanted != unlimited;
}

// Other changes drop nothing whatever the present settings are, so they need no check.
bool can_drop(const broker::AttributeChanges& changes) {
    return is_limit(changes.retention, broker::forever) || changes.dead_letters ||
           changes.max_age == 0 || changes.max_queries || changes.results == false;
}

bool can_drop(const client::SubscribeOptions& options) {
    const auto& changes = options.attributes;
    return is_limit(changes.retention, broker::forever) ||
           is_limit(changes.max_messages, broker::no_backlog_limit) ||
           is_limit(changes.max_bytes, broker::no_backlog_limit) || changes.dead_letters ||
           changes.sns_rules == true || !options.to.empty() || options.removes_target;
}

bool lowers(std::optional<std::int64_t> wanted, std::int64_t present) {
    return wanted && *wanted < present;
}

bool replaces(std::optional<std::string_view> wanted, std::string_view present) {
    return wanted && !present.empty() && *wanted != present;
}

/// Returns the option whose change can drop messages of `queue`; empty: none.
std::string_view dropping_option(const client::QueueDetails& queue,
                                 const broker::AttributeChanges& changes) {
    const auto& present = queue.attributes;
    if (lowers(changes.retention, present.retention)) return "--retention";
    if (replaces(changes.dead_letters, present.dead_letters)) return "--dead-letter";
    if (changes.max_age == 0 && present.max_age > 0) return "--max-age";
    if (changes.results == false && present.results) return "--results";
    if (queue.transactions && lowers(changes.max_queries, queue.transactions->max_queries))
        return "--max-queries";
    return {};
}

std::string_view dropping_option(const client::SubscriptionDetails& subscription,
                                 const client::SubscribeOptions& options) {
    const auto& present = subscription.attributes;
    const auto& changes = options.attributes;
    if (lowers(changes.retention, present.retention)) return "--retention";
    if (lowers(changes.max_messages, present.max_messages)) return "--max-messages";
    if (lowers(changes.max_bytes, present.max_bytes)) return "--max-size";
    if (replaces(changes.dead_letters, present.dead_letters)) return "--dead-letter";
    if (changes.sns_rules == true && !present.sns_rules) return "--sns-rules";
    // Under format 19, a queue drops what exceeds its size limit.
    if (options.to.starts_with("queue:") && options.to != subscription.to) return "--to";
    return {};
}

/// `present` reads the object's settings, and `change` sends the change with a given check.
Result<std::string> try_checked(client::Client& client, const auto& changes, LossCheck check,
                                const auto& present, const auto& change) {
    const bool is_checked = check != LossCheck::none && can_drop(changes);
    if (is_checked && CMQ_TRY(client.format()) >= broker::format_20) {
        const auto done = change(check);
        if (done) return std::string();
        const auto& error = done.error();
        if (!api::is(error, broker::Reason::would_drop)) return tl::unexpected(error);
        return error.message;
    }
    if (is_checked) {
        const auto details = CMQ_TRY(present());
        if (const auto option = dropping_option(details, changes); !option.empty())
            return "the change of " + std::string(option) +
                   " can drop messages, which cannot be counted while format 19 is in force";
    }
    if (check != LossCheck::dry_run) CMQ_TRY(change(LossCheck::none));
    return std::string();
}

}  // namespace

Result<std::string> try_change(client::Client& client, const std::string& queue,
                               const broker::AttributeChanges& changes, LossCheck check) {
    CMQ_TRY(check_format(client, changes));
    return try_checked(
        client, changes, check, [&] { return client.queue(queue); },
        [&](LossCheck sent) { return client.set_queue(queue, changes, sent); });
}

Result<std::string> try_change(client::Client& client, const std::string& topic,
                               const std::string& name, const client::SubscribeOptions& options,
                               LossCheck check) {
    CMQ_TRY(check_format(client, options));
    auto topics = client.topics();
    return try_checked(
        client, options, check, [&] { return topics.subscription(topic, name); },
        [&](LossCheck sent) { return topics.set_subscription(topic, name, options, sent); });
}

void Consent::describe(Arguments& arguments, const std::string& help_of_yes) {
    arguments.flag("--yes", is_sure, help_of_yes);
    arguments.flag("--refuse-loss", refuses,
                   "if messages would be dropped, change nothing and exit with 7, even with --yes");
}

Status Consent::ask(const Context& context, const std::string& loss) const {
    if (loss.empty() || is_given()) return {};
    if (refuses) return fail(Code::exists, loss + "; nothing was changed (--refuse-loss)");
    if (!context.can_ask())
        return fail(Code::exists, loss + "; nothing was changed. To accept the loss, give --yes");
    return context.confirm("Warning: " + loss + ". Continue?");
}

}  // namespace cmq::cmd
