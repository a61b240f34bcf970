#include "broker/catalog/routes.h"

#include <algorithm>

#include "api/limits.h"
#include "base/text.h"

namespace cmq::broker {
namespace {

using Words = std::vector<std::string_view>;

constexpr std::string_view one_word = "*", any = "#";

/// Moves `#` behind the `*`s beside it, and merges several: equivalent bindings share nodes.
Words in_order(const Words& binding) {
    Words words;
    bool repeats = false;
    for (const auto word : binding) {
        if (word == any) {
            repeats = true;
            continue;
        }
        if (word != one_word && std::exchange(repeats, false)) words.push_back(any);
        words.push_back(word);
    }
    if (repeats) words.push_back(any);
    return words;
}

}  // namespace

void Routes::add(QueueId subscription, const Filter& filter) {
    if (type_ == FilterType::tags) {
        if (filter.tags.empty()) everything_.insert(subscription);
        for (const auto& tag : filter.tags) by_tag_[tag].insert(subscription);
        return;
    }
    for (const auto& binding : filter.bindings) {
        auto* node = &bindings_;
        for (const auto word : in_order(split(binding, '.'))) {
            auto& next = node->next[std::string(word)];
            if (!next) next = std::make_unique<Node>();
            next->repeats = word == any;
            node = next.get();
        }
        node->ends.insert(subscription);
    }
}

void Routes::remove(QueueId subscription, const Filter& filter) {
    everything_.erase(subscription);
    for (const auto& tag : filter.tags) {
        const auto found = by_tag_.find(tag);
        if (found == by_tag_.end()) continue;
        found->second.erase(subscription);
        if (found->second.empty()) by_tag_.erase(found);
    }
    for (const auto& binding : filter.bindings)
        (void)remove(bindings_, in_order(split(binding, '.')), 0, subscription);
}

/// True: nothing is left of the node.
bool Routes::remove(Node& node, const Words& words, std::size_t at, QueueId subscription) {
    if (at == words.size()) {
        node.ends.erase(subscription);
    } else if (const auto next = node.next.find(words[at]); next != node.next.end()) {
        if (remove(*next->second, words, at + 1, subscription)) node.next.erase(next);
    }
    return node.ends.empty() && node.next.empty();
}

/// `#` may stand for no word at all.
void Routes::enter(const Node* node, Places& places) {
    places.push_back(node);
    if (const auto next = node->next.find(any); next != node->next.end())
        places.push_back(next->second.get());
}

void Routes::follow(const Node& node, std::string_view word, Places& places) {
    if (node.repeats) places.push_back(&node);
    for (const auto step : {word, word.empty() ? word : one_word})  // `*` matches no empty word
        if (const auto next = node.next.find(step); next != node.next.end())
            enter(next->second.get(), places);
}

std::vector<QueueId> Routes::match(const Properties& properties) const {
    std::set<QueueId> found;
    if (type_ == FilterType::tags) {
        found = everything_;
        for (const auto tag : properties.tags)
            if (const auto asked = by_tag_.find(tag); asked != by_tag_.end())
                found.insert(asked->second.begin(), asked->second.end());
        return {found.begin(), found.end()};
    }
    Places places, next;
    enter(&bindings_, places);
    for (const auto word : split(properties.routing_key, '.')) {
        next.clear();
        for (const auto* place : places) follow(*place, word, next);
        std::ranges::sort(next);
        next.erase(std::ranges::unique(next).begin(), next.end());
        std::swap(places, next);
    }
    for (const auto* place : places) found.insert(place->ends.begin(), place->ends.end());
    return {found.begin(), found.end()};
}

}  // namespace cmq::broker
