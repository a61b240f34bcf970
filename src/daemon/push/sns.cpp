#include "push/sns.h"

#include <utility>

#include "amazon/envelope.h"
#include "base/text.h"
#include "broker/codec.h"
#include "push/webhook.h"

namespace cmq::push {
namespace {

Result<Letter> letter_with(amazon::Notice notice, const broker::PushTarget& target,
                           const broker::Delivery& message, Stamp now) {
    const auto url = CMQ_TRY(parse_url(target.address));
    Letter letter{target.space, target.id, net::Endpoint::of(url), {}};
    letter.request.method = "POST";
    letter.request.target = url.target;
    letter.request.timeout = answer_time;
    letter.request.body = std::move(notice.body);
    auto& headers = letter.request.headers;
    headers.emplace_back("x-amz-sns-message-type", notice.type);
    headers.emplace_back("x-amz-sns-message-id", notice.id);
    headers.emplace_back("x-amz-sns-topic-arn", notice.topic_arn);
    if (!notice.subscription_arn.empty())
        headers.emplace_back("x-amz-sns-subscription-arn", notice.subscription_arn);
    if (notice.is_raw) headers.emplace_back("x-amz-sns-rawdelivery", "true");
    headers.emplace_back("Content-Type", target.content_type.empty() ? "text/plain; charset=UTF-8"
                                                                     : target.content_type);
    headers.emplace_back("User-Agent", "Amazon Simple Notification Service Agent");
    sign_webhook(letter, target, message, now);
    CMQ_TRY(add_secret_headers(letter, target));
    return letter;
}

}  // namespace

Result<Letter> notification_letter(const broker::PushTarget& target, const Parcel& parcel,
                                   Stamp now) {
    const auto properties = CMQ_TRY(broker::decode_properties(parcel.body.properties));
    return letter_with(
        amazon::notification_for(target, parcel.message, parcel.body.text, properties), target,
        parcel.message, now);
}

Result<Letter> confirmation_letter(const broker::PushTarget& target, Stamp now) {
    CMQ_TRY(check_secrets_are_open(target));
    CMQ_TRY(check_can_sign(target, now));
    return letter_with(amazon::confirmation_for(target, now), target, {}, now);
}

}  // namespace cmq::push
