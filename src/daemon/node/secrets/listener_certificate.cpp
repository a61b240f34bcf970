#include "node/secrets/listener_certificate.h"

#include "base/text.h"
#include "net/tls/certificates.h"
#include "node/identity/setup.h"

namespace cmq::node {

Status keep_listener_certificate(store::Files& files, const Options& options,
                                 const HeldSecrets& secrets, Stamp now) {
    if (!options.issues_certificate) return {};
    const auto folder = options.certificate.parent_path();
    CMQ_TRY(files.make_directory(folder));
    const auto trusted = secrets.trusted();
    const bool is_own_ca_file = options.ca_file.parent_path() == folder;
    if (is_own_ca_file && CMQ_TRY(read_if_there(files, options.ca_file)) != trusted)
        CMQ_TRY(write_whole(files, options.ca_file, trusted));

    auto more = options.tls_names;
    if (const auto url = parse_url(options.advertise)) more.push_back(url->host);
    const auto names = certificate_names(options.listen, more);
    const auto& issuer = secrets.active().authority;
    net::Identity present;
    present.certificate = CMQ_TRY(read_if_there(files, options.certificate)).value_or("");
    present.key = CMQ_TRY(read_if_there(files, options.key)).value_or("");
    const auto validity = net::validity(present.certificate);
    if (validity && validity->includes(now) && net::has_issued(issuer.certificate, present) &&
        net::is_for(present.certificate, names))
        return {};
    const auto issued = CMQ_TRY(net::issue_certificate(issuer, names, now));
    CMQ_TRY(write_whole(files, options.key, issued.key));
    return write_whole(files, options.certificate, issued.certificate);
}

bool has_own_certificate(store::Files& files, const Options& options, const std::string& host) {
    const auto text_of = [&files](const auto& file) {
        return read_whole(files, file).value_or("");
    };
    const net::Identity own{text_of(options.certificate), text_of(options.key)};
    return net::has_issued(text_of(options.ca_file), own) && net::is_for(own.certificate, {host});
}

}  // namespace cmq::node
