// Any bytes as an answer are read or refused, by the client and by the load generator. Any bytes as
// bodies come back exactly from a form and from attachments.

#include "client/answer.h"

#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "load/wire.h"
#include "wire/form.h"
#include "wire/json.h"

namespace {

using namespace cmq;

void require(bool holds) {
    if (!holds) std::abort();
}

void read_answer(std::string answer) {
    (void)client::refusal_in(answer);
    (void)client::decode_messages(answer);
    (void)client::decode_next_messages(answer);
    (void)client::decode_peeked(answer);
    (void)client::decode_watched(answer);
    (void)load::read_load_answer(answer);
}

std::string answer_with(const std::vector<std::string_view>& bodies) {
    protocol::JsonWriter json;
    json.begin_object().number("code", 0).text("message", "").begin_list("msgInfoList");
    for (const auto body : bodies) {
        json.begin_object().attach("msgBodySize", body);
        json.digits("msgId", 1).digits("receiptHandle", 1).number("dequeueCount", 1);
        for (const auto* time : {"enqueueTime", "nextVisibleTime", "firstDequeueTime"})
            json.number(time, 1);
        json.end_object();
    }
    return json.end_list().end_object().take();
}

void check_attachments(const std::vector<std::string_view>& bodies) {
    const auto answer = answer_with(bodies);
    const auto messages = client::decode_messages(answer);
    require(messages && messages->size() == bodies.size());
    for (std::size_t at = 0; at < bodies.size(); ++at) require((*messages)[at].body == bodies[at]);
    require(!client::decode_messages(answer + 'x'));
    if (!bodies.back().empty())
        require(!client::decode_messages(std::string_view(answer).substr(0, answer.size() - 1)));
}

void check_form(const std::vector<std::string_view>& bodies) {
    auth::Parameters parameters;
    for (const auto body : bodies) parameters.emplace_back("msgBody", body);
    const auto parsed = protocol::parse_form(protocol::to_form(parameters));
    require(parsed && *parsed == parameters);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    read_answer(std::string(bytes));
    // Mutation rarely comes up with a whole answer, so it gets to overwrite a part of one.
    auto answer = answer_with({"first", "second"});
    read_answer(answer.replace(data[0] % answer.size(), size - 1, bytes.substr(1)));

    auto bodies = split(bytes.substr(1), bytes.front());
    if (bodies.size() > load::load_batch_max) bodies.resize(load::load_batch_max);
    check_attachments(bodies);
    check_form(bodies);
    return 0;
}
