// What a node has in memory, and whether it restarted, decides nothing.
#include <doctest/doctest.h>

#include <map>
#include <set>
#include <sstream>

#include "api/limits.h"
#include "broker/repair/audit.h"
#include "comparison.h"

namespace cmq::broker::test {
namespace {
struct Entry {
    std::string bytes;
    Stamp now;
    std::uint64_t index;
};
const std::array<const char*, 4> names{"f", "n", "dead", "deadf"};
const Namespace space{1};

/// Random commands for two states: `a` goes on, `b` is loaded anew from a cut every now and then.
/// What is looked at: the same hash; nothing lost, or in two places; groups in order; a poll is
/// told when there is something for it.
struct Replicas {
    Options options_of() const {
        Options options;
        if (seed % 5 == 0) options.held_per_queue_max = 20;
        if (seed % 5 == 1) options.held_in_all_max = 30;
        return options;
    }
    explicit Replicas(std::uint64_t seed_) : seed(seed_), random(seed_) {
        auto options = options_of();
        a = std::make_unique<State>(7, none, options);
        options.clean_blocks_max = 0;
        b = std::make_unique<State>(7, rows, options);
        run(FoundCluster{secret});
        run(RaiseFormat{latest_format, {}});
        run(CreateQueue{"dead", {.rewind = 900}});
        run(CreateQueue{"deadf", {.rewind = 900, .fifo = true}});
        AttributeChanges f{.visibility_timeout = 5, .rewind = 900, .fifo = true};
        if (seed % 2) f.retry_delay = 3;
        if (seed % 3) f.max_receives = 3, f.dead_letters = seed % 5 ? "dead" : "deadf";
        if (seed % 4 == 1) f.max_age = 300, f.dead_letters = "dead";
        if (has_auto()) f.rewind_auto = true;
        run(CreateQueue{"f", f});
        AttributeChanges n{.visibility_timeout = 5, .rewind = 900};
        if (seed % 2 == 0) n.retry_delay = 3;
        if (seed % 3 != 1) n.max_receives = 2, n.dead_letters = seed % 7 ? "dead" : "deadf";
        if (seed % 4 == 2) n.max_age = 300, n.dead_letters = "dead";
        run(CreateQueue{"n", n});
        run(CreateTopic{"t", {}, FilterType::tags});
        run(Subscribe{.topic = "t",
                      .name = "pull",
                      .attributes = {.rewind = 100, .rewind_auto = has_auto()}});
        run(Subscribe{.topic = "t",
                      .name = "web",
                      .to = {Protocol::http, "http://web/", {}},
                      .attributes = {.max_messages = 5}});
        run(Subscribe{
            .topic = "t", .name = "q", .to = {Protocol::queue, seed % 2 ? "f" : "n", {}}});
    }
    void note(const std::string& what) {
        if (wrong.empty())
            wrong = "seed " + std::to_string(seed) + " entry " + std::to_string(index) + ": " +
                    what + " after " + last;
    }
    Outcome run(Action action, Namespace in = space) {
        std::string bytes;
        encode(Command{in, action}, bytes);
        ++index;
        std::ostringstream line;
        line << "action " << action.index();
        last = line.str();
        const auto one = apply(*a, bytes, now, index);
        const auto two = apply(*b, bytes, now, index);
        if (cut) since.push_back({bytes, now, index});
        if (one.has_value() != two.has_value()) note("other answer");
        if (a->next_due() != b->next_due()) note("next due differs");
        if (index % 8 == 0 && a->hash() != b->hash()) note("hash differs");
        for (const auto id : a->take_woken()) empty.erase(id.value);
        (void)b->take_woken();
        for (const auto* name : names) {
            const auto id = a->find(space, name);
            if (!id) continue;
            if (a->ready(*id) == 0) {
                empty.insert(id->value);
            } else if (empty.contains(id->value) && !(a->next_due() && *a->next_due() <= now)) {
                note(std::string("something is ready in ") + name + ", and nobody was told");
            }
        }
        flush_step();
        return one;
    }
    static Outcome apply(State& state, std::string_view bytes, Stamp at, std::uint64_t where) {
        std::uint32_t slot = 0;
        return state.apply(*decode(bytes), at, LogIndex{where}, slot);
    }
    void flush_step() {
        if (!cut) {
            if (random.below(30) != 0) return;
            cut = b->hash();
            b->begin_flush();
            return;
        }
        if (random.below(3) != 0 || b->take_rows(1 + random.below(60), taken)) return;
        rows.write(taken);
        taken.clear();
        b->end_flush();
        auto options = options_of();
        options.clean_blocks_max = random.below(3);
        auto fresh = std::make_unique<State>(7, rows, options);
        if (const auto loaded = fresh->load(); !loaded)
            return note("load " + loaded.error().message);
        if (fresh->hash() != *cut) note("hash at cut");
        if (const auto audited = audit(7, rows, options, [](LogIndex) { return true; }); !audited)
            note("audit: " + audited.error().message);
        for (const auto& entry : since) (void)apply(*fresh, entry.bytes, entry.now, entry.index);
        if (fresh->hash() != a->hash()) note("hash after catching up");
        (void)fresh->take_woken();
        b = std::move(fresh);
        cut.reset();
        since.clear();
    }
    std::vector<Peeked::Item> peek(std::string_view name, bool deleted = false) {
        std::vector<Peeked::Item> all;
        std::optional<std::uint64_t> from = 0;
        while (from) {
            Peek question{name, {}, *from, 100};
            question.deleted = deleted;
            const auto page = a->ask(Query{space, question}, now);
            const auto& peeked = std::get<Peeked>(*page);
            all.insert(all.end(), peeked.items.begin(), peeked.items.end());
            from = peeked.next;
        }
        return all;
    }
    void settle() {
        for (int i = 0; i < 3'000 && a->next_due() && *a->next_due() <= now; ++i) {
            if (i == 2'999) note("ticks never end");
            run(Tick{});
        }
    }
    void receive(const char* name, std::uint32_t count) {
        if (random.below(2) == 0) settle();
        const bool settled = !(a->next_due() && *a->next_due() <= now);
        const auto ready = a->ready(*a->find(space, name));
        const auto before = peek(name);
        const auto outcome = run(Receive{name, count});
        if (settled &&
            (ready > 0) != (outcome || outcome.error().reason == Reason::too_many_held)) {
            std::ostringstream out;
            out << "ready is wrong of " << name << ": before " << ready << " after "
                << a->ready(*a->find(space, name)) << " got "
                << (outcome ? -1 : int(outcome.error().reason)) << " due in "
                << (a->next_due() ? (*a->next_due() - now).count() : -1) << " view "
                << std::get<QueueView>(*a->ask(Query{space, GetQueue{name}}, now)).ready
                << " before:";
            for (const auto& each : before)
                out << ' ' << each.sequence.value << groups[each.id.value] << "/p"
                    << int(each.phase) << "/r" << each.receives << "/"
                    << (now - each.enqueued).count();
            note(out.str().substr(0, 900));
        }
        if (!outcome) return;
        std::set<std::uint64_t> given;
        for (const auto& one : std::get<Received>(*outcome).deliveries) {
            handles[name].push_back(one.handle.value);
            of_handle[{name, one.handle.value}] = one.id.value;
            given.insert(one.id.value);
        }
        if (std::string(name) != "f" && std::string(name) != "deadf") return;
        if (!settled) return;
        std::map<std::string, bool> holds;
        std::set<std::string> skipped;
        for (const auto& item : before) {
            if (published.contains(item.id.value)) skipped.insert(groups[item.id.value]);
            if (skipped.contains(groups[item.id.value])) continue;
            auto& held = holds[groups[item.id.value]];
            if (!given.contains(item.id.value))
                held = true;
            else if (held && wrong.empty()) {
                std::ostringstream out;
                out << "out of order in " << name << " group '" << groups[item.id.value] << "':";
                for (const auto& each : before)
                    if (groups[each.id.value] == groups[item.id.value])
                        out << ' ' << each.sequence.value << "#" << (each.id.value & 0xffffffff)
                            << "/p" << int(each.phase) << "/r" << each.receives
                            << (given.contains(each.id.value) ? "*" : "")
                            << (published.contains(each.id.value) ? "P" : "");
                note(out.str().substr(0, 700));
            }
        }
    }
    std::uint64_t handle(const char* name) {
        auto& all = handles[name];
        if (all.empty()) return 1;
        return all[all.size() - 1 - random.below(std::min<std::size_t>(all.size(), 20))];
    }
    void remove(const char* name) {
        std::vector<std::uint64_t> some;
        for (auto n = 1 + random.below(10); n > 0; --n) some.push_back(handle(name));
        std::ranges::sort(some);
        some.erase(std::unique(some.begin(), some.end()), some.end());
        const auto outcome = run(DeleteMessages{name, some});
        if (!outcome) return;
        for (const auto h : some)
            if (std::ranges::find(std::get<Deleted>(*outcome).failed, h) ==
                std::get<Deleted>(*outcome).failed.end())
                alive.erase(of_handle[{name, h}]);
    }
    bool has_auto() const { return seed > 24; }
    void rewind(const char* name) {
        const auto to = now - std::chrono::seconds(random.below(random.pick({90U, 800U})));
        const auto kind = random.below(8);
        if (kind == 0) run(EndAddedHistory{}, {});
        if (kind % 2 == 1 && has_auto())
            run(a->plan_trim(random.below(a->counts().added_history_cost + 1), now), {});
        if (kind == 1) run(RestoreMessages{"t.pull", to}, space_of(space, Kind::subscription));
        if (kind >= 2 && kind < 5) run(RestoreMessages{name, to});
        if (kind >= 5) run(RewindQueue{name, to});
    }
    void check_places() {
        std::map<std::uint64_t, int> places;
        for (const auto* name : names)
            for (const auto& item : peek(name))
                ++places[item.id.value], alive_now.insert(item.id.value);
        for (const auto& [id, count] : places)
            if (count > 1 && !published.contains(id))
                note("twice: " + std::to_string(id & 0xffffffff));
        if (!loses)
            for (const auto id : alive)
                if (!places.contains(id)) note("lost: " + std::to_string(id & 0xffffffff));
    }
    void step() {
        const auto* name = names[random.below(names.size())];
        if (seed % 2 == 0 && random.below(60) == 0) {
            loses = true;
            const auto rare = random.below(6);
            if (rare == 0 && run(DeleteQueue{name})) {
                handles[name].clear();
                const bool in_groups = name == names[0] || name == names[3];
                AttributeChanges c{.visibility_timeout = 5, .rewind = 900, .fifo = in_groups};
                if (name == names[0] || name == names[1]) c.max_age = 300, c.dead_letters = "dead";
                if (random.below(2)) settle();
                REQUIRE(run(CreateQueue{name, c}));
            } else if (rare == 1) {
                now += 5min;
                run(SetTime{now, now - std::chrono::seconds(random.below(300)),
                            random.below(2) == 0},
                    {});
                if (const auto by = static_cast<std::int64_t>(random.below(600'000)); by % 2) {
                    run(MoveClock{by, random.below(2) == 0});
                    now += std::chrono::milliseconds{by};
                }
            } else if (rare == 2) {
                run(Unsubscribe{"t", "pull"});
                run(Subscribe{
                    .topic = "t", .name = "pull", .lifetime = random.pick<std::int64_t>({0, 60})});
            } else if (rare == 3) {
                for (int i = 0; i < 100; ++i) {
                    const auto* group = random.pick({"a", "b", "c"});
                    Send send{name, 0, {}, std::vector<std::string_view>(16, "x")};
                    send.properties.group = group;
                    const auto outcome = run(send);
                    for (std::uint32_t at = 0; outcome && at < 16; ++at)
                        groups[std::get<Sent>(*outcome).first.value + at] = group;
                }
            }
            return;
        }
        const auto chance = random.below(30);
        if (chance < 6) {
            const auto* group = random.pick({"a", "b", "c", "d", ""});
            Send send{name, 0, {}, std::vector<std::string_view>(1 + random.below(16), "x")};
            send.properties.group = group;
            if (std::string(name) == "n" && random.below(3) == 0)
                send.delay = static_cast<std::int64_t>(random.below(60));
            const auto outcome = run(send);
            if (!outcome) return;
            const auto& sent = std::get<Sent>(*outcome);
            for (std::uint32_t i = 0; i < sent.count; ++i) {
                groups[sent.first.value + i] = group;
                alive.insert(sent.first.value + i);
            }
        } else if (chance < 13) {
            receive(name, static_cast<std::uint32_t>(1 + random.below(16)));
        } else if (chance < 18) {
            remove(name);
        } else if (chance == 18) {
            run(ChangeVisibility{name, handle(name), random.pick<std::int64_t>({0, 0, 3, 60}),
                                 random.below(3) == 0 ? std::optional<std::int64_t>(random.below(9))
                                                      : std::nullopt});
        } else if (chance == 19) {
            run(Unreceive{name, {handle(name), handle(name)}});
        } else if (chance == 20) {
            if (random.below(2) == 0 || seed % 7 == 0) rewind(name);
        } else if (chance == 21) {
            const auto* from = random.pick({"dead", "deadf", "dead", "n", "f"});
            const auto* to = random.pick({"", "", "f", "n", "deadf"});
            run(MoveMessages{from, to, 0, static_cast<std::uint32_t>(1 + random.below(100))});
        } else if (chance == 22) {
            const auto all = peek("n");
            if (all.empty()) return;
            const auto id = all[random.below(all.size())].id;
            CancelMessage cancel{"n", id};
            if (random.below(2)) cancel.delay = 20;
            if (run(cancel) && !cancel.delay) alive.erase(id.value);
        } else if (chance < 25) {
            const auto* group = random.pick({"a", "b", "c", ""});
            Publish publish{"t", {}, {}, std::vector<std::string_view>(1 + random.below(4), "x")};
            publish.properties.group = group;
            const auto outcome = run(publish);
            for (std::uint32_t i = 0; outcome && i < std::get<Sent>(*outcome).count; ++i) {
                published.insert(std::get<Sent>(*outcome).first.value + i);
                groups[std::get<Sent>(*outcome).first.value + i] = group;
            }
        } else if (chance == 25) {
            const auto* sub = random.pick({"t.web", "t.web", "t.pull"});
            const auto in = space_of(space, Kind::subscription);
            const auto got = run(Receive{sub, static_cast<std::uint32_t>(1 + random.below(8))}, in);
            if (!got) return;
            const auto& first = std::get<Received>(*got).deliveries;
            std::vector<std::uint64_t> rest;
            for (std::size_t i = 1; i < first.size(); ++i) rest.push_back(first[i].handle.value);
            if (random.below(2))
                run(Settle{sub,
                           {},
                           rest,
                           first[0].handle.value,
                           random.pick<std::int64_t>({-1, 3'000, 60'000}),
                           "no"},
                    in);
            else
                run(Settle{sub, {first[0].handle.value}, rest, 0, 0, ""}, in);
        } else if (chance == 26) {
            SetSubscription set{"t", random.pick({"web", "pull", "q"})};
            set.to = random.pick<Endpoint>({{},
                                            {Protocol::http, "http://x/", {}},
                                            {Protocol::queue, "n", {}},
                                            {Protocol::queue, "f", {}}});
            if (set.to->protocol == Protocol{}) set.to.reset();
            set.attributes.parallel = random.pick<std::int64_t>({1, 4});
            run(set);
        } else if (chance == 27) {
            if (random.below(4) != 0) return;
            AttributeChanges c;
            if (random.below(2)) c.visibility_timeout = random.pick<std::int64_t>({2, 30});
            if (random.below(4) == 0) c.rewind = random.pick<std::int64_t>({0, 100, 900});
            if (has_auto() && random.below(2) == 0) c.rewind_auto = random.below(4) != 0;
            if ((name == names[0] || name == names[1]) && random.below(2)) {
                if (random.below(3) == 0)
                    c.dead_letters = "";
                else
                    c.dead_letters = "dead", c.max_receives = random.pick<std::int64_t>({0, 2}),
                    c.max_age = random.pick<std::int64_t>({300, 400});
            }
            if (seed % 2 == 0)
                c.retention = random.pick<std::int64_t>({1'000, 2'000}), loses = true;
            run(SetQueueAttributes{name, c});
        } else if (chance == 28) {
            if (random.below(12) == 0 && seed % 2 == 0) loses = true, run(ClearQueue{name});
            check_places();
        } else {
            now += std::chrono::milliseconds(
                random.below(random.pick<std::uint64_t>({500, 4'000, 20'000, 200'000})));
            if (random.below(2)) settle();
        }
    }
    std::uint64_t seed;
    Random random;
    MapRows none, rows;
    std::unique_ptr<State> a, b;
    Stamp now = stamp_of(1'700'000'000'000);
    std::uint64_t index = 0;
    std::optional<std::uint64_t> cut;
    std::vector<Entry> since;
    std::vector<Row> taken;
    std::string wrong, last;
    std::set<std::uint64_t> empty, alive, alive_now, published;
    std::map<std::string, std::vector<std::uint64_t>> handles;
    std::map<std::pair<std::string, std::uint64_t>, std::uint64_t> of_handle;
    std::map<std::uint64_t, std::string> groups;
    bool loses = false;
};

void check_replicas(std::uint64_t seed) {
    Replicas replicas(seed);
    for (int step = 0; step < 2'500 && replicas.wrong.empty(); ++step) replicas.step();
    CHECK(replicas.wrong == "");
}
}  // namespace
TEST_SUITE("unit/broker") {
    SCENARIO("two replicas agree, one of which restarts again and again, and keep their promises") {
        for (std::uint64_t seed = 1; seed <= 24; ++seed) check_replicas(seed);
    }

    SCENARIO("two replicas agree through trims and switches of automatic history") {
        for (std::uint64_t seed = 25; seed <= 30; ++seed) check_replicas(seed);
    }
}

}  // namespace cmq::broker::test
