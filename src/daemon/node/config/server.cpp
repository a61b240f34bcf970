#include "node/config/server.h"

#include <algorithm>
#include <limits>
#include <set>

#include "base/text.h"
#include "base/userinfo.h"
#include "config/files.h"
#include "config/values.h"
#include "config/variables.h"
#include "config/yaml.h"
#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "node/config/identical_nodes.h"

namespace cmq::config {
namespace {

namespace fs = std::filesystem;

struct Entry {
    auth::Credential credential;
    fs::path secret_key_file;  // empty: none
};

const std::vector<FieldOf<Entry>>& key_fields() {
    static const std::vector<FieldOf<Entry>> fields{
        {"id",
         [](Entry& entry, const std::string& text) -> Status {
             entry.credential.id = CMQ_TRY(parse_key_id(text));
             return {};
         }},
        {"secret_key",
         [](Entry& entry, const std::string& text) -> Status {
             entry.credential.secret_key = text;
             return {};
         }},
        {"secret_key_file",
         [](Entry& entry, const std::string& text) -> Status {
             entry.secret_key_file = text;
             return {};
         }},
        {"token",
         [](Entry& entry, const std::string& text) -> Status {
             entry.credential.token = text;
             return {};
         }},
        {"namespace",
         [](Entry& entry, const std::string& text) -> Status {
             entry.credential.space.value = CMQ_TRY(parse_whole(text));
             if (entry.credential.space.value == 0)
                 return fail(Code::invalid, "namespaces count from 1");
             if (entry.credential.space > broker::namespace_max)
                 return fail(Code::invalid, "the highest namespace is " +
                                                std::to_string(broker::namespace_max.value));
             return {};
         }},
        {"enabled",
         [](Entry& entry, const std::string& text) -> Status {
             entry.credential.enabled = CMQ_TRY(parse_truth(text));
             return {};
         }},
        {"allow_sha1",
         [](Entry& entry, const std::string& text) -> Status {
             entry.credential.allow_sha1 = CMQ_TRY(parse_truth(text));
             return {};
         }},
        {"allow_unsigned_at",
         [](Entry& entry, const std::string& text) -> Status {
             entry.credential.allow_unsigned_at = CMQ_TRY(parse_truth(text));
             return {};
         }},
    };
    return fields;
}

Result<Entry> read_entry(const Yaml& map, const fs::path& file) {
    const auto name = file.string();
    Entry entry;
    CMQ_TRY(assign_fields(entry, map, "", key_fields(), name));
    auto& credential = entry.credential;
    if (!entry.secret_key_file.empty()) {
        if (!credential.secret_key.empty())
            return tl::unexpected(
                wrong_at(name, map.place, "give secret_key or secret_key_file, not both"));
        entry.secret_key_file = file.parent_path() / entry.secret_key_file;
        CMQ_TRY(check_private(entry.secret_key_file));
        credential.secret_key = CMQ_TRY(read_broker_key(entry.secret_key_file));
    }
    if (credential.id.empty()) return tl::unexpected(wrong_at(name, map.place, "id is missing"));
    if (credential.secret_key.empty())
        return tl::unexpected(wrong_at(name, map.place, "secret_key_file is missing"));
    return entry;
}

Result<std::vector<Entry>> read_entries(const fs::path& file) {
    const auto text = CMQ_TRY(read_text(file));
    CMQ_TRY(check_private(file));
    const auto name = file.string();
    const auto root = CMQ_TRY(parse_yaml(text, name, Scalars::any_bytes));
    const auto* list = root.find("keys");
    if (!list || root.keys.size() != 1 || list->kind != Yaml::Kind::list)
        return tl::unexpected(wrong_at(name, root.place, "one key \"keys\" with a list is needed"));
    std::vector<Entry> entries;
    std::set<std::string> ids;
    for (const auto& item : list->items) {
        entries.push_back(CMQ_TRY(read_entry(item, file)));
        const auto& id = entries.back().credential.id;
        if (!ids.insert(id).second)
            return tl::unexpected(
                wrong_at(name, item.place, "id \"" + id + "\" stands here twice"));
    }
    return entries;
}

/// The contents of the file, before paths are resolved and keys are read.
struct Draft {
    node::Options options;
    std::string keys_file;
};
using Assign = std::function<Status(Draft&, const std::string&)>;

/// Whole numbers within bounds. `place` returns the member of the options that gets the value.
template <class Place>
Assign whole(Place place, std::uint64_t least, std::uint64_t most) {
    return [=](Draft& draft, const std::string& text) -> Status {
        const auto value = CMQ_TRY(parse_whole(text));
        if (value < least || value > most)
            return fail(Code::invalid, text + " is not within " + std::to_string(least) + " to " +
                                           std::to_string(most));
        auto& target = place(draft.options);
        target = static_cast<std::remove_reference_t<decltype(target)>>(value);
        return {};
    };
}

template <class Place>
Assign size(Place place, std::uint64_t least) {
    return [=](Draft& draft, const std::string& text) -> Status {
        const auto value = CMQ_TRY(parse_size(text));
        if (value < least) return fail(Code::invalid, text + " is less than " + format_size(least));
        place(draft.options) = value;
        return {};
    };
}

template <class Place>
Assign seconds(Place place) {
    return [=](Draft& draft, const std::string& text) -> Status {
        place(draft.options) = CMQ_TRY(parse_seconds(text));
        return {};
    };
}

template <class Place>
Assign path(Place place) {
    return [=](Draft& draft, const std::string& text) -> Status {
        if (text.empty()) return fail(Code::invalid, "a path is needed");
        place(draft.options) = text;
        return {};
    };
}

template <class Place>
Assign truth(Place place) {
    return [=](Draft& draft, const std::string& text) -> Status {
        place(draft.options) = CMQ_TRY(parse_truth(text));
        return {};
    };
}

template <class Place>
Assign port(Place place) {
    return [=](Draft& draft, const std::string& text) -> Status {
        if (text == "off") {
            place(draft.options).reset();
            return {};
        }
        const auto value = parse_whole(text);
        if (!value || *value > 65535)
            return fail(Code::invalid, '"' + text + "\" is not off or a port from 0 to 65535");
        place(draft.options) = static_cast<std::uint16_t>(*value);
        return {};
    };
}

Assign name_setting(std::string node::Options::*member) {
    return [member](Draft& draft, const std::string& text) -> Status {
        draft.options.*member = CMQ_TRY(parse_node_name(text));
        return {};
    };
}

Assign copies() {
    return [](Draft& draft, const std::string& text) -> Status {
        draft.options.copies = CMQ_TRY(parse_copies(text));
        return {};
    };
}

Status add_tls_name(Draft& draft, const std::string& text) {
    constexpr std::size_t names_max = 100;
    auto& names = draft.options.tls_names;
    if (names.size() == names_max) return fail(Code::invalid, "at most 100 names are allowed");
    names.push_back(text);
    return net::check_names({text});
}

struct Row {
    ServerKey about;
    Assign assign;
};

const std::vector<Row>& general_rows() {
    using node::Options;
    static const std::vector<Row> table{
        {{"data", "path", "data", "data directory, which holds the log and the state"},
         path([](Options & o) -> auto& { return o.data; })},
        {{"listen", "address", "127.0.0.1",
          "address to listen on; 0.0.0.0 and :: mean all addresses, localhost means 127.0.0.1 and "
          "::1"},
         [](Draft& draft, const std::string& text) -> Status {
             CMQ_TRY(net::listen_addresses(text));
             draft.options.listen = text;
             return {};
         }},
        {{"https_port", "port or off", "off", "HTTPS port; 0 picks a free port"},
         port([](Options & o) -> auto& { return o.https_port; })},
        {{"http_port", "port or off", "off", "unencrypted HTTP port; enable it only on loopback"},
         port([](Options & o) -> auto& { return o.http_port; })},
        {{"tcp_port", "port or off", "off",
          "unencrypted port for the CMQ TCP protocol; enable it only on trusted networks"},
         port([](Options & o) -> auto& { return o.tcp_port; })},
        {{"tcps_port", "port or off", "off", "port for the CMQ TCP protocol with TLS"},
         port([](Options & o) -> auto& { return o.tcps_port; })},
        {{"tls.certificate", "path", "",
          "server certificate chain (PEM) for https_port and tcps_port; with cluster.secrets, the "
          "default is a certificate that the node issues to itself"},
         path([](Options & o) -> auto& { return o.certificate; })},
        {{"tls.key", "path", "", "private key (PEM) of tls.certificate"},
         path([](Options & o) -> auto& { return o.key; })},
        {{"tls.ca", "path", "",
          "CA certificate (PEM) that clients are told to trust; with cluster.ca_key, it also "
          "issues node certificates"},
         path([](Options & o) -> auto& { return o.ca_file; })},
        {{"tls.names", "list of names", "",
          "additional host names and addresses, such as a load balancer's, for the certificate "
          "that a node issues to itself"},
         add_tls_name},
        {{"keys", "path", "",
          "file with the keys that clients sign requests with (keys.yaml, mode 0600)"},
         [](Draft& draft, const std::string& text) -> Status {
             draft.keys_file = text;
             return {};
         }},
        {{"timestamp_window", "duration", "5m",
          "maximum difference between a request's timestamp and the broker's clock; 0 disables the "
          "check; if unset, SQS and SNS requests may differ by 15m"},
         [](Draft& draft, const std::string& text) -> Status {
             draft.options.timestamp_window = CMQ_TRY(parse_seconds(text));
             draft.options.amazon_timestamp_window = draft.options.timestamp_window;
             return {};
         }},
        {{"account_id", "12 digits", "000000000000", "AWS account in SQS and SNS URLs and ARNs"},
         [](Draft& draft, const std::string& text) -> Status {
             draft.options.account_id = CMQ_TRY(parse_account_id(text));
             return {};
         }},
        {{"loops", "1 to 64", "2", "number of event loop threads that handle connections"},
         whole(
             [](Options & o) -> auto& { return o.loops; }, 1, 64)},
    };
    return table;
}

const std::vector<Row>& test_rows() {
    static const std::vector<Row> table{
        {{"timer_speedup", "1 to 10", "1",
          "for test clusters only: speed up the timers for bootstrap, reports and automatic splits "
          "by this factor"},
         [](Draft& draft, const std::string& text) -> Status {
             draft.options.timer_speedup = CMQ_TRY(parse_timer_speedup(text));
             return {};
         }},
    };
    return table;
}

/// About the pages that need no key.
const std::vector<Row>& page_rows() {
    using node::Options;
    static const std::vector<Row> table{
        {{"console", "true or false", "true", "serve the web console at /console/"},
         truth([](Options & o) -> auto& { return o.console; })},
        {{"remote_queue_metrics", "true or false", "false",
          "show the names and usage of queues and namespaces in /metrics to other machines; the "
          "page needs no key"},
         truth([](Options & o) -> auto& { return o.remote_queue_metrics; })},
    };
    return table;
}

const std::vector<Row>& cluster_rows() {
    using node::Options;
    static const std::vector<Row> table{
        {{"cluster.peer_port", "port or off", "off",
          "TLS port for other cluster nodes; off for a standalone broker"},
         port([](Options & o) -> auto& { return o.peer_port; })},
        {{"cluster.ca_key", "path", "",
          "private key (PEM) of tls.ca, needed to admit new nodes; a node that joined uses its own "
          "copy"},
         path([](Options & o) -> auto& { return o.ca_key_file; })},
        {{"cluster.secrets", "path", "",
          "file with the cluster's CA and root key, from cmq init --secrets; keeps these secrets "
          "out of the data directory, and replaces cluster.ca_key"},
         path([](Options & o) -> auto& { return o.secrets_file; })},
        {{"cluster.advertise", "URL", "",
          "https://host:port at which clients reach this node, if not its listen address"},
         path([](Options & o) -> auto& { return o.advertise; })},
        {{"cluster.peer_address", "host:port", "",
          "address at which other nodes reach this node, if not its listen address"},
         path([](Options & o) -> auto& { return o.peer_address; })},
        {{"cluster.zone", "word", "",
          "availability zone of this node; replicas are spread across zones"},
         path([](Options & o) -> auto& { return o.zone; })},
        {{"cluster.seeds", "list of host:port", "",
          "peer addresses of 1 to 9 seed nodes, the same on all nodes; an empty node contacts the "
          "seed nodes to join their cluster or to create a new one; needs cluster.secrets"},
         [](Draft& draft, const std::string& text) { return add_seed(draft.options.seeds, text); }},
        {{"cluster.name", "word", "",
          "name of this node, by default the host name; replaces {name} in cluster.peer_address "
          "and cluster.advertise"},
         name_setting(&Options::name)},
        {{"cluster.label", "word", "",
          "name of the cluster in the console's header, such as production; set it on all nodes"},
         name_setting(&Options::label)},
        {{"cluster.copies", "in-sync, majority or all", "in-sync",
          "replicas that must have a message on disk before the send is acknowledged; with all, "
          "sends are refused while a replica is missing"},
         copies()},
        {{"cluster.election_timeout", "100ms to 5s", "300ms",
          "how long followers wait for a silent leader before they elect another; raise it on all "
          "nodes if the network is slow"},
         [](Draft& draft, const std::string& text) -> Status {
             draft.options.election_timeout = CMQ_TRY(parse_election_timeout(text));
             return {};
         }},
        {{"cluster.replicas", "3 or 5", "",
          "number of replicas of each shard; additional nodes become spares; applied once, and "
          "only if the cluster has at most this many nodes; otherwise, use cmq cluster set "
          "--replicas"},
         [](Draft& draft, const std::string& text) -> Status {
             if (text != "3" && text != "5")
                 return fail(Code::invalid, '"' + text + "\" is not 3 or 5");
             draft.options.replicas = text == "3" ? 3 : 5;
             return {};
         }},
    };
    return table;
}

Status assign_proxy(Draft& draft, const std::string& text) {
    if (has_userinfo(text))
        return fail(Code::invalid,
                    "a user name and password belong in push.proxy_credentials_file");
    const auto url = parse_url(text);
    if (!url || url->secure || url->target != "/")
        return fail(Code::invalid, "the form http://HOST:PORT is expected");
    draft.options.push.proxy = text;
    return {};
}

/// Returns USER:PASSWORD, or nothing if no file is named.
Result<std::string> read_proxy_credentials(const node::PushOptions& push) {
    const auto& file = push.proxy_credentials_file;
    if (file.empty()) return std::string();
    if (push.proxy.empty())
        return fail(Code::invalid, "push.proxy_credentials_file needs push.proxy");
    CMQ_TRY(check_private(file));
    auto credentials = CMQ_TRY(read_secret(file));
    constexpr std::size_t bytes_max = 1'024;
    if (credentials.find(':') == std::string::npos || has_control_characters(credentials) ||
        credentials.size() > bytes_max)
        return fail(Code::invalid, file.string() + " must hold USER:PASSWORD, in at most " +
                                       std::to_string(bytes_max) + " bytes");
    return credentials;
}

const std::vector<Row>& push_rows() {
    using node::Options;
    static const std::vector<Row> table{
        {{"push.private_networks", "true or false", "false",
          "allow subscription endpoints on private and local addresses"},
         truth([](Options & o) -> auto& { return o.push.private_networks; })},
        {{"push.ca", "path", "",
          "CA certificates (PEM) for verifying HTTPS endpoints, instead of the system's"},
         path([](Options & o) -> auto& { return o.push.ca_file; })},
        {{"push.proxy", "URL", "", "HTTP proxy for all pushes, as http://HOST:PORT"}, assign_proxy},
        {{"push.proxy_credentials_file", "path", "", "file with USER:PASSWORD for push.proxy"},
         path([](Options & o) -> auto& { return o.push.proxy_credentials_file; })},
    };
    return table;
}

const std::vector<Row>& limit_rows() {
    using node::Options;
    constexpr auto most = std::numeric_limits<std::uint32_t>::max();
    static const std::vector<Row> table{
        {{"limits.disk_reserve", "size", "1GiB",
          "minimum free disk space; below it, sends are refused and a cluster's leader transfers "
          "leadership; if unset, at most 1/8 of the disk; at least two log segments (64MiB each, "
          "or 1/32 of a smaller disk)"},
         size(
             [](Options & o) -> auto& { return o.disk_reserve_bytes; }, 0)},
        {{"limits.in_flight", "size", "64MiB",
          "maximum bytes waiting to be stored; beyond it, sends are throttled"},
         size(
             [](Options & o) -> auto& { return o.in_flight_bytes_max; }, 4u << 20)},
        {{"limits.messages_per_second", "number", "0",
          "maximum messages sent to each queue per second; receives get 10% more; the excess is "
          "throttled; 0 for no limit"},
         whole(
             [](Options & o) -> auto& { return o.rates.messages; }, 0, most)},
        {{"limits.control_per_second", "number", "0",
          "maximum management requests and queries per second in each namespace; 0 for no limit"},
         whole(
             [](Options & o) -> auto& { return o.rates.control; }, 0, most)},
    };
    return table;
}

const std::vector<Row>& listener_limit_rows() {
    using node::Options;
    constexpr auto most = std::numeric_limits<std::uint32_t>::max();
    static const std::vector<Row> table{
        {{"limits.unauthenticated_per_second", "number", "100",
          "maximum unauthenticated requests per second, per address and listener; responses to the "
          "excess are delayed by up to a second; 0 for no limit"},
         whole(
             [](Options & o) -> auto& { return o.limits.denials_per_second; }, 0, most)},
        {{"limits.request_line", "size", "64KiB", "maximum size of an HTTP request line"},
         size(
             [](Options & o) -> auto& { return o.limits.request_line_bytes; }, 2048)},
        {{"limits.headers", "size", "16KiB", "maximum total size of a request's header fields"},
         size(
             [](Options & o) -> auto& { return o.limits.header_bytes; }, 1024)},
        {{"limits.header_fields", "10 to 1000", "100",
          "maximum number of header fields in a request"},
         whole(
             [](Options & o) -> auto& { return o.limits.header_fields; }, 10, 1000)},
        {{"limits.body", "size", "4MiB", "maximum size of an HTTP request body, before decoding"},
         size(
             [](Options & o) -> auto& { return o.limits.body_bytes; }, 64u << 10)},
        {{"limits.request_time", "duration", "30s",
          "maximum time from the first byte of a request to its last"},
         seconds([](Options & o) -> auto& { return o.limits.request_time; })},
        {{"limits.idle_time", "duration", "75s",
          "close a connection that has been idle for this long"},
         seconds([](Options & o) -> auto& { return o.limits.idle_time; })},
        {{"limits.connections", "number", "60000",
          "maximum concurrent connections per listener; reduced if the open file limit is too low"},
         whole(
             [](Options & o) -> auto& { return o.limits.connections; }, 1, most)},
        {{"limits.connections_per_address", "number", "45000",
          "maximum concurrent connections per listener from one address; behind a proxy, set it to "
          "limits.connections"},
         whole(
             [](Options & o) -> auto& { return o.limits.connections_per_address; }, 1, most)},
        {{"limits.pipelined", "1 to 1024", "64", "maximum pipelined HTTP requests per connection"},
         whole(
             [](Options & o) -> auto& { return o.limits.pipelined; }, 1, 1024)},
    };
    return table;
}

const std::vector<Row>& rows() {
    static const auto all = [] {
        auto table = general_rows();
        for (const auto* more : {&test_rows(), &page_rows(), &cluster_rows(), &push_rows(),
                                 &limit_rows(), &listener_limit_rows()})
            table.insert(table.end(), more->begin(), more->end());
        return table;
    }();
    return all;
}

const std::vector<FieldOf<Draft>>& server_fields() {
    static const auto fields = [] {
        std::vector<FieldOf<Draft>> all;
        for (const auto& row : rows())
            all.push_back({row.about.name, row.assign, row.about.value.starts_with("list")});
        return all;
    }();
    return fields;
}

Status check_whole(const Draft& draft, std::string_view file) {
    const auto& options = draft.options;
    const auto missing = [&](std::string_view what) {
        return tl::unexpected(wrong_at(file, {}, what));
    };
    if (!options.https_port && !options.http_port)
        return missing("https_port or http_port is needed");
    const bool needs_certificate = options.https_port || options.tcps_port;
    if (const auto checked = check_seed_settings(options); !checked)
        return missing(checked.error().message);
    if (needs_certificate && (options.certificate.empty() || options.key.empty()) &&
        !issues_certificate(options))
        return missing(
            "https_port and tcps_port need tls.certificate and tls.key; cmq init makes "
            "them");
    std::map<std::uint16_t, std::string_view> ports;
    for (const auto& [name, port] :
         std::initializer_list<std::pair<std::string_view, std::optional<std::uint16_t>>>{
             {"https_port", options.https_port},
             {"http_port", options.http_port},
             {"tcp_port", options.tcp_port},
             {"tcps_port", options.tcps_port},
             {"cluster.peer_port", options.peer_port}})
        if (port.value_or(0) != 0)
            if (const auto [other, is_new] = ports.emplace(*port, name); !is_new)
                return missing(std::string(other->second) + " and " + std::string(name) +
                               " are the same");
    if (!options.advertise.empty() && !net::Endpoint::parse(with_name(options.advertise, "name")))
        return missing("cluster.advertise must have the form https://host:port");
    if (options.replicas != 0 && !options.peer_port)
        return missing("cluster.replicas needs cluster.peer_port");
    if (draft.keys_file.empty())
        return missing("the keys setting is missing; cmq init creates a keys file");
    if (const auto reachable = check_reachable(options); !reachable)
        return missing(reachable.error().message);
    return {};
}

void note_scalars(const Yaml& map, const std::string& section, ServerText& all) {
    for (std::size_t at = 0; at < map.keys.size(); ++at) {
        const auto name = section + map.keys[at].name;
        const auto& value = map.items[at];
        if (value.kind == Yaml::Kind::scalar) all[name] = value.text;
        if (value.kind == Yaml::Kind::list)
            for (const auto& item : value.items) all[name] += item.text + '\n';
        note_scalars(value, name + '.', all);
    }
}

Result<Draft> parse_draft(std::string_view text, const fs::path& file) {
    const auto name = file.string();
    const auto root = CMQ_TRY(parse_yaml(text, name, Scalars::any_bytes));
    Draft draft;
    draft.options.data = "data";
    CMQ_TRY(assign_fields(draft, root, "", server_fields(), name));
    CMQ_TRY(check_whole(draft, name));
    return draft;
}

}  // namespace

Result<std::vector<auth::Credential>> read_keys(const fs::path& file) {
    std::vector<auth::Credential> keys;
    auto entries = CMQ_TRY(read_entries(file));
    for (auto& entry : entries) keys.push_back(std::move(entry.credential));
    return keys;
}

Result<fs::path> first_secret_key_file(const fs::path& file) {
    const auto entries = CMQ_TRY(read_entries(file));
    return entries.empty() ? fs::path() : entries.front().secret_key_file;
}

Result<std::string> parse_key_id(const std::string& text) {
    const auto is_control = [](unsigned char byte) { return byte < ' ' || byte == 0x7f; };
    if (text.empty() || text.size() > 128 || std::ranges::any_of(text, is_control))
        return fail(Code::invalid, "the id of a key has 1 to 128 bytes, no control characters");
    return text;
}

Result<raft::Copies> parse_copies(std::string_view text) {
    if (text == "in-sync") return raft::Copies::in_sync;
    if (text == "majority") return raft::Copies::majority;
    if (text == "all") return raft::Copies::all;
    return fail(Code::invalid, '"' + std::string(text) + "\" is not in-sync, majority or all");
}

Result<std::chrono::milliseconds> parse_election_timeout(const std::string& text) {
    const auto timeout = CMQ_TRY(parse_duration(text));
    // A failover takes up to two timeouts, and our clients retry for 10 s.
    if (timeout < std::chrono::milliseconds{100} || timeout > std::chrono::seconds{5})
        return fail(Code::invalid, "an election timeout of " + text + " is not within 100ms to 5s");
    return timeout;
}

Result<int> parse_timer_speedup(const std::string& text) {
    const auto speedup = CMQ_TRY(parse_whole(text));
    if (speedup < 1 || speedup > 10)
        return fail(Code::invalid, "a timer speedup of " + text + " is not within 1 to 10");
    return static_cast<int>(speedup);
}

const std::vector<ServerKey>& server_keys() {
    static const auto keys = [] {
        std::vector<ServerKey> all;
        for (const auto& row : rows()) all.push_back(row.about);
        return all;
    }();
    return keys;
}

Result<node::Options> parse_server(std::string_view text, const fs::path& file) {
    auto draft = CMQ_TRY(parse_draft(text, file));
    const auto folder = file.parent_path();
    auto& options = draft.options;
    for (auto* relative :
         {&options.data, &options.certificate, &options.key, &options.ca_file, &options.ca_key_file,
          &options.secrets_file, &options.push.ca_file, &options.push.proxy_credentials_file})
        if (!relative->empty()) *relative = (folder / *relative).lexically_normal();
    options.read_keys = [keys = folder / draft.keys_file] { return read_keys(keys); };
    options.keys = CMQ_TRY(options.read_keys());
    if (!options.secrets_file.empty()) CMQ_TRY(check_private(options.secrets_file));
    options.push.proxy_credentials = CMQ_TRY(read_proxy_credentials(options.push));
    return std::move(draft.options);
}

Status check_setting(std::string_view key, const std::string& value) {
    Draft draft;
    for (const auto& row : rows())
        if (row.about.name == key) return row.assign(draft, value);
    return fail(Code::invalid, "not a known key");
}

Status check_reachable(const node::Options& options) {
    const bool everywhere = net::is_wildcard(options.listen);
    const bool told = !options.advertise.empty() && !options.peer_address.empty();
    if (!options.peer_port || !everywhere || told || !options.seeds.empty()) return {};
    return fail(Code::invalid, "the other nodes cannot reach " + options.listen +
                                   ": cluster.advertise and cluster.peer_address are needed");
}

Result<node::Options> read_server_file(const fs::path& file) {
    CMQ_TRY(check_own(file));
    const auto text = CMQ_TRY(read_text(file));
    return parse_server(text, file);
}

void warn_of_server_variables(const fs::path& file, std::ostream& err) {
    std::error_code ignored;  // read_server_file reports all errors
    if (!fs::is_regular_file(file, ignored) || !check_own(file)) return;
    warn_of_variables(file, err);
    if (const auto draft = parse_draft(read_text(file).value_or(""), file))
        warn_of_variables(file.parent_path() / draft->keys_file, err);
}

Result<ServerText> read_server_text(const fs::path& file) {
    const auto options = CMQ_TRY(read_server_file(file));
    ServerText all;
    const auto text = CMQ_TRY(read_text(file));
    note_scalars(CMQ_TRY(parse_yaml(text, file.string(), Scalars::any_bytes)), "", all);
    if (const auto& credentials = options.push.proxy_credentials; !credentials.empty())
        all["push.proxy_credentials_file"] += '\n' + credentials;
    return all;
}

std::string changed_keys(const ServerText& before, const ServerText& now) {
    std::string names;
    for (const auto& key : server_keys()) {
        const std::string name(key.name);
        const auto then = before.find(name), since = now.find(name);
        const bool is_same = then == before.end() || since == now.end()
                                 ? then == before.end() && since == now.end()
                                 : then->second == since->second;
        if (!is_same) names += (names.empty() ? "" : " ") + name;
    }
    return names;
}

Result<fs::path> first_secret_key_file_of_server(const fs::path& file) {
    const auto text = CMQ_TRY(read_text(file));
    const auto draft = CMQ_TRY(parse_draft(text, file));
    return first_secret_key_file(file.parent_path() / draft.keys_file);
}

}  // namespace cmq::config
