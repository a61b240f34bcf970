// broker/catalog/routes.h: which subscriptions of a topic get a message.
//
// By tags: a subscription without tags gets every message, any other those with one of its tags. By
// routing key: words between dots; in a binding `*` stands for one word, `#` for any number.
// Source: the CMQ API, section "Routing".
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>
#include "api/message.h"

namespace cmq::broker {

/// What a subscription asks for; whether tags or bindings count is the topic's choice.
struct Filter {
    std::vector<std::string> tags;
    std::vector<std::string> bindings;
    std::string
        policy{};  // chooses among what those let through (broker/catalog/policy.h); empty: none
    bool policy_of_body = false;
    bool policy_has_paths = false;  // it was set under amazon_format: PolicySyntax::paths
    friend bool operator==(const Filter&, const Filter&) = default;
};

class Routes {
public:
    explicit Routes(FilterType type) : type_(type) {}

    FilterType type() const { return type_; }
    void add(QueueId subscription, const Filter& filter);
    void remove(QueueId subscription, const Filter& filter);  // as it was added

    /// Returns rising ids. Each word visits a node at most once, however bindings are written.
    std::vector<QueueId> match(const Properties& properties) const;

private:
    /// A node in the trie of bindings; the way to it is a word, `*` or `#`.
    struct Node {
        std::map<std::string, std::unique_ptr<Node>, std::less<>> next;
        std::set<QueueId> ends;  // subscriptions with a binding that ends here
        bool repeats = false;    // `#` led here: any further word stays here, too
    };
    using Places = std::vector<const Node*>;

    static void enter(const Node* node, Places& places);
    static void follow(const Node& node, std::string_view word, Places& places);
    static bool remove(Node& node, const std::vector<std::string_view>& words, std::size_t at,
                       QueueId subscription);

    const FilterType type_;
    std::set<QueueId> everything_;  // subscriptions without tags
    std::map<std::string, std::set<QueueId>, std::less<>> by_tag_;
    Node bindings_;
};

}  // namespace cmq::broker
