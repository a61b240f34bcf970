// net/serve/unanswered.h: the requests of one connection whose responses are not written yet.
//
// HTTP responses go out in the order of the requests. In CMQ's TCP protocol each response names its
// request, and none waits for another.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "base/callback.h"
#include "net/client_types.h"

namespace cmq::net {

class Connection;

/// A request whose response is not written yet. Each waiting receive has one, so it must be small.
/// Other threads than its connection's loop use only `connection` and the atomic members.
struct Pending {
    using Gone = Callback<void()>;
    using Written = Callback<void(bool)>;
    struct Ready {
        Ready(Response&& response, Written&& when_written) noexcept
            : content_type(response.content_type),
              static_fields(response.static_fields),
              fields(std::move(response.fields)),
              body(std::move(response.body)),
              written(std::move(when_written)) {
            if (!response.excerpts.empty())
                excerpts = std::make_unique<Excerpts>(std::move(response.excerpts));
        }

        std::size_t size() const { return excerpts ? whole_size(body, *excerpts) : body.size(); }

        std::string_view content_type, static_fields;
        std::string fields, body;
        std::unique_ptr<Excerpts> excerpts;  // null: none
        Written written;
    };

    explicit Pending(std::weak_ptr<Connection> its_connection)
        : connection(std::move(its_connection)) {}

    Ready* ready() { return std::get_if<Ready>(&state); }  // null: it is not answered yet
    void watch(Gone&& gone) {
        if (is_gone) return gone();
        if (!ready()) state = std::move(gone);
    }

    const std::weak_ptr<Connection> connection;
    std::variant<Gone, Ready> state;
    std::uint32_t place = 0;  // see Unanswered
    std::uint32_t bytes = 0;  // of the request
    std::atomic<std::uint32_t> responders = 0;
    std::uint16_t status = 0;           // of the response
    std::atomic<bool> is_sent = false;  // a Responder has used its right
    bool is_gone : 1 = false;
    bool keep_alive : 1 = true;
    bool http_1_0 : 1 = false;
    bool head_only : 1 = false;
    bool has_alt_svc : 1 = false;
    bool pauses : 1 = false;  // see Responder::pause_connection
};

class Unanswered {
public:
    enum class Order : std::uint8_t { of_requests, of_answers };
    explicit Unanswered(Order order) : order_(order) {}

    void add(std::shared_ptr<Pending> pending) {
        pending->place = erased_ + static_cast<std::uint32_t>(row_.size());
        asked_bytes_ += pending->bytes;
        row_.push_back(std::move(pending));
    }
    void answer(Pending& pending, Response&& response, Pending::Written&& written) {
        asked_bytes_ -= pending.bytes;
        pending.status = static_cast<std::uint16_t>(response.status);
        ready_bytes_ +=
            pending.state.emplace<Pending::Ready>(std::move(response), std::move(written)).size();
        ++answered_;
        if (order_ == Order::of_requests) return;
        auto& first_waiting = row_[taken_ + answered_ - 1];
        auto& present = row_[pending.place - erased_];
        std::swap(first_waiting->place, pending.place);
        std::swap(first_waiting, present);
    }
    bool has_next() const { return !empty() && row_[taken_]->ready(); }
    /// Returns the request whose response is written next. Requires `has_next`.
    std::shared_ptr<Pending> next() {
        auto next = std::move(row_[taken_++]);
        ready_bytes_ -= next->ready()->size();
        --answered_;
        if (taken_ >= size()) {
            row_.erase(row_.begin(), row_.begin() + taken_);
            erased_ += std::exchange(taken_, 0);
        }
        return next;
    }
    std::vector<std::shared_ptr<Pending>> take_all() {
        row_.erase(row_.begin(), row_.begin() + taken_);
        asked_bytes_ = ready_bytes_ = taken_ = answered_ = 0;
        return std::exchange(row_, {});
    }

    Pending& last() { return *row_.back(); }
    bool empty() const { return size() == 0; }
    bool is_paused() const { return !empty() && row_.back()->pauses; }
    std::size_t size() const { return row_.size() - taken_; }
    std::size_t asked_bytes() const { return asked_bytes_; }  // of requests without an answer
    std::size_t ready_bytes() const { return ready_bytes_; }  // of answers
    std::size_t ready_count() const { return answered_; }

private:
    // In the order of the responses, as far as that is known. An empty deque would take 576 bytes.
    //
    //     erased | taken | answered (of_answers only) | the others
    std::vector<std::shared_ptr<Pending>> row_;
    std::size_t asked_bytes_ = 0, ready_bytes_ = 0;
    std::uint32_t erased_ = 0;  // places count from the first request ever, and wrap around
    std::uint32_t taken_ = 0, answered_ = 0;
    Order order_;
};

}  // namespace cmq::net
