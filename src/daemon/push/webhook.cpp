#include "push/webhook.h"

#include "api/webhook.h"
#include "base/hash.h"
#include "base/text.h"
#include "broker/sealed.h"
#include "wire/signature.h"

namespace cmq::push {

std::string signing_key(broker::Protocol protocol, const std::string& secret) {
    if (protocol == broker::Protocol::function) return secret;
    if (protocol == broker::Protocol::stream) {
        const auto colon = secret.find(':');
        return colon == secret.npos ? "" : secret.substr(colon + 1);
    }
    // A secret that was stored before format 12 may be malformed. Its pushes must not stop.
    return broker::webhook_key(secret).value_or(secret);
}

void sign_webhook(Letter& letter, const broker::PushTarget& target, const broker::Delivery& message,
                  Stamp now) {
    if (target.secret.empty()) return;
    // The source is hashed because it has a dot, which would make the signed text ambiguous.
    const auto id =
        "msg_" + std::to_string(xxh3(target.source, 0)) + '_' + std::to_string(message.id.value);
    const auto timestamp = std::to_string(milliseconds_of(now) / 1'000);
    const auto signature = [&](const std::string& secret) {
        const auth::HmacKey key(signing_key(target.protocol, secret), auth::Digest::sha256);
        return "v1," + key.sign({id, ".", timestamp, ".", letter.request.body});
    };
    auto signatures = signature(target.secret);
    if (const auto& old = target.old_secret; now < old.expires && !broker::is_sealed(old.value))
        signatures += ' ' + signature(old.value);
    auto& headers = letter.request.headers;
    headers.emplace_back("webhook-id", id);
    headers.emplace_back("webhook-timestamp", timestamp);
    headers.emplace_back("webhook-signature", signatures);
}

Status add_secret_headers(Letter& letter, const broker::PushTarget& target) {
    auto& headers = letter.request.headers;
    const auto own = CMQ_TRY(broker::parse_webhook_headers(target.headers));
    for (const auto& header : own) {
        std::erase_if(headers, [&header](const auto& other) {
            return equal_ignoring_case(other.first, header.name);
        });
        headers.emplace_back(header.name, header.value);
    }
    letter.secret_headers = own.size();
    if (target.basic_auth.empty()) return {};
    headers.emplace_back("Authorization", "Basic " + base64_encode(target.basic_auth));
    ++letter.secret_headers;
    return {};
}

}  // namespace cmq::push
