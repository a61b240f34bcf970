#include "config/invitation.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <map>
#include <mutex>
#include <system_error>

#include "base/hash.h"
#include "base/text.h"
#include "config/files.h"

namespace cmq::config {
namespace {

constexpr std::size_t invitation_bytes_max = 64U << 10U;  // Linux limits a variable to 128 KiB.

}  // namespace

std::string encode_invitation(const Invitation& invitation) {
    const auto fields = '\0' + invitation.endpoints + '\0' + invitation.secret_id + '\0' +
                        invitation.secret_key + '\0' + invitation.authority;
    return std::string(invitation_prefix) +
           base64url_encode(std::to_string(crc32c(fields)) + fields);
}

Result<Invitation> decode_invitation(std::string_view line) {
    line = trimmed(line);
    if (!line.starts_with(invitation_prefix))
        return fail(Code::invalid, "not an invitation; cmq key create --invite prints one");
    if (line.size() > invitation_bytes_max)
        return fail(Code::invalid, "the invitation is larger than 64 KiB");
    const auto bytes = base64url_decode(line.substr(invitation_prefix.size())).value_or("");
    auto fields = split(bytes, '\0');
    fields.resize(5);
    Invitation invitation{std::string(fields[1]), std::string(fields[2]), std::string(fields[3]),
                          std::string(fields[4])};
    if (encode_invitation(invitation) != line || fields[1].empty() || fields[2].empty() ||
        fields[3].empty())
        return fail(Code::invalid, "the invitation is incomplete or damaged; copy the whole line");
    return invitation;
}

Result<std::string> authority_for_invitation(const std::filesystem::path& ca_file) {
    constexpr std::string_view first = "-----BEGIN CERTIFICATE-----";
    constexpr std::string_view last = "-----END CERTIFICATE-----";
    const auto text = CMQ_TRY(read_text(ca_file));
    std::string certificates;
    for (auto at = text.find(first); at != std::string::npos; at = text.find(first, at + 1)) {
        const auto end = text.find("-----", at + first.size());
        if (end != std::string::npos) certificates.append(text, at, end - at).append(last) += '\n';
    }
    if (certificates.empty() || certificates.size() > invitation_bytes_max / 2)
        return fail(Code::invalid, ca_file.string() +
                                       " holds no certificate, or more than 32 KiB of them; name "
                                       "the broker's CA with --ca-file");
    return certificates;
}

/// Settings are resolved many times, and their users keep only the path. So each file stays open.
Result<std::string> file_in_memory(const std::string& text) {
    static std::mutex mutex;
    static std::map<std::string, std::string> paths;
    const std::lock_guard lock(mutex);
    if (const auto known = paths.find(text); known != paths.end()) return known->second;
    const int file = ::memfd_create("cmq-ca", MFD_CLOEXEC);
    if (file >= 0 && ::write(file, text.data(), text.size()) == std::ssize(text))
        return paths[text] = "/proc/self/fd/" + std::to_string(file);
    const auto why = std::generic_category().message(errno);
    if (file >= 0) ::close(file);
    return fail(Code::io, "could not keep the invitation's CA in memory: " + why);
}

}  // namespace cmq::config
