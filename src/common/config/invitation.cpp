#include "config/invitation.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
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

/// Drops all that mail and chat put into a text: line breaks, quote marks, invisible characters.
std::string base64url_letters_in(std::string_view text) {
    constexpr std::string_view hex = "0123456789ABCDEF";
    std::string bytes;  // without the escapes of quoted-printable, such as =C2=A0
    for (std::size_t at = 0; at < text.size(); ++at) {
        const auto next = text.substr(at + 1, 2);
        const bool is_escape =
            text[at] == '=' && next.size() == 2 && next.find_first_not_of(hex) == next.npos;
        bytes += is_escape ? static_cast<char>(parse_hex(next).value_or(0)) : text[at];
        if (is_escape) at += 2;
    }
    std::string letters;
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        const char c = bytes[at];
        const auto wide = std::string_view(bytes).substr(at, 3);
        if (wide >= "\u2010" && wide <= "\u2015") letters += '-';  // typographic hyphens, dashes
        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
            c == '-' || c == '_')
            letters += c;
    }
    return letters;
}

/// Returns the longest beginning of `bytes` that has this checksum; empty if none has.
std::string_view checked_part(std::string_view bytes, std::uint64_t checksum) {
    std::size_t size = 0;
    std::uint32_t crc = 0;
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        crc = crc32c(bytes.substr(at, 1), crc);
        if (crc == checksum) size = at + 1;
    }
    return bytes.substr(0, size);
}

}  // namespace

std::string encode_invitation(const Invitation& invitation) {
    const auto fields = '\0' + invitation.endpoints + '\0' + invitation.secret_id + '\0' +
                        invitation.secret_key + '\0' + invitation.authority;
    return std::string(invitation_prefix) +
           base64url_encode(std::to_string(crc32c(fields)) + fields);
}

Result<Invitation> decode_invitation(std::string_view text) {
    const auto letters = base64url_letters_in(text), small = lower(letters);
    auto at = small.find(invitation_prefix);
    if (at == std::string::npos)
        return fail(Code::invalid, "not an invitation; cmq key create --invite prints one");
    if (letters.size() - at > invitation_bytes_max)
        return fail(Code::invalid, "the invitation is larger than 64 KiB");
    while (at != std::string::npos) {
        const auto begin = at + invitation_prefix.size();
        at = small.find(invitation_prefix, begin);
        auto encoded = letters.substr(begin, at - begin);
        encoded.resize((encoded.size() + 3) / 4 * 4, 'A');
        const auto bytes = base64url_decode(encoded).value_or("");
        const auto digits = std::min(bytes.find('\0'), bytes.size());
        const auto checksum = parse_digits(bytes.substr(0, digits));
        if (!checksum) continue;  // A sentence mentions the prefix.
        const auto fields =
            split(checked_part(std::string_view(bytes).substr(digits), *checksum), '\0');
        // A later invitation, as in a quoted mail, must not stand in for a damaged one.
        if (fields.size() != 5 || fields[1].empty() || fields[2].empty() || fields[3].empty())
            break;
        return Invitation{std::string(fields[1]), std::string(fields[2]), std::string(fields[3]),
                          std::string(fields[4])};
    }
    return fail(Code::invalid, "the invitation is incomplete or damaged; copy all of it");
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
