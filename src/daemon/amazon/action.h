// amazon/action.h: what an action is, and what all of them share.
//
// An action checks its parameters and returns a Step: a result, or calls and what to do with their
// answers. It checks everything that it can before its first command, so a refusal changes nothing.
#pragma once

#include <array>
#include <forward_list>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "amazon/conversation.h"
#include "amazon/flat_json.h"
#include "amazon/leniencies.h"
#include "amazon/wire.h"

namespace cmq::amazon {

/// The members of a JSON object. Of those with the same name the last one counts, and one that is
/// null counts as not given. All errors are `invalid`, for a wrong type or range, or `missing`.
class Input {
public:
    explicit Input(const FlatJson& object) : object_(&object.root()) {}
    explicit Input(const FlatJson::Value& object) : object_(&object) {}

    const FlatJson::Value* find(std::string_view name) const;
    Checked<std::optional<std::string_view>> text(std::string_view name) const;
    Checked<std::string_view> required(std::string_view name) const;  // and not empty
    Checked<std::optional<std::int64_t>> number(std::string_view name, std::int64_t least,
                                                std::int64_t most) const;
    Checked<std::vector<std::string_view>> texts(std::string_view name) const;
    Checked<std::vector<Input>> objects(std::string_view name) const;

    using Pairs = std::vector<std::pair<std::string_view, std::string_view>>;
    Checked<Pairs> map_of_texts(std::string_view name) const;  // sorted by name
    Checked<std::vector<std::pair<std::string_view, Input>>> map_of_objects(
        std::string_view name) const;

private:
    const FlatJson::Value* object_;
};

/// A request. It outlives all steps, so these may refer to it and to what it keeps.
struct Talk {
    FlatJson parameters;
    Dialect dialect = Dialect::sqs_query;
    broker::Namespace space;
    Scope scope;
    std::string origin;  // as the client sees it: "http://localhost:7801"
    std::string path;
    std::string trace_header{};  // X-Amzn-Trace-Id; empty: none that a message can carry
    std::array<char, Conversation::random_size> random{};
    bool development = false;
    Stamp now;  // of the present step

    Input input() const { return Input(parameters); }
    std::string_view keep(std::string text) { return kept.emplace_front(std::move(text)); }
    std::string new_uuid();

    std::string url_of(std::string_view queue) const;
    /// Returns the ARN as the request wrote it, if it names that queue or topic by one.
    std::string arn_of(std::string_view service, std::string_view name) const;
    /// The queue that QueueUrl names, or else the path of the request.
    Checked<std::string_view> queue() const;
    /// The router checks the rights of each call. An action with several calls also checks those of
    /// its main command first, so that a refusal changes and reveals nothing. errors  forbidden.
    Checked<void> permits(broker::Action command) const;
    bool is_strict_about(const Leniency& one) const {
        return strict && one.handling != Leniency::Handling::exempt;
    }
    /// Records an event of this namespace for `age_of`. Does nothing unless `strict` is set.
    void remember(std::string_view event, std::string_view subject) const;
    std::optional<Stamp::duration> age_of(std::string_view event, std::string_view subject) const;
    bool is_recent(std::string_view event, std::string_view subject) const;  // within 60 seconds

    std::forward_list<std::string> kept{};
    std::uint64_t uuids = 0;
    const Options* options = nullptr;  // only for the first step
    auth::Key client{};                // null until it is authenticated
    bool is_link = false;     // the request has a token instead of a signature (link_token.h)
    std::string unapplied{};  // as in Turn
    decltype(Turn::warnings) warnings{};
    std::optional<RecentEvents> strict{};  // as in Options
    std::optional<Failure> own_refusal{};  // see Conversation
    EntryFault entry_fault{};              // null: no entry fails on purpose
};

/// Returns the failure that stands for an error of the CMQ API.
Failure failure_of(const protocol::WireError& error);

/// What follows the account in "arn:aws:SERVICE:REGION:ACCOUNT:NAME"; nothing: it is no such ARN.
std::optional<std::string_view> name_in(std::string_view arn, std::string_view service);
std::string_view account_in(std::string_view arn);  // for one that has a name
/// Whether `arn` is one of `name`, and can stand in a URL or a header as it is.
bool is_plain_arn_of(std::string_view arn, std::string_view service, std::string_view name);

struct Step;
using Next = Checked<Step>;
using Answers = std::vector<broker::Answer>;

struct Step {
    std::optional<Json> result{};  // for the client; null: the action returns nothing
    std::vector<Call> calls{};     // as in Turn
    std::function<Next(const Answers&)> then{};
    std::optional<std::chrono::seconds> wait{};
    std::chrono::seconds pause{0};
    Writing more{};  // of `result`. It may refer to the previous `then`, and to its answers.
};

inline Step finish(Json result = {}) {
    return {.result = std::optional<Json>(std::in_place, std::move(result))};
}

inline Step finish_writing(Writing write) {
    return {.result = std::optional<Json>(std::in_place), .more = std::move(write)};
}

/// Makes one call, and goes on with its outcome.
Step attempt(Call call, std::function<Next(const broker::Outcome&)> then);

/// The same, but a refusal ends the action.
template <class Reply>
Step ask(Call call, std::function<Next(const Reply&)> then) {
    return attempt(std::move(call),
                   [then = std::move(then)](const broker::Outcome& outcome) -> Next {
                       if (!outcome) return refuse(outcome.error());
                       return then(std::get<Reply>(*outcome));
                   });
}

/// The same, with an error of the action's own for a queue or topic that does not exist.
template <class Reply>
Step ask(Call call, Failure if_missing, std::function<Next(const Reply&)> then) {
    return attempt(std::move(call), [=](const broker::Outcome& outcome) -> Next {
        if (outcome) return then(std::get<Reply>(*outcome));
        const auto reason = outcome.error().reason;
        if (reason == broker::Reason::queue_missing || reason == broker::Reason::topic_missing)
            return tl::unexpected(if_missing);
        return refuse(outcome.error());
    });
}

/// Makes the last call of an action, whose reply does not matter.
Step finish_with(Call call, Json result = {});

/// Makes calls that remove things, then takes `step`. What is gone already is no error.
Step after_removing(std::vector<Call> calls, Step step);

inline bool is_refused(const broker::Outcome& outcome, broker::Reason reason) {
    return !outcome && outcome.error().reason == reason;
}

/// Goes on with a page of the sorted names of the queues or topics in `space`.
Step ask_for_names(broker::Namespace space, broker::ListNames page,
                   std::function<Next(std::vector<std::string>)> then);

/// Returns the name at which the page of `token` begins. errors  invalid.
Checked<std::string> first_name_of(std::string_view token);
/// Takes from sorted `names` what comes before the page of `token`, and all but `size` of the rest.
/// Returns the token for the next page; empty: this is the last. errors  invalid: the token.
Checked<std::string> cut_page(std::vector<std::string>& names, std::string_view token,
                              std::size_t size);

// Tags, and attributes that the broker has no rule for, are kept as labels of the queue or topic.
inline constexpr std::string_view tag_label = "tag:", attribute_label = "attribute:";
/// Returns the labels that have this prefix, with the prefix removed.
Json labels_of(const broker::Attributes& attributes, std::string_view prefix);
/// An empty value removes the attribute.
void keep_attribute(Talk& talk, broker::AttributeChanges& changes, std::string_view name,
                    std::string_view value);
/// `present` are the tags that it has already. errors  invalid: one is too long, or they are too
/// many.
Checked<void> add_tags(Talk& talk, broker::AttributeChanges& changes, const Input::Pairs& tags,
                       Json present);
Checked<broker::AttributeChanges> without_tags(Talk& talk);  // those in TagKeys

// Values of attributes. errors  attribute_value.
Checked<bool> truth_in(std::string_view name, std::string_view value);
Checked<Json> object_in(std::string_view name, std::string_view value);
/// Nothing is encrypted, so only a broker in development accepts the attributes that ask for it.
Checked<void> check_encryption(const Talk& talk, std::string_view name, std::string_view value);

struct Action {
    std::string_view name;
    Next (*begin)(Talk&);
    std::string_view like;  // an action of the CMQ API, for metrics and `cmq chaos`
};
std::span<const Action> queue_actions();
std::span<const Action> message_actions();
std::span<const Action> move_actions();
std::span<const Action> topic_actions();
bool has_action(Dialect dialect, std::string_view name);

}  // namespace cmq::amazon
