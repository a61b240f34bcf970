// Every kind of row loads as it was saved, with random values in every field.
//
// Records are not aggregates, so their members are listed below, and one test compares these lists
// with the headers: a new member fails it until it is listed as stored or as derived. Aggregates
// among the members are reflected. Runs in the project's root.

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <regex>
#include <set>

#include "broker/apply/core.h"
#include "broker/rows/row_map.h"
#include "tests/support/frozen_bytes.h"
#include "tests/support/random_fields.h"

namespace cmq::broker::test {
namespace {

/// Gives `members_of(Tag{})` these pointers to members. An explicit instantiation may name private
/// members, so the classes need not know of this test.
template <class Tag, auto... members>
struct MemberList {
    friend auto members_of(Tag) { return std::tuple(members...); }
};

template <class Member, class Class>
Class* class_of(Member Class::*);
template <class Tag>
using ClassOf = std::remove_pointer_t<decltype(class_of(std::get<0>(members_of(Tag{}))))>;

template <class Tag>
struct ListedFields {
    static auto of(ClassOf<Tag>& value) {
        return std::apply([&value](auto... member) { return std::tie(value.*member...); },
                          members_of(Tag{}));
    }
};

// `derived_` names the members that loading recomputes, or that do not outlive the process.
#define STORED(Tag, header_, derived_, ...)                                                \
    struct Tag {                                                                           \
        static constexpr auto header = header_, derived = derived_, stored = #__VA_ARGS__; \
        friend auto members_of(Tag);                                                       \
    };                                                                                     \
    template struct MemberList<Tag, __VA_ARGS__>

STORED(OfQueue, "queue/queue.h",
       "tally chunk_bytes chunks held groups handles totals role woken clearing_bytes is_foreign "
       "keeps_expired added "
       "arrivals departures ready_from first_recorded_lease flow published",
       &Queue::space, &Queue::name, &Queue::attributes, &Queue::created, &Queue::modified,
       &Queue::ended, &Queue::in_order, &Queue::limit_needs_repair, &Queue::ledger, &Queue::young,
       &Queue::next, &Queue::next_lease, &Queue::dedup, &Queue::cursor, &Queue::floors,
       &Queue::floor_born, &Queue::complete_since, &Queue::rewinds, &Queue::swept, &Queue::due,
       &Queue::throttle, &Queue::failed_attempts, &Queue::last_failure, &Queue::failures_from,
       &Queue::jobs, &Queue::lost_until, &Queue::restore, &Queue::cancelled_runs);
STORED(OfRewinds, "queue/rewind.h", "", &Rewinds::epoch_, &Rewinds::pairs_);
STORED(OfChunk, "queue/chunk.h", "oldest_added_", &Chunk::tally, &Chunk::born, &Chunk::bytes,
       &Chunk::present_, &Chunk::deletions, &Chunk::added, &Chunk::added_blocks);
STORED(OfBlock, "queue/block.h", "", &Block::origins_, &Block::deleted_at_, &Block::dated,
       &Block::added, &Block::epoch, &Block::done, &Block::gone, &Block::extents, &Block::members,
       &Block::sizes, &Block::receives_, &Block::admissions_, &Block::results);
STORED(OfMembers, "queue/members.h", "", &Members::runs_);
STORED(OfHeld, "queue/held.h", "linked_ holder has_failed", &Held::phase, &Held::lease,
       &Held::until, &Held::eligible, &Held::receives, &Held::earlier, &Held::first_received,
       &Held::stored, &Held::reason, &Held::sqs_lease, &Held::earlier_leases, &Held::errors,
       &Held::requeued, &Held::workers, &Held::received_again, &Held::is_superseded);
STORED(OfGroup, "queue/groups.h", "busy_ free_", &Group::first, &Group::last, &Group::since,
       &Group::turn);
STORED(OfDedup, "queue/dedup.h", "place", &Dedup::Entry::id, &Dedup::Entry::earlier,
       &Dedup::Entry::born, &Dedup::Entry::withdrawn);
STORED(OfStripePage, "queue/stripes.h", "total", &Stripes::Page::counts);
STORED(OfStripes, "queue/stripes.h", "flush_ latest_ cleared_bytes_", &Stripes::pages_);
STORED(OfDirectoryHead, "catalog/directory.h", "", &Directory::Head::next_number,
       &Directory::Head::next_token);
STORED(OfNode, "catalog/directory.h", "", &Directory::Member::entry,
       &Directory::Member::joined_with, &Directory::Member::next_incarnation);
STORED(OfToken, "catalog/directory.h", "", &Directory::Token::use);
STORED(OfTopic, "catalog/topics.h", "subscriptions", &Topic::routes, &Topic::published);
STORED(OfSubscription, "catalog/topics.h", "policy", &Subscription::protocol,
       &Subscription::address, &Subscription::secret, &Subscription::filter, &Subscription::retry,
       &Subscription::content, &Subscription::attributes, &Subscription::lifetime,
       &Subscription::renewed, &Subscription::move_at, &Subscription::backlog,
       &Subscription::dropped, &Subscription::failure, &Subscription::failed_at,
       &Subscription::delivered, &Subscription::dead_lettered, &Subscription::old_secret,
       &Subscription::former_secrets);
STORED(OfBacklog, "catalog/backlog.h", "bytes_", &Backlog::sections_);
STORED(OfStream, "catalog/streams.h", "", &StreamPosition::last, &StreamPosition::used);
STORED(OfOutboxPosition, "shards/outboxes.h", "", &OutboxPosition::space, &OutboxPosition::target,
       &OutboxPosition::last, &OutboxPosition::used, &OutboxPosition::has_ended);
STORED(OfSchedule, "catalog/schedules.h", "is_foreign", &Schedule::view);
STORED(OfAuditHead, "tenants/audit_log.h", "", &AuditLog::Head::limits, &AuditLog::Head::next);
STORED(OfAuditEntry, "tenants/audit_log.h", "", &AuditLog::Entry::record);
STORED(OfTenantRow, "tenants/row_table.h", "", &RowTable<KeyRow>::Item::value);
STORED(OfTimeline, "timeline.h", "", &Timeline::ahead_, &Timeline::back_, &Timeline::jumps_,
       &Timeline::is_still_);
// The state's own row also has `format`, the group and parts of `store`; its test sets those.
STORED(OfCore, "apply/core.h",
       "format shards store newest rows directory topics streams schedules due_budget queues names "
       "tenants queues_of dead_letter_sources due woken dead_letters tracing audit_log tickets "
       "hold ended_leases traces_all",
       &Core::clock, &Core::applied, &Core::secret, &Core::next_queue, &Core::next_message);

using AllLists = std::tuple<OfQueue, OfRewinds, OfChunk, OfBlock, OfMembers, OfHeld, OfGroup,
                            OfDedup, OfStripePage, OfStripes, OfDirectoryHead, OfNode, OfToken,
                            OfTopic, OfSubscription, OfBacklog, OfStream, OfOutboxPosition,
                            OfSchedule, OfAuditHead, OfAuditEntry, OfTenantRow, OfTimeline, OfCore>;

}  // namespace
}  // namespace cmq::broker::test

namespace cmq::support {
template <>
struct Fields<broker::Rewinds> {
    static auto of(broker::Rewinds& value) {
        return broker::test::ListedFields<broker::test::OfRewinds>::of(value);
    }
};
template <>
struct Fields<broker::Backlog> {
    static auto of(broker::Backlog& value) {
        return broker::test::ListedFields<broker::test::OfBacklog>::of(value);
    }
};
template <>
struct Fields<broker::Members> {
    static auto of(broker::Members& value) {
        return broker::test::ListedFields<broker::test::OfMembers>::of(value);
    }
};
}  // namespace cmq::support

namespace cmq::broker::test {
namespace {

using support::printed;
using support::RandomFields;

constexpr std::uint64_t seeds = 2'000;
constexpr Key some_key{5, node_id(3, 2).value};

template <class Tag>
void fill_stored(ClassOf<Tag>& record, RandomFields& random) {
    auto fields = ListedFields<Tag>::of(record);
    random.fill(fields);
}

template <class Tag>
std::string printed_stored(ClassOf<Tag>& record) {
    return printed(ListedFields<Tag>::of(record));
}

/// `constrain` states the rules that tie a record's fields together; `arguments` construct it.
template <class Tag>
void check_row(auto constrain, auto&... arguments) {
    for (std::uint64_t seed = 0; seed < seeds; ++seed) {
        CAPTURE(seed);
        RandomFields random(seed);
        ClassOf<Tag> saved{arguments...}, loaded{arguments...};
        fill_stored<Tag>(saved, random);
        constrain(saved);
        REQUIRE_MESSAGE(loaded.decode(saved.encoded()), printed_stored<Tag>(saved));
        REQUIRE(printed_stored<Tag>(loaded) == printed_stored<Tag>(saved));
    }
}

/// `arguments` construct the record, and must outlive the result.
template <class Tag>
support::RoundTrip round_trip(auto&... arguments) {
    return [&arguments...](const std::string& bytes) -> std::optional<support::Decoded> {
        ClassOf<Tag> record{arguments...};
        if (!record.decode(bytes)) return std::nullopt;
        return support::Decoded{printed_stored<Tag>(record), record.encoded()};
    };
}

std::optional<support::Decoded> round_trip_of_state(const std::string& bytes) {
    RowMap rows;
    rows.put({Table::state, Key{}, bytes});
    Core core(300, rows, {});
    if (!core.load()) return std::nullopt;
    return support::Decoded{printed_stored<OfCore>(core) +
                                printed_stored<OfTimeline>(core.store.time) +
                                printed(core.store.unsalted_ids),
                            *core.row().value};
}

template <class Value>
void check_tenant_row() {
    for (std::uint64_t seed = 0; seed < seeds / 20; ++seed) {
        CAPTURE(seed);
        Flush flush;
        RowTable<Value> saved(flush, Table::tenant, 1), loaded(flush, Table::tenant, 1);
        RandomFields(seed).fill(saved.edit(2));
        const auto& item = saved.all().at(2);
        REQUIRE(loaded.load({item.table, item.key, item.encoded()}));
        REQUIRE(printed(loaded.edit(2)) == printed(saved.edit(2)));
    }
}

/// Turns random runs into members that lie within a block and do not overlap.
Members made_valid(Members random) {
    Members members;
    for (auto run : std::get<0>(ListedFields<OfMembers>::of(random))) {
        run.offset %= 32;
        run.count = static_cast<std::uint8_t>(run.count % 32 + 1);
        if (run.priority) *run.priority %= 10;
        for (std::uint64_t at = run.offset; at < run.end(); ++at) members.put(run.at(at));
    }
    return members;
}

/// Only done messages have a second of deletion or are added history.
void make_deletions_valid(Block& block) {
    const auto seconds = std::exchange(block.*std::get<1>(members_of(OfBlock{})), {});
    const auto dated = std::exchange(block.dated, 0) & block.done;
    for (auto bits = seconds.empty() ? 0 : dated; bits != 0; bits &= bits - 1)
        block.set_deleted_at(block.first_of(bits), seconds[ones(bits) / 3 % seconds.size()]);
    block.added &= block.done;
}

/// Added history needs deletions, and lies in blocks that exist.
void make_deletions_valid(Chunk& chunk) {
    const auto entries = std::exchange(chunk.added_blocks, {});
    if (chunk.deletions == DeletionSpan{}) {
        chunk.added = {};
        return;
    }
    for (const auto& [place, oldest] : entries) {
        const auto number = chunk.first_block() + place % chunk_blocks;
        chunk.set(number);
        chunk.set_oldest_added(number, oldest);
    }
}

constexpr auto unconstrained = [](const auto&) {};

using Names = std::set<std::string>;

Names matches_in(const std::string& text, const std::regex& pattern) {
    Names found;
    for (std::sregex_iterator at(text.begin(), text.end(), pattern), end; at != end; ++at)
        found.insert((*at)[1]);
    return found;
}

/// Returns the data members that `header` declares in the class `name`.
Names declared_members(const std::string& header, const std::string& name) {
    static const std::regex no_member(R"(^(using|friend|struct|enum|static|\})|operator|^[^=]*\()"),
        noise(R"(<.*>|\{.*\}|=[^,;]*)"), declared(R"((\w+) *[,;])");
    const std::regex begins("^( *)(class|struct) " + name + R"(\b.*\{$)");
    std::ifstream file("src/daemon/broker/" + header);
    std::string line;
    std::smatch match;
    while (std::getline(file, line) && !std::regex_search(line, match, begins)) continue;
    REQUIRE_MESSAGE(file.good(), name << " is not in " << header);
    const std::string indent = match[1];
    Names members;
    while (std::getline(file, line) && line != indent + "};") {
        if (line.find_first_not_of(' ') != indent.size() + 4) continue;
        const auto code = line.substr(0, line.find("//")).substr(indent.size() + 4);
        if (!std::regex_search(code, no_member))
            members.merge(matches_in(std::regex_replace(code, noise, ""), declared));
    }
    return members;
}

/// Returns the name of the class whose members `stored` lists.
std::string class_in(const std::string& stored) {
    static const std::regex owner(R"((\w+)::\w+(,|$))");
    return *matches_in(stored, owner).begin();
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("every member of every record is listed as stored or as derived") {
        Names classes;
        const auto check = [&classes](const char* header, const char* stored, const char* derived) {
            const auto name = class_in(stored);
            auto listed = matches_in(stored, std::regex(R"((\w+)(,|$))"));
            listed.merge(matches_in(derived, std::regex(R"((\w+))")));
            const auto declared = declared_members(header, name);
            for (const auto& member : declared)
                CHECK_MESSAGE(listed.contains(member), name << "::" << member << " is not listed");
            CHECK_MESSAGE(declared.size() == listed.size(), name);
            classes.insert(name);
        };
        std::apply([&](auto... list) { (check(list.header, list.stored, list.derived), ...); },
                   AllLists{});
        const std::regex record(R"((\w+)(?: final)? : (?:public )?Record \{)");
        for (const auto& entry :
             std::filesystem::recursive_directory_iterator("src/daemon/broker")) {
            if (!entry.is_regular_file()) continue;
            std::ifstream file(entry.path());
            for (std::string line; std::getline(file, line);) {
                if (!line.ends_with("Record {")) continue;
                for (const auto& name : matches_in(line, record))
                    CHECK_MESSAGE(classes.contains(name), name << " is not listed");
            }
        }
    }

    TEST_CASE("every field of a queue and of its messages survives a restart") {
        Totals totals;
        check_row<OfQueue>(
            [](Queue& queue) {
                queue.due.attend = queue.due.listed = never;
                if (!queue.ledger) queue.floors.undated = Floors{}.undated;
                if (!queue.dates_deletions()) {
                    queue.floors.deletion = queue.lost_until = 0;
                    queue.swept.has_lapsed = false;
                    queue.restore.reset();
                }
                if (!queue.ledger) queue.cancelled_runs.clear();
                if (!queue.ledger) queue.throttle = {};
                if (!queue.ledger) queue.jobs = {};
                if (!queue.ledger) queue.failed_attempts = 0;
                if (!queue.ledger) queue.last_failure = queue.failures_from = {};
                if (!queue.ledger) queue.complete_since.reset();
                if (!queue.ledger && version_of(queue.attributes) >= ledger_format)
                    queue.ledger.emplace();
            },
            some_key, totals);
        check_row<OfChunk>(
            [](Chunk& chunk) {
                chunk.tally.leased = chunk.tally.delayed = chunk.tally.returned = 0;
                chunk.tally.retrying = 0;  // like those three, loading counts it anew
                make_deletions_valid(chunk);
            },
            some_key);
        check_row<OfBlock>(
            [](Block& block) {
                for (auto& extent : block.extents) {
                    extent.offset %= 32;
                    extent.count = static_cast<std::uint8_t>(extent.count % 32 + 1);
                }
                for (auto& [offset, origin] : block.*std::get<0>(members_of(OfBlock{})))
                    if (!origin) origin = std::make_shared<const Origin>();
                block.members = made_valid(block.members);
                make_deletions_valid(block);
            },
            some_key);
        check_row<OfHeld>(
            [](Held& held) {
                held.phase = static_cast<HeldPhase>(static_cast<int>(held.phase) % 3);
            },
            some_key);
        Held failed(some_key), loaded(some_key);  // RandomFields leaves a unique_ptr empty
        failed.reason = std::make_unique<const std::string>("exit status 3");
        REQUIRE(loaded.decode(failed.encoded()));
        REQUIRE(loaded.reason);
        CHECK(*loaded.reason == "exit status 3");
        const std::vector<std::uint64_t> leases{3, 700};
        failed.sqs_lease = true;
        failed.errors = std::make_unique<const std::string>("no such file");
        failed.earlier_leases = std::make_unique<std::vector<std::uint64_t>>(leases);
        failed.requeued = std::make_unique<const LinePosition>(
            LinePosition{stamp_of(5), 900, 701, failed.sequence()});
        failed.workers = std::make_unique<std::vector<WorkerId>>(3, WorkerId{UINT64_MAX});
        Held of_sqs(some_key);
        REQUIRE(of_sqs.decode(failed.encoded()));
        REQUIRE((of_sqs.reason && of_sqs.earlier_leases && of_sqs.errors));
        CHECK(*of_sqs.reason == "exit status 3");
        CHECK(*of_sqs.errors == "no such file");
        CHECK(*of_sqs.earlier_leases == leases);
        CHECK((of_sqs.workers && *of_sqs.workers == *failed.workers));
        CHECK((of_sqs.position() == *failed.requeued));
        check_row<OfGroup>(unconstrained, some_key);
        check_row<OfStream>(unconstrained, some_key);
        check_row<OfOutboxPosition>(unconstrained, some_key);
        check_row<OfDedup>(
            [](auto& entry) {
                entry.earlier.sent.duplicate = false;  // Dedup::find sets these two
                entry.earlier.sent.copies = 0;
                entry.earlier.sent.salt = 0;  // State::apply adds it to the answer
                if (!entry.earlier.content) entry.withdrawn = 0;
            },
            some_key);
    }

    TEST_CASE("every field of topics, subscriptions and schedules survives a restart") {
        for (const auto type : {FilterType::tags, FilterType::routing_key})
            CHECK(Topic::type_in(Topic(some_key, type).encoded()) == type);
        Topic counting(some_key, FilterType::tags);
        CHECK(Topic::published_in(counting.encoded()) == 0);
        counting.published = 300;
        CHECK(Topic::type_in(counting.encoded()) == FilterType::tags);
        CHECK(Topic::published_in(counting.encoded()) == 300);
        check_row<OfSubscription>(
            [](Subscription& subscription) {
                auto& policy = subscription.filter.policy;
                if (!policy.empty()) policy = R"({"n":[)" + std::to_string(policy.size()) + "]}";
            },
            some_key);
        check_row<OfSchedule>(
            [](Schedule& schedule) {
                schedule.view.id = some_key.major;
                schedule.view.lacks_room = false;
            },
            some_key);
    }

    TEST_CASE("every field of the directory of nodes survives a restart") {
        check_row<OfDirectoryHead>([](auto& head) { head.next_number |= 2; });
        check_row<OfNode>(
            [](auto& member) {
                member.entry.node.value = some_key.minor;
                member.next_incarnation |= 4;
                if (member.joined_with.id.empty()) member.joined_with = {};
            },
            some_key);
        check_row<OfToken>(unconstrained, some_key);
    }

    TEST_CASE("every field of namespaces and keys survives a restart") {
        check_tenant_row<NamespaceRow>();
        check_tenant_row<KeyRow>();
        check_tenant_row<DeletedKey>();
        check_tenant_row<KeyFile>();
    }

    TEST_CASE("every field about shards survives a restart") {
        check_tenant_row<ShardRow>();
        check_tenant_row<OwnerRow>();
        check_tenant_row<ShardLayout>();
        check_tenant_row<DirectoryChange>();
    }

    TEST_CASE("every count of live messages survives a restart") {
        for (std::uint64_t seed = 0; seed < seeds / 20; ++seed) {
            CAPTURE(seed);
            RandomFields random(seed);
            ClassOf<OfStripePage> saved(seed);
            fill_stored<OfStripePage>(saved, random);
            saved.counts.at(seed) |= 1;  // an empty page has no row
            Flush flush;
            Stripes stripes(flush);
            REQUIRE(stripes.load({saved.table, saved.key, saved.encoded()}));
            const auto& pages = std::get<0>(ListedFields<OfStripes>::of(stripes));
            REQUIRE(pages.at(seed).counts == saved.counts);
        }
    }

    TEST_CASE("every field of the state's own row survives a restart") {
        for (std::uint64_t seed = 0; seed < seeds; ++seed) {
            CAPTURE(seed);
            RandomFields random(seed);
            RowMap rows;
            Core saved(seed, rows, {}), loaded(seed, rows, {});
            saved.format.value =
                latest_format.value - seed % (latest_format.value - clock_format.value + 1);
            fill_stored<OfCore>(saved, random);
            fill_stored<OfTimeline>(saved.store.time, random);
            if (saved.format >= amazon_format) random.fill(saved.store.unsalted_ids);
            rows.put(saved.row());
            REQUIRE(loaded.load());
            REQUIRE(loaded.format == saved.format);
            REQUIRE(loaded.store.unsalted_ids == saved.store.unsalted_ids);
            REQUIRE(printed_stored<OfCore>(loaded) == printed_stored<OfCore>(saved));
            REQUIRE(printed_stored<OfTimeline>(loaded.store.time) ==
                    printed_stored<OfTimeline>(saved.store.time));
        }
    }

    TEST_CASE("rows keep their bytes, and damaged rows their meaning") {
        Totals totals;
        support::check_frozen("tests/unit/broker/row_bytes.txt",
                              {{"audit_entry", round_trip<OfAuditEntry>(some_key)},
                               {"audit_head", round_trip<OfAuditHead>()},
                               {"directory_head", round_trip<OfDirectoryHead>()},
                               {"node", round_trip<OfNode>(some_key)},
                               {"outbox", round_trip<OfOutboxPosition>(some_key)},
                               {"queue", round_trip<OfQueue>(some_key, totals)},
                               {"schedule", round_trip<OfSchedule>(some_key)},
                               {"state", round_trip_of_state},
                               {"stream", round_trip<OfStream>(some_key)},
                               {"subscription", round_trip<OfSubscription>(some_key)},
                               {"token", round_trip<OfToken>(some_key)}});
    }

    TEST_CASE("every attribute of a queue is part of the digest") {
        RowMap rows;
        Core core(1, rows, {});
        auto& queue = core.create(Namespace{1}, "q");
        const auto plain = digest_of(core);
        for (std::uint64_t seed = 0; seed < seeds; ++seed) {
            CAPTURE(seed);
            queue.attributes = {};
            RandomFields(seed).fill(queue.attributes);
            REQUIRE((digest_of(core) == plain) == (queue.attributes == Attributes{}));
        }
    }
}

}  // namespace cmq::broker::test
