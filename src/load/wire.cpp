#include "load/wire.h"

#include <rapidjson/error/en.h>
#include <rapidjson/reader.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "base/hash.h"
#include "base/result.h"
#include "base/text.h"
#include "client/answer.h"
#include "client/requests.h"
#include "wire/attachments.h"
#include "wire/error_codes.h"
#include "wire/form.h"
#include "wire/json_input.h"
#include "wire/packets.h"
#include "wire/signature.h"

namespace cmq::load {
namespace {

namespace tcp = protocol::tcp;

constexpr std::string_view magic = R"({"id":")";
constexpr std::string_view alphabet =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.";
constexpr std::string_view hex_digits = "0123456789abcdef";
constexpr std::size_t run_at = 7, sender_at = 15, sequence_at = 19, started_at = 31, crc_at = 43;
static_assert(magic.size() == run_at);
static_assert(crc_at + 10 == load_body_bytes_min);

/// Returns an item for each letter of the alphabet, all of one length, and then the same again.
const std::string& filler_items() {
    static const auto text = [] {
        std::string made;
        for (const char letter : alphabet)
            made += R"({"sku":")" + std::string(4, letter) +
                    R"(-2041","name":"Blue cotton shirt, size M","quantity":2,"price":19.99},)";
        return made + made;
    }();
    return text;
}

/// Appends exactly `bytes`: a member of an object, or blanks if there is no room for one. The
/// filler differs between consecutive messages, so that their bytes cannot be mixed up unnoticed.
void append_filler(std::string& text, std::size_t bytes, std::uint64_t sequence) {
    constexpr std::string_view opening = R"(,"items":[)";
    constexpr auto bytes_min = opening.size() + 3;  // with an empty string as the only item
    if (bytes < bytes_min) return void(text.append(bytes, ' '));
    const auto cycle = filler_items().size() / 2, item = cycle / alphabet.size();
    const auto letter = sequence % alphabet.size(), rest = (bytes - bytes_min) % item;
    text.append(opening);
    for (auto left = bytes - bytes_min - rest; left > 0; left -= std::min(left, cycle))
        text.append(filler_items(), letter * item, std::min(left, cycle));
    text.append("\"").append(rest, alphabet[letter]).append("\"]");
}

void put_hex(char* at, std::size_t digits, std::uint64_t value) {
    for (std::size_t digit = digits; digit-- > 0; value >>= 4) at[digit] = hex_digits[value & 15];
}

std::optional<std::uint64_t> get_hex(std::string_view text, std::size_t at, std::size_t digits) {
    std::uint64_t value = 0;
    for (const char digit : text.substr(at, digits)) {
        const bool is_decimal = digit >= '0' && digit <= '9';
        if (!is_decimal && (digit < 'a' || digit > 'f')) return {};
        value =
            value << 4 | static_cast<std::uint64_t>(is_decimal ? digit - '0' : digit - 'a' + 10);
    }
    return value;
}

/// Of all but the checksum itself.
std::uint32_t checksum(std::string_view text) {
    return crc32c(text.substr(crc_at + 8), crc32c(text.substr(0, crc_at)));
}

/// 0, 1, 10, 11 ... 15, 2 ... 9: the signature sorts names as text.
std::vector<std::string> sorted_numbers(std::size_t count) {
    std::vector<std::string> numbers;
    for (std::size_t number = 0; number < count; ++number)
        numbers.push_back(std::to_string(number));
    std::sort(numbers.begin(), numbers.end());
    return numbers;
}

const std::vector<std::string>& numbers_of(std::size_t count) {
    static const auto all = [] {
        std::array<std::vector<std::string>, load_batch_max + 1> made;
        for (std::size_t each = 0; each < made.size(); ++each) made[each] = sorted_numbers(each);
        return made;
    }();
    return all.at(count);
}

/// Picks the members that a run needs from the stream of JSON tokens.
class Collector : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, Collector> {
public:
    Collector(LoadAnswer& answer, protocol::Attachments& attachments)
        : answer_(answer), attachments_(attachments) {}

    bool StartObject() {
        if (++depth_ == 2) is_in_next_ = key_ == "next";
        return true;
    }
    bool EndObject(rapidjson::SizeType) {
        if (!item_.body.empty()) {
            answer_.messages.push_back(std::move(item_));
        } else if (!item_.handle.empty()) {
            answer_.refused.push_back(std::move(item_.handle));
        }
        item_ = {};
        --depth_;
        return true;
    }
    bool Key(const char* text, rapidjson::SizeType bytes, bool) {
        key_ = {text, bytes};
        return true;
    }
    bool String(const char* text, rapidjson::SizeType bytes, bool) {
        const std::string_view value(text, bytes);
        if (key_ == "msgBody") item_.body = value;
        if (key_ == "receiptHandle") item_.handle = value;
        if (key_ == "message" && depth_ == 1) answer_.message = value;
        if (key_ == "message" && is_at_next()) answer_.next_message = value;
        return true;
    }
    bool Uint(unsigned value) {
        if (key_ == "code" && depth_ == 1) answer_.code = static_cast<int>(value);
        if (key_ == "code" && is_at_next()) answer_.next_code = static_cast<int>(value);
        if (key_ == "dequeueCount") item_.receives = value;
        if (key_ != "msgBodySize") return true;
        const auto attached = attachments_.take(value);
        item_.body = attached.value_or("");
        return attached.has_value();
    }

private:
    bool is_at_next() const { return depth_ == 2 && is_in_next_; }

    LoadAnswer& answer_;
    protocol::Attachments& attachments_;
    LoadAnswer::Item item_;
    std::string_view key_;
    int depth_ = 0;
    bool is_in_next_ = false;
};

net::HttpClient::Request packed(std::string packet) {
    net::HttpClient::Request request;
    request.body = std::move(packet);
    return request;
}

bool is_json(std::string_view answer) { return answer.starts_with('{'); }

Result<LoadAnswer> read_packet(std::string_view packet) {
    constexpr int deleted_in_part = 6010;
    const auto reply = tcp::read_reply(packet);
    if (!reply) return fail(Code::internal, "an answer without a number");
    LoadAnswer answer{reply->result, reply->error, {}, {}};
    if (reply->command == tcp::command::receive || reply->command == tcp::command::batch_receive) {
        const auto received = tcp::received_in(packet);
        answer.messages.reserve(received.size());
        for (const auto& one : received)
            answer.messages.push_back(
                {one.body, std::to_string(one.handle), static_cast<std::uint32_t>(one.receives)});
    }
    if (reply->result == 0) return answer;
    for (const auto handle : tcp::not_deleted_in(packet))
        answer.refused.push_back(std::to_string(handle));
    if (!answer.refused.empty()) {
        answer.code = deleted_in_part;
    } else if (const auto known = protocol::known_error(reply->result)) {
        answer.code = known->code;
    }
    return answer;
}

}  // namespace

std::string write_load_body(const LoadBody& body, std::size_t bytes) {
    CMQ_CHECK(bytes >= load_body_bytes_min);
    std::string text;
    text.reserve(bytes);
    text.append(magic).resize(crc_at + 8);
    put_hex(text.data() + run_at, 8, body.run);
    put_hex(text.data() + sender_at, 4, body.sender);
    put_hex(text.data() + sequence_at, 12, body.sequence);
    put_hex(text.data() + started_at, 12, static_cast<std::uint64_t>(body.started.count()));
    text += '"';
    append_filler(text, bytes - load_body_bytes_min, body.sequence);
    text += '}';
    put_hex(text.data() + crc_at, 8, checksum(text));
    return text;
}

std::optional<LoadBody> read_load_body(std::string_view text) {
    if (text.size() < load_body_bytes_min || !text.starts_with(magic)) return {};
    const auto run = get_hex(text, run_at, 8), sender = get_hex(text, sender_at, 4);
    const auto sequence = get_hex(text, sequence_at, 12), started = get_hex(text, started_at, 12);
    const auto crc = get_hex(text, crc_at, 8);
    if (!run || !sender || !sequence || !started || !crc || *crc != checksum(text)) return {};
    return LoadBody{static_cast<std::uint32_t>(*run), static_cast<std::uint16_t>(*sender),
                    *sequence, std::chrono::microseconds{*started}};
}

LoadRequests::LoadRequests(client::Signer signer, client::Endpoint endpoint, std::string queue)
    : has_forms_(endpoint.speaks == net::Speaks::http),
      signer_(std::move(signer)),
      key_(std::make_shared<const auth::HmacKey>(signer_.secret_key, auth::Digest::sha256)),
      escaped_id_(protocol::form_encode(signer_.secret_id)),
      target_(endpoint.path),
      address_(endpoint.cluster.empty() ? "" : endpoint.authority() + endpoint.path),
      signed_for_(client::signed_for(endpoint)),
      prefix_("POST" + endpoint.authority() + endpoint.path + endpoint.cluster + "?"),
      queue_(std::move(queue)) {
    CMQ_CHECK(protocol::form_encode(queue_) == queue_);
}

std::string LoadRequests::begin(std::string_view action) const {
    const auto seconds = std::chrono::floor<std::chrono::seconds>(clock_.wall());
    std::string text;
    text.reserve(512);  // enough for a request without a body or a batch
    text.append(prefix_)
        .append("Action=")
        .append(action)
        .append("&Nonce=1&SecretId=")
        .append(signer_.secret_id);
    text.append("&SignatureMethod=HmacSHA256");
    if (!address_.empty()) text.append("&SignedAddress=").append(address_);
    text.append("&Timestamp=").append(std::to_string(seconds.time_since_epoch().count()));
    return text;
}

net::HttpClient::Request LoadRequests::finish(std::string text) const {
    const auto signature = key_->sign({text});
    return finish(std::move(text), signature);
}

net::HttpClient::Request LoadRequests::finish(std::string text, std::string_view signature) const {
    text.erase(0, prefix_.size());
    if (escaped_id_ != signer_.secret_id)
        text.replace(text.find("&SecretId=") + 10, signer_.secret_id.size(), escaped_id_);
    text.append("&Signature=").append(protocol::form_encode(signature));
    net::HttpClient::Request request;
    request.method = "POST";
    request.target = target_;
    if (!address_.empty()) {
        text.replace(text.find("&SignedAddress=") + 15, address_.size(),
                     protocol::form_encode(address_));
        request.headers = {signed_for_};
    }
    request.body = std::move(text);
    return request;
}

std::string LoadRequests::with_list(std::string text, std::string_view list,
                                    std::span<const std::string> values) const {
    std::size_t bytes = text.size() + 256;
    for (const auto& value : values) bytes += value.size() + 24;
    text.reserve(bytes);
    const bool queue_first = list > "queueName";  // receiptHandle comes after queueName
    if (queue_first) text.append("&queueName=").append(queue_);
    if (values.size() == 1) {
        text.append("&").append(list).append("=").append(values[0]);
    } else {
        const auto& numbers = numbers_of(values.size());
        for (const auto& number : numbers)
            text.append("&").append(list).append(".").append(number).append("=").append(
                values[parse_digits(number).value_or(0)]);
    }
    if (!queue_first) text.append("&queueName=").append(queue_);
    return text;
}

net::HttpClient::Request LoadRequests::send(std::span<const std::string> bodies) const {
    if (!has_forms_) return packed(tcp::ask_send(queue_, bodies));
    const auto text = begin(bodies.size() == 1 ? "SendMessage" : "BatchSendMessage");
    auto plain = with_list(text, "msgBody", bodies);
    const auto is_plain = [](auto& body) {
        return protocol::plain_form_bytes(body) == body.size();
    };
    if (std::ranges::all_of(bodies, is_plain)) return finish(std::move(plain));
    std::vector<std::string> encoded;
    encoded.reserve(bodies.size());
    for (const auto& body : bodies) encoded.push_back(protocol::form_encode(body));
    return finish(with_list(text, "msgBody", encoded), key_->sign({plain}));
}

net::HttpClient::Request LoadRequests::remove(std::span<const std::string> handles,
                                              std::size_t next) const {
    if (!has_forms_) {
        std::vector<std::uint64_t> numbers;
        numbers.reserve(handles.size());
        for (const auto& handle : handles) numbers.push_back(parse_digits(handle).value_or(0));
        return packed(tcp::ask_remove(queue_, numbers));
    }
    auto text = begin(handles.size() == 1 ? "DeleteMessage" : "BatchDeleteMessage");
    if (next > 0) text.append("&attachBodies=true&nextNumOfMsg=").append(std::to_string(next));
    return finish(with_list(std::move(text), "receiptHandle", handles));
}

net::HttpClient::Request LoadRequests::receive(std::size_t count, std::chrono::seconds wait) const {
    if (!has_forms_)
        return packed(tcp::ask_receive(queue_, static_cast<std::uint32_t>(count), wait));
    auto text = begin(count == 1 ? "ReceiveMessage" : "BatchReceiveMessage");
    text.append("&attachBodies=true");
    if (count > 1) text.append("&numOfMsg=").append(std::to_string(count));
    text.append("&pollingWaitSeconds=").append(std::to_string(wait.count()));
    text.append("&queueName=").append(queue_);
    return finish(std::move(text));
}

net::HttpClient::Request LoadRequests::probe() const {
    if (!has_forms_) return packed(tcp::ask_heartbeat());
    return finish(begin("GetQueueAttributes").append("&queueName=").append(queue_));
}

Result<LoadAnswer> read_load_answer(std::string& text) {
    LoadAnswer answer;
    if (!is_json(text)) return read_packet(text);
    protocol::Attachments attachments(text);
    Collector collector(answer, attachments);
    rapidjson::Reader reader;
    protocol::InPlaceJsonInput stream(text);  // ends at the first NUL
    const auto parsed = reader.Parse<rapidjson::kParseInsituFlag>(stream, collector);
    if (parsed.IsError() || answer.code < 0)
        return fail(Code::internal, parsed.IsError() ? rapidjson::GetParseError_En(parsed.Code())
                                                     : "an answer without a code");
    if (!attachments.done()) return fail(Code::internal, "bytes follow the last body");
    return answer;
}

bool says_no_leader(std::string_view answer) {
    constexpr int no_leader = 10092;
    if (is_json(answer)) return client::says_no_leader(answer);
    const auto reply = tcp::read_reply(answer);
    return reply && reply->result == no_leader;
}

LoadOutcome outcome_of(const LoadAnswer& answer) {
    constexpr int unauthenticated = 4100, no_queue = 4440, server = 6000;
    if (answer.code == 0) return LoadOutcome::done;
    if (answer.code == unauthenticated || answer.code == no_queue) return LoadOutcome::hopeless;
    if (answer.code != server) return LoadOutcome::refused;
    // These are refused before anything was written.
    using enum broker::Reason;
    for (const auto reason : {disk_low, not_leader, copies_missing})
        if (api::has_number(answer.message, reason)) return LoadOutcome::refused;
    return LoadOutcome::unknown;
}

}  // namespace cmq::load
