// config/invitation.h: encodes a client's connection settings, with a secret key, as one line.
//
//     "cmq-invite-" base64url( CRC32C of the rest, endpoints, id, key, CA; separated by NUL )
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cmq::config {

inline constexpr std::string_view invitation_prefix = "cmq-invite-";
/// How messages name the source of the settings that came from an invitation.
inline constexpr std::string_view invitation_origin = "variable CMQ_INVITE";

struct Invitation {
    std::string endpoints{};
    std::string secret_id{};
    std::string secret_key{};
    std::string authority{};  // the CA certificates in PEM; empty: the system's trust store is used
};

std::string encode_invitation(const Invitation& invitation);
/// Finds the first invitation in pasted text. Its checksum shows where it ends, and that it is
/// whole. errors  invalid: there is none, it is damaged, or above 64 KiB. No error quotes `text`.
Result<Invitation> decode_invitation(std::string_view text);

/// Returns the certificates of a PEM file, without any private key beside them.
/// errors  those of read_text; invalid: the file has no certificates, or more than 32 KiB of them.
Result<std::string> authority_for_invitation(const std::filesystem::path& ca_file);

/// Returns a path at which only this process can read `text`. Needs no writable file system.
Result<std::string> file_in_memory(const std::string& text);

}  // namespace cmq::config
