#include "launch/announcing.h"

#include <algorithm>
#include <fstream>
#include <nlohmann/json.hpp>
#include <ostream>

#include "base/text.h"
#include "cli/text.h"
#include "cluster/join/identity.h"
#include "config/contexts.h"
#include "config/files.h"
#include "launch/restart_advice.h"
#include "net/addresses.h"
#include "node/identity/setup.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// Whether the development broker of `data` does not run. False also for a broker with a
/// configuration, whose context a person wrote, and for a node of a cluster, whose context leads to
/// the other nodes, too.
bool is_gone(store::Files& files, const fs::path& data) {
    if (files.exists(data / "cmq.yaml").value_or(true)) return false;
    if (!files.exists(data / "lock").value_or(true)) return true;
    if (const auto known = node::read_nodes(files, data); known && known->nodes.size() > 1)
        return false;
    return cluster::DirectoryLock::check_free(files, data).has_value();
}

/// Returns the entry of $TMPDIR or /tmp that contains `path`; empty if there is none.
fs::path temporary_entry_of(const fs::path& path) {
    std::error_code none;  // leaves an empty path, which contains nothing
    const auto whole = fs::weakly_canonical(path, none);
    for (const auto& root : {fs::temp_directory_path(none), fs::path("/tmp")}) {
        const auto top = fs::canonical(root, none);
        const auto [in_top, below] = std::ranges::mismatch(top, whole);
        if (!top.empty() && in_top == top.end() && below != whole.end()) return top / *below;
    }
    return {};
}

/// As a context has them: this broker's first.
std::string addresses_of(const Served& served) {
    auto addresses = served.access.endpoint;
    for (const auto& other : served.others) addresses += ',' + other;
    return addresses;
}

/// Returns the options with which commands find the broker.
Result<std::string> write_context(store::Files& files, const Served& served, bool is_used,
                                  std::ostream& err) {
    const auto& access = served.access;
    const auto user_file = CMQ_TRY(config::user_file(config::surroundings_of_process()));
    std::string name, current, moved_from;
    bool is_first = false;
    const auto written =
        config::change_contexts(user_file, [&](config::Contexts& contexts) -> Status {
            name = config::name_for_dev(contexts, served.data, [&](const fs::path& data) {
                const bool may_restart = files.exists(data / "lock").value_or(true);
                return !(served.is_temporary && may_restart) && is_gone(files, data);
            });
            const auto* before = contexts.find(name);
            if (before && before->ca_file != access.ca_file) moved_from = before->endpoint;
            contexts.put({name,
                          addresses_of(served),
                          access.ca_file.string(),
                          access.secret_id,
                          access.secret_key_file.string(),
                          {}});
            is_first = contexts.current.empty();
            if (is_first) contexts.current = name;
            current = contexts.current;
            return {};
        });
    if (!written) return tl::unexpected(written.error());
    if (!is_used) return std::string();
    if (current != name) {
        err << "cmq: commands still use the context \"" << printable(current)
            << "\"; for this broker: cmq context use " << name << '\n';
        return " --context " + name;
    }
    if (is_first || !moved_from.empty())
        err << "cmq: commands now use this broker (context \"" << name << '"'
            << (moved_from.empty() ? "" : ", previously " + moved_from) << ")\n";
    return std::string();
}

}  // namespace

Status check_port_file(const fs::path& file) {
    std::error_code none;
    if (!fs::is_regular_file(file, none) || fs::is_empty(file, none)) return {};
    if (std::ifstream(file).peek() == '{') return {};
    return fail(Code::invalid,
                "--port-file " + file.string() +
                    " already exists and was not written by cmq serve; choose another name");
}

Status write_port_file(store::Files& files, const fs::path& file, const Served& served,
                       const GoesOn& goes_on) {
    CMQ_TRY(check_port_file(file));
    const auto& access = served.access;
    const auto& ports = served.ports;
    nlohmann::ordered_json json;
    if (ports.https) json["https"] = *ports.https;
    if (ports.http) json["http"] = *ports.http;
    if (ports.tcp) json["tcp"] = *ports.tcp;
    if (ports.tcps) json["tcps"] = *ports.tcps;
    json["pid"] = served.process;
    json["endpoint"] = access.endpoint;
    json["ca_file"] = access.ca_file.string();
    json["secret_id"] = access.secret_id;
    json["secret_key_file"] = access.secret_key_file.string();
    if (ports.peer) json["peer"] = *ports.peer;
    json["node_id"] = std::to_string(served.node.value);
    return write_for_waiting(files, file, json.dump() + '\n', goes_on);
}

std::string remember(store::Files& files, const Served& served, bool is_used, std::ostream& err) {
    const auto options = write_context(files, served, is_used, err);
    if (options) return *options;
    err << "cmq: warning: could not save a context, so other commands will not find this broker: "
        << printable(options.error().message) << "\nTo use this broker, run in each shell:\n";
    print_environment(err, served.access);
    return {};
}

Status save_context(const std::string& name, const Access& access) {
    config::NamedContext made;
    made.name = name;
    made.endpoint = access.endpoint;
    made.ca_file = access.ca_file;
    made.secret_id = access.secret_id;
    made.secret_key_file = access.secret_key_file;
    const auto user_file = CMQ_TRY(config::user_file(config::surroundings_of_process()));
    return config::change_contexts(user_file, [&](config::Contexts& contexts) -> Status {
        if (!contexts.find(name)) CMQ_TRY(config::enable_discovery(user_file, made));
        contexts.put(made);
        contexts.current = made.name;
        return {};
    });
}

Status remember_others(const Served& served) {
    const auto user_file = CMQ_TRY(config::user_file(config::surroundings_of_process()));
    return config::change_contexts(user_file, [&served](config::Contexts& contexts) -> Status {
        for (auto& context : contexts.all)
            if (context.ca_file == served.access.ca_file &&
                context.endpoint.starts_with(served.access.endpoint))  // else somebody changed it
                context.endpoint = addresses_of(served);
        return {};
    });
}

Status forget_if_temporary(const Served& served) {
    const auto user_file = config::user_file(config::surroundings_of_process());
    if (!user_file || !served.others.empty() || data_option(served.data).empty()) return {};
    // Contexts that are in the same temporary directory last as long as the data does.
    const auto entry = temporary_entry_of(served.data);
    if (entry.empty() || entry == temporary_entry_of(*user_file)) return {};
    const auto is_ours = [&served](const config::NamedContext& context) {
        return config::dev_data_of(context) == config::data_of(served.access.ca_file);
    };
    // A file that cannot be read has no context of ours.
    const auto known = config::read_contexts(*user_file);
    if (!known || std::ranges::none_of(known->all, is_ours)) return {};
    return config::change_contexts(*user_file, [&is_ours](config::Contexts& contexts) -> Status {
        contexts.remove_if(is_ours);
        return {};
    });
}

void print_summary(const Served& served, const std::optional<std::string>& options,
                   const std::string& stop, std::ostream& err) {
    const auto& access = served.access;
    const auto row = [&err](std::string_view name, const std::string& value) {
        err << "  " << name << std::string(12 - name.size(), ' ') << printable(value) << '\n';
    };
    err << "cmq: ready; " << printable(stop) << '\n';
    const auto console =
        served.has_console ? " (in a browser: cmq console" + options.value_or("") + ')' : "";
    if (served.ports.https) row("HTTPS", access.endpoint + (served.ports.http ? "" : console));
    if (served.ports.http)
        row("HTTP", "http://" + net::local_authority(served.listen, *served.ports.http) + console);
    std::string tcp;
    for (const auto& [scheme, port] :
         {std::pair{"tcp://", served.ports.tcp}, std::pair{"tcps://", served.ports.tcps}})
        if (port)
            tcp +=
                (tcp.empty() ? "" : ", ") + (scheme + net::local_authority(served.listen, *port));
    if (!tcp.empty()) row("TCP", tcp);
    row("secret id", access.secret_id);
    row("secret key", "in " + access.secret_key_file.string());
    row("data", served.data.string());
    if (!served.others.empty())
        row("cluster", "available while a majority of its nodes is running: cmq cluster status");
    if (options)
        row("try", served.queues.empty()
                       ? "cmq queue create orders" + *options
                       : "echo hello | cmq send " + served.queues.front() + *options);
    err.flush();
}

}  // namespace cmq::cmd
