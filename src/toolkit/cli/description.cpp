#include "cli/description.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <utility>

#include <nlohmann/json.hpp>

#include "api/cluster.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/text.h"
#include "config/files.h"
#include "config/lookalikes.h"
#include "config/times.h"
#include "config/variables.h"

namespace cmq::cmd {
namespace {

using config::Yaml;

constexpr std::string_view messages_key = "messages", subscriptions_key = "subscriptions";

/// An option that is true or false in a file.
void describe_choice(Arguments& arguments, const std::string& name, std::optional<bool>& value) {
    arguments.option(name, value, "").assign = [&value](const std::string& text) -> Status {
        value = CMQ_TRY(config::parse_truth(text));
        return {};
    };
}

/// Programs that write YAML spell `on` and `off` as booleans.
std::string as_option(const Arguments& arguments, const std::string& name,
                      const std::string& text) {
    const auto option = std::ranges::find(arguments.all(), name, &Argument::name);
    if (option->choices != Words{"on", "off"}) return text;
    const auto truth = config::parse_truth(text);
    return !truth ? text : *truth ? "on" : "off";
}

/// Returns the settings in which an object from SQS or SNS differs from one of ours. `rules:
/// amazon` stands for these, unless the file gives them.
Pairs amazon_settings(const auto&) { return {}; }

Pairs amazon_settings(const QueueWish& queue) {
    Pairs settings{{"max_message_size", "1MiB"}};
    if (!queue.given.dead_letter().value_or("").empty()) settings.emplace_back("sqs_redrive", "on");
    return settings;
}

Pairs amazon_settings(const TopicWish&) { return {{"max_message_size", "256KiB"}}; }

Pairs amazon_settings(const SubscriptionWish& subscription) {
    const auto& to = subscription.given.to;
    if (to.starts_with("queue:")) return {{"sns_rules", "on"}, {"content", "envelope"}};
    if (!to.starts_with("http")) return {};
    return {{"sns_rules", "on"},
            {"content", "envelope"},
            {"retry", "backoff"},
            {"parallel", "4"},
            {"final_4xx", "on"}};
}

std::string option_of_key(std::string key) {
    std::ranges::replace(key, '_', '-');
    return "--" + key;
}

/// Gives `wish` the value that a file has under `key`.
Status assign_key(auto& wish, Arguments& arguments, const std::string& key, Words values) {
    const auto name = option_of_key(key);
    for (auto& value : values) {
        if constexpr (requires { wish.written; }) wish.written.emplace_back(key, value);
        value = name + '=' + as_option(arguments, name, value);
    }
    CMQ_TRY(parse(arguments, values));
    return {};
}

template <class Wish>
Result<Wish> assigned_except(Wish wish, const Wish& whole, const Words& omitted) {
    wish.has_amazon_rules = whole.has_amazon_rules;
    Arguments arguments;
    wish.describe(arguments);
    std::map<std::string, Words> lists;
    for (const auto& [key, value] : whole.written)
        if (std::ranges::count(omitted, key) == 0) lists[key].push_back(value);
    for (const auto& [key, values] : lists) CMQ_TRY(assign_key(wish, arguments, key, values));
    return wish;
}

class DescriptionReader {
public:
    explicit DescriptionReader(std::string file) : all_{{std::move(file)}} {}

    Result<Description> read(const Yaml& root) {
        if (const auto* rules = root.find("rules")) {
            has_amazon_rules_ = rules->text == "amazon";
            if (!has_amazon_rules_ && rules->text != "cmq")
                return all_.wrong(rules->place, "rules must be amazon or cmq");
        }
        const auto take = [this](const Yaml::Key& key, const Yaml& map) -> Status {
            if (key.name == "rules" || CMQ_TRY(take_section(key, map))) return {};
            if (key.name == "namespaces")
                return each(map, [this](const auto& name, const Yaml& its) {
                    return add_namespace(name, its);
                });
            const auto meant =
                nearest(key.name, {"queues", "topics", "schedules", "namespaces", "rules"});
            return all_.wrong(key.place,
                              in_quotes(key.name) +
                                  " is not one of queues, topics, schedules, namespaces, rules" +
                                  (meant ? ", did you mean " + in_quotes(*meant) : ""));
        };
        CMQ_TRY(each(root, take));
        return std::move(all_);
    }

private:
    template <class Take>
    Status each(const Yaml& map, Take take) const {
        if (map.kind == Yaml::Kind::nothing) return {};
        if (map.kind != Yaml::Kind::map)
            return all_.wrong(map.place, "names are expected, as in queues: {orders: {}}");
        for (std::size_t at = 0; at < map.keys.size(); ++at)
            CMQ_TRY(take(map.keys[at], map.items[at]));
        return {};
    }

    /// Returns whether `key` is that of queues, topics or schedules.
    Result<bool> take_section(const Yaml::Key& key, const Yaml& map) {
        if (key.name != "queues" && key.name != "topics" && key.name != "schedules") return false;
        all_.has_section = true;
        all_.names_schedules |= key.name == "schedules";
        all_.lists_queues |= key.name == "queues" && map.kind == Yaml::Kind::map;
        CMQ_TRY(each(map, [&](const Yaml::Key& name, const Yaml& its) {
            if (key.name == "queues") return add_queue(name, its);
            return key.name == "topics" ? add_topic(name, its) : add_schedule(name, its);
        }));
        return true;
    }

    Status add_namespace(const Yaml::Key& key, const Yaml& map) {
        auto& space = all_.namespaces.emplace_back(NamespaceWish{key.name, key.place});
        if (!parse_digits(key.name)) CMQ_TRY(all_.check_plain_name(key.place, key.name));
        DescriptionReader inner(all_.file);
        inner.has_amazon_rules_ = has_amazon_rules_;
        const auto add_key = [&](const Yaml::Key& name, const Yaml& options) {
            return assign_options(
                space.keys.emplace_back(KeyWish{name.name, name.place}), "key create", options,
                [](const Yaml::Key&, const Yaml&) -> Result<bool> { return false; });
        };
        const auto take_other = [&](const Yaml::Key& its, const Yaml& value) -> Result<bool> {
            if (its.name != "keys") return inner.take_section(its, value);
            CMQ_TRY(each(value, add_key));
            return space.names_keys = true;
        };
        CMQ_TRY(assign_options(space, "namespace create", map, take_other));
        all_.misread.insert(all_.misread.end(), inner.all_.misread.begin(),
                            inner.all_.misread.end());
        space.resources = static_cast<Resources&&>(inner.all_);
        return {};
    }

    /// Returns whether `yaml` has text that was probably meant otherwise, and notes why.
    bool is_misread(const Yaml& yaml) {
        const auto checked = config::check_lookalikes(yaml, all_.file);
        if (!checked) all_.misread.push_back(checked.error().message);
        return !checked;
    }

    /// Only misread messages are left out, because other entries may need the queue.
    Status add_queue(const Yaml::Key& key, const Yaml& map) {
        auto& queue = all_.queues.emplace_back(QueueWish{key.name, key.place});
        return take_options(queue, "queue create", map,
                            [&](const Yaml::Key& its, const Yaml& value) -> Result<bool> {
                                if (its.name != messages_key) return false;
                                queue.messages = CMQ_TRY(texts_of(its, value));
                                if (is_misread(map)) queue.messages.clear();
                                return true;
                            });
    }

    Status add_topic(const Yaml::Key& key, const Yaml& map) {
        auto& topic = all_.topics.emplace_back(TopicWish{key.name, key.place});
        return take_options(
            topic, "topic create", map,
            [&](const Yaml::Key& its, const Yaml& value) -> Result<bool> {
                if (its.name != subscriptions_key) return false;
                CMQ_TRY(each(value, [&](const Yaml::Key& name, const Yaml& options) {
                    return add_subscription(topic.name, name, options);
                }));
                return true;
            });
    }

    Status add_subscription(const std::string& topic, const Yaml::Key& key, const Yaml& map) {
        if (is_misread(map)) return {};
        auto& its = all_.subscriptions.emplace_back(SubscriptionWish{topic, key.name, key.place});
        return take_options(its, "subscribe", map,
                            [](const Yaml::Key&, const Yaml&) -> Result<bool> { return false; });
    }

    Status add_schedule(const Yaml::Key& key, const Yaml& map) {
        if (is_misread(map)) return {};
        auto& its = all_.schedules.emplace_back(ScheduleWish{key.name, key.place});
        if (map.find("body") && map.find("body_base64"))
            return all_.wrong(key.place, "give body or body_base64, not both");
        return take_options(its, "schedule add", map,
                            [](const Yaml::Key&, const Yaml&) -> Result<bool> { return false; });
    }

    /// `take_other` takes a key that is no option, and returns whether it did.
    template <class Wish, class TakeOther>
    Status take_options(Wish& wish, const std::string& command, const Yaml& map,
                        TakeOther take_other) {
        const bool has_plain_name = command == "subscribe" || command == "schedule add";
        const bool is_topic = command == "topic create";
        if (!has_plain_name &&
            !(is_topic ? broker::is_topic_name(wish.name) : broker::is_queue_name(wish.name)))
            return all_.wrong(wish.place, in_quotes(wish.name) + " is not a name: up to " +
                                              (is_topic ? "256" : "80") +
                                              " letters, digits, '-' or '_'; may end in .fifo");
        if (has_plain_name) CMQ_TRY(all_.check_plain_name(wish.place, wish.name));
        return assign_options(wish, command, map, take_other);
    }

    template <class Wish, class TakeOther>
    Status assign_options(Wish& wish, const std::string& command, const Yaml& map,
                          TakeOther take_other) {
        Arguments arguments;
        wish.describe(arguments);
        Words known;
        for (const auto& argument : arguments.all()) known.push_back(key_of(argument.name));
        const auto assign = [&](const Yaml::Key& key, const Yaml& value) -> Status {
            if (CMQ_TRY(take_other(key, value))) return {};
            if (std::ranges::find(known, key.name) == known.end()) {
                const auto meant = nearest(key.name, known);
                return all_.wrong(
                    key.place, in_quotes(key.name) + " is not an option of cmq " + command +
                                   (meant ? ", did you mean " + in_quotes(*meant) : std::string()));
            }
            auto words = CMQ_TRY(texts_of(key, value));
            if (words.empty()) return all_.wrong(value.place, key.name + " needs a value");
            if (const auto parsed = assign_key(wish, arguments, key.name, words); !parsed)
                return all_.wrong(value.place, parsed.error());
            return {};
        };
        CMQ_TRY(each(map, assign));
        if (!has_amazon_rules_) return {};
        if constexpr (requires { wish.has_amazon_rules; }) wish.has_amazon_rules = true;
        for (const auto& [key, value] : amazon_settings(wish))
            if (!map.find(key)) CMQ_TRY(assign_key(wish, arguments, key, {value}));
        return {};
    }

    /// Returns a scalar as JSON. Without quotes, it may be a boolean or a number.
    Result<std::string> json_of_scalar(const Yaml& value) const {
        const auto text = value.line();
        const auto quoted = nlohmann::json(text).dump();
        if (value.spelling.style != config::Spelling::Style::plain) return quoted;
        if (const auto word = lower(text); word == "true" || word == "false") return word;
        if (text.find_first_of("+-.0123456789") != 0) return quoted;
        if (nlohmann::json::accept(text)) return text;
        auto digits = text;
        std::erase(digits, '_');
        char* end = nullptr;
        (void)std::strtod(digits.c_str(), &end);
        if (*end != '\0') return quoted;
        // YAML parsers disagree about 010, +1, 0x1f and 1_000.
        return all_.wrong(value.place, text +
                                           " may be a number or a string; write the number as "
                                           "in JSON, or put quotes around the string");
    }

    Result<std::string> json_of(const Yaml& value) const {
        if (value.kind == Yaml::Kind::nothing) return "null";
        if (value.kind == Yaml::Kind::scalar) return json_of_scalar(value);
        const bool is_map = value.kind == Yaml::Kind::map;
        Words parts;
        for (std::size_t at = 0; at < value.items.size(); ++at) {
            const auto name = is_map ? nlohmann::json(value.keys[at].name).dump() + ':' : "";
            parts.push_back(name + CMQ_TRY(json_of(value.items[at])));
        }
        return is_map ? '{' + joined(parts, ",") + '}' : '[' + joined(parts, ",") + ']';
    }

    /// Returns the texts of a list, or the one text.
    Result<Words> texts_of(const Yaml::Key& key, const Yaml& value) const {
        if (key.name == "filter_policy" && value.kind == Yaml::Kind::map) {
            const auto policy = CMQ_TRY(json_of(value));
            return Words{policy};
        }
        // The broker stores these as written, so a block keeps its last line end.
        const bool is_verbatim =
            config::is_body_key(key.name) || key.name == "cron" || key.name == "filter_policy";
        Words texts;
        const bool is_list = value.kind == Yaml::Kind::list;
        for (const auto& one : is_list ? value.items : std::vector{value}) {
            if (one.kind == Yaml::Kind::nothing)
                return all_.wrong(is_list ? one.place : key.place,
                                  key.name + " must be a string, but is null or has no value");
            if (one.kind != Yaml::Kind::scalar)
                return all_.wrong(one.place,
                                  key.name + " must be a string; put quotes around JSON");
            texts.push_back(is_verbatim ? one.text : one.line());
        }
        return texts;
    }

    Description all_;
    bool has_amazon_rules_ = false;
};

}  // namespace

void QueueWish::describe(Arguments& arguments) {
    given.describe(arguments);
    auto& timeout = *std::ranges::find(arguments.all(), "--visibility-timeout", &Argument::name);
    timeout.assign = [this, positive = timeout.assign](const std::string& text) {
        has_zero_timeout = config::parse_seconds(text) == std::chrono::seconds{0};
        return has_zero_timeout ? Status{} : positive(text);
    };
    describe_choice(arguments, "--fifo", fifo);
    describe_choice(arguments, "--priorities", priorities);
    describe_choice(arguments, "--fair", fair);
}

Result<QueueWish> QueueWish::without(const Words& keys) const {
    return assigned_except(QueueWish{name, place, {}, {}, messages}, *this, keys);
}

Result<SubscriptionWish> SubscriptionWish::without(const Words& keys) const {
    return assigned_except(SubscriptionWish{topic, name, place}, *this, keys);
}

void TopicWish::describe(Arguments& arguments) {
    given.describe(arguments);
    describe_choice(arguments, "--by-routing-key", by_routing_key);
}

void SubscriptionWish::describe(Arguments& arguments) {
    describe_filter(arguments, given.tags, given.bindings);
    describe_target(arguments, given);
    arguments.option("--keep-old-secret", keep_old_secret, "",
                     seconds_within({0, broker::rotation_grace.most, 0}));
}

void ScheduleWish::describe(Arguments& arguments) {
    arguments.option("--to", to, "");
    arguments.option("--every", every, "", seconds_within(broker::schedule_interval));
    arguments.option("--cron", cron, "");
    arguments.option("--time-zone", time_zone, "");
    arguments.option("--body", body, "");
    arguments.option("--body-base64", body, "").assign = [this](const std::string& text) -> Status {
        body = CMQ_TRY(base64_decode(text));
        return {};
    };
}

void KeyWish::describe(Arguments& arguments) {
    const auto option = [&](const char* its_name) -> Argument& {
        return arguments.option(its_name, id, "");
    };
    option("--id").never_empty();
    option("--role").assign = [this](const std::string& text) -> Status {
        rights.role = broker::parse_role(text).value_or(broker::Role::none);
        if (rights.role != broker::Role::none) return {};
        return fail(Code::invalid, in_quotes(text) + " is not admin or operator");
    };
    auto& allow = option("--allow");
    allow.is_repeated = true;
    allow.assign = [this](const std::string& text) -> Status {
        const auto grant = broker::parse_grant(text);
        if (!grant)
            return fail(Code::invalid,
                        in_quotes(text) + " is not " + std::string(broker::grant_syntax));
        rights.grants.push_back(*grant);
        return {};
    };
    // A duration would change the key with every run.
    option("--expires").assign = [this](const std::string& text) -> Status {
        expires = config::parse_absolute_time(text).value_or(Stamp{});
        if (expires != Stamp{} || text == "never") return {};
        return fail(Code::invalid,
                    in_quotes(text) + " is not a time such as 2030-01-31T12:00:00Z, or never");
    };
    arguments.option("--description", description, "");
    arguments.option("--secret-file", secret_file, "");
    arguments.option("--keep-old-secret", keep_old_secret, "",
                     seconds_within({0, broker::rotation_grace.most, 0}));
    describe_choice(arguments, "--enabled", enabled);
}

void NamespaceWish::describe(Arguments& arguments) {
    describe_quotas(arguments, quotas);
    arguments.option("--shard", shard, "",
                     count_within({1, static_cast<std::int64_t>(broker::shard_max.value), 1}));
}

Status Resources::check_plain_name(config::Place place, const std::string& name) const {
    if (broker::is_plain_name(name)) return {};
    return wrong(place, in_quotes(name) +
                            " is not a name: a letter, then up to 63 letters, digits, '-' or '_'");
}

Argument& describe_variables(Arguments& arguments, Pairs& variables) {
    auto& option = arguments.option("--var", variables,
                                    "replace ${NAME} in the seed file by VALUE; repeatable");
    option.assign = [&variables](const std::string& text) -> Status {
        CMQ_TRY(parse_value(text, variables));
        const auto& [name, value] = variables.back();
        if (!config::is_variable_name(name))
            return fail(
                Code::invalid,
                in_quotes(name) + " is not a name: a letter or '_', then letters, digits or '_'");
        if (!is_utf8(value)) return fail(Code::invalid, "the value of " + name + " is not UTF-8");
        return {};
    };
    return option;
}

namespace {

/// Returns the emulator whose settings `text` seems to have; empty: none.
std::string emulator_of(std::string_view text) {
    constexpr std::array hocon{"queues",  "rest-sqs",       "node-address",
                               "include", "queues-storage", "rest-stats"};
    constexpr std::array goaws{"Queues:", "Topics:", "QueueAttributeDefaults:", "AccountId:"};
    for (const auto line : split(text, '\n')) {
        const auto word = line.substr(0, line.find_first_of(" \t{=."));
        const auto rest = trimmed(line.substr(word.size()));
        if (std::ranges::count(hocon, word) > 0 && !rest.empty() && !rest.starts_with(':'))
            return "ElasticMQ";
        const auto is_key = [line](const char* key) { return trimmed(line).starts_with(key); };
        if (line.starts_with(' ') && std::ranges::any_of(goaws, is_key)) return "GoAws";
    }
    return {};
}

/// Removes the keys that begin with x-, which hold anchors. Aliases are already copies, so a
/// variable in such a section needs a value only if an alias uses it.
Yaml without_extensions(Yaml root) {
    if (root.kind != Yaml::Kind::map) return root;
    auto keys = std::exchange(root.keys, {});
    auto items = std::exchange(root.items, {});
    for (std::size_t at = 0; at < keys.size(); ++at) {
        if (keys[at].name.starts_with("x-")) continue;
        root.keys.push_back(std::move(keys[at]));
        root.items.push_back(std::move(items[at]));
    }
    return root;
}

Result<Description> parse_description(const std::string& text, const std::filesystem::path& file,
                                      const Pairs& variables, std::ostream& err) {
    auto root = without_extensions(CMQ_TRY(config::parse_yaml(text, file.string())));
    const config::VariableValues values(variables.rbegin(), variables.rend());  // the last counts
    root = CMQ_TRY(config::with_variables(std::move(root), values, file.string(), err));
    return DescriptionReader(file.string()).read(root);
}

}  // namespace

Result<Description> read_description(const std::filesystem::path& file, const Pairs& variables,
                                     std::ostream& err) {
    const auto text = CMQ_TRY(config::read_text(file == "-" ? "/dev/stdin" : file));
    auto description = parse_description(text, file, variables, err);
    if (const auto emulator = description ? "" : emulator_of(decode_text(text)); !emulator.empty())
        description.error().message +=
            ". This looks like a configuration of " + emulator +
            ", not a seed file. The table \"Settings of ElasticMQ and GoAws\" in cmq-sqs(7) "
            "translates it.";
    return description;
}

}  // namespace cmq::cmd
