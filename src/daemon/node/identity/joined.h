// node/identity/joined.h: the files that a node gets from the cluster that it joins.
//
//     identity/  ca.pem, ca_key.pem       the cluster's CA
//                secrets.pem              its root key (node/identity/secrets_file.h)
//                node.pem, node_key.pem   who this node is to the others
//                secret_id, secret_key    the first key of the clients; keys.yaml has them all
//                joining.pem              token and key of a join that is not finished
//                cluster.json             the secret and the nodes, for the time until the node has
//                                         the replicated state, which has both
//                settings                 the cluster's shared settings, as KEY=VALUE
//     node.db                             written last: from then on the directory is not new
//
// Everything has mode 0600. A certificate for the clients' listener is made at the first start, as
// for any node (node/identity/setup.h).
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "cluster/join/join.h"
#include "store/files.h"

namespace cmq::node {

/// Returns the private key for a request to join with `token`. After a crash it is the same one, so
/// that the cluster recognises the node.
Result<std::string> joining_key(store::Files& files, const std::filesystem::path& data,
                                const std::string& token);

/// Records that this node is to join a cluster, so that it never founds one. errors  io.
Status note_joining(store::Files& files, const std::filesystem::path& data);
/// Whether `joining_key` or `note_joining` was called, and the join is not finished.
Result<bool> has_begun_to_join(store::Files& files, const std::filesystem::path& data);

/// `key` is that of the request. What an earlier attempt left behind is replaced.
/// errors  exists: a node lives there already; io.
Status write_joined(store::Files& files, const std::filesystem::path& data, const std::string& key,
                    const cluster::JoinAnswer& answer);

/// The part of that which writes identity/.
Status write_identity_folder(store::Files& files, const std::filesystem::path& data,
                             const std::string& key, const cluster::JoinAnswer& answer);

struct Joined {
    std::string secret;
    std::vector<broker::NodeEntry> nodes;
};
/// Returns nothing if this node founded its cluster. errors  corrupt, io.
Result<std::optional<Joined>> read_joined(store::Files& files, const std::filesystem::path& data);

Status write_joined_settings(store::Files& files, const std::filesystem::path& data,
                             const std::map<std::string, std::string>& settings);
/// Returns JoinAnswer::settings of the join, or the later ones that a backup has saved. errors  io.
Result<std::map<std::string, std::string>> read_joined_settings(store::Files& files,
                                                                const std::filesystem::path& data);

/// Where a join stores the clients' keys. The file is missing if this node did not join.
std::filesystem::path joined_keys_file(const std::filesystem::path& data);

}  // namespace cmq::node
