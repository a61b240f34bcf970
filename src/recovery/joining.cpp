#include "recovery/joining.h"

#include "api/cluster.h"
#include "auth/join_token.h"
#include "base/log.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/text.h"
#include "client/endpoint.h"
#include "client/join.h"
#include "cluster/join/identity.h"
#include "config/files.h"
#include "config/yaml.h"
#include "net/addresses.h"
#include "net/serve/server.h"
#include "net/tls/tls.h"
#include "node/config/server.h"
#include "node/config/shared_settings.h"
#include "node/identity/joined.h"
#include "node/identity/place.h"
#include "node/identity/setup.h"
#include "node/repair/offline.h"
#include "recovery/own_address.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// Adds the scheme to addresses that were typed without one; only https is possible.
std::string with_scheme(const std::string& addresses) {
    std::string all;
    for (const auto one : split(addresses, ',')) {
        if (!all.empty()) all += ',';
        if (one.find("://") == one.npos) all += "https://";
        all += one;
    }
    return all;
}

Status check_typed(store::Files& files, const Joining& joining) {
    if (joining.token.empty())
        return fail(Code::invalid, "--token is missing; `cmq cluster token` prints one");
    if (joining.data.empty())
        return fail(Code::invalid, "--data is missing: the data directory for the new node");
    if (CMQ_TRY(cluster::has_identity(files, joining.data)))
        return fail(Code::exists, joining.data.string() +
                                      ": this directory already belongs to a node; nothing was "
                                      "done. Choose an empty directory");
    // The new node would not start beside these, and the token would be used up.
    const auto may_start = node::check_may_start(files, joining.data);
    if (!may_start && may_start.error().code == Code::io) return may_start;
    if (!may_start || CMQ_TRY(files.exists(joining.data / "state")))
        return fail(Code::exists, joining.data.string() +
                                      ": an earlier node has left files here; nothing was done. "
                                      "Choose an empty directory");
    // A join would replace its keys, and its cmq.yaml would go on starting the other broker.
    if (CMQ_TRY(files.exists(joining.data / "cmq.yaml")) &&
        CMQ_TRY(files.exists(joining.data / "data")))
        return fail(
            Code::exists,
            joining.data.string() +
                ": cmq init has set up a broker here; nothing was done. Choose an empty directory");
    return {};
}

bool names_file(const std::string& key) {
    return std::ranges::any_of(config::server_keys(), [&key](const auto& one) {
        return one.name == key && one.value == "path";
    });
}

/// An empty value stands for the default.
Status check_shared_setting(const std::string& key, const std::string& value) {
    std::vector<std::string> keys;
    for (const auto& one : node::shared_settings({})) keys.push_back(one.first);
    if (std::ranges::count(keys, key) == 0)
        return fail(Code::invalid, "not one of " + joined(keys, ", "));
    return value.empty() ? Status{} : config::check_setting(key, value);
}

struct ChosenSettings {
    std::map<std::string, std::string> values;
    Words notes;
};

/// Combines --set with those settings of the cluster or the backup that are not defaults.
Result<ChosenSettings> choose_settings(store::Files& files, const Joining& joining) {
    ChosenSettings chosen;
    for (const auto& [key, value] : joining.settings)
        chosen.values[key] =
            names_file(key) && !value.empty() ? fs::absolute(value).string() : value;
    const auto note = [&chosen](const std::string& line) { chosen.notes.push_back(line); };
    const auto theirs = CMQ_TRY(node::read_joined_settings(files, joining.data));
    const bool copies = joining.copies_settings || !joining.addresses.empty();
    if (theirs.empty() && copies)
        note("warning: no settings were copied, as cmq 0.3.0 and older do not pass them on");
    const bool has_file = CMQ_TRY(files.exists(joining.data / "cmq.yaml"));
    auto defaults = node::shared_settings({});
    for (const auto& [key, value] : theirs) {
        if (value == defaults[key] || chosen.values.contains(key)) continue;
        const auto setting = key + ": " + value;
        if (const auto valid = check_shared_setting(key, value); !valid) {
            note("warning: not copied: " + setting + "; " + valid.error().message);
        } else if (names_file(key)) {
            note("warning: not copied: " + key +
                 "; copy that file to this machine, and name it in cmq.yaml");
        } else if (has_file) {
            note("not copied, as cmq.yaml exists: " + setting);
        } else if (!copies) {
            note("warning: not copied without --with-settings: " + setting);
        } else {
            chosen.values[key] = value;
            note("copied " + setting);
        }
    }
    return chosen;
}

/// Returns the address from which this machine reaches the cluster; empty if that is loopback.
Result<std::string> address_towards(const std::string& addresses) {
    const auto endpoints = CMQ_TRY(client::parse_endpoints(with_scheme(addresses)));
    Result<std::string> own;
    for (const auto& endpoint : endpoints) {
        own = net::own_address_towards(endpoint.host);
        if (own) return is_loopback_host(*own) ? "" : *own;
    }
    return own;
}

bool uses_detected_address(const Joining& joining) {
    return !joining.own.empty() && joining.peer_address.empty() &&
           (!joining.is_listen_given || net::is_wildcard(joining.listen));
}

/// Asks while it answers JoinRequest::probe. errors  forbidden: the check failed.
Result<cluster::JoinAnswer> ask_if_reachable(store::Files& files, Joining joining,
                                             const AskCluster& ask) {
    const auto ports =
        CMQ_TRY(node::choose_ports(files, joining.data, joining.listen, joining.port));
    const auto told = CMQ_TRY(addresses_of(files, joining));  // while the peer port is still free
    joining.peer_address = told.peer_address;
    joining.advertise = told.endpoint;
    joining.probe = std::to_string(random_number());
    log::set_level(log::Level::error);  // Members try TLS here as soon as the node is admitted.
    net::Loops loops(1);
    const auto server =
        net::Server::open(loops, {joining.listen, ports.peer, {}},
                          [&joining](const net::Request&, const net::Responder& responder) {
                              responder.send({200, "text/plain", joining.probe, true});
                          });
    if (!server)
        return fail(Code::forbidden, "the peer port cannot be opened: " + server.error().message);
    auto answer = ask(joining);
    loops.stop();
    return answer;
}

Result<cluster::JoinAnswer> join_from_here(store::Files& files, Joining& joining,
                                           const Notify& notify) {
    CMQ_TRY(auth::read_token(bare_value(joining.token)));
    CMQ_TRY(detect_address(joining));
    CMQ_TRY(check_configuration(files, joining));  // before the token is used up
    return ask_from_here(files, joining, notify, std::bind_front(join_cluster, std::ref(files)));
}

/// For `cmq serve --config`. An existing file is left as it is.
Result<fs::path> write_server_file(store::Files& files, const Joining& joining,
                                   const AddressPlan& told, const ChosenSettings& settings) {
    auto file = joining.data / "cmq.yaml";
    if (CMQ_TRY(files.exists(file))) return file;
    const auto ports =
        CMQ_TRY(node::choose_ports(files, joining.data, joining.listen, joining.port));
    std::map<std::string_view, std::string> chosen{
        {"data", "."},
        {"listen", config::yaml_quoted(joining.listen)},
        {"https_port", std::to_string(ports.https)},
        {"tls.certificate", "identity/certificate.pem"},
        {"tls.key", "identity/key.pem"},
        {"tls.ca", "identity/ca.pem"},
        {"keys", "identity/keys.yaml"},
        {"cluster.peer_port", std::to_string(ports.peer)},
        {"cluster.advertise", config::yaml_quoted(told.endpoint)},
        {"cluster.peer_address", config::yaml_quoted(told.peer_address)}};
    if (!joining.zone.empty()) chosen["cluster.zone"] = config::yaml_quoted(joining.zone);
    for (const auto& [key, value] : settings.values)
        if (!value.empty()) chosen[key] = config::yaml_quoted(value);
    const auto listeners = CMQ_TRY(net::listen_addresses(joining.listen));
    const auto host = net::is_wildcard(joining.listen) ? joining.own : listeners.front();
    CMQ_TRY(record_address(files, joining.data, host, uses_detected_address(joining)));
    CMQ_TRY(config::write_private(file, server_file(chosen)));
    return file;
}

}  // namespace

Result<cluster::JoinAnswer> join_cluster(store::Files& files, const Joining& joining) {
    CMQ_TRY(check_typed(files, joining));
    const std::string token_text(bare_value(joining.token));
    CMQ_TRY(auth::read_token(token_text));
    CMQ_TRY(files.make_directory(joining.data));
    CMQ_TRY(addresses_of(files, joining));  // before the directory records that it joins
    const auto key = CMQ_TRY(node::joining_key(files, joining.data, token_text));
    auto answer = CMQ_TRY(ask_to_join(files, joining, key));
    CMQ_TRY(node::write_joined(files, joining.data, key, answer));
    return answer;
}

Result<cluster::JoinAnswer> join_or_undo(store::Files& files, Joining& joining,
                                         const Notify& notify) {
    CMQ_TRY(check_typed(files, joining));
    std::vector<fs::path> made;
    for (const auto& path : {joining.data / "identity", joining.data / "ports", joining.data})
        if (!CMQ_TRY(files.exists(path))) made.push_back(path);
    CMQ_TRY(files.make_directory(joining.data));
    auto answer = join_from_here(files, joining, notify);
    if (answer || answer.error().code != Code::forbidden) return answer;
    for (const auto& path : made) {
        std::error_code failed;
        if (path == joining.data)
            fs::remove(path, failed);
        else
            fs::remove_all(path, failed);
        if (failed) notify("warning: " + path.string() + ": " + failed.message());
    }
    return tl::unexpected(
        with_address_advice(answer.error(), "nothing was changed, and the token is still valid"));
}

Result<cluster::JoinAnswer> ask_to_join(store::Files& files, const Joining& joining,
                                        const std::string& key) {
    const std::string token_text(bare_value(joining.token));
    const auto token = CMQ_TRY(auth::read_token(token_text));
    const auto told = CMQ_TRY(addresses_of(files, joining));
    const auto wish = CMQ_TRY(net::make_request(key));
    cluster::JoinRequest request{token_text,    wish,         told.peer_address,
                                 told.endpoint, joining.zone, joining.replaces};
    request.copies = joining.copies;
    request.restores = joining.restores;
    request.probe = joining.probe;
    const auto body =
        CMQ_TRY(client::join({with_scheme(joining.addresses), token.fingerprint,
                              std::string(cluster::join_path), cluster::encode(request)}));
    auto answer = CMQ_TRY(cluster::decode_join_answer(body));
    CMQ_TRY(cluster::check(answer, key, token.fingerprint));
    return answer;
}

Status detect_address(Joining& joining) {
    joining.own = CMQ_TRY(address_towards(joining.addresses));
    // --peer-address may name a tunnel to 127.0.0.1, so ask_from_here tries that first.
    if (!joining.is_listen_given && joining.peer_address.empty())
        joining.listen = listener_for({}, joining.own);
    return {};
}

Result<AddressPlan> addresses_of(store::Files& files, const Joining& joining) {
    const AddressOptions options{joining.listen, joining.advertise, joining.peer_address,
                                 joining.names};
    AddressFacts facts{joining.own};
    CMQ_TRY(net::listen_addresses(joining.listen));
    CMQ_TRY(node::check_place({joining.peer_address, joining.advertise, joining.zone}));
    if (joining.peer_address.empty() || (joining.advertise.empty() && !joining.is_backup)) {
        const auto ports =
            CMQ_TRY(node::choose_ports(files, joining.data, joining.listen, joining.port));
        facts.https_port = ports.https;
        facts.peer_port = ports.peer;
    }
    auto plan = CMQ_TRY(plan_addresses(options, facts));
    if (plan.peer_address.empty())
        return fail(Code::invalid,
                    "the other nodes cannot reach " + joining.listen +
                        ": give --name, or --advertise and --peer-address, or --listen");
    if (joining.is_backup) plan.endpoint = broker::copier_endpoint;
    return plan;
}

Result<cluster::JoinAnswer> ask_from_here(store::Files& files, Joining& joining,
                                          const Notify& notify, const AskCluster& ask) {
    const auto& own = joining.own;
    // Over loopback the cluster is on this machine, so we do not check that it can connect back.
    if (own.empty()) return ask(joining);
    const bool is_detected = uses_detected_address(joining);
    const auto notice =
        "using " + own + ", the address from which this machine reaches the cluster";
    if (is_detected) notify(notice);
    const bool has_file = CMQ_TRY(files.exists(joining.data / "cmq.yaml"));
    auto answer = ask_if_reachable(files, joining, ask);
    const auto is_unreached = [&] { return !answer && answer.error().code == Code::forbidden; };
    if (is_unreached() && !is_detected && !joining.is_listen_given && !has_file) {
        const auto loopback = std::exchange(joining.listen, own);
        answer = ask_if_reachable(files, joining, ask);
        if (answer)
            notify(notice);
        else
            joining.listen = loopback;
    }
    log::set_level(log::Level::info);
    if (!is_unreached() || (is_detected && !has_file)) return answer;
    notify("warning: " + answer.error().message +
           "; the node gets no data until it can be reached. Check listen and "
           "cluster.peer_address in its cmq.yaml");
    return ask(joining);
}

Error with_address_advice(const Error& error, const std::string& state) {
    return {Code::unreachable, error.message + "; " + state +
                                   ". Open that port, or give --listen, and behind NAT also "
                                   "--peer-address and --advertise"};
}

std::string loopback_warning(const Joining& joining) {
    if (joining.listen != Joining().listen || !joining.peer_address.empty()) return {};
    const auto own = address_towards(joining.addresses).value_or("");  // The join reports errors.
    if (own.empty()) return {};
    return "nodes on other machines cannot reach this one at " + joining.listen +
           "; to be reachable, this node needs --listen " + own;
}

Status check_configuration(store::Files& files, const Joining& joining) {
    for (const auto& [key, value] : joining.settings) {
        if (const auto valid = check_shared_setting(key, value); !valid)
            return fail_in("--set " + key, valid.error());
        if (names_file(key) && !value.empty() && !CMQ_TRY(files.exists(value)))
            return fail(Code::not_found, "--set " + key + ": " + value + " does not exist");
    }
    if (!joining.settings.empty() && CMQ_TRY(files.exists(joining.data / "cmq.yaml")))
        return fail(Code::exists, "--set: the directory has a cmq.yaml already; edit that file");
    CMQ_TRY(addresses_of(files, joining));
    CMQ_TRY(node::choose_ports(files, joining.data, joining.listen, joining.port));
    return {};
}

Result<Configured> write_configuration(store::Files& files, const Joining& joining) {
    const auto told = CMQ_TRY(addresses_of(files, joining));
    auto more = told.names;
    more.insert(more.end(), joining.saved_names.begin(), joining.saved_names.end());
    const auto names = node::certificate_names(told.listen, more);
    const auto setup = CMQ_TRY(node::set_up(files, joining.data, names, SystemClock().wall()));
    const auto settings = CMQ_TRY(choose_settings(files, joining));
    return Configured{CMQ_TRY(write_server_file(files, joining, told, settings)),
                      {told.endpoint, setup.ca_file, setup.secret_id, setup.secret_key_file},
                      settings.notes};
}

}  // namespace cmq::cmd
