#include "cluster/rpc/notices.h"

#include "base/fields.h"

namespace cmq::cluster {

std::string encode(const engine::GiveBack& given) {
    return encode_fields(given.space, given.queue, given.handles);
}

Result<engine::GiveBack> decode_given(std::string_view bytes) {
    engine::GiveBack given;
    if (!decode_fields(bytes, given.space, given.queue, given.handles))
        return fail(Code::corrupt, "not what was given");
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
