// config/invitation.h: encodes a client's connection settings, with a secret key, as one line.
//
//     "cmq-invite-" + base64url(CRC32C of FIELDS, in decimal + FIELDS)
//     FIELDS = NUL endpoints NUL access key id NUL secret key NUL CA certificates
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cmq::config {

inline constexpr std::string_view invitation_prefix = "cmq-invite-";
/// The source that error messages name for connection settings taken from CMQ_INVITE.
inline constexpr std::string_view invitation_origin = "variable CMQ_INVITE";

struct Invitation {
    std::string endpoints{};
    std::string secret_id{};
    std::string secret_key{};
    std::string authority{};  // the CA certificates in PEM; empty: the system's trust store is used
};

std::string encode_invitation(const Invitation& invitation);
/// Decodes the first "cmq-invite-..." token (a client's connection settings) in pasted text. Its
/// checksum shows where the token ends, and that it is intact. No error quotes `text`.
/// errors  invalid: there is no token, or it is damaged or larger than 64 KiB.
Result<Invitation> decode_invitation(std::string_view text);

/// Returns the certificates of a PEM file, without any private key beside them. Fails if the file
/// cannot be read, has no certificates, or has more than 32 KiB of them.
Result<std::string> authority_for_invitation(const std::filesystem::path& ca_file);

/// Puts `text` in a private in-memory file, and returns its path. Needs no writable file system.
Result<std::string> file_in_memory(const std::string& text);

}  // namespace cmq::config
