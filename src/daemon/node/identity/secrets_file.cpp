#include "node/identity/secrets_file.h"

#include <algorithm>
#include <sstream>

#include "auth/join_token.h"
#include "auth/root_keys.h"
#include "base/clock.h"
#include "base/text.h"
#include "base/text_input.h"
#include "broker/sealed.h"
#include "node/identity/setup.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view root_key_label = "CMQ ROOT KEY";
constexpr std::size_t generations_max = 8;

struct PemBlock {
    std::string label{}, body{};
    std::string text{};  // all of its lines
};

/// Skips what stands between the blocks, as OpenSSL does.
Result<std::vector<PemBlock>> pem_blocks(std::string_view text) {
    constexpr std::string_view opening = "-----BEGIN ", dashes = "-----";
    std::vector<PemBlock> blocks;
    bool is_open = false;
    std::istringstream lines{std::string(text)};
    for (std::string read; std::getline(lines, read);) {
        if (read.ends_with('\r')) read.pop_back();
        const auto line = trimmed(read);
        if (!is_open) {
            if (!line.starts_with(opening) || !line.ends_with(dashes)) continue;
            auto label = line.substr(opening.size());
            label.remove_suffix(dashes.size());
            blocks.push_back({std::string(label)});
            is_open = true;
        } else if (line == "-----END " + blocks.back().label + "-----") {
            is_open = false;
        } else {
            blocks.back().body += line;
        }
        blocks.back().text.append(line).append("\n");
    }
    if (is_open) return fail(Code::invalid, "its last part is cut off");
    return blocks;
}

/// A root key is followed by its id, so that damage does not turn it into another key.
Result<std::string> root_key_in(const PemBlock& block) {
    const auto bytes = base64_decode(block.body).value_or("");
    auto key = bytes.substr(0, auth::root_key_bytes);
    if (key.size() == auth::root_key_bytes && bytes == key + auth::root_key_id(key)) return key;
    return fail(Code::invalid, "a root key in it is damaged");
}

Status check_each_authority(const fs::path& file, const Generations& generations) {
    for (const auto& generation : generations) {
        if (!generation.has_authority())
            return fail(Code::invalid, file.string() +
                                           ": the certificate and the key of the CA must come "
                                           "before the root key; see: cmq init --help");
        if (const auto checked = net::check_authority(generation.authority); !checked)
            return fail(Code::invalid, file.string() + ": " + checked.error().message);
    }
    return {};
}

Result<Generations> read_stored_secrets(store::Files& files, const fs::path& data) {
    const auto file = stored_secrets_file(data);
    if (!CMQ_TRY(files.exists(file))) return Generations{};
    auto stored = read_secrets(files, file);
    if (!stored && stored.error().code == Code::invalid) stored.error().code = Code::corrupt;
    return stored;
}

/// Returns whether `name` and `value` are a line of the file "secrets_in_use".
bool take_in_use_line(SecretsInUse& in_use, const std::string& name, const std::string& value) {
    if (name == "old_tokens_until") return true;  // Releases up to 0.6.0 may have written it.
    if (name == "stored") {
        in_use.is_elsewhere = true;
        return value == "elsewhere";
    }
    const auto bytes = hex_decode(value).value_or("");
    if (name == "fingerprint_key") return broker::is_sealed(in_use.sealed_fingerprint_key = bytes);
    if (name == "previous_key") return broker::is_sealed(in_use.sealed_previous_key = bytes);
    if (name == "active") in_use.active = bytes;
    if (name == "retired") in_use.retired.push_back(bytes);
    return (name == "active" || name == "retired") && bytes.size() == broker::root_key_id_bytes;
}

}  // namespace

std::string Generation::id() const { return auth::root_key_id(root_key); }

Result<Generation> make_generation(Stamp now) {
    Generation made;
    made.root_key = random_bytes(auth::root_key_bytes);
    // Two CAs with one name confuse some clients.
    const auto name = std::string(authority_name) + ' ' + hex_encode(made.id());
    made.authority = CMQ_TRY(net::make_authority(name, now));
    return made;
}

std::string secrets_text(const Generations& generations) {
    std::string text;
    for (const auto& generation : generations) {
        for (const auto* part : {&generation.authority.certificate, &generation.authority.key}) {
            text += *part;
            if (!part->empty() && !part->ends_with('\n')) text += '\n';
        }
        text.append("-----BEGIN ").append(root_key_label).append("-----\n");
        text += base64_encode(generation.root_key + generation.id());
        text.append("\n-----END ").append(root_key_label).append("-----\n");
    }
    return text;
}

Result<Generations> parse_secrets(std::string_view text) {
    Generations generations;
    Generation next;
    const auto blocks = CMQ_TRY(pem_blocks(decode_text(text)));
    for (const auto& block : blocks) {
        if (block.label == "CERTIFICATE") next.authority.certificate += block.text;
        if (block.label.ends_with("PRIVATE KEY")) next.authority.key = block.text;
        if (block.label != root_key_label) continue;
        next.root_key = CMQ_TRY(root_key_in(block));
        if (next.has_authority() == next.authority.key.empty())
            return fail(Code::invalid, "a CA in it lacks its certificate or its key");
        if (std::ranges::find(generations, next.root_key, &Generation::root_key) ==
            generations.end())
            generations.push_back(next);
        next = {};
    }
    if (generations.empty() || next.has_authority() || !next.authority.key.empty())
        return fail(Code::invalid, "it does not end with a root key; see: cmq init --help");
    if (generations.size() > generations_max)
        return fail(Code::invalid, "it has more than " + std::to_string(generations_max) +
                                       " root keys; remove the retired ones");
    return generations;
}

Result<Generations> read_secrets(store::Files& files, const fs::path& file) {
    auto generations = parse_secrets(CMQ_TRY(read_whole(files, file)));
    if (!generations)
        return fail(Code::invalid, file.string() + ": " + generations.error().message);
    return generations;
}

std::string token_secret_of(const Generation& generation) {
    return auth::derive_key(generation.root_key, "join tokens");
}

Result<std::string> make_join_token(const Generation& generation, Stamp expires) {
    const auto fingerprint = CMQ_TRY(net::fingerprint(generation.authority.certificate));
    return auth::make_token(token_secret_of(generation),
                            {random_bytes(auth::join_token_id_bytes), expires, fingerprint});
}

std::string owner_secret_of(const Generation& generation) {
    return hex_encode(auth::derive_key(generation.root_key, "owner"));
}

std::string in_use_text(const SecretsInUse& in_use) {
    std::string text = in_use.is_elsewhere ? "stored elsewhere\n" : "";
    if (!in_use.active.empty()) text += "active " + hex_encode(in_use.active) + '\n';
    for (const auto& id : in_use.retired) text += "retired " + hex_encode(id) + '\n';
    if (!in_use.sealed_fingerprint_key.empty())
        text += "fingerprint_key " + hex_encode(in_use.sealed_fingerprint_key) + '\n';
    if (!in_use.sealed_previous_key.empty())
        text += "previous_key " + hex_encode(in_use.sealed_previous_key) + '\n';
    return text;
}

fs::path stored_secrets_file(const fs::path& data) { return data / "identity" / "secrets.pem"; }
fs::path secrets_in_use_file(const fs::path& data) { return data / "identity" / "secrets_in_use"; }

Result<SecretsInUse> read_secrets_in_use(store::Files& files, const fs::path& data) {
    const auto file = secrets_in_use_file(data);
    std::istringstream words(CMQ_TRY(read_if_there(files, file)).value_or(""));
    SecretsInUse in_use;
    for (std::string name, value; words >> name;)
        if (!(words >> value) || !take_in_use_line(in_use, name, value))
            return fail(Code::corrupt, file.string() + ": not what was written");
    return in_use;
}

const Generation* HeldSecrets::find(std::string_view id) const {
    const auto found = std::ranges::find(generations, id, &Generation::id);
    return found == generations.end() ? nullptr : &*found;
}

const Generation& HeldSecrets::active() const {
    CMQ_CHECK(!generations.empty());
    const auto* found = find(in_use.active);
    return found ? *found : generations.front();
}

std::string HeldSecrets::trusted() const {
    const auto& first = active();
    auto text = first.authority.certificate;
    for (const auto& generation : generations)
        if (&generation != &first) text += generation.authority.certificate;
    return text;
}

Result<HeldSecrets> read_held_secrets(store::Files& files, const fs::path& data,
                                      const fs::path& file) {
    HeldSecrets held;
    held.in_use = CMQ_TRY(read_secrets_in_use(files, data));
    held.generations = CMQ_TRY(read_stored_secrets(files, data));
    auto& in_use = held.in_use;
    in_use.is_elsewhere = !file.empty();
    if (in_use.is_elsewhere) {
        if (in_use.active.empty() && !held.generations.empty()) in_use.active = held.active().id();
        held.generations = CMQ_TRY(read_secrets(files, file));
        CMQ_TRY(check_each_authority(file, held.generations));
        if (in_use.active.empty()) in_use.active = held.active().id();
    }
    std::erase_if(held.generations, [&in_use](const Generation& generation) {
        return std::ranges::find(in_use.retired, generation.id()) != in_use.retired.end();
    });
    if (in_use.active.empty() || held.find(in_use.active)) return held;
    const auto lack = ": lacks the root key that this node uses, " + hex_encode(in_use.active);
    if (in_use.is_elsewhere) return fail(Code::invalid, file.string() + lack);
    return fail(Code::corrupt, stored_secrets_file(data).string() + lack +
                                   "; set cluster.secrets, or copy the file from another node");
}

}  // namespace cmq::node
