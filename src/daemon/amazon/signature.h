// amazon/signature.h: AWS Signature Version 4, in the Authorization header or in the query.
//
//     request   = METHOD \n path \n sorted query \n headers \n names of headers \n
//     hex(sha256(body)) text      = AWS4-HMAC-SHA256 \n time \n DATE/REGION/SERVICE/aws4_request \n
//     hex(sha256(request)) key       = hmac(hmac(hmac(hmac("AWS4" + secret key, DATE), REGION),
//     SERVICE), "aws4_request") signature = hex(hmac(key, text))
//
// Source: IAM User Guide, "Create a signed AWS API request".
#pragma once

#include <string_view>

#include "amazon/conversation.h"
#include "amazon/failure.h"

namespace cmq::amazon {

inline constexpr std::string_view signing_algorithm = "AWS4-HMAC-SHA256";

/// What a request says of its signature. It points into the request and its decoded query.
struct Claim {
    std::string_view key_id, date, region, service;
    std::string_view scope;  // DATE/REGION/SERVICE/aws4_request
    std::string_view time;   // X-Amz-Date: 20260101T120000Z
    std::string_view signed_headers, signature, token;
    std::optional<std::chrono::seconds> lifetime{};  // only if the signature is in the query
};

/// `query` is that of `request`, decoded. errors  no_signature, incomplete_signature.
Checked<Claim> claim_of(const Request& request, const auth::Parameters& query);

/// errors  unknown_key, wrong_signature, expired.
Checked<auth::Caller> verify(Claim claim, const Request& request, const auth::Parameters& query,
                             const auth::Credentials& credentials, const Options& options,
                             Stamp now);

}  // namespace cmq::amazon
