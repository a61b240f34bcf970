// What it costs to find the subscriptions that a publish reaches, among many binding keys of one
// topic; first such as people write, then some that are made to be slow.
//
//     routes [bindings]

#include "broker/catalog/routes.h"

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <random>

namespace {

using namespace cmq;
using namespace cmq::broker;

/// `words` of a vocabulary of 50, some of them replaced.
std::string binding(std::mt19937_64& random, std::size_t words, unsigned wild_percent) {
    std::string key;
    for (std::size_t word = 0; word < words; ++word) {
        if (word > 0) key += '.';
        if (random() % 100 >= wild_percent) {
            key += 'w' + std::to_string(random() % 50);
        } else {
            key += random() % 2 == 0 ? '*' : '#';
        }
    }
    return key;
}

/// All match the slow way: each `#` may stand for any number of the words that follow.
std::string hostile(std::mt19937_64& random) {
    std::string key;
    for (int pair = 0; pair < 7; ++pair) key += "#.w" + std::to_string(random() % 2) + '.';
    return key + '#';
}

void measure(const char* name, const Routes& routes, const std::vector<std::string>& keys) {
    std::size_t reached = 0;
    const auto begun = std::chrono::steady_clock::now();
    for (const auto& key : keys) reached += routes.match({key, {}}).size();
    const std::chrono::duration<double, std::micro> took = std::chrono::steady_clock::now() - begun;
    const auto count = static_cast<double>(keys.size());
    std::printf("%-42s %10.1f us a publish, %.1f subscriptions\n", name, took.count() / count,
                static_cast<double>(reached) / count);
}

}  // namespace

int main(int argc, char** argv) {
    const std::size_t count = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 100'000;
    std::mt19937_64 random{1};
    std::vector<std::string> usual, long_ones, two_words;
    for (int i = 0; i < 10'000; ++i) usual.push_back(binding(random, 4, 0));
    for (int i = 0; i < 1'000; ++i) long_ones.push_back(binding(random, 16, 0));
    for (int i = 0; i < 100; ++i) {
        auto& key = two_words.emplace_back();
        for (int word = 0; word < 16; ++word)
            key += (word ? ".w" : "w") + std::to_string(random() % 2);
    }

    Routes routes{FilterType::routing_key};
    for (std::uint64_t id = 1; id <= count; ++id)
        routes.add(QueueId{id}, {{}, {binding(random, 2 + random() % 4, 10)}});
    measure("keys of 4 words", routes, usual);
    measure("keys of 16 words", routes, long_ones);

    Routes slow{FilterType::routing_key};
    for (std::uint64_t id = 1; id <= count; ++id) slow.add(QueueId{id}, {{}, {hostile(random)}});
    measure("hostile bindings, keys of 16 words", slow, two_words);
}
