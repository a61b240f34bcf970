#include "cluster/rpc/notices.h"

#include "base/bytes.h"

namespace cmq::cluster {

std::string encode(const engine::GiveBack& given) {
    std::string bytes;
    Encoder out(bytes);
    out.varint(given.space.value).text(given.queue).varint(given.handles.size());
    for (const auto handle : given.handles) out.varint(handle);
    return bytes;
}

Result<engine::GiveBack> decode_given(std::string_view bytes) {
    Decoder in(bytes);
    engine::GiveBack given;
    given.space.value = in.varint();
    given.queue = in.text();
    for (auto left = in.varint(); left > 0 && in.ok(); --left) given.handles.push_back(in.varint());
    if (!in.done()) return fail(Code::corrupt, "not what was given");
    return given;
}

std::string give_back_call(std::string_view given) {
    return std::string(1, give_back_mark).append(given);
}

std::optional<std::string_view> given_back(std::string_view call) {
    if (call.empty() || call.front() != give_back_mark) return std::nullopt;
    return call.substr(1);
}

}  // namespace cmq::cluster
