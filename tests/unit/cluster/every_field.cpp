// Every command, call and answer reads back as it was written, with random values in every field.
//
// If this fails after a field was added, a codec lacks the field. The functions named `constrain`
// state the few rules that tie fields together.
//
// record_bytes.txt freezes the bytes of calls, answers and stored records. It has a line for each
// sample: the kind, a digest of the decoded fields, and the bytes. The bytes of a line never change
// within a version. The test prints the lines that a new kind needs.

#include <doctest/doctest.h>

#include <algorithm>
#include <fstream>
#include <functional>
#include <map>

#include "base/hash.h"
#include "base/text.h"
#include "broker/codec.h"
#include "broker/shards/shards_state.h"
#include "broker/tenant_fields.h"
#include "broker/tenants/registry.h"
#include "cluster/route/call_codec.h"
#include "cluster/shards/surroundings.h"
#include "engine/core/bulk.h"
#include "tests/support/random_fields.h"

namespace cmq {

/// Leaves out what stays at its node. A new field keeps this from compiling.
template <>
struct support::Fields<cluster::Call> {
    static auto of(cluster::Call& call) {
        auto& [what, wait, remote, key, client, shard, deadline, label] = call;
        return std::tie(what, wait, remote, key, label);
    }
};

template <>
struct support::Fields<broker::EditMessage> {
    static auto of(auto& edit) {
        auto& [queue, message, bodies, replaced, block, old_sha256, block_owner] = edit;
        return std::tie(queue, message, bodies, replaced, block);
    }
};

template <>
struct support::Fields<broker::CancelledHandles> {
    static auto of(auto& cancelled) {
        auto& [handles, holders] = cancelled;
        return std::tie(handles);
    }
};

namespace {

using support::printed;
using support::RandomFields;

constexpr std::uint64_t seeds = 240;  // for each kind

void constrain(auto&) {}
void constrain(broker::Send& send) {
    send.block = {};  // decoding sets it
    if (send.stream.source.empty()) send.stream.positions.clear();
}
void constrain(broker::Publish& publish) { publish.block = {}; }
void constrain(broker::DeliverOutbox& delivery) { delivery.block = {}; }  // decoding checks it
void constrain(broker::EditMessage& edit) { edit.block = {}; }            // the same
void constrain(broker::ChangeVisibility& change) {
    if (change.report) change.needs_lease = false;  // only SQS sets it, and SQS has no reports
}
void constrain(broker::Receive& receive) {
    if (!receive.sqs_rules) receive.attempt = 0;
    if (receive.sqs_rules || receive.worker.id == broker::WorkerId{}) {
        receive.worker = {};
        receive.peers.clear();
        receive.just_failed.reset();
    }
    receive.holder = 0;  // stays at the leader
}
void constrain(broker::Deleted& deleted) { deleted.holder = 0; }
void constrain(broker::VisibilityChanged& changed) { changed.holder = 0; }
void constrain(broker::Received& received) {
    for (auto& delivery : received.deliveries) delivery.id_offset = 0;  // stays at the leader
}
void constrain(broker::Peeked& page) {
    for (auto& item : page.items) {
        if (!item.result) continue;
        auto result = *item.result;
        result.is_counted_failure = result.is_redriven = false;  // the same
        result.dead_letters.clear();
        result.dead_letter.reset();
        item.result = std::make_shared<const broker::JobResult>(result);
    }
}
void constrain(broker::Activity& activity) {
    for (auto& lease : activity.leases) lease.queue = 0;  // the same
}
void constrain(broker::Watched& watched) { constrain(watched.page); }
void constrain(broker::ScheduleList& list) {
    for (auto& schedule : list.schedules) {  // the same
        schedule.advanced = {};
        schedule.lacks_room = false;
    }
}
void constrain(broker::TrackFound& found) {
    for (auto& line : found.lines) line.event.runs.clear();  // the same
}
void constrain(broker::ClusterView& view) {
    for (auto& node : view.nodes) node.health.reset();  // the node that the client asked adds it
}
void constrain(broker::ShardState& state) {
    for (auto& member : state.report.members) member.view.health.reset();  // the same
}
void constrain(broker::Moved& moved) { moved.pending = 0; }  // the same
void constrain(broker::AuditPage& page) {
    for (auto& record : page.records) record.key_space = {};  // the same
    for (auto& record : page.records) record.target_label.clear();
}
void constrain(broker::KeyChanged& changed) {
    changed.unlisted_shards.clear();      // the same
    changed.view.unknown_rights.clear();  // only a client has any
}
void constrain(broker::KeyList& list) {
    for (auto& view : list.keys) view.unknown_rights.clear();
}
void constrain(broker::Query& query) {
    query.key = {};  // the leader sets it
    using broker::RetiredQuestion;
    if (holds<RetiredQuestion<30>, RetiredQuestion<32>, RetiredQuestion<33>>(query.question)) {
        query.asked.clear();  // All that follows such a question is skipped.
        query.is_follow_up = false;
    }
}
void constrain(broker::Command& command) {
    std::visit([](auto& action) { constrain(action); }, command.action);
}
void constrain(cluster::Call& call) {
    std::visit([](auto& what) { constrain(what); }, call.what);
}
void constrain(engine::SnapshotChunk& chunk) {
    chunk.base.configuration = {{raft::NodeId{1}, raft::NodeId{3}}, {raft::NodeId{2}}};
    if (chunk.label.shard == ShardId{}) chunk.label = {};
}
void constrain(engine::ForkOrder& order) {
    order.shard = std::max(order.shard, ShardId{2});
    order.voters = {raft::NodeId{1}, raft::NodeId{3}};
    order.secret.clear();  // only an order from the node itself has one
}
void constrain(engine::ForkProgress& progress) {
    progress.has_forked = progress.has_forked || progress.is_settled;
}
void constrain(engine::DirectoryFound& found) {
    found.directory.next_number = 0;                             // only a node's own state tells it
    for (auto& node : found.directory.nodes) node.name.clear();  // the same
}
void constrain(engine::BodiesFound& found) {
    found.looked_at = std::max<std::uint64_t>(found.looked_at, found.entries.size());
    for (auto& entry : found.entries) {
        entry.kind = std::min(entry.kind, raft::Kind::configuration);
        if (!entry.payload) entry.payload = make_blob("");
    }
}

/// Calls `check` with random values of each alternative of `Variant`.
template <class Variant, class Alternatives = Variant>
void for_each_kind(const std::function<void(Variant&, RandomFields&)>& check) {
    for (std::size_t kind = 0; kind < std::variant_size_v<Alternatives>; ++kind)
        for (std::uint64_t seed = 0; seed < seeds; ++seed) {
            CAPTURE(kind);
            CAPTURE(seed);
            RandomFields random(seed);
            Variant value;
            random.choose(value, kind);
            std::visit([](auto& one) { constrain(one); }, value);
            check(value, random);
        }
}

/// Checks a call for `what`, whose other fields are random, too.
template <class What>
void check_call(const What& what, RandomFields& random) {
    cluster::Call call;
    std::chrono::milliseconds waited{0};
    random.fill(call);
    random.fill(waited);
    call.what = what;
    if (!cluster::receive_in(call)) call.label.reset();
    const auto bytes = cluster::encode(call, waited);
    auto read = cluster::decode_call(bytes);
    REQUIRE(read);
    constrain(read->call);
    REQUIRE(printed(read->call) == printed(call));
    REQUIRE(read->waited == waited);
}

template <class Reply>
std::size_t messages_in(const Reply& reply) {
    if constexpr (std::is_same_v<Reply, broker::Received>) return reply.deliveries.size();
    if constexpr (std::is_same_v<Reply, broker::Peeked>) return reply.items.size();
    if constexpr (requires { reply.page; }) return messages_in(reply.page);
    return 0;
}

/// An answer has one body for each message; one without an owner is damaged, and has no text.
std::vector<broker::Body> bodies_for(const broker::Reply& reply, RandomFields& random) {
    std::vector<broker::Body> bodies(
        std::visit([](const auto& kind) { return messages_in(kind); }, reply));
    for (auto& body : bodies) {
        random.fill(body);
        if (body.is_damaged()) body = {};
    }
    return bodies;
}

std::string printed_without_owners(std::vector<broker::Body> bodies) {
    for (auto& body : bodies)
        if (body.owner) body.owner = make_blob("");
    return printed(bodies);
}

/// The lines of record_bytes.txt that are not checked yet: the digests and bytes of each kind.
class FrozenRecords {
public:
    FrozenRecords() {
        std::ifstream file("tests/unit/cluster/record_bytes.txt");
        for (std::string kind, digest, bytes; file >> kind >> digest >> bytes;)
            lines_[kind][bytes] = digest;
    }

    /// Checks that each line of `kind` decodes to the same fields, and encodes to the same bytes.
    template <class Record>
    void check(const std::string& kind, const std::function<Record(RandomFields&)>& make,
               const std::function<std::string(const Record&)>& encode,
               const std::function<Result<Record>(const std::string&)>& decode) {
        const auto line_for = [&](const std::string& bytes) {
            const auto record = decode(bytes);
            REQUIRE_MESSAGE(record, kind);
            return kind + ' ' + digest_of(fields_of(*record)) + ' ' +
                   base64_encode(encode(*record));
        };
        if (!lines_.contains(kind))
            for (const auto& bytes : samples([&](auto& random) { return encode(make(random)); }))
                FAIL_CHECK("not frozen: " << line_for(bytes));
        for (const auto& [text, digest] : lines_[kind])
            CHECK(line_for(base64_decode(text).value()) ==
                  std::string(kind).append(" ").append(digest).append(" ").append(text));
        lines_.erase(kind);
    }

    template <class Record>
    void check_stored(const std::string& kind) {
        const auto encode = [](const Record& record) { return encode_fields(record); };
        const auto decode = [](const std::string& bytes) -> Result<Record> {
            Record record;
            if (!decode_fields(bytes, record)) return fail(Code::corrupt, "not a record");
            return record;
        };
        check<Record>(kind, random_value<Record>, encode, decode);
    }

    /// Checks each alternative of `Variant`, which `wrap` turns into a record.
    template <class Record, class Variant, class Alternatives = Variant>
    void check_each(const std::string& prefix, auto wrap, auto encode, auto decode) {
        for (std::size_t kind = 0; kind < std::variant_size_v<Alternatives>; ++kind) {
            const auto make = [&](RandomFields& random) -> Record {
                Variant value;
                random.choose(value, kind);
                return wrap(std::move(value), random);
            };
            check<Record>(prefix + std::to_string(kind), make, encode, decode);
        }
    }

    bool are_all_checked() const { return lines_.empty(); }

    template <class T>
    static T random_value(RandomFields& random) {
        T value{};
        random.fill(value);
        return value;
    }

private:
    /// Returns two short samples with all fields set, and one with few.
    static std::vector<std::string> samples(const std::function<std::string(RandomFields&)>& make) {
        std::vector<std::string> all;
        for (std::uint64_t seed = 0; seed < seeds; seed += 4) {
            RandomFields random(seed);
            all.push_back(make(random));
        }
        std::ranges::stable_sort(all, {}, &std::string::size);
        RandomFields sparse(2);
        return {all[0], all[1], make(sparse)};
    }

    static std::string fields_of(const auto& record) { return printed(record); }
    static std::string fields_of(const broker::Answer& answer) {
        return printed(*answer.outcome) + printed_without_owners(answer.bodies);
    }

    /// Leaves out the unset fields that end a struct, so that a new last field changes no digest.
    static std::string digest_of(std::string_view fields) {
        std::string text;
        for (const char next : fields) {
            for (std::size_t size = 0; next == '}' && size != text.size();) {
                size = text.size();
                for (const std::string_view unset : {" 0 ", " none ", " [] ", " {} ", " {0 } "})
                    if (text.ends_with(unset)) text.resize(text.size() - unset.size() + 1);
            }
            text += next;
        }
        return std::to_string(crc32c(text));
    }

    std::map<std::string, std::map<std::string, std::string>> lines_;
};

void check_frozen_calls(FrozenRecords& frozen) {
    const auto call_for = [](auto what, RandomFields& random) {
        auto call = FrozenRecords::random_value<cluster::WaitingCall>(random);
        call.call.what = std::move(what);
        constrain(call.call);
        return call;
    };
    const auto query_for = [&](broker::Question question, RandomFields& random) {
        auto query = FrozenRecords::random_value<broker::Query>(random);
        query.question = std::move(question);
        return call_for(std::move(query), random);
    };
    const auto encode = [](const auto& call) { return cluster::encode(call.call, call.waited); };
    using cluster::decode_call, cluster::WaitingCall;
    frozen.check_each<WaitingCall, decltype(cluster::Call::what)>("call", call_for, encode,
                                                                  decode_call);
    frozen.check_each<WaitingCall, engine::ClusterRequest>("request", call_for, encode,
                                                           decode_call);
    frozen.check_each<WaitingCall, broker::Question, broker::AnyQuestion>("query", query_for,
                                                                          encode, decode_call);
    frozen.check_each<broker::Answer, broker::Reply, broker::AnyReply>(
        "answer",
        [](const broker::Reply& reply, RandomFields& random) {
            return broker::Answer{reply, bodies_for(reply, random)};
        },
        [](const auto& answer) { return cluster::encode(answer, cluster::oldest_answers); },
        cluster::decode_answer);
}

void check_frozen_shard_calls(FrozenRecords& frozen) {
    const auto same = [](auto value, RandomFields&) { return value; };
    const auto encode = [](const auto& value) { return cluster::encode(value); };
    using cluster::ShardAnswer, cluster::ShardCall;
    frozen.check_each<ShardCall, ShardCall>("shard_call", same, encode, cluster::decode_shard_call);
    frozen.check_each<ShardAnswer, ShardAnswer>("shard_answer", same, encode,
                                                cluster::decode_shard_answer);
}

void check_frozen_rows(FrozenRecords& frozen) {
    frozen.check_stored<broker::NamespaceRow>("namespace");
    frozen.check_stored<broker::KeyRow>("key");
    frozen.check_stored<broker::DeletedKey>("deleted_key");
    frozen.check_stored<broker::KeyFile>("key_file");
    frozen.check_stored<broker::AuditRecord>("audit_record");
    frozen.check_stored<broker::AuditLimits>("audit_limits");
    frozen.check_stored<broker::RotationState>("rotation");
    frozen.check_stored<broker::ShardRow>("shard");
    frozen.check_stored<broker::OwnerRow>("owner");
    frozen.check_stored<broker::DirectoryChange>("directory_change");
    frozen.check_stored<broker::JobResult>("job_result");
}

}  // namespace

TEST_SUITE("unit/cluster") {
    TEST_CASE("every field of every command survives the log, and the way to the leader") {
        for_each_kind<broker::Action, broker::AnyAction>(
            [](broker::Action& action, RandomFields& random) {
                broker::Command command;
                random.fill(command);
                command.action = action;
                std::string bytes;
                broker::encode(command, bytes);
                auto read = broker::decode(bytes);
                REQUIRE_MESSAGE(read, printed(command));
                constrain(*read);
                REQUIRE(printed(*read) == printed(command));
                check_call(command, random);
            });
    }

    TEST_CASE("every field of every other call survives the way to the leader") {
        for_each_kind<broker::Question, broker::AnyQuestion>(
            [](broker::Question& question, RandomFields& random) {
                broker::Query query;
                random.fill(query);
                query.question = question;
                constrain(query);
                check_call(query, random);
            });
        for_each_kind<engine::ClusterRequest>(check_call<engine::ClusterRequest>);
        using What = decltype(cluster::Call::what);
        for_each_kind<What>(check_call<What>);
    }

    TEST_CASE("every field of every answer survives the way back") {
        for_each_kind<broker::Reply, broker::AnyReply>([](broker::Reply& reply,
                                                          RandomFields& random) {
            const broker::Answer answer{reply, bodies_for(reply, random)};
            const auto read = cluster::decode_answer(cluster::encode(answer));
            REQUIRE_MESSAGE((read && read->outcome), printed(reply));
            REQUIRE(printed(*read->outcome) == printed(reply));
            REQUIRE(printed_without_owners(read->bodies) == printed_without_owners(answer.bodies));
        });
        for (std::uint64_t seed = 0; seed < seeds; ++seed) {
            CAPTURE(seed);
            broker::Refusal refusal;
            RandomFields(seed).fill(refusal);
            const auto read = cluster::decode_answer(
                cluster::encode(broker::Answer{tl::unexpected(refusal), {}}));
            REQUIRE((read && !read->outcome));
            REQUIRE(printed(read->outcome.error()) == printed(refusal));
        }
    }

    TEST_CASE("calls, answers and stored records keep their bytes") {
        FrozenRecords frozen;
        check_frozen_calls(frozen);
        check_frozen_shard_calls(frozen);
        check_frozen_rows(frozen);
        CHECK(frozen.are_all_checked());
    }

    TEST_CASE("every field of what engines ask each other survives") {
        for_each_kind<engine::BulkRequest>([](engine::BulkRequest& request, RandomFields&) {
            const auto read = engine::decode_bulk_request(engine::encode(request));
            REQUIRE(read);
            REQUIRE(printed(*read) == printed(request));
        });
        for_each_kind<engine::BulkAnswer>([](engine::BulkAnswer& answer, RandomFields&) {
            const auto read = engine::decode_bulk_answer(engine::encode(answer));
            REQUIRE(read);
            REQUIRE(printed(*read) == printed(answer));
        });
    }
}

}  // namespace cmq
