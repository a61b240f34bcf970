#include "engine/core/entry.h"

#include "broker/codec.h"

namespace cmq::engine {

EntryWriter::EntryWriter(Stamp stamp, broker::FormatVersion format) {
    Encoder(payload_).u8(broker::byte_of(format)).i64(milliseconds_of(stamp));
}

void EntryWriter::add(std::string_view command) { Encoder(payload_).text(command); }

std::size_t EntryWriter::head_bytes_for(std::size_t first_command_bytes) {
    EntryWriter writer({}, {});
    Encoder(writer.payload_).varint(first_command_bytes);
    return writer.payload_.size();
}

void EntryWriter::begin_with(std::string&& buffer, std::size_t headroom) {
    Encoder(payload_).varint(buffer.size() - headroom);
    payload_ = std::move(buffer.replace(0, headroom, payload_));
}

Status check_format(std::string_view payload, broker::FormatVersion newest) {
    const broker::FormatVersion found{Decoder(payload).u8()};
    if (found > newest) return tl::unexpected(broker::too_new(found, newest));
    if (found < broker::oldest_format) return fail(Code::corrupt, "log entry without a version");
    return {};
}

Result<EntryView> read_entry(std::string_view payload, broker::FormatVersion newest) {
    CMQ_TRY(check_format(payload, newest));
    return read_remainder(payload, newest);
}

bool is_remainder(const raft::Entry& entry) {
    return entry.kind == raft::Kind::command && entry.payload->starts_with('\0');
}

Result<EntryView> read_remainder(std::string_view payload, broker::FormatVersion newest) {
    const bool is_whole = !payload.starts_with('\0');
    if (!is_whole) payload.remove_prefix(1);
    CMQ_TRY(check_format(payload, newest));
    Decoder in(payload);
    EntryView entry;
    entry.format = broker::FormatVersion{in.u8()};
    entry.stamp = stamp_of(in.i64());
    constexpr std::size_t usual_commands = 64;
    entry.commands.reserve(usual_commands);
    while (in.ok() && in.left() > 0) {
        if (!is_whole) entry.slots.push_back(static_cast<std::uint32_t>(in.varint()));
        entry.commands.push_back(in.text());
    }
    if (!in.done()) return fail(Code::corrupt, "log entry ends inside a command");
    for (const auto command : entry.commands)
        if (broker::version_of(command) > entry.format)
            return fail(Code::corrupt, "log entry has a command of a version above its own");
    return entry;
}

Result<std::string> remainder_of(std::string_view payload, std::span<const std::uint32_t> slots,
                                 broker::FormatVersion newest) {
    const auto entry = CMQ_TRY(read_remainder(payload, newest));
    std::string left(1, '\0');
    Encoder out(left);
    out.u8(broker::byte_of(entry.format)).i64(milliseconds_of(entry.stamp));
    std::uint32_t begin = 0;
    for (std::size_t at = 0; at < entry.commands.size(); ++at) {
        const auto command = CMQ_TRY(broker::decode(entry.commands[at]));
        if (!entry.slots.empty()) begin = entry.slots[at];
        const auto end =
            begin + static_cast<std::uint32_t>(broker::bodies_of(command.action).size());
        while (!slots.empty() && begin <= slots.front() && slots.front() < end) {
            const auto first = slots.front();
            std::uint32_t count = 0;  // side by side
            for (; !slots.empty() && slots.front() == first + count && first + count < end; ++count)
                slots = slots.subspan(1);
            std::string part;
            broker::encode(broker::with_bodies(command, first - begin, count), part);
            out.varint(first).text(part);
        }
        begin = end;
    }
    if (slots.empty()) return left;
    return fail(Code::corrupt, "log entry has no body " + std::to_string(slots.front()));
}

Result<std::vector<Carried>> read_bodies(std::string_view payload, broker::FormatVersion newest) {
    const auto entry = CMQ_TRY(read_remainder(payload, newest));
    std::vector<Carried> bodies;
    bodies.reserve(entry.commands.size());
    std::uint32_t slot = 0;
    broker::CommandReader reader;
    for (std::size_t at = 0; at < entry.commands.size(); ++at) {
        CMQ_TRY(reader.read(entry.commands[at]));
        if (!entry.slots.empty()) slot = entry.slots[at];
        const auto carried = broker::traits_of(reader.command().action).payload;
        if (!carried.bodies) continue;
        for (const auto body : *carried.bodies)
            bodies.push_back({slot++, body, carried.properties});
    }
    bodies.shrink_to_fit();  // The cache keeps them.
    return bodies;
}

}  // namespace cmq::engine
