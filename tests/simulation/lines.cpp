// The clients of a queue with groups notice a broker that breaks its rules.

#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

#include "broker/codec.h"
#include "tests/simulation/line.h"
#include "tests/simulation/tracks.h"

using namespace cmq;
using namespace cmq::simulation;

namespace {

enum class Fault { none, jumbles, loses, repeats, cancels_nothing, ignores_ids };

/// One message after the other, the next when the one before is deleted; or not, with a fault.
class Careless final : public Counter {
public:
    explicit Careless(Fault fault) : fault_(fault) {}

    void call(Operation, engine::Request request, engine::Continuation answered,
              std::function<void()>) override {
        now_ += std::chrono::milliseconds{10};
        if (std::holds_alternative<engine::Poll>(request)) return answered(next());
        if (const auto* look = std::get_if<engine::Look>(&request))
            return answered({look_up(std::get<broker::FindMessages>(look->query.question)), {}});
        const auto command = broker::decode(std::get<engine::Proposal>(request).command);
        REQUIRE(command);
        answered({done(command->action), {}});
    }
    Moment now() const override { return now_; }
    Stamp wall() const override { return {}; }

private:
    struct Message {
        std::string text;
        broker::MessageId id{};
        std::uint64_t handle = 0;  // 0: it is nobody's
        bool unread = true;
    };

    broker::Outcome done(const broker::Action& action) {
        if (const auto* send = std::get_if<broker::Send>(&action)) {
            const broker::MessageId id{++sent_};
            if (fault_ != Fault::loses || sent_ % 20 != 0)
                messages_.push_back({std::string(send->bodies.front()), id});
            return broker::Sent{id};
        }
        if (const auto* cancel = std::get_if<broker::CancelMessage>(&action))
            return this->cancel(cancel->id);
        if (const auto* selected = std::get_if<broker::DeleteSelected>(&action)) {
            const auto is_it = [&](const Message& one) {
                return one.id == selected->messages[0].id;
            };
            return broker::Moved{fault_ == Fault::ignores_ids ? 1
                                                              : std::erase_if(messages_, is_it)};
        }
        if (const auto* change = std::get_if<broker::ChangeVisibility>(&action)) {
            if (const auto found = find(change->handle); found != messages_.end())
                found->handle = 0;
            return broker::VisibilityChanged{};
        }
        const auto* deletes = std::get_if<broker::DeleteMessages>(&action);
        if (!deletes) return broker::Done{};
        const auto found = find(deletes->handles.front());
        if (found == messages_.end()) return broker::Deleted{deletes->handles};
        if (fault_ == Fault::repeats && ++deleted_ % 20 == 0) {
            found->handle = 0;
        } else {
            messages_.erase(found);
        }
        return broker::Deleted{};
    }

    broker::Outcome look_up(const broker::FindMessages& question) const {
        broker::Peeked peeked;
        if (std::ranges::count(messages_, question.ids[0], &Message::id) > 0)
            peeked.items.emplace_back().id = question.ids[0];
        return peeked;
    }

    broker::Outcome cancel(broker::MessageId id) {
        const auto found = std::ranges::find(messages_, id, &Message::id);
        if (found == messages_.end() || !found->unread)
            return tl::unexpected(broker::Refusal{broker::Reason::not_delayed, {}});
        if (fault_ != Fault::cancels_nothing) messages_.erase(found);
        return broker::Done{};
    }

    std::vector<Message>::iterator find(std::uint64_t handle) {
        return std::ranges::find(messages_, handle, &Message::handle);
    }

    broker::Answer next() {
        const auto at = fault_ == Fault::jumbles ? messages_.size() / 2 : 0;
        if (at >= messages_.size() || messages_[at].handle != 0)
            return {tl::unexpected(broker::Refusal{broker::Reason::no_message, {}}), {}};
        auto& message = messages_[at];
        message.handle = ++handles_;
        message.unread = false;
        broker::Delivery delivery{};
        delivery.handle.value = message.handle;
        auto owner = make_blob(message.text);
        const std::string_view text = *owner;
        return {broker::Received{{delivery}}, {{std::move(owner), text}}};
    }

    Fault fault_;
    std::vector<Message> messages_;
    Moment now_{};
    std::uint64_t handles_ = 0, sent_ = 0, deleted_ = 0;
};

std::string verdict_with(Fault fault) {
    Careless broker(fault);
    Line line({"repairs"}, 1, broker);
    for (unsigned acts = 0; acts < 2'000; ++acts) line.act();
    for (unsigned looks = 0; looks < 100'000 && !line.drain(); ++looks) continue;
    return line.verdict(true).value_or("");
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("messages of a group that come out of order, again or never are missed") {
        CHECK(verdict_with(Fault::none) == "");
        CHECK(verdict_with(Fault::jumbles).find("before another of its group") !=
              std::string::npos);
        CHECK(verdict_with(Fault::repeats).find("deleted, yet there") != std::string::npos);
        CHECK(verdict_with(Fault::loses) != "");
        CHECK(verdict_with(Fault::cancels_nothing).find("deleted, yet there") != std::string::npos);
        CHECK(verdict_with(Fault::ignores_ids).find(": deleted") != std::string::npos);
    }

    SCENARIO("a track that replicas tell differently, or that makes no sense, is missed") {
        using enum broker::Happening;
        const auto told = [](const std::vector<broker::Happening>& story) {
            Tracks tracks;
            std::vector<broker::TrackLine> lines;
            for (const auto what : story)
                lines.push_back(
                    {lines.size(), 0, {what, {}, "q", broker::MessageId{7}, {}, {}, {}}});
            tracks.add(lines);
            tracks.add(lines);  // another replica, or the same after a start
            CHECK_FALSE(tracks.problem());
            lines.back().event.detail = "but";
            tracks.add(lines);
            CHECK(tracks.problem());
            return tracks.verdict({broker::MessageId{7}}).value_or("");
        };
        CHECK(told({sent, received, lapsed, received, extended, deleted}) == "");
        CHECK(told({sent, cancelled}) == "");
        CHECK(told({sent, received}).find("its track goes on") != std::string::npos);
        CHECK(told({received, deleted}).find("sent first") != std::string::npos);
        CHECK(told({sent, received, received}).find("by two") != std::string::npos);
        CHECK(told({sent, lapsed}).find("nobody had it") != std::string::npos);
        CHECK(told({sent, cancelled, received}).find("after its end") != std::string::npos);
    }
}
