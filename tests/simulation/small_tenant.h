// tests/simulation/small_tenant.h: keeps a namespace near its quota of stored bytes, one call after
// the other, and checks each refusal and the usage against what was answered before.
#pragma once

#include <map>
#include <optional>
#include <random>
#include <string>

#include "tests/simulation/shop.h"

namespace cmq::simulation {

class SmallTenant {
public:
    SmallTenant(std::uint64_t seed, Counter& counter) : counter_(counter), chance_(seed) {}

    void act();    // does nothing while it waits for an answer
    bool drain();  // true: its queue is empty
    const std::optional<std::string>& problem() const { return problem_; }
    std::uint64_t refusals() const { return refusals_; }  // by the quota

private:
    enum class Stage : std::uint8_t { no_namespace, no_number, no_queue, open, drained };
    /// An unknown outcome leaves it open whether a message is stored.
    enum class Presence : std::uint8_t { possible, certain };

    /// A call that gets no answer counts as one with an unknown outcome.
    void call(Operation operation, engine::Request request, const engine::Continuation& answered);
    void create_namespace();
    void look();
    void create_queue();
    void send();
    void receive();
    void remove(const std::string& body, std::uint64_t handle);
    std::uint64_t bytes_of(Presence at_least) const;
    void expect(bool good, const std::string& what);

    Counter& counter_;
    std::mt19937_64 chance_;
    Stage stage_ = Stage::no_namespace;
    broker::Namespace space_{};
    std::map<std::string, Presence> bodies_;
    std::uint64_t sends_ = 0, refusals_ = 0;
    bool waiting_ = false;
    std::optional<Moment> draining_since_;
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
