#include "flow/execution.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

using std::chrono::seconds;

/// `order-id` is ORDER_ID.
std::string variable_name(std::string name) {
    for (auto& c : name)
        if (c == '-' || c == '.') c = '_';
    return upper(name);
}

std::map<std::string, std::string> variables_of(const std::string& queue,
                                                const client::Message& message) {
    std::map<std::string, std::string> variables{
        {"CMQ_QUEUE", queue},
        {"CMQ_MESSAGE_ID", message.id},
        {"CMQ_MESSAGE_HANDLE", message.handle},
        {"CMQ_MESSAGE_ENQUEUED", to_rfc3339(message.enqueued)},
        {"CMQ_MESSAGE_RECEIVES", std::to_string(message.receives)},
        {"CMQ_MESSAGE_GROUP", message.group},
        {"CMQ_MESSAGE_TAGS", to_text(message.tags)},
        {"CMQ_DEAD_LETTER_FROM", message.origin ? message.origin->queue : ""}};
    constexpr std::size_t value_bytes_max =
        65'536;  // Linux starts no program with much longer ones
    for (const auto& [name, value] : message.attributes) {
        if (value.size() > value_bytes_max) continue;
        variables["CMQ_ATTRIBUTE_" + variable_name(name)] = value;
        if (name == "traceparent" || name == "tracestate") variables[variable_name(name)] = value;
    }
    return variables;
}

/// None after the first receive, then one second, doubled each time.
seconds pause_after(std::uint64_t receives, seconds most) {
    if (receives < 2) return seconds{0};
    const auto doublings = std::min<std::uint64_t>(receives - 2, 20);
    return std::min(seconds{std::int64_t{1} << doublings}, most);
}

}  // namespace

Status Execution::take(const std::vector<client::Message>& messages) {
    for (const auto& message : messages) {
        leases_.hold(message);
        const auto end = run(message);
        if (!end && end.error().code == Code::io) {
            (void)cmd::give_back(client_, options_.queue, {&message.handle, 1}, Returned::unseen,
                                 &leases_);
            return tl::unexpected(end.error());
        }
        ++account_.taken;
        if (end && end->is_good()) {
            remove(message);
            continue;
        }
        ++account_.failed;
        if (options_.max_receives > 0 && message.receives >= options_.max_receives)
            spent_.insert(message.id);
        progress_.say("message " + message.id + ": " +
                      (end ? options_.words[0] + ' ' + end->text() : end.error().message));
        give_back(message);
    }
    return {};
}

/// A lost lease does not stop the program; the delete reports it later.
Result<ChildEnd> Execution::run(const client::Message& message) const {
    auto body = message.body;
    if (options_.coding == Coding::base64) body = CMQ_TRY(base64_decode(message.body));
    auto child = CMQ_TRY(
        options_.start(options_.words, variables_of(options_.queue, message), std::move(body)));
    while (true)
        if (const auto end = child->wait_until(clock_.steady() + std::chrono::hours{1}))
            return *end;
}

/// A program may delete or release its message itself.
void Execution::remove(const client::Message& message) {
    const bool was_held = leases_.let_go(message.handle);
    const auto failed = client_.delete_messages(options_.queue, {&message.handle, 1});
    if (failed && failed->empty()) return;
    const auto& error = failed ? failed->front().error : failed.error();
    if (error.code == Code::not_found && was_held && !comes_again(message)) return;
    ++account_.undeleted;
    progress_.say(
        "message " + message.id +
        (error.code == Code::unknown_outcome
             ? " was processed but may not have been deleted, so it may be delivered again: "
             : " was processed but not deleted, so it will be delivered again: ") +
        error.message);
}

/// The first messages of the queue, where those are that were received and not deleted.
std::vector<client::PeekedMessage> Execution::head() const {
    auto page = client_.peek(options_.queue, {100, "undeleted", 0});
    return page ? std::move(page->messages) : std::vector<client::PeekedMessage>();
}

/// Whether the broker took the message back without counting the receive, as no program does.
bool Execution::comes_again(const client::Message& message) const {
    return std::ranges::any_of(head(), [&](const client::PeekedMessage& one) {
        const auto receives = one.receives + (one.phase == "inflight" ? 0 : 1);
        return one.id == message.id && receives <= message.receives;
    });
}

/// A message that is released at the end stays hidden until then, or we would receive it again.
void Execution::give_back(const client::Message& message) {
    if (options_.release == Release::at_end) {
        to_release_.push_back(message.handle);
        return;
    }
    leases_.let_go(message.handle);
    leases_.await_renewal(message.handle);
    const auto pause = pause_after(message.receives, options_.pause_max);
    // If this fails, the message becomes visible anyway when its lease ends.
    (void)client_.change_visibility(options_.queue, message.handle,
                                    options_.queue_retries ? seconds{0} : pause);
}

Status Execution::finish() {
    (void)cmd::give_back(client_, options_.queue, to_release_, Returned::failed, &leases_);
    to_release_.clear();
    count_dead();
    const std::uint64_t bad = account_.failed + account_.undeleted;
    if (bad == 0) return {};
    return fail(
        account_.failed == account_.taken ? Code::internal : Code::partial,
        std::to_string(bad) + " of " + counted(account_.taken, "message") + " failed; " + future());
}

/// After a rewind the broker allows a message all its receives again, but its count includes the
/// earlier ones. So only messages that are no longer in the queue count as dead letters.
void Execution::count_dead() {
    if (spent_.empty()) return;
    for (const auto& message : head()) spent_.erase(message.id);
    account_.dead += std::exchange(spent_, {}).size();
}

/// Says what happens to messages that were not deleted.
std::string Execution::future() const {
    const std::string again = "messages that were not deleted will be delivered again";
    const auto there = " to \"" + options_.dead_letters + '"';
    if (options_.dead_letters.empty()) return again;
    if (options_.max_receives == 0) return again + ", or were moved" + there;
    const std::uint64_t dead = account_.dead;
    if (dead == 0) return again;
    if (dead == account_.failed + account_.undeleted) return "all of them moved" + there;
    return std::to_string(dead) + " moved" + there + ", the others will be delivered again";
}

}  // namespace cmq::cmd
