// config/contexts.h: the user file: named brokers, and which of them commands talk to.
//
//     current: dev
//     contexts:
//       dev: {endpoint: "https://127.0.0.1:8443", ca_file: ..., secret_id: ..., secret_key_file:
//       ...}
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::config {

struct NamedContext {
    std::string name;
    std::string endpoint;
    std::string ca_file;  // empty: the system's
    std::string secret_id;
    std::string secret_key_file;  // this or secret_key is set
    std::string secret_key;
};

struct Contexts {
    std::string current;  // empty: none
    std::vector<NamedContext> all;

    const NamedContext* find(std::string_view name) const;
    /// Adds the context, or replaces the one with the same name.
    void put(NamedContext context);
    /// If the current context is removed, no other one takes its place.
    void remove_if(const std::function<bool(const NamedContext&)>& is_unwanted);
};

/// A missing file holds no contexts. Those of development brokers whose data directory is gone are
/// left out.
/// errors  invalid: wrong YAML, an unknown key, or a mode that lets others read it.
Result<Contexts> read_contexts(const std::filesystem::path& file);
Status write_contexts(const std::filesystem::path& file, const Contexts& contexts);
/// Reads the file, applies `change` and writes it, under a lock that all commands take.
Status change_contexts(const std::filesystem::path& file,
                       const std::function<Status(Contexts&)>& change);

/// Returns the file in which a context keeps the nodes that it has discovered. Its lines are the
/// context's endpoint, the cluster's id, and the nodes. A context without it discovers nothing.
/// It is apart from the user `file`, so that ordinary commands never rewrite that (D16b).
std::filesystem::path nodes_file(const std::filesystem::path& file, const std::string& name);
/// Creates that file, or makes it forget its nodes.
Status enable_discovery(const std::filesystem::path& file, const NamedContext& context);

/// Returns the data directory of the broker that made `ca_file` for itself; empty: none did.
std::filesystem::path data_of(const std::filesystem::path& ca_file);

/// Returns the data directory if `cmq serve --dev` wrote this context; otherwise an empty path.
std::filesystem::path dev_data_of(const NamedContext& context);

/// Returns the name under which `cmq serve --dev` remembers its broker: "dev", or "dev-2" and so on
/// if others have that. A name is used again if its context is for the same `data` directory, or
/// for that of a broker that `is_gone`.
std::string name_for_dev(const Contexts& contexts, const std::filesystem::path& data,
                         const std::function<bool(const std::filesystem::path& data)>& is_gone);

/// Letters, digits, '-', '_' and '.', 1 to 64 of them.
Status check_context_name(std::string_view name);

}  // namespace cmq::config
