// cli/description.h: reads a file for `cmq apply`; cmd/resources/apply.h shows one.
#pragma once

#include <chrono>
#include <deque>
#include <filesystem>
#include <iosfwd>
#include <optional>
#include <string>

#include "cli/attributes.h"
#include "config/yaml.h"

namespace cmq::cmd {

struct QueueWish {
    std::string name;
    config::Place place;
    QueueAttributes given{};
    std::optional<bool> fifo{};
    Words messages{};  // sent only to a queue that never had any
    std::optional<bool> priorities{}, fair{};
    Pairs written{};  // the file's keys and values; a list has a pair for each item
    bool has_amazon_rules = false;
    bool has_zero_timeout = false;  // a visibility timeout of 0, which `given` cannot hold

    void describe(Arguments& arguments);
    Result<QueueWish> without(const Words& keys) const;
};

struct TopicWish {
    std::string name;
    config::Place place;
    TopicAttributes given{};
    std::optional<bool> by_routing_key{};

    void describe(Arguments& arguments);
};

struct SubscriptionWish {
    std::string topic, name;
    config::Place place;
    SubscribeOptions given{};
    std::optional<std::chrono::seconds> keep_old_secret{};
    Pairs written{};  // as in QueueWish
    bool has_amazon_rules = false;

    void describe(Arguments& arguments);
    std::string full_name() const { return topic + '.' + name; }
    Result<SubscriptionWish> without(const Words& keys) const;
};

struct ScheduleWish {
    std::string name;
    config::Place place;
    std::optional<std::string> to{}, body{}, cron{}, time_zone{};
    std::optional<std::chrono::seconds> every{};

    void describe(Arguments& arguments);
};

struct KeyWish {
    std::string name;  // or the id of a key without a name
    config::Place place;
    broker::Rights rights{};  // none: omitted
    std::optional<std::string> id{}, description{};
    std::optional<Stamp> expires{};  // 0: never
    std::optional<bool> enabled{};
    std::filesystem::path secret_file{};
    std::optional<std::chrono::seconds> keep_old_secret{};  // lets a new id rotate the key

    void describe(Arguments& arguments);
};

/// What a file puts into one namespace.
struct Resources {
    std::string file;
    std::deque<QueueWish> queues{};
    std::deque<TopicWish> topics{};
    std::deque<SubscriptionWish> subscriptions{};
    std::deque<ScheduleWish> schedules{};
    bool names_schedules = false;  // the file has that key, if only with an empty map
    bool has_section = false;      // the same for any of the three
    bool lists_queues = false;     // `queues` has a map, if only {}

    bool is_empty() const { return queues.empty() && topics.empty() && schedules.empty(); }
    Status check_plain_name(config::Place place, const std::string& name) const;
    tl::unexpected<Error> wrong(config::Place place, const Error& error) const {
        auto placed = error;
        placed.message = config::wrong_at(file, place, error.message).message;
        return tl::unexpected(std::move(placed));
    }
    tl::unexpected<Error> wrong(config::Place place, const std::string& what) const {
        return wrong(place, Error{Code::invalid, what});
    }
};

struct NamespaceWish {
    std::string name;
    config::Place place;
    Resources resources{};
    broker::Quotas quotas{};
    std::optional<std::int64_t> shard{};
    std::deque<KeyWish> keys{};
    bool names_keys = false;

    void describe(Arguments& arguments);
};

/// A whole file. Must outlive the steps that are planned from it.
struct Description : Resources {
    std::deque<NamespaceWish> namespaces{};
    /// Why each entry was left out whose text was probably meant otherwise; see check_lookalikes.
    /// `cmq apply` refuses such a file, but a broker must start.
    Words misread{};
    bool refuses_hidden_fifo = false;  // a starting broker otherwise only warns; see PlanOptions
};

/// Adds --var.
Argument& describe_variables(Arguments& arguments, Pairs& variables);

/// Fills each ${NAME}, unless `variables` is empty. Warnings go to `err`.
/// errors  invalid: with file, line and column.
Result<Description> read_description(const std::filesystem::path& file, const Pairs& variables,
                                     std::ostream& err);

}  // namespace cmq::cmd
