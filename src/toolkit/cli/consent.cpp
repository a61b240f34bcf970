#include "cli/consent.h"

#include <optional>
#include <string>

#include "api/errors.h"
#include "api/refusal.h"

namespace cmq::cmd {
namespace {

/// Turns the broker's refusal of a change that drops messages into its loss.
Result<std::string> loss_in(const Status& changed, std::optional<bool> rewind_auto) {
    if (changed) return std::string();
    if (!api::is(changed.error(), broker::Reason::would_drop))
        return tl::unexpected(changed.error());
    const auto& loss = changed.error().message;
    if (!rewind_auto.value_or(false)) return loss;
    return loss + "; rewindable messages count because --rewind auto does not promise to keep them";
}

}  // namespace

std::string as_done(const std::string& loss, std::string_view verb) {
    constexpr std::string_view tense = "would drop";
    auto text = loss.substr(0, loss.rfind(" ("));  // without the number of the error
    if (const auto at = text.find(tense); at != text.npos) text.replace(at, tense.size(), verb);
    return text;
}

Result<std::string> try_change(client::Client& client, const std::string& queue,
                               const broker::AttributeChanges& changes, broker::LossCheck check) {
    return loss_in(client.set_queue(queue, changes, check), changes.rewind_auto);
}

Result<std::string> try_change(client::Client& client, const std::string& topic,
                               const std::string& name, const client::SubscribeOptions& options,
                               broker::LossCheck check) {
    return loss_in(client.topics().set_subscription(topic, name, options, check),
                   options.attributes.rewind_auto);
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
