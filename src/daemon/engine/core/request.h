// engine/core/request.h: requests to an engine, and how they are answered.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "broker/command.h"
#include "broker/reply.h"
#include "engine/core/cluster_request.h"

namespace cmq::engine {

using Ticket = Id<struct TicketTag>;

/// The client of a receive. It points into the Permit.
struct Receiver {
    std::string_view address{}, key{};
    const broker::ConsumerLabel* label = nullptr;
};

/// The right of a client to make a request, which it may lose while the request waits. The
/// request's continuation keeps it alive.
class Permit {
public:
    virtual ~Permit() = default;
    /// Returns the reason if the request may not be served now. Called in the group's turn.
    virtual std::optional<broker::Reason> objection() const = 0;
    /// Returns nothing unless the request is a client's receive.
    virtual std::optional<Receiver> receiver() const { return std::nullopt; }
};

/// An encoded command (broker/codec.h). A long one has room for the head of an entry before it, and
/// for some short commands behind it, so that its memory can become the entry.
struct EncodedCommand {
    EncodedCommand() = default;
    EncodedCommand(std::string&& command) : buffer(std::move(command)) {}

    operator std::string_view() const { return {buffer.data() + headroom, size()}; }
    std::size_t size() const { return buffer.size() - headroom; }

    std::string buffer;
    std::size_t headroom = 0;
    bool is_reordered = false;  // its messages may be delivered apart from those sent beside them
};

/// A command for the log.
struct Proposal {
    EncodedCommand command;
    bool stores = false;             // sends bodies: refused when the disk is nearly full
    const Permit* permit = nullptr;  // of its Submit, for when it is held again
};

/// A receive. With nothing to give it waits outside the log, until `wait` after `asked`, whichever
/// nodes led meanwhile.
struct Poll {
    broker::Namespace space;
    std::string queue;
    /// In seconds, and small because every waiting receive has it. Nothing: the queue's attribute.
    std::optional<std::chrono::duration<std::int32_t>> wait;
    std::optional<Steady> asked{};        // when its client asked; nothing: now
    std::string caller{};                 // as in broker::Command
    std::int64_t visibility_timeout = 0;  // these five as in broker::Receive
    std::uint64_t attempt = 0;
    broker::WorkerId worker{};
    std::uint32_t count = 1;
    bool sqs_rules = false;
    bool relayed = false;            // by another node, which can ask elsewhere
    const Permit* permit = nullptr;  // of its Submit, for when it is held again
};

/// A question; writes nothing to the log. `owner` keeps alive what the query points into.
struct Look {
    broker::Query query;
    std::shared_ptr<const void> owner;
    const Permit* permit = nullptr;  // of its Submit, for when it is held again
};

using Request = std::variant<Proposal, Poll, Look, ClusterRequest>;

/// Encodes on the caller's thread, so that the group need not.
Request request_of(const broker::Command& command, std::optional<std::chrono::seconds> wait);

/// Removes the output from a worker's report, if there is one, and marks it as cut.
void cut_report(Proposal& proposal);

/// Called once, while the group works; must not block. Copies share the callable.
class Continuation {
public:
    using Target = std::shared_ptr<void>;
    using Function = void (*)(const Target& target, broker::Answer&& answer);

    Continuation() = default;
    Continuation(std::nullptr_t) {}
    /// Does not allocate.
    Continuation(Target target, Function function)
        : target_(std::move(target)), function_(function) {}
    template <class Callable>
    requires(!std::is_same_v<Callable, Continuation> &&
             std::is_invocable_v<Callable&, broker::Answer>) Continuation(Callable callable)
        : Continuation(std::make_shared<Callable>(std::move(callable)),
                       [](const Target& target, broker::Answer&& answer) {
                           (void)(*static_cast<Callable*>(target.get()))(std::move(answer));
                       }) {}

    explicit operator bool() const { return target_ != nullptr; }
    void operator()(broker::Answer&& answer) const { function_(target_, std::move(answer)); }
    void operator()(const broker::Answer& answer) const { (*this)(broker::Answer(answer)); }

private:
    Target target_;
    Function function_ = nullptr;
};

/// Receives whose answer did not reach its client.
struct GiveBack {
    broker::Namespace space;
    std::string queue;
    std::vector<std::uint64_t> handles;
};

}  // namespace cmq::engine
