#include "node/shards/renewal.h"

#include <sstream>
#include <string>

#include "base/log.h"
#include "base/text.h"
#include "cluster/join/lost_identity.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;

/// A line with the new id and the cluster, then the certificate for them.
fs::path renewal_note(const fs::path& data) { return data / "renewing"; }

/// Only a cluster's founder may lack the CA in its own directory, and it stops being the founder.
Status keep_own_authority(store::Files& files, const fs::path& data, const net::Identity& issuer) {
    if (CMQ_TRY(read_secrets_in_use(files, data)).is_elsewhere) return {};
    const auto folder = data / "identity";
    if (!CMQ_TRY(files.exists(folder / "ca.pem")))
        CMQ_TRY(write_whole(files, folder / "ca.pem", issuer.certificate));
    if (!CMQ_TRY(files.exists(folder / "ca_key.pem")))
        CMQ_TRY(write_whole(files, folder / "ca_key.pem", issuer.key));
    return files.sync_directory(folder);
}

/// The folder itself stays: it may be a link to another disk, or a mount point.
Status erase_contents(store::Files& files, const fs::path& folder) {
    if (!CMQ_TRY(files.exists(folder))) return {};
    const auto names = CMQ_TRY(files.list(folder));
    for (const auto& name : names) {
        if (name == "lost+found") continue;
        std::error_code failed;
        fs::remove_all(folder / name, failed);
        if (failed) return fail(Code::io, (folder / name).string() + ": " + failed.message());
    }
    return files.sync_directory(folder);
}

}  // namespace

Status note_renewal(store::Files& files, const Issuing& issuing, NodeId next, Stamp now) {
    const auto issuer = CMQ_TRY(authority(files, issuing));
    const auto key = CMQ_TRY(read_whole(files, issuing.data / "identity" / "node_key.pem"));
    const auto request = CMQ_TRY(net::make_request(key));
    const net::PeerName name{issuing.name.cluster, next.value};
    const auto chain = CMQ_TRY(net::sign_request(issuer, request, name, now));
    CMQ_TRY(keep_own_authority(files, issuing.data, issuer));
    const auto text = std::to_string(next.value) + ' ' + name.cluster + '\n' + chain;
    CMQ_TRY(write_whole(files, renewal_note(issuing.data), text));
    return files.sync_directory(issuing.data);
}

Result<bool> has_renewal_note(store::Files& files, const fs::path& data) {
    return files.exists(renewal_note(data));
}

/// Every step may be repeated, and the note goes before the new incarnation has a log.
Status finish_renewal(store::Files& files, const fs::path& data) {
    const auto text = CMQ_TRY(read_if_there(files, renewal_note(data)));
    if (!text) return {};
    const auto line_end = text->find('\n');
    std::istringstream words(text->substr(0, line_end));
    NodeId next;
    std::string cluster_id;
    words >> next.value >> cluster_id;
    if (!words || line_end == std::string::npos || !broker::is_node_id(next) ||
        !hex_decode(cluster_id))
        return fail(Code::corrupt,
                    renewal_note(data).string() + ": it does not say who this node is to be");
    for (const auto* folder : {"log", "state", "track"})
        CMQ_TRY(erase_contents(files, data / folder));
    CMQ_TRY(write_whole(files, data / "identity" / "node.pem", text->substr(line_end + 1)));
    CMQ_TRY(files.sync_directory(data / "identity"));
    auto identity = cluster::identity_of(next, std::move(cluster_id));
    identity.is_new = true;
    CMQ_TRY(cluster::restore_identity(files, data, identity));
    CMQ_TRY(files.remove(renewal_note(data)));
    CMQ_TRY(files.sync_directory(data));
    log::info("node_renewed", {{"node", next.value}});
    return {};
}

}  // namespace cmq::node
