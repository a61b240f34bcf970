// unit/engine/world.h: a group, and what stands around it, step by step.
#pragma once

#include <doctest/doctest.h>

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/group.h"
#include "tests/support/virtual_clock.h"

namespace cmq::engine {

struct MapRows final : broker::Rows {
    std::optional<std::string> read(broker::Table table, broker::Key key) override {
        const auto found = rows.find({table, key});
        if (found == rows.end()) return {};
        return found->second;
    }
    std::vector<broker::Row> scan(broker::Table table) override {
        std::vector<broker::Row> found;
        for (const auto& [key, value] : rows)
            if (key.first == table) found.push_back({table, key.second, value});
        return found;
    }
    void take(const std::vector<broker::Row>& changed) {
        for (const auto& row : changed) {
            if (row.value) {
                rows[{row.table, row.key}] = *row.value;
            } else {
                rows.erase({row.table, row.key});
            }
        }
    }
    std::map<std::pair<broker::Table, broker::Key>, std::string> rows;
};

/// Node 1: a group whose writer, background worker and flusher do their work when the test says so.
struct World {
    explicit World(broker::FormatVersion knows = broker::newest_format(),
                   std::vector<raft::NodeId> who_votes = {raft::NodeId{1}})
        : newest(knows), voters(std::move(who_votes)) {
        settle();
    }

    void write_one() {
        REQUIRE(!writes.empty());
        auto job = std::move(writes.front());
        writes.pop_front();
        for (auto& entry : job.commit.entries) disk.push_back(entry);
        group.handle(Written{job.persisted, {}, {}});
        group.advance();
    }

    /// Until there is nothing left to write, flush or read.
    void settle() {
        group.advance();
        while (!writes.empty() || !flushes.empty() || !reads.empty()) {
            while (!writes.empty()) write_one();
            for (; !flushes.empty(); flushes.pop_front()) {
                rows.take(flushes.front().rows);
                group.handle(Flushed{flushes.front().position, {}});
            }
            for (; !reads.empty(); reads.pop_front()) group.handle(read(reads.front()));
            group.advance();
        }
    }

    /// Everything is in the checkpoint, and nothing in memory.
    void restart() {
        clock.pass(options().flush_interval);
        settle();
        auto again = start();
        const auto& last = disk.back();
        again.base = {last.index, last.term, last.chain, again.base.configuration};
        again.hard.term = last.term;
        std::destroy_at(&group);
        std::construct_at(&group, options(), clock, node, state, std::move(again), ports());
        settle();
    }

    EntryRead read(raft::Index index) const {
        if (damaged.contains(index)) return {index, fail(Code::corrupt, "a turned bit")};
        for (const auto& entry : disk)
            if (entry.index == index) return {index, entry};
        return {index, fail(Code::not_found, "no such entry")};
    }

    Ticket put(const broker::Action& action, std::optional<std::chrono::seconds> wait = {}) {
        const Ticket ticket{++tickets};
        const broker::Command command{broker::Namespace{1}, action};
        group.handle(Submit{
            ticket, request_of(command, wait),
            [this, ticket](broker::Answer answer) { answers.emplace(ticket, std::move(answer)); }});
        group.advance();
        return ticket;
    }

    Ticket poll(const Poll& poll) {
        const Ticket ticket{++tickets};
        group.handle(Submit{ticket, poll, [this, ticket](broker::Answer answer) {
                                answers.emplace(ticket, std::move(answer));
                            }});
        group.advance();
        return ticket;
    }

    Ticket ask(const broker::Question& question) {
        const Ticket ticket{++tickets};
        group.handle(Submit{
            ticket, Look{{broker::Namespace{1}, question}, {}},
            [this, ticket](broker::Answer answer) { answers.emplace(ticket, std::move(answer)); }});
        group.advance();
        return ticket;
    }

    bool answered(Ticket ticket) const { return answers.contains(ticket); }
    const broker::Answer& answer(Ticket ticket) const {
        REQUIRE(answered(ticket));
        return answers.at(ticket);
    }
    broker::Reason refused(Ticket ticket) const {
        REQUIRE(!answer(ticket).outcome);
        return answer(ticket).outcome.error().reason;
    }
    std::string body(Ticket ticket, std::size_t at = 0) const {
        REQUIRE(answer(ticket).outcome);
        REQUIRE(answer(ticket).bodies.size() > at);
        return std::string(answer(ticket).bodies[at].text);
    }

    GroupOptions options() const {
        GroupOptions chosen;
        chosen.newest_format = newest;
        chosen.development = development;
        chosen.secret = std::string(32, 's');
        return chosen;
    }
    raft::Start start() const {
        raft::Start first;
        first.self = raft::NodeId{1};
        first.base.configuration.voters = voters;
        return first;
    }
    GroupPorts ports() {
        return {[this](WriteJob job) { writes.push_back(std::move(job)); },
                [this](BackgroundJob job) {
                    if (const auto* read_job = std::get_if<ReadEntry>(&job))
                        reads.push_back(read_job->index);
                },
                [this](FlushJob job) { flushes.push_back(std::move(job)); },
                [](const SnapshotJob&) { FAIL("nobody needs a snapshot"); },
                [this](const raft::Message& message) { sent.push_back(message); },
                [this](raft::NodeId to, const BulkRequest& request, std::uint64_t question) {
                    if (std::holds_alternative<DigestsWanted>(request)) return;  // no answer comes
                    asked.emplace_back(to, question);
                },
                [](const Error& error) { FAIL(error.message); }};
    }

    broker::FormatVersion newest;
    bool development = false;  // takes effect at a restart
    std::vector<raft::NodeId> voters;
    support::VirtualClock clock;
    MapRows rows;
    broker::State state{1, rows};
    std::deque<WriteJob> writes;
    std::deque<raft::Index> reads;
    std::deque<FlushJob> flushes;
    std::vector<raft::Message> sent;
    std::vector<std::pair<raft::NodeId, std::uint64_t>> asked;  // whom, and the question
    std::vector<raft::Entry> disk;
    std::set<raft::Index> damaged;  // of those
    std::map<Ticket, broker::Answer> answers;
    std::uint64_t tickets = 0;
    NodeContext node{options(), {}};
    Group group{options(), clock, node, state, start(), ports()};
};

inline const broker::Send one(std::string_view body) {
    return broker::Send{"orders", 0, {}, {body}};
}

}  // namespace cmq::engine
