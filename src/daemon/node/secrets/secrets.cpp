#include "node/secrets/secrets.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "config/files.h"
#include "node/identity/setup.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view fingerprint_key_purpose = "fingerprint key";
constexpr std::string_view previous_key_purpose = "previous root key";

/// The Base64 of a PEM key, whatever line ends its file has.
std::string key_material(const std::string& pem) {
    std::istringstream words(pem.substr(std::min(pem.find("PRIVATE KEY-----"), pem.size())));
    std::string material;
    for (std::string word; words >> word && !word.starts_with("-----END");) material += word;
    return material;
}

Status replace_if_different(store::Files& files, const fs::path& file, const std::string& text) {
    if (CMQ_TRY(read_if_there(files, file)).value_or("") == text) return {};
    std::error_code failed;  // leaves an empty path
    auto target = fs::canonical(file, failed);
    if (target.empty()) target = fs::absolute(file);
    CMQ_TRY(files.make_directory(target.parent_path()));
    CMQ_TRY(write_whole(files, target, text));
    return files.sync_directory(target.parent_path());
}

/// Whether the first certificate in `text` is the CA of one of `generations`.
bool begins_with_authority_of(const std::string& text, const Generations& generations) {
    const auto first = net::fingerprint(text);
    return first && std::ranges::any_of(generations, [&first](const Generation& generation) {
               return net::fingerprint(generation.authority.certificate).value_or("") == *first;
           });
}

/// The private key in a file that holds a certificate, too.
std::string private_key_in(const std::string& text) {
    const auto label = text.find("PRIVATE KEY-----");
    if (label == std::string::npos) return {};
    const auto from = text.rfind("-----BEGIN", label);
    const auto last_line = text.find("-----END", label);
    if (from == std::string::npos || last_line == std::string::npos) return {};
    return text.substr(from, std::min(text.find('\n', last_line), text.size()) - from) + '\n';
}

}  // namespace

Status Secrets::open(const cluster::Identity& identity) {
    name_ = {identity.cluster, identity.node.value};
    auto found = CMQ_TRY(read_held_secrets(files_, options_.data, options_.secrets_file));
    if (found.generations.empty()) {
        // The root key is stored for good, and must be the one that the other members derive.
        if (options_.peer_port) {
            const auto issuer = CMQ_TRY(authority());
            if (const auto checked = net::check_authority(issuer); !checked)
                return fail(Code::invalid, "the root key needs the cluster's CA and its key: " +
                                               checked.error().message);
        }
        found.generations = {first_generation(identity)};
        const auto file = secrets_in_use_file(options_.data);
        CMQ_TRY(replace_if_different(files_, file, in_use_text(found.in_use)));
    }
    return store(std::move(found));
}

Generation Secrets::first_generation(const cluster::Identity& identity) const {
    const bool founds = identity.is_new && identity.node == cluster::founder;
    if (founds) return {{}, random_bytes(auth::root_key_bytes)};
    const auto material = key_material(authority().value_or(net::Identity{}).key);
    if (material.empty()) return {{}, random_bytes(auth::root_key_bytes)};  // so it has no peers
    return {{}, auth::derive_key(material, "root key of " + identity.cluster)};
}

std::shared_ptr<const auth::RootKeys> Secrets::root_keys() const {
    const std::lock_guard lock(mutex_);
    return root_keys_;
}

std::shared_ptr<const HeldSecrets> Secrets::held() const {
    const std::lock_guard lock(mutex_);
    return held_;
}

Issuing Secrets::issuing() const {
    Issuing made{name_, options_.data, options_.ca_file, options_.ca_key_file};
    if (const auto present = held()) {
        made.issuer = present->active().authority;
        made.trusted = present->trusted();
    }
    return made;
}

/// A broker without a peer port need not set `cluster.ca_key`; `cmq init` put it next to the CA.
Result<net::Identity> Secrets::listener_authority(const HeldSecrets& secrets) const {
    const auto key_file = options_.ca_key_file.empty()
                              ? options_.ca_file.parent_path() / "ca_key.pem"
                              : options_.ca_key_file;
    return node::authority(
        files_, {name_, options_.data, options_.ca_file, key_file, secrets.active().authority});
}

std::optional<Stamp> Secrets::authority_expires() const {
    const std::lock_guard lock(mutex_);
    return authority_expires_;
}

Status Secrets::renew_listener() const {
    const auto now = clock_.wall();
    const auto validity = net::validity(read_whole(files_, options_.certificate).value_or(""));
    // Loading the certificate reports a file that is missing or damaged.
    if (!validity || !needs_renewal(*validity, now)) return {};
    // `cmq certificate reissue` and a rotation take the same lock.
    return config::with_lock(options_.data / "identity", [&]() -> Status {
        const auto issuer = listener_authority(*held());
        net::Identity present;
        present.certificate = CMQ_TRY(read_whole(files_, options_.certificate));
        present.key = CMQ_TRY(read_whole(files_, options_.key));
        if (!issuer || !net::has_issued(issuer->certificate, present)) return {};
        if (begins_with_authority_of(present.certificate, {{*issuer, {}}}))
            return {};  // The listener shows the CA itself, which must not be overwritten.
        if (now < CMQ_TRY(net::validity(issuer->certificate)).from)
            return {};  // the clock is wrong
        const auto chain = CMQ_TRY(net::reissue_certificate(*issuer, present.certificate, now));
        CMQ_TRY(replace_if_different(files_, options_.certificate,
                                     chain + private_key_in(present.certificate)));
        log::info("certificate_renewed", {{"certificate", "listener"}});
        return {};
    });
}

Generations Secrets::in_force() const {
    const std::lock_guard lock(mutex_);
    if (!next_.empty()) {
        const auto* next = held_->find(next_);
        return next ? Generations{*next} : Generations{};
    }
    // A second generation in a node's own file came with a start; in `cluster.secrets` it is there
    // before.
    if (!held_->in_use.is_elsewhere) return {held_->generations.back()};
    return {held_->generations.rbegin(), held_->generations.rend()};
}

std::vector<std::string> Secrets::token_secrets() const {
    std::vector<std::string> secrets;
    for (const auto& generation : in_force()) secrets.push_back(token_secret_of(generation));
    std::ranges::reverse(secrets);  // other nodes may not have read the newest yet
    return secrets;
}

std::string Secrets::owner_secret() const {
    const auto generations = in_force();
    return generations.empty() ? std::string() : owner_secret_of(generations.front());
}

HeldSecrets Secrets::for_new_member() const {
    const std::lock_guard lock(mutex_);
    auto copy = *held_;
    if (!copy.in_use.is_elsewhere) return copy;
    copy.in_use.is_elsewhere = false;
    const auto active = copy.active().id();
    // `cluster.secrets` may have the secrets of a rotation that has not started.
    while (copy.generations.back().id() != active && copy.generations.back().id() != next_)
        copy.generations.pop_back();
    return copy;
}

Result<bool> Secrets::reread() {
    if (options_.secrets_file.empty()) return false;
    auto found = CMQ_TRY(read_held_secrets(files_, options_.data, options_.secrets_file));
    if (secrets_text(found.generations) == secrets_text(held()->generations)) return false;
    CMQ_TRY(store(std::move(found)));
    return true;
}

Result<bool> Secrets::accept(const Generation& next) {
    auto changed = *held();
    if (changed.in_use.is_elsewhere || changed.find(next.id())) return false;
    // The log may be at an earlier rotation, whose secrets a member that lags still has.
    if (std::ranges::count(changed.in_use.retired, next.id()) > 0) return false;
    CMQ_TRY(net::check_authority(next.authority));
    auto active = changed.active();
    active.authority = CMQ_TRY(authority());
    changed.generations = CMQ_TRY(parse_secrets(secrets_text({active, next})));
    CMQ_TRY(store(std::move(changed)));
    log::info("secrets_received", {{"root_key", hex_encode(next.id())}});
    return true;
}

Result<bool> Secrets::follow(const broker::RotationState& rotation) {
    const auto next = rotation.phase == broker::RotationPhase::done ? std::string() : rotation.to;
    bool is_news = false;
    {
        const std::lock_guard lock(mutex_);
        is_news = std::exchange(next_, next) != next;
    }
    const auto before = held();
    const auto* wanted = before->find(rotation.to);
    if (!wanted || rotation.phase == broker::RotationPhase::started) return is_news;
    if (wanted > &before->active()) {
        auto switched = *before;
        switched.in_use.active = rotation.to;
        const auth::RootKeys sealing(std::vector{wanted->root_key});
        switched.in_use.sealed_fingerprint_key =
            sealing.seal(root_keys()->fingerprint_key(), fingerprint_key_purpose);
        switched.in_use.sealed_previous_key =
            sealing.seal(before->active().root_key, previous_key_purpose);
        CMQ_TRY(store(std::move(switched)));
        log::info("secrets_switched", {{"root_key", hex_encode(rotation.to)}});
        is_news = true;
    }
    if (!next.empty() || wanted == &before->generations.front()) return is_news;
    auto rest = *held();
    for (; rest.generations.front().id() != rotation.to;
         rest.generations.erase(rest.generations.begin()))
        rest.in_use.retired.push_back(rest.generations.front().id());
    CMQ_TRY(store(std::move(rest)));
    log::info("secrets_retired", {{"root_key", hex_encode(rotation.from)}});
    return true;
}

Status Secrets::note_active_key() {
    const auto present = held();
    if (!present->in_use.active.empty()) return {};
    auto changed = *present;
    changed.in_use.active = changed.active().id();
    return store(std::move(changed));
}

/// Brings all files in line with `next`. A crash may come between any two steps: the secrets are
/// stored before the note that names them, and a start repeats what follows from both.
Status Secrets::store(HeldSecrets next) {
    const auto own_file = stored_secrets_file(options_.data);
    const bool is_own = !next.in_use.is_elsewhere;
    if (is_own) CMQ_TRY(replace_if_different(files_, own_file, secrets_text(next.generations)));
    CMQ_TRY(
        replace_if_different(files_, secrets_in_use_file(options_.data), in_use_text(next.in_use)));
    CMQ_TRY(update_certificates(next));
    if (is_own) {
        CMQ_TRY(replace_if_different(files_, own_file, secrets_text(next.generations)));
    } else {  // a join has left copies
        const auto key_file = own_file.parent_path() / "ca_key.pem";
        const bool has_joined = CMQ_TRY(files_.exists(own_file.parent_path() / "node.pem"));
        if (has_joined) CMQ_TRY(files_.remove_if_there(key_file));
        CMQ_TRY(files_.remove_if_there(own_file));
    }
    publish(std::move(next));
    return {};
}

/// Once the CA's own files have the only CA, it is dropped from `next`.
Status Secrets::update_certificates(HeldSecrets& next) const {
    if (!next.active().has_authority()) return {};
    if (const auto reissued = reissue_listener(next); !reissued) {
        if (held()) return reissued;  // so the rotation does not finish
        log::error("certificate_not_reissued", {{"detail", reissued.error().message}});
    }
    // These files may be read-only; the node itself does without them.
    if (const auto updated = update_authority_files(next); !updated) {
        log::warn("ca_file_not_updated", {{"detail", updated.error().message}});
        return {};
    }
    if (next.in_use.is_elsewhere || next.generations.size() > 1) return {};
    const auto in_files =
        node::authority(files_, {name_, options_.data, options_.ca_file, options_.ca_key_file});
    auto& only = next.generations.front().authority;
    if (in_files && in_files->certificate == only.certificate && in_files->key == only.key)
        only = {};
    return {};
}

/// A certificate that none of the cluster's CAs has issued is the operator's own, and stays. The
/// key stays in any case, so one rename is enough.
Status Secrets::reissue_listener(const HeldSecrets& next) const {
    const auto& active = next.active();
    if (options_.certificate.empty() || &active == &next.generations.front()) return {};
    const auto present = CMQ_TRY(read_if_there(files_, options_.certificate)).value_or("");
    // The rest of the chain may have both CAs.
    const auto leaf = present.substr(0, present.find("-----BEGIN", present.find("-----END CERT")));
    const auto has_issued = [&leaf](const Generation& generation) {
        return !net::is_of_another(generation.authority.certificate, leaf);
    };
    if (has_issued(active) || std::ranges::none_of(next.generations, has_issued)) return {};
    const auto chain = CMQ_TRY(net::reissue_certificate(active.authority, present, clock_.wall()));
    return config::with_lock(options_.data / "identity", [&] {
        return replace_if_different(files_, options_.certificate, chain + private_key_in(present));
    });
}

/// Clients on this machine, `cmq certificate reissue` and `cmq repair` read these files.
Status Secrets::update_authority_files(const HeldSecrets& next) const {
    if (next.generations.size() == 1 && !next.in_use.has_rotated()) return {};
    const auto folder = options_.data / "identity";
    const bool has_joined = CMQ_TRY(files_.exists(folder / "node.pem"));
    const auto key_file = has_joined ? folder / "ca_key.pem" : options_.ca_key_file;
    const bool has_key_file = !next.in_use.is_elsewhere && !key_file.empty();
    const auto& active = next.active();
    const auto& oldest = next.generations.front();
    // The operator's own CA may serve other purposes, so it is not destroyed.
    if (has_key_file && !has_joined && !options_.dev && &active != &oldest)
        CMQ_TRY(replace_if_different(files_, key_file.string() + '.' + hex_encode(oldest.id()),
                                     oldest.authority.certificate + oldest.authority.key));
    for (const auto& file : {folder / "ca.pem", options_.ca_file}) {
        if (file.empty()) continue;
        const auto present = CMQ_TRY(read_if_there(files_, file)).value_or("");
        if (begins_with_authority_of(present, next.generations))
            CMQ_TRY(replace_if_different(files_, file, next.trusted() + private_key_in(present)));
    }
    if (!has_key_file || (next.generations.size() > 1 && &active == &oldest)) return {};
    const bool is_one_file = key_file == options_.ca_file;
    return replace_if_different(files_, key_file,
                                (is_one_file ? next.trusted() : "") + active.authority.key);
}

void Secrets::publish(HeldSecrets next) {
    std::vector keys{next.active().root_key};
    const auth::RootKeys active(keys);
    // Neither exists before the first rotation.
    auto fingerprint_key =
        active.open(next.in_use.sealed_fingerprint_key, fingerprint_key_purpose).value_or("");
    if (auto previous = active.open(next.in_use.sealed_previous_key, previous_key_purpose))
        keys.push_back(*std::move(previous));
    for (const auto& generation : next.generations)
        if (std::ranges::find(keys, generation.root_key) == keys.end())
            keys.push_back(generation.root_key);
    auto made = std::make_shared<const auth::RootKeys>(keys, std::move(fingerprint_key));
    const auto expires =
        net::chain_expires(listener_authority(next).value_or(net::Identity{}).certificate);
    const std::lock_guard lock(mutex_);
    authority_expires_ = expires ? std::optional(*expires) : std::nullopt;
    root_keys_ = std::move(made);
    held_ = std::make_shared<const HeldSecrets>(std::move(next));
}

}  // namespace cmq::node
