#include "node/identity/joined.h"

#include <nlohmann/json.hpp>
#include <sstream>

#include "base/text.h"
#include "cluster/join/identity.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;
using Json = nlohmann::ordered_json;

constexpr auto joining_file = "joining.pem";

fs::path folder_of(const fs::path& data) { return data / "identity"; }
fs::path facts_file(const fs::path& data) { return folder_of(data) / "cluster.json"; }

/// The keys as in the key file of a configured broker, which is YAML: JSON is valid YAML.
std::string keys_text(const std::vector<auth::Credential>& keys) {
    Json list = Json::array();
    for (const auto& key : keys) {
        Json entry{{"id", key.id},
                   {"secret_key", key.secret_key},
                   {"namespace", key.space.value},
                   {"enabled", key.enabled},
                   {"allow_sha1", key.allow_sha1},
                   {"allow_unsigned_at", key.allow_unsigned_at}};
        if (!key.token.empty()) entry["token"] = key.token;
        list.push_back(std::move(entry));
    }
    return Json{{"keys", std::move(list)}}.dump(2) + '\n';
}

std::string facts_text(const cluster::JoinAnswer& answer) {
    Json nodes = Json::array();
    for (const auto& node : answer.nodes)
        nodes.push_back({{"id", std::to_string(node.node.value)},
                         {"peer_address", node.peer_address},
                         {"endpoint", node.endpoint},
                         {"zone", node.zone},
                         {"key", hex_encode(node.key)}});
    return Json{{"version", 1}, {"secret", base64_encode(answer.secret)}, {"nodes", nodes}}.dump(
               2) +
           '\n';
}

Joined facts_of(const Json& json) {
    Joined joined;
    joined.secret = base64_decode(json.at("secret").get<std::string>()).value_or("");
    for (const auto& node : json.at("nodes")) {
        const auto text = [&node](const char* name) { return node.at(name).get<std::string>(); };
        const auto key = hex_decode(node.value("key", ""));  // the previous release has none
        joined.nodes.push_back({broker::NodeId{parse_digits(text("id")).value_or(0)},
                                text("peer_address"), text("endpoint"), text("zone"),
                                key.value_or("")});
    }
    return joined;
}

Status write_identity(store::Files& files, const fs::path& folder, const std::string& key,
                      const cluster::JoinAnswer& answer) {
    CMQ_TRY(write_whole(files, folder / "ca.pem", answer.authority.certificate));
    CMQ_TRY(write_whole(files, folder / "ca_key.pem", answer.authority.key));
    CMQ_TRY(write_whole(files, folder / "node.pem", answer.certificate));
    CMQ_TRY(write_whole(files, folder / "node_key.pem", key));
    // Left by an earlier start, if any, and issued by another CA.
    CMQ_TRY(files.remove_if_there(folder / "certificate.pem"));
    return files.remove_if_there(folder / "key.pem");
}

Status write_root_keys(store::Files& files, const fs::path& data,
                       const cluster::JoinAnswer& answer) {
    for (const auto& [file, text] : {std::pair{stored_secrets_file(data), answer.root_keys},
                                     std::pair{secrets_in_use_file(data), answer.root_keys_in_use}})
        CMQ_TRY(text.empty() ? files.remove_if_there(file) : write_whole(files, file, text));
    return {};
}

Status write_keys(store::Files& files, const fs::path& folder,
                  const std::vector<auth::Credential>& keys) {
    CMQ_TRY(write_whole(files, folder / "keys.yaml", keys_text(keys)));
    if (keys.empty()) return {};
    CMQ_TRY(write_whole(files, folder / "secret_key", keys.front().secret_key + '\n'));
    return write_whole(files, folder / "secret_id", keys.front().id + '\n');
}

}  // namespace

Result<std::string> joining_key(store::Files& files, const fs::path& data,
                                const std::string& token) {
    const auto folder = folder_of(data);
    CMQ_TRY(files.make_directory(folder));
    const auto file = folder / joining_file;
    if (CMQ_TRY(files.exists(file))) {
        const auto text = CMQ_TRY(read_whole(files, file));
        if (text.starts_with(token + '\n')) return text.substr(token.size() + 1);
    }
    auto key = CMQ_TRY(net::make_key());
    CMQ_TRY(write_whole(files, file, token + '\n' + key));
    CMQ_TRY(files.sync_directory(folder));
    return key;
}

Status note_joining(store::Files& files, const fs::path& data) {
    if (CMQ_TRY(has_begun_to_join(files, data))) return {};
    const auto folder = folder_of(data);
    CMQ_TRY(files.make_directory(folder));
    CMQ_TRY(write_whole(files, folder / joining_file, ""));
    CMQ_TRY(files.sync_directory(folder));
    return files.sync_directory(data);
}

Result<bool> has_begun_to_join(store::Files& files, const fs::path& data) {
    return files.exists(folder_of(data) / joining_file);
}

Status write_joined(store::Files& files, const fs::path& data, const std::string& key,
                    const cluster::JoinAnswer& answer) {
    if (CMQ_TRY(cluster::has_identity(files, data)))
        return fail(Code::exists, data.string() + ": already contains a node's data");
    CMQ_TRY(write_identity_folder(files, data, key, answer));
    CMQ_TRY(
        cluster::adopt_identity(files, data, cluster::identity_of(answer.node, answer.cluster)));
    return files.remove_if_there(folder_of(data) / joining_file);
}

Status write_identity_folder(store::Files& files, const fs::path& data, const std::string& key,
                             const cluster::JoinAnswer& answer) {
    const auto folder = folder_of(data);
    CMQ_TRY(files.make_directory(folder));
    CMQ_TRY(write_identity(files, folder, key, answer));
    CMQ_TRY(write_root_keys(files, data, answer));
    CMQ_TRY(write_keys(files, folder, answer.keys));
    CMQ_TRY(write_whole(files, facts_file(data), facts_text(answer)));
    CMQ_TRY(write_joined_settings(files, data, answer.settings));
    return files.sync_directory(folder);
}

Status write_joined_settings(store::Files& files, const fs::path& data,
                             const std::map<std::string, std::string>& settings) {
    std::string text;
    for (const auto& [name, value] : settings) text += name + '=' + value + '\n';
    return text.empty() ? Status{} : write_whole(files, folder_of(data) / "settings", text);
}

Result<std::optional<Joined>> read_joined(store::Files& files, const fs::path& data) {
    const auto file = facts_file(data);
    if (!CMQ_TRY(files.exists(file))) return std::nullopt;
    const auto text = CMQ_TRY(read_whole(files, file));
    try {
        return facts_of(Json::parse(text));
    } catch (const Json::exception& error) {
        return fail(Code::corrupt, file.string() + ": not what was written: " + error.what());
    }
}

Result<std::map<std::string, std::string>> read_joined_settings(store::Files& files,
                                                                const fs::path& data) {
    const auto text = CMQ_TRY(read_if_there(files, folder_of(data) / "settings"));
    std::istringstream lines(text.value_or(""));
    std::map<std::string, std::string> settings;
    for (std::string key; std::getline(lines, key, '=');) std::getline(lines, settings[key]);
    return settings;
}

fs::path joined_keys_file(const fs::path& data) { return folder_of(data) / "keys.yaml"; }

}  // namespace cmq::node
