#include "node/identity/backup_secrets.h"

#include <array>

#include "auth/root_keys.h"
#include "base/clock.h"
#include "base/text.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;

constexpr std::array client_key_files{"keys.yaml", "secret_key"};

fs::path sealed_copy(const fs::path& data, const std::string& name) {
    return data / "identity" / (name + ".sealed");
}

/// Writes the files as a node has them that keeps its secrets in its data directory.
Status install_secrets(store::Files& files, const fs::path& data, const HeldSecrets& held) {
    const auto folder = data / "identity";
    auto authority = held.active().authority;
    if (!held.active().has_authority())
        authority = CMQ_TRY(net::make_authority(authority_name, SystemClock().wall()));
    CMQ_TRY(write_whole(files, folder / "ca.pem", authority.certificate));
    CMQ_TRY(write_whole(files, folder / "ca_key.pem", authority.key));
    CMQ_TRY(write_whole(files, stored_secrets_file(data), secrets_text(held.generations)));
    CMQ_TRY(write_whole(files, secrets_in_use_file(data), in_use_text(held.in_use)));
    for (const auto* name : client_key_files)
        CMQ_TRY(files.remove_if_there(sealed_copy(data, name)));
    return files.sync_directory(folder);
}

}  // namespace

Status remove_secrets(store::Files& files, const fs::path& data) {
    CMQ_TRY(auth::check_can_seal());
    const auto folder = data / "identity";
    auto held = CMQ_TRY(read_held_secrets(files, data, {}));
    const auth::RootKeys keys({held.active().root_key});
    for (const auto* name : client_key_files) {
        if (!CMQ_TRY(files.exists(folder / name))) continue;
        const auto file = CMQ_TRY(files.open(folder / name, store::Open::reading));
        const auto size = CMQ_TRY(file->size());
        const auto text = CMQ_TRY(file->read(0, static_cast<std::size_t>(size)));
        CMQ_TRY(write_whole(files, sealed_copy(data, name), keys.seal(text, name)));
        CMQ_TRY(files.remove(folder / name));
    }
    held.in_use.is_elsewhere = true;
    held.in_use.active = held.active().id();
    CMQ_TRY(write_whole(files, secrets_in_use_file(data), in_use_text(held.in_use)));
    for (const auto& file : {stored_secrets_file(data), folder / "ca_key.pem"})
        CMQ_TRY(files.remove_if_there(file));
    return files.sync_directory(folder);
}

Result<bool> lacks_secrets(store::Files& files, const fs::path& data) {
    return files.exists(sealed_copy(data, client_key_files.front()));
}

Status restore_secrets(store::Files& files, const fs::path& data, const fs::path& file) {
    HeldSecrets held;
    held.in_use = CMQ_TRY(read_secrets_in_use(files, data));
    held.in_use.is_elsewhere = false;
    held.generations = CMQ_TRY(read_secrets(files, file));
    if (!held.find(held.in_use.active))
        return fail(Code::invalid, file.string() + ": lacks the root key of this backup, " +
                                       hex_encode(held.in_use.active) +
                                       "; use the secrets from the time when the backup was made");
    // The backup may be from the middle of a rotation, which needs the next generation to finish.
    auto kept = static_cast<std::size_t>(&held.active() - held.generations.data()) + 1;
    if (kept < held.generations.size() && held.active().has_authority() &&
        held.generations[kept].has_authority())
        ++kept;
    held.generations.resize(kept);
    const auth::RootKeys keys({held.active().root_key});
    for (const auto* name : client_key_files) {
        if (!CMQ_TRY(files.exists(sealed_copy(data, name)))) continue;
        const auto sealed = CMQ_TRY(files.open(sealed_copy(data, name), store::Open::reading));
        const auto size = CMQ_TRY(sealed->size());
        const auto text = keys.open(CMQ_TRY(sealed->read(0, static_cast<std::size_t>(size))), name);
        if (!text)
            return fail(Code::corrupt, "the backup's " + std::string(name) +
                                           " is damaged: " + text.error().message);
        CMQ_TRY(write_whole(files, data / "identity" / name, *text));
    }
    return install_secrets(files, data, held);
}

Status replace_secrets(store::Files& files, const fs::path& data) {
    constexpr std::size_t key_bytes = 16;
    const auto folder = data / "identity";
    const auto id = "AKID" + hex_encode(random_bytes(key_bytes));
    CMQ_TRY(write_whole(files, folder / "secret_id", id + '\n'));
    CMQ_TRY(write_whole(files, folder / "secret_key", hex_encode(random_bytes(key_bytes)) + '\n'));
    CMQ_TRY(write_whole(files, folder / "keys.yaml",
                        "keys:\n  - id: " + id + "\n    secret_key_file: secret_key\n"));
    HeldSecrets held;
    held.generations.push_back({{}, random_bytes(auth::root_key_bytes)});
    return install_secrets(files, data, held);
}

Status share_secrets(store::Files& files, const fs::path& first, const fs::path& data) {
    const auto from = first / "identity";
    for (const auto& file :
         {from / "ca.pem", from / "ca_key.pem", from / "keys.yaml", from / "secret_id",
          from / "secret_key", stored_secrets_file(first), secrets_in_use_file(first)}) {
        if (!CMQ_TRY(files.exists(file))) continue;
        const auto opened = CMQ_TRY(files.open(file, store::Open::reading));
        const auto size = CMQ_TRY(opened->size());
        const auto text = CMQ_TRY(opened->read(0, static_cast<std::size_t>(size)));
        CMQ_TRY(write_whole(files, data / "identity" / file.filename(), text));
    }
    for (const auto* name : client_key_files)
        CMQ_TRY(files.remove_if_there(sealed_copy(data, name)));
    return files.sync_directory(data / "identity");
}

}  // namespace cmq::node
