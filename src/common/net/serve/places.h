// net/serve/places.h: places for connections, with a limit for all and one for each address. Pure.
//
//     take ──► spare ──keep──► kept ──give_back──► free
//                ▲              │
//                └────offer─────┘
//
// A connection that has not proven useful yet, by a whole request or a certificate, has a spare
// place. When no place is left for a new connection, the one with the oldest spare place must
// close. So silent connections keep nobody out, wherever they come from.
//
// An address without a connection takes no memory, however often it is refused.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

namespace cmq::net {

class Places {
public:
    struct Limits {
        std::size_t all = 0, per_address = 0;
    };
    using Number = std::uint64_t;

    struct Holder {
        Number place = 0;
        std::size_t loop = 0;  // that runs its connection
    };
    struct Taken {
        Number number = 0;             // 0: there is none left
        std::optional<Holder> ousted;  // is to be asked to close, on its loop; it may refuse
    };

    /// For a connection on loop number `loop`. One that was ousted has its place until `give_back`.
    Taken take(const std::string& address, const Limits& limits, std::size_t loop) {
        const auto here = by_address_.find(address);
        const auto held = here == by_address_.end() ? 0 : here->second.held;
        Taken taken;
        if (held >= limits.per_address || places_.size() >= limits.all) {
            const auto oldest = held < limits.per_address ? first(spare_)
                                : held > 0                ? first(here->second.spare)
                                                          : 0;
            if (oldest == 0) return {};
            const auto number = spare_.at(oldest);
            taken.ousted = Holder{number, places_.at(number).loop};
            keep(number);
        }
        taken.number = ++last_;
        auto& its_address = *by_address_.try_emplace(address).first;
        ++its_address.second.held;
        places_.emplace(taken.number, Place{&its_address, loop, 0});
        offer(taken.number);
        return taken;
    }

    /// The place is no longer spare.
    void keep(Number number) {
        auto& place = places_.at(number);
        spare_.erase(place.turn);
        place.address->second.spare.erase(place.turn);
        place.turn = 0;
    }
    /// The place is spare from now on, and the last to be taken away.
    void offer(Number number) {
        keep(number);
        auto& place = places_.at(number);
        place.turn = ++last_turn_;
        spare_.emplace(place.turn, number);
        place.address->second.spare.insert(place.turn);
    }
    void give_back(Number number) {
        keep(number);
        const auto place = places_.extract(number);
        const auto here = by_address_.find(place.mapped().address->first);
        if (--here->second.held == 0) by_address_.erase(here);
    }

    std::size_t taken() const { return places_.size(); }
    std::size_t addresses() const { return by_address_.size(); }

private:
    using Turn = std::uint64_t;  // 0: none
    struct Address {
        std::size_t held = 0;
        std::set<Turn> spare;
    };
    struct Place {
        std::pair<const std::string, Address>* address;  // in `by_address_`
        std::size_t loop = 0;
        Turn turn = 0;  // its order among the spare places
    };

    static Turn first(const std::set<Turn>& turns) { return turns.empty() ? 0 : *turns.begin(); }
    static Turn first(const std::map<Turn, Number>& turns) {
        return turns.empty() ? 0 : turns.begin()->first;
    }

    std::unordered_map<Number, Place> places_;
    std::map<Turn, Number> spare_;
    std::unordered_map<std::string, Address> by_address_;  // none holds 0
    Number last_ = 0;
    Turn last_turn_ = 0;
};

}  // namespace cmq::net
