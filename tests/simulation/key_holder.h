// tests/simulation/key_holder.h: creates and revokes keys, and tries them at any node. No request
// that begins after a revocation was answered may be served, however stale that node's keys are.
#pragma once

#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "engine/core/request.h"

namespace cmq::simulation {

class Cluster;

class KeyHolder {
public:
    KeyHolder(std::uint64_t seed, Cluster& cluster) : chance_(seed), cluster_(cluster) {}

    void act();  // most calls do nothing
    const std::optional<std::string>& problem() const { return problem_; }

    struct Counts {
        std::uint64_t served = 0;   // requests with a valid key
        std::uint64_t stopped = 0;  // a stale node admitted a revoked key, and the engine did not
    };
    Counts counts() const { return counts_; }

private:
    enum class Stage { valid, being_revoked, revoked };  // its creation was answered

    void create(std::size_t node);
    void revoke(std::size_t node, const std::string& id);
    void declare(std::size_t node);
    void look_up(std::size_t node, const std::string& id);
    void use(std::size_t node);
    void order(std::size_t node, const broker::Action& action, engine::Continuation done,
               const std::string& key = std::string(broker::owner_key_id));
    std::vector<std::string> keys_at(Stage stage) const;
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }

    std::mt19937_64 chance_;
    Cluster& cluster_;
    std::map<std::string, Stage> keys_;
    std::uint64_t made_ = 0;
    Counts counts_;
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
