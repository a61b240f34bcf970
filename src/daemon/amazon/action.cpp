#include "amazon/action.h"

#include <algorithm>
#include <set>

#include "api/attributes.h"
#include "auth/permission.h"
#include "base/hash.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

constexpr std::size_t tags_max = 50;
constexpr std::ptrdiff_t tag_key_characters_max = 128, tag_value_characters_max = 256;
constexpr std::size_t policy_text_bytes_max = 20'480;

tl::unexpected<Failure> wrong_type(std::string_view name, std::string_view wanted) {
    return refuse(errors::invalid, std::string(name) + " must be " + std::string(wanted) + '.');
}

/// The members of a list, or those of a map sorted by name, if each is of type `each`. In the Query
/// protocol an empty one is an empty text.
Checked<std::vector<const FlatJson::Value*>> members_in(const FlatJson::Value* all,
                                                        std::string_view name, Json::value_t type,
                                                        Json::value_t each) {
    std::vector<const FlatJson::Value*> members;
    if (!all || (all->type == Json::value_t::string && all->text.empty())) return members;
    members.reserve(all->descendants);
    for (const auto* one = all->first(); one != all->next(); one = one->next())
        members.push_back(one);
    if (type == Json::value_t::object) {
        std::ranges::sort(members, [](const auto* a, const auto* b) {
            return a->name == b->name ? a > b : a->name < b->name;  // The last of a name stays.
        });
        const auto is_repeat = [](const auto* a, const auto* b) { return a->name == b->name; };
        members.erase(std::unique(members.begin(), members.end(), is_repeat), members.end());
    }
    const auto fits = [each](const auto* one) { return one->type == each; };
    if (all->type == type && std::ranges::all_of(members, fits)) return members;
    return wrong_type(name, std::string(type == Json::value_t::array ? "a list of " : "a map of ") +
                                Json(each).type_name() + 's');
}

}  // namespace

const FlatJson::Value* Input::find(std::string_view name) const {
    const FlatJson::Value* found = nullptr;
    for (const auto* one = object_->first(); one != object_->next(); one = one->next())
        if (one->name == name) found = one->type == Json::value_t::null ? nullptr : one;
    return found;
}

Checked<std::optional<std::string_view>> Input::text(std::string_view name) const {
    const auto* value = find(name);
    if (!value) return std::nullopt;
    if (value->type != Json::value_t::string) return wrong_type(name, "a string");
    return value->text;
}

Checked<std::string_view> Input::required(std::string_view name) const {
    if (const auto value = CMQ_TRY(text(name)).value_or(""); !value.empty()) return value;
    return refuse(errors::missing,
                  "The request must contain the parameter " + std::string(name) + '.');
}

Checked<std::optional<std::int64_t>> Input::number(std::string_view name, std::int64_t least,
                                                   std::int64_t most) const {
    const auto* value = find(name);
    if (!value) return std::nullopt;
    const auto given =
        value->type == Json::value_t::number_unsigned ? value->number : parse_digits(value->text);
    if (given && std::cmp_less_equal(least, *given) && std::cmp_less_equal(*given, most))
        return static_cast<std::int64_t>(*given);
    return wrong_type(name,
                      "an integer from " + std::to_string(least) + " to " + std::to_string(most));
}

Checked<std::vector<std::string_view>> Input::texts(std::string_view name) const {
    std::vector<std::string_view> all;
    for (const auto* one :
         CMQ_TRY(members_in(find(name), name, Json::value_t::array, Json::value_t::string)))
        all.push_back(one->text);
    return all;
}

Checked<std::vector<Input>> Input::objects(std::string_view name) const {
    std::vector<Input> all;
    for (const auto* one :
         CMQ_TRY(members_in(find(name), name, Json::value_t::array, Json::value_t::object)))
        all.emplace_back(*one);
    return all;
}

Checked<Input::Pairs> Input::map_of_texts(std::string_view name) const {
    const auto map =
        CMQ_TRY(members_in(find(name), name, Json::value_t::object, Json::value_t::string));
    Pairs all;
    for (const auto* one : map) all.emplace_back(one->name, one->text);
    return all;
}

Checked<std::vector<std::pair<std::string_view, Input>>> Input::map_of_objects(
    std::string_view name) const {
    const auto map =
        CMQ_TRY(members_in(find(name), name, Json::value_t::object, Json::value_t::object));
    std::vector<std::pair<std::string_view, Input>> all;
    for (const auto* one : map) all.emplace_back(one->name, Input(*one));
    return all;
}

std::string Talk::new_uuid() {
    return uuid_of(std::string(random.data(), random.size()) + std::to_string(++uuids));
}

namespace {
std::string event_key(const Talk& talk, std::string_view event, std::string_view subject) {
    return std::to_string(talk.space.value).append(event).append(" ").append(subject);
}
}  // namespace

void Talk::remember(std::string_view event, std::string_view subject) const {
    if (strict) strict->add(event_key(*this, event, subject));
}

std::optional<Stamp::duration> Talk::age_of(std::string_view event,
                                            std::string_view subject) const {
    return strict ? strict->age(event_key(*this, event, subject)) : std::nullopt;
}

bool Talk::is_recent(std::string_view event, std::string_view subject) const {
    const auto age = age_of(event, subject);
    return age && *age < std::chrono::minutes{1};
}

std::string Talk::url_of(std::string_view queue) const {
    return (origin + '/').append(scope.account()).append("/").append(queue);
}

std::string Talk::arn_of(std::string_view service, std::string_view name) const {
    for (const std::string_view parameter :
         {"TargetArn", "TopicArn", "SubscriptionArn", "SourceArn", "DestinationArn"}) {
        auto arn = input().text(parameter).value_or(std::nullopt).value_or("");
        if (parameter == "SubscriptionArn") arn = arn.substr(0, arn.rfind(':'));
        if (is_plain_arn_of(arn, service, name)) return std::string(arn);
    }
    return scope.arn_of(service, name);
}

Checked<std::string_view> Talk::queue() const {
    const bool is_in_path = !input().find("QueueUrl") && path.size() > 1;
    auto url = is_in_path ? std::string_view(path) : CMQ_TRY(input().required("QueueUrl"));
    if (url.ends_with('/')) url.remove_suffix(1);
    const auto name = url.substr(url.rfind('/') + 1);
    if (!broker::is_queue_name(name)) return refuse({broker::Reason::queue_missing, {}});
    return name;
}

Checked<void> Talk::permits(broker::Action command) const {
    const broker::Command whole{space, std::move(command)};
    if (const auto refusal = auth::check_rights(*client, broker::demand_of(whole)))
        return refuse(*refusal);
    return {};
}

std::optional<std::string_view> name_in(std::string_view arn, std::string_view service) {
    constexpr std::size_t bytes_max = 512;
    const auto parts = split(arn.substr(0, bytes_max), ':');
    if (parts.size() < 6 || parts[0] != "arn" || parts[2] != service || arn.size() > bytes_max)
        return {};
    return arn.substr(static_cast<std::size_t>(parts[5].data() - arn.data()));
}

std::string_view account_in(std::string_view arn) { return split(arn, ':').at(4); }

bool is_plain_arn_of(std::string_view arn, std::string_view service, std::string_view name) {
    return has_only(arn, ":-_.") && name_in(arn, service) == name;
}

Step attempt(Call call, std::function<Next(const broker::Outcome&)> then) {
    Step step;
    step.calls.push_back(std::move(call));
    step.then = [then = std::move(then)](const Answers& answers) {
        return then(answers[0].outcome);
    };
    return step;
}

Step finish_with(Call call, Json result) {
    return attempt(std::move(call), [result](const broker::Outcome& outcome) -> Next {
        if (!outcome) return refuse(outcome.error());
        return finish(result);
    });
}

Step after_removing(std::vector<Call> calls, Step step) {
    if (calls.empty()) return step;
    const auto then = [step](const Answers& answers) -> Next {
        for (const auto& answer : answers) {
            if (answer.outcome) continue;
            auto failure = refuse(answer.outcome.error());
            if (!failure.value().is(errors::no_queue) && !failure.value().is(errors::no_topic))
                return failure;
        }
        return step;
    };
    return {.calls = std::move(calls), .then = then};
}

Step ask_for_names(broker::Namespace space, broker::ListNames page,
                   std::function<Next(std::vector<std::string>)> then) {
    page.prefix = page.prefix.substr(0, broker::name_bytes_max + 1);
    return ask<broker::QueueList>(broker::Query{space, page}, [=](const auto& list) -> Next {
        std::vector<std::string> names;
        for (const auto& [id, name] : list.queues) names.push_back(name);
        return then(std::move(names));
    });
}

Checked<std::string> first_name_of(std::string_view token) {
    const auto first = base64url_decode(token);
    if (first && (token.empty() || broker::is_topic_name(*first))) return *first;
    return refuse(errors::invalid, "NextToken is not one that was given out.");
}

Checked<std::string> cut_page(std::vector<std::string>& names, std::string_view token,
                              std::size_t size) {
    const auto first = CMQ_TRY(first_name_of(token));
    names.erase(names.begin(), std::ranges::lower_bound(names, first));
    if (names.size() <= size) return std::string();
    auto next = base64url_encode(names[size]);
    names.resize(size);
    return next;
}

Json labels_of(const broker::Attributes& attributes, std::string_view prefix) {
    auto found = Json::object();
    if (!attributes.labels) return found;
    for (const auto& [name, value] : *attributes.labels)
        if (name.starts_with(prefix)) found[name.substr(prefix.size())] = value;
    return found;
}

void keep_attribute(Talk& talk, broker::AttributeChanges& changes, std::string_view name,
                    std::string_view value) {
    changes.labels.emplace_back(talk.keep(std::string(attribute_label).append(name)),
                                value.empty() ? std::nullopt : std::optional(value));
}

Checked<void> add_tags(Talk& talk, broker::AttributeChanges& changes, const Input::Pairs& tags,
                       Json present) {
    for (const auto& [key, value] : tags) {
        if (key.empty() || characters_in(key) > tag_key_characters_max ||
            characters_in(value) > tag_value_characters_max || !is_xml_text(key) ||
            !is_xml_text(value))
            return refuse(errors::invalid,
                          "The key of a tag has 1 to 128 characters, and its value up to 256.");
        present[std::string(key)] = value;
        if (present.size() > tags_max) return refuse(errors::invalid, "There may be 50 tags.");
        changes.labels.emplace_back(talk.keep(std::string(tag_label).append(key)), value);
    }
    return {};
}

Checked<broker::AttributeChanges> without_tags(Talk& talk) {
    const auto keys = CMQ_TRY(talk.input().texts("TagKeys"));
    if (keys.empty())
        return refuse(errors::missing, "The request must contain the parameter TagKeys.");
    broker::AttributeChanges changes;
    for (const auto key : keys) {
        if (keys.size() > tags_max || !is_utf8(key) || characters_in(key) > tag_key_characters_max)
            return refuse(errors::invalid, "TagKeys takes up to 50 keys of up to 128 characters.");
        changes.labels.emplace_back(talk.keep(std::string(tag_label).append(key)), std::nullopt);
    }
    return changes;
}

Checked<bool> truth_in(std::string_view name, std::string_view value) {
    if (equal_ignoring_case(value, "true")) return true;
    if (equal_ignoring_case(value, "false")) return false;
    return refuse(errors::attribute_value, std::string(name) + " must be true or false.");
}

Checked<Json> object_in(std::string_view name, std::string_view value) {
    constexpr int depth_max = 32;  // copying and comparing are recursive
    bool is_too_deep = false;
    const auto limit_depth = [&is_too_deep](int depth, Json::parse_event_t, Json&) {
        is_too_deep = is_too_deep || depth > depth_max;
        return !is_too_deep;
    };
    auto object =
        value.size() <= policy_text_bytes_max ? Json::parse(value, limit_depth, false) : Json();
    if (object.is_object() && !is_too_deep) return object;
    return refuse(errors::attribute_value,
                  std::string(name) + " must be a JSON object of up to 20480 bytes and 32 levels.");
}

Checked<void> check_encryption(const Talk& talk, std::string_view name, std::string_view value) {
    constexpr std::size_t key_id_bytes_max = 2'048;
    if (value.size() > key_id_bytes_max)
        return refuse(errors::attribute_value, std::string(name) + " may have 2048 bytes.");
    if (talk.development || value.empty() || value == "false") return {};
    return refuse(
        errors::attribute_value,
        std::string(name) +
            ": the broker does not encrypt what it stores. Use an encrypted file system.");
}

}  // namespace cmq::amazon
