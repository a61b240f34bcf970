// wire/attachments.h: API responses in which the message bodies follow the JSON, unescaped.
//
//     {"code":0,...,"msgInfoList":[{"msgBodySize":5,...},{"msgBodySize":3,...}]} NUL hello bye
//
// A request asks for this with attachBodies=true. The bodies are concatenated in the order in which
// the JSON lists their messages. JSON has no NUL byte, so a response without one has no attached
// bodies. JsonWriter::attach writes such responses.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace cmq::protocol {

inline constexpr char attachments_mark = '\0';

/// Returns the JSON of an API response, without the raw message bodies that may follow it.
inline std::string_view json_part(std::string_view answer) {
    return answer.substr(0, answer.find(attachments_mark));
}

/// Reads, in order and without copying, the raw message bodies appended to an API response's JSON.
class Attachments {
public:
    explicit Attachments(std::string_view answer) : rest_(answer.substr(json_part(answer).size())) {
        if (!rest_.empty()) rest_.remove_prefix(1);
    }

    /// Returns the next `size` bytes, or nothing if fewer are left.
    std::optional<std::string_view> take(std::uint64_t size) {
        if (size > rest_.size()) return std::nullopt;
        const auto taken = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return taken;
    }
    bool done() const { return rest_.empty(); }

private:
    std::string_view rest_;
};

}  // namespace cmq::protocol
