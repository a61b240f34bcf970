#include "broker/codec.h"

#include <algorithm>
#include <array>

#include "broker/command_fields.h"

namespace cmq::broker {
namespace {

using CommandDecoder = FieldReader<FormatVersion>;

/// A kind of command, and the byte that names it in the log.
struct TaggedKind {
    std::uint8_t tag;
    std::size_t index;  // in AnyAction
    Action (*read)(CommandDecoder& visit);
};

template <class Kind>
constexpr TaggedKind tagged_kind(std::uint8_t tag) {
    return {tag, index_in<Kind, AnyAction>, [](CommandDecoder& visit) -> Action {
                Kind command{};
                visit(command);
                return command;
            }};
}

constexpr std::uint8_t tag_called = 26;  // before a whole command: the client that asked for it
constexpr std::uint8_t tag_reset_queue = 98;  // a ClearQueue that `resets`

// Logs keep these for ever: a number is never given a new meaning.
constexpr std::array tagged_kinds{
    tagged_kind<FoundCluster>(1),
    tagged_kind<CreateQueue>(2),
    tagged_kind<SetQueueAttributes>(3),
    tagged_kind<DeleteQueue>(4),
    tagged_kind<ClearQueue>(5),
    tagged_kind<RewindQueue>(6),
    tagged_kind<Send>(7),
    tagged_kind<Receive>(8),
    tagged_kind<DeleteMessages>(9),
    tagged_kind<ChangeVisibility>(10),
    tagged_kind<Unreceive>(11),
    tagged_kind<Tick>(12),
    tagged_kind<AddNode>(13),
    tagged_kind<SetNode>(14),
    tagged_kind<DropNode>(15),
    tagged_kind<RaiseFormat>(16),
    tagged_kind<SetTime>(17),
    tagged_kind<CreateTopic>(18),
    tagged_kind<Publish>(19),
    tagged_kind<Subscribe>(20),
    tagged_kind<SetSubscription>(21),
    tagged_kind<Unsubscribe>(22),
    tagged_kind<Settle>(23),
    tagged_kind<CancelMessage>(24),
    tagged_kind<MoveMessages>(25),
    tagged_kind<AddSchedule>(27),
    tagged_kind<RemoveSchedule>(28),
    tagged_kind<RunSchedule>(29),
    tagged_kind<MoveClock>(30),
    tagged_kind<EndTransactions>(31),
    tagged_kind<SkipNumbers>(32),
    tagged_kind<RepairQueryLimits>(33),
    tagged_kind<DeleteSelected>(34),
    tagged_kind<RedriveSelected>(35),
    tagged_kind<CreateNamespace>(36),
    tagged_kind<SetNamespace>(37),
    tagged_kind<DeleteNamespace>(38),
    tagged_kind<CreateKey>(39),
    tagged_kind<SetKey>(40),
    tagged_kind<RotateKey>(41),
    tagged_kind<DeleteKey>(42),
    tagged_kind<DeclareKeys>(43),
    tagged_kind<SetAuditRetention>(60),
    tagged_kind<RecordCall>(61),
    tagged_kind<AdvanceRotation>(70),
    tagged_kind<Reseal>(71),
    tagged_kind<SetScale>(80),
    tagged_kind<ChangeLayout>(81),
    tagged_kind<AdoptDirectory>(82),
    tagged_kind<BeginSplit>(83),
    tagged_kind<DecideSplit>(84),
    tagged_kind<BecomeShard>(85),
    tagged_kind<TrimShard>(86),
    tagged_kind<BeginEpoch>(87),
    tagged_kind<EndRecovery>(88),
    tagged_kind<PauseShard>(89),
    tagged_kind<DeliverOutbox>(90),
    tagged_kind<ConfirmOutbox>(91),
    tagged_kind<DeleteResults>(92),
    tagged_kind<RetireShard>(93),
    tagged_kind<DropShard>(94),
    tagged_kind<NoteUsage>(97),
    tagged_kind<ClearQueue>(tag_reset_queue),
    tagged_kind<ReleaseSelected>(99),
    tagged_kind<ChangeTicket>(100),
    tagged_kind<EditMessage>(101),
    tagged_kind<RestoreMessages>(102),
    tagged_kind<EndAddedHistory>(103),
    tagged_kind<TrimHistory>(104),
};

/// A command that is not in `tagged_kinds` does not compile.
template <class Kind>
constexpr std::uint8_t tag_of =
    std::ranges::find(tagged_kinds, index_in<Kind, AnyAction>, &TaggedKind::index)->tag;

/// Returns the encoded properties of a command, if it has any.
std::string_view block_of(const Action& action) {
    const auto block = [](const auto& command) -> std::string_view {
        if constexpr (requires { command.block; }) return command.block;
        return {};
    };
    return std::visit(block, action);
}

}  // namespace

std::string encode_properties(const Properties& properties) {
    std::string block;
    FieldWriter out{Encoder(block)};
    if (!properties.empty()) out(properties);
    if (properties.priority != 0) out.fixed(properties.priority);
    return block;
}

bool decode_properties(std::string_view block, Properties& properties) {
    Decoder in(block);
    FieldReader{in}(properties);
    if (in.left() > 0) properties.priority = in.u8();
    return in.done();
}

Result<Properties> decode_properties(std::string_view block) {
    Properties properties;
    if (block.empty() || decode_properties(block, properties)) return properties;
    return fail(Code::corrupt, "properties of a message: not what was written");
}

Traits traits_of(const Action& action) {
    return std::visit([](const auto& command) { return command.traits(); }, action);
}

const std::vector<std::string_view>& bodies_of(const Action& action) {
    static const std::vector<std::string_view> none;
    const auto* bodies =
        std::visit([](const auto& command) { return command.traits().payload.bodies; }, action);
    return bodies ? *bodies : none;
}

bool is_dry_run(const Action& action) {
    if (const auto* set = std::get_if<SetQueueAttributes>(&action)) return is_dry(set->loss_check);
    const auto* set = std::get_if<SetSubscription>(&action);
    return set != nullptr && is_dry(set->loss_check);
}

Command with_bodies(Command command, std::size_t first, std::size_t count) {
    command.caller = {};
    // The traits point into `command`, which is not const.
    if (auto* bodies =
            const_cast<std::vector<std::string_view>*>(traits_of(command.action).payload.bodies)) {
        const auto begin = bodies->begin() + static_cast<std::ptrdiff_t>(first);
        *bodies = {begin, begin + static_cast<std::ptrdiff_t>(count)};
    }
    if (auto* send = std::get_if<Send>(&command.action)) {
        send->dedup_id = {};
        send->stream = {};
        send->follows.clear();
        send->follows_group.reset();
        send->link_id = {};
        send->lines.clear();
    }
    if (auto* publish = std::get_if<Publish>(&command.action)) {
        publish->dedup_id = {};
        publish->follows.clear();
        publish->follows_group.reset();
        publish->link_id = {};
        publish->has_envelope &= count == 2;
    }
    if (auto* deliver = std::get_if<DeliverOutbox>(&command.action)) deliver->messages.clear();
    return command;
}

void encode(const Command& command, std::string& out) {
    Encoder encoder(out);
    if (!command.caller.empty()) {
        std::string called;
        encode(Command{command.space, command.action}, called);
        encoder.u8(byte_of(std::max(version_of(called), topic_format)));
        encoder.varint(command.space.value).u8(tag_called).text(command.caller).text(called);
        return;
    }
    const auto version = version_of(command.action);
    encoder.u8(byte_of(version)).varint(command.space.value);
    const auto put = [&]<class Kind>(const Kind& action) {
        auto tag = tag_of<Kind>;
        if constexpr (std::is_same_v<Kind, ClearQueue>)
            if (action.resets) tag = tag_reset_queue;
        FieldWriter{encoder.u8(tag), version}(action);
    };
    std::visit(put, command.action);
}

/// Picks the field inside the visit, so that the compiler leaves out the other traits.
FormatVersion version_of(const Action& action) {
    return std::visit([](const auto& command) { return command.traits().format; }, action);
}

FormatVersion version_of(std::string_view bytes) { return {Decoder(bytes).u8()}; }

Namespace namespace_in(std::string_view bytes) {
    Decoder in(bytes);
    (void)in.u8();  // the version
    return {in.varint()};
}

bool is_publish(std::string_view bytes) {
    const auto tag_in = [](Decoder& in) {
        (void)in.u8();      // the version
        (void)in.varint();  // the namespace
        return in.u8();
    };
    Decoder in(bytes);
    if (const auto tag = tag_in(in); tag != tag_called) return tag == tag_of<Publish>;
    (void)in.text();  // the caller
    Decoder called(in.text());
    return tag_in(called) == tag_of<Publish>;
}

/// Decodes the three frequent commands in place.
Status CommandReader::read_action(Decoder& in, FormatVersion version) {
    auto& action = command_.action;
    if (auto* last = std::get_if<Send>(&action)) spare_bodies_.swap(last->bodies);
    if (auto* last = std::get_if<DeleteMessages>(&action)) spare_handles_.swap(last->handles);
    const auto tag = in.u8();
    CommandDecoder visit{in, version};
    if (tag == tag_of<Send>) {
        auto& send = action.emplace<Send>();
        send.bodies.swap(spare_bodies_);
        visit(send);
    } else if (tag == tag_of<Receive>) {
        visit(action.emplace<Receive>());
    } else if (tag == tag_of<DeleteMessages>) {
        auto& command = action.emplace<DeleteMessages>();
        command.handles.swap(spare_handles_);
        visit(command);
    } else {
        const auto* kind = std::ranges::find(tagged_kinds, tag, &TaggedKind::tag);
        if (kind == tagged_kinds.end())
            return fail(Code::corrupt, "command: unknown tag " + std::to_string(tag));
        action = kind->read(visit);
        if (tag == tag_reset_queue) std::get<ClearQueue>(action).resets = true;
    }
    return {};
}

Status CommandReader::read_bare(std::string_view bytes) {
    Decoder in(bytes);
    const FormatVersion version{in.u8()};
    if (!in.ok()) return fail(Code::corrupt, "command: no bytes");
    if (version > newest_format()) return tl::unexpected(too_new(version, newest_format()));
    command_.space = {in.varint()};
    command_.caller = {};
    CMQ_TRY(read_action(in, version));
    if (!in.done()) {
        CMQ_TRY(decode_properties(block_of(command_.action)));
        return fail(Code::corrupt, in.ok() ? "command: bytes after its end" : "command: cut short");
    }
    if (version != version_of(command_.action))
        return fail(Code::corrupt, "command: says nothing of version " +
                                       std::to_string(version.value) + ", which it begins with");
    return {};
}

Status CommandReader::read(std::string_view bytes) {
    Decoder in(bytes);
    const FormatVersion version{in.u8()};
    const Namespace space{in.varint()};
    if (in.u8() != tag_called || version < topic_format || version > newest_format())
        return read_bare(bytes);
    const auto caller = in.text();
    const auto called = in.text();
    if (!in.done() || caller.empty()) return fail(Code::corrupt, "command: no caller");
    CMQ_TRY(read_bare(called));
    if (command_.space != space || std::max(version_of(called), topic_format) != version)
        return fail(Code::corrupt, "command: is not what its caller asked for");
    command_.caller = caller;
    return {};
}

Result<Command> decode(std::string_view bytes) {
    CommandReader reader;
    CMQ_TRY(reader.read(bytes));
    return std::move(reader.command());
}

}  // namespace cmq::broker
