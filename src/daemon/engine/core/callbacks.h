// engine/core/callbacks.h: callbacks that wait for answers, by the number of the question.
#pragma once

#include <cstdint>
#include <functional>
#include <unordered_map>
#include <utility>

namespace cmq::engine {

template <class Answer>
class Callbacks {
public:
    using Callback = std::function<void(Answer)>;

    /// Numbers go on from `last`.
    explicit Callbacks(std::uint64_t last = 0) : last_(last) {}

    std::uint64_t add(Callback callback) {
        waiting_.emplace(++last_, std::move(callback));
        return last_;
    }
    /// Calls the callback with this number, once. An answer that nobody waits for is dropped.
    void answer(std::uint64_t number, Answer answer) {
        const auto found = waiting_.extract(number);
        if (!found.empty()) found.mapped()(std::move(answer));
    }
    void answer_all(const Answer& answer) {
        for (const auto& [number, callback] : std::exchange(waiting_, {})) callback(answer);
    }

private:
    std::uint64_t last_;
    std::unordered_map<std::uint64_t, Callback> waiting_;
};

}  // namespace cmq::engine
