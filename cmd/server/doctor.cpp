// `cmq doctor` finds what is wrong with a broker, its queues, and the settings of this user.
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <future>
#include <map>
#include <set>
#include <utility>

#include "api/cluster.h"
#include "base/clock.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/cluster_view.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/connection.h"
#include "client/discovery.h"
#include "cluster/join/identity.h"
#include "cmd/commands.h"
#include "config/contexts.h"
#include "config/files.h"
#include "config/modes.h"
#include "diagnosis/diagnosis.h"
#include "launch/announcing.h"
#include "launch/restart_advice.h"
#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "node/disk_limits.h"
#include "node/identity/setup.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;
using std::chrono::milliseconds, std::chrono::seconds;
using Deadline = std::chrono::steady_clock::time_point;

constexpr milliseconds soon{3'000};            // a healthy broker answers within this time
constexpr seconds clock_off_max{10};           // answers name whole seconds, and take their time
constexpr std::size_t of_a_kind_max = 5;       // findings that are told one by one
constexpr milliseconds diagnosis_time{8'000};  // the broker waits for other nodes

using diagnosis::Finding, diagnosis::Findings;

std::string text_of(seconds duration) {
    const auto whole = std::chrono::abs(duration);
    if (whole >= std::chrono::days{2})
        return counted(static_cast<std::uint64_t>(whole / std::chrono::days{1}), "day");
    if (whole < std::chrono::minutes{10}) return config::format_duration(whole);
    return config::format_duration(std::chrono::round<std::chrono::minutes>(whole));
}

// ---- settings of this user

/// Returns the variable of an argument. For settings, which commands share, it is made of the name.
std::string variable_of(const Argument& argument) {
    if (argument.group == Argument::Group::own || !argument.name.starts_with("--"))
        return argument.variable;
    auto name = "CMQ_" + upper(argument.name.substr(2));
    std::ranges::replace(name, '-', '_');
    return name;
}

/// Finds misspelt variables, which have no effect and cause no error.
void check_names(const Commands& commands, Findings& findings) {
    std::vector<std::string> known{"CMQ_SECRET_KEY", "CMQ_INVITE", "CMQ_HTTP_ENDPOINT"};
    for (const auto& command : commands) {
        const auto arguments = describe(*command);
        for (const auto& argument : arguments.all())
            if (auto name = variable_of(argument); !name.empty()) known.push_back(std::move(name));
    }
    for (char** at = environ; *at; ++at) {
        const std::string_view variable(*at);
        const std::string name(variable.substr(0, variable.find('=')));
        if (!name.starts_with("CMQ_") || std::ranges::find(known, name) != known.end()) continue;
        if (name.starts_with("CMQ_WORKER_")) continue;  // A worker sets these for its jobs.
        const auto meant = nearest(name, known);
        const bool is_near = meant && meant->size() <= name.size() + 1;  // not just a prefix of it
        if (is_near)
            findings.push_back({"variable-unknown", "the variable " + name + " is set",
                                "no command reads it; " + *meant + " is one that they do read",
                                "export " + *meant + "=\"$" + name + "\"; unset " + name});
    }
}

/// Variables that contradict each other. A context is read by name.
void check_variables(const config::Contexts& contexts, Findings& findings) {
    const auto value_of = [](const char* name) {
        const char* value = std::getenv(name);
        return std::string(value ? value : "");
    };
    const auto key = value_of("CMQ_SECRET_KEY"), key_file = value_of("CMQ_SECRET_KEY_FILE");
    if (!key.empty() && !key_file.empty() &&
        config::read_secret(key_file).value_or("") != bare_value(key))
        findings.push_back({"variables-contradict",
                            "CMQ_SECRET_KEY is not the key in CMQ_SECRET_KEY_FILE, " + key_file,
                            "the file is not read", "unset CMQ_SECRET_KEY"});
    const auto endpoint = value_of("CMQ_ENDPOINT"), name = value_of("CMQ_CONTEXT");
    const auto* context = contexts.find(name);
    if (!endpoint.empty() && context && context->endpoint != endpoint)
        findings.push_back({"variables-contradict",
                            "CMQ_ENDPOINT is " + endpoint + ", and CMQ_CONTEXT names " + name +
                                ", which is " + context->endpoint,
                            "commands talk to the first with the key of the second",
                            "unset CMQ_ENDPOINT"});
}

std::string remedy_for_contexts(const fs::path& file) {
    std::error_code none;
    if (!fs::exists(file, none) || config::check_private(file))
        return "${EDITOR:-vi} " + shell_quoted(file.string());
    if (config::probe_modes(file) == config::Modes::ignored)
        return "export XDG_CONFIG_HOME=DIRECTORY   # on a file system that does not ignore chmod";
    return "chmod 600 " + shell_quoted(file.string());
}

void check_user_file(const Commands& commands, Findings& findings) {
    check_names(commands, findings);
    const auto file = config::user_file(config::surroundings_of_process());
    if (!file) return;  // no home, no contexts
    const auto contexts = config::read_contexts(*file);
    if (!contexts)
        findings.push_back({"contexts-unreadable", contexts.error().message,
                            "no command uses a context until then", remedy_for_contexts(*file)});
    check_variables(contexts.value_or(config::Contexts{}), findings);
}

// ---- brokers that answer

/// What a node tells about itself without a key.
struct Page {
    std::string url;
    std::string metrics;
    seconds ahead{0};       // of its clock, compared with ours
    std::string cluster{};  // the id of its cluster; empty: it does not say
    std::vector<broker::PeerLink> links{};

    std::optional<double> value(const std::string& name) const {
        const auto at = ('\n' + metrics).find('\n' + name + ' ');
        if (at == metrics.npos) return {};
        return std::strtod(metrics.c_str() + at + name.size() + 1, nullptr);
    }
    /// When its process started, which tells nodes apart.
    std::optional<double> start() const { return value("process_start_time_seconds"); }
    std::string version() const { return label("cmq_build_info{version=\""); }
    /// Returns the value of the label that follows `begin`.
    std::string label(std::string_view begin) const {
        const auto at = metrics.find(begin);
        if (at == metrics.npos) return {};
        const auto from = at + begin.size();
        return metrics.substr(from, metrics.find('"', from) - from);
    }
};

/// The time for each of `questions` when they share what is left until `deadline`.
milliseconds time_for_each(const std::optional<Deadline>& deadline, std::size_t questions) {
    if (!deadline) return soon;
    const auto left = std::chrono::ceil<milliseconds>(*deadline - Deadline::clock::now());
    return std::clamp(left / static_cast<std::int64_t>(questions), milliseconds{1}, soon);
}

/// Options with which a request is tried once, for `limit` at most.
client::Options impatient(client::Options options, milliseconds limit = soon) {
    options.patience = milliseconds{0};
    options.answer_time = options.connect_time = limit;
    options.on_clock_off = {};
    return options;
}

/// Reads the lines `cmq_link_seconds{from="1",to="2",state="up"} 60`.
std::vector<broker::PeerLink> links_in(std::string_view metrics) {
    const auto id_of = [](std::string_view number) {
        return broker::node_id(parse_digits(number).value_or(0), 1);
    };
    std::vector<broker::PeerLink> links;
    for (const auto line : split(metrics, '\n')) {
        if (!line.starts_with("cmq_link_seconds{")) continue;
        const auto parts = split(line, '"');
        const auto age = parse_digits(line.substr(line.rfind(' ') + 1));
        if (parts.size() >= 7 && age)
            links.push_back({id_of(parts[1]), id_of(parts[3]), parts[5] == "up", seconds(*age)});
    }
    return links;
}

Result<Page> ask_page(const client::Endpoint& endpoint, const fs::path& ca_file,
                      milliseconds limit = soon) {
    auto connection =
        CMQ_TRY(client::Connection::open(endpoint, {.ca_file = ca_file, .connect_time = limit}));
    const auto answer =
        CMQ_TRY(connection.get("/metrics", {limit, {}, Deadline::clock::now() + limit}));
    if (answer.status == 400)  // the port wants TLS; other refusals concern only this page
        CMQ_TRY(client::check_status(answer.status, answer.body, endpoint));
    Page page{endpoint.url(), answer.status == 200 ? answer.body : "", {}};
    if (answer.date) page.ahead = std::chrono::round<seconds>(*answer.date - SystemClock().wall());
    page.links = links_in(page.metrics);
    page.cluster = page.label("cmq_cluster_info{cluster=\"");
    // Earlier releases lack that metric, but name their cluster when they offer their TCP port.
    if (const auto& offer = connection.offer(); offer && page.cluster.empty())
        page.cluster = offer->cluster;
    return page;
}

/// A TCP port has no pages, so it is sent a request. Any answer will do, even a refusal.
/// errors  those of silence; invalid: the CA file.
Status ask_tcp(const client::Endpoint& endpoint, client::Options options) {
    options.endpoints = endpoint.url();
    auto client = CMQ_TRY(client::Client::open(std::move(options)));
    const auto asked = client.admin().cluster();
    if (!asked && (is_silence(asked.error().code) || asked.error().code == Code::invalid))
        return tl::unexpected(asked.error());
    return {};
}

/// Whether something listens there, although TLS failed.
bool listens(client::Endpoint endpoint, milliseconds limit = soon) {
    endpoint.secure = false;
    endpoint.speaks = net::Speaks::http;
    const auto page = ask_page(endpoint, {}, limit);
    if (page) return true;
    return page.error().code != Code::unreachable && page.error().code != Code::timed_out;
}

// ---- a data directory without its broker

void check_ports(const fs::path& data, store::Files& files, Findings& findings) {
    const auto stored = node::read_ports(files, data);
    if (!stored || !*stored) return;
    for (const auto port : {(*stored)->https, (*stored)->http, (*stored)->peer})
        if (port != 0 && listens({false, "127.0.0.1", port}))
            findings.push_back(
                {"port-taken", "another program listens at port " + std::to_string(port),
                 "the broker of " + data.string() + " cannot start there",
                 "ss -ltnp sport = :" + std::to_string(port) + "   # says which one"});
}

/// errors  io.
Status check_room(const fs::path& data, store::Files& files, Findings& findings) {
    engine::Options limits;
    node::fit_into(CMQ_TRY(node::usable_bytes(files, data)), {}, limits);
    const auto free_bytes = CMQ_TRY(files.free_bytes(data));
    if (free_bytes >= limits.group.disk_reserve_bytes) return {};
    findings.push_back({"disk-full",
                        "only " + rounded_size(free_bytes) + " are free in " + data.string(),
                        "a broker there refuses messages", "df -h " + shell_quoted(data.string())});
    return {};
}

/// errors  not_found: there is no broker's data; io, forbidden.
Status check_data(const fs::path& data, Findings& findings) {
    const auto files = store::system_files();
    if (!CMQ_TRY(cluster::has_identity(*files, data)))
        return fail(Code::not_found, data.string() + " is not a data directory of a broker");
    if (::access(data.c_str(), R_OK | W_OK | X_OK) != 0)
        findings.push_back({"data-forbidden", data.string() + " cannot be written by this user",
                            "a broker that runs as this user cannot start there",
                            "sudo chown -R " + std::to_string(::geteuid()) + ' ' +
                                shell_quoted(data.string()) + " && chmod u+rwx " +
                                shell_quoted(data.string()) +
                                "   # if that has no effect, change the options of the mount"});
    if (CMQ_TRY(cluster::DirectoryLock::holder(*files, data))) return {};  // ask the broker
    check_ports(data, *files, findings);
    return check_room(data, *files, findings);
}

// ---- endpoints that fail

struct Failure {
    client::Endpoint endpoint;
    Error error;
    bool is_of_tls = false;

    bool is_refusal() const { return error.code == Code::internal; }  // with an HTTP status
    bool has_connected() const { return is_refusal() || error.code == Code::unknown_outcome; }
};

Failure failure_at(const client::Endpoint& endpoint, Error error, milliseconds limit) {
    Failure failure{endpoint, std::move(error)};
    failure.is_of_tls = endpoint.secure && !failure.has_connected() && listens(endpoint, limit);
    return failure;
}

/// What the other endpoints of the broker do.
enum class OtherNodes { none, fail, answer };

std::string remedy_for(const Failure& failure, OtherNodes others, const fs::path& ca_file) {
    const auto url = failure.endpoint.url();
    if (!failure.has_connected())
        if (const auto restart = how_to_restart(url, ca_file)) return *restart;
    if (others == OtherNodes::answer && !failure.is_refusal())
        return "cmq cluster status   # is that node down? if not, check the address";
    if (failure.has_connected()) return "cmq config explain   # are the scheme and the port right?";
    if (others == OtherNodes::none && is_on_this_machine(url))
        return "cmq serve --dev --background   # a new broker; for an old one add --data DIR";
    return "cmq config explain   # is it the right address? does a broker run there?";
}

Finding finding_of(const Failure& failure, OtherNodes others, const fs::path& ca_file) {
    if (failure.is_of_tls)
        return {"tls-failed", failure.error.message,
                "commands talk to no broker that they cannot trust",
                "cmq config explain   # is it the right address, and the CA file of that broker?"};
    const auto* why = others != OtherNodes::answer ? "no command works without a broker"
                      : failure.is_refusal()       ? "commands that try this endpoint fail"
                                                   : "commands use the other endpoints";
    return {"unreachable", failure.error.message, why, remedy_for(failure, others, ca_file)};
}

/// Tries each endpoint, and returns the pages of those for HTTP that answer.
std::vector<Page> check_endpoints(const std::vector<client::Endpoint>& endpoints,
                                  const client::Options& options, Findings& findings) {
    const auto has_pages = [](const client::Endpoint& endpoint) {
        return endpoint.speaks == net::Speaks::http;
    };
    const bool any_has_pages = std::ranges::any_of(endpoints, has_pages);
    std::vector<Page> pages;
    std::vector<Failure> failures;
    auto questions = 2 * endpoints.size();  // without TLS, too, if TLS fails
    for (const auto& endpoint : endpoints) {
        const auto limit = time_for_each(options.deadline, questions);
        questions -= 2;
        if (any_has_pages && !has_pages(endpoint)) {
            if (const auto asked = ask_tcp(endpoint, impatient(options, limit)); !asked)
                failures.push_back(failure_at(endpoint, asked.error(), limit));
        } else if (auto page = ask_page(endpoint, options.ca_file, limit)) {
            pages.push_back(*std::move(page));
        } else if (any_has_pages) {
            failures.push_back(failure_at(endpoint, page.error(), limit));
        } else {
            findings.push_back({"settings", page.error().message,
                                "what is wrong with the broker cannot be seen",
                                "cmq config explain"});
        }
    }
    const auto others = endpoints.size() == 1                 ? OtherNodes::none
                        : failures.size() == endpoints.size() ? OtherNodes::fail
                                                              : OtherNodes::answer;
    for (const auto& failure : failures)
        findings.push_back(finding_of(failure, others, options.ca_file));
    return pages;
}

// ---- the other nodes

/// Asks the nodes of a cluster for their pages, at the endpoints that they advertise.
class NodeSurvey {
public:
    /// `pages` are those of the endpoints in the settings; there is at least one.
    NodeSurvey(const std::vector<Page>& pages, const client::Options& options)
        : first_(pages.front()), ca_file_(options.ca_file), deadline_(options.deadline) {
        for (const auto& page : pages) answers_.emplace(page.url, page);
    }

    /// Asks the nodes that the first one lists, which it does even without a leader.
    void ask_listed() {
        const auto limit = time_for_each(deadline_, 2);
        const auto endpoint = client::parse_endpoint(first_.url);
        if (!endpoint) return;
        auto connection =
            client::Connection::open(*endpoint, {.ca_file = ca_file_, .connect_time = limit});
        if (!connection) return;  // The requests that follow report that.
        if (const auto listed = client::advertised_nodes(*connection, limit))
            ask(listed->endpoints);
    }

    /// Asks all that were not asked before at the same time, because each may be silent.
    void ask(const std::vector<std::string>& urls) {
        const auto limit = time_for_each(deadline_, 2);
        const bool has_tls = first_.url.starts_with("https:");  // and so knows the CA
        std::map<std::string, std::future<Result<Page>>> asked;
        for (const auto& url : urls)
            if (const auto endpoint = client::parse_endpoint(url);
                endpoint && (has_tls || !endpoint->secure) && !answers_.contains(endpoint->url()))
                asked[endpoint->url()] =
                    std::async(std::launch::async, ask_page, *endpoint, ca_file_, limit);
        for (auto& [url, page] : asked) answers_.emplace(url, page.get());
    }

    /// Returns whether `page` is of the first node's shard, or the first node is a spare. Another
    /// shard may well serve while that of the first node is down.
    bool can_stand_in(const Page& page) const {
        const auto shard = first_.value("cmq_shard");
        return shard == 0 || page.value("cmq_shard") == shard;
    }

    /// Returns the node with the most links, which sees the most. Among equals that is the first
    /// node if it is ready, and otherwise a leader that serves in its place.
    const Page& best_connected(const Status& ready) const {
        const auto rank = [&](const Page& page) {
            return std::pair(std::ranges::count(page.links, true, &broker::PeerLink::is_up),
                             !ready && page.value("cmq_leader") > 0 && can_stand_in(page));
        };
        const auto* best = &first_;
        for (const auto& [url, page] : answers_)
            if (page && page->cluster == first_.cluster && rank(*page) > rank(*best)) best = &*page;
        return *best;
    }

    /// Returns whether a node of this cluster has answered at the endpoint of `node`.
    bool has_heard(const client::ClusterNode& node) const {
        const auto found = answers_.find(url_of(node));
        return found != answers_.end() && found->second && found->second->cluster == first_.cluster;
    }

    /// Asks the remaining nodes of `cluster`. Adds the pages of further nodes, and a finding for
    /// each silent one that is not known to be down.
    void complete(const client::ClusterDetails& cluster, std::vector<Page>& pages,
                  Findings& findings) {
        std::vector<std::string> urls;
        std::set<std::string> down;
        for (const auto& node : cluster.nodes) {
            if (!broker::is_backup_node(node)) urls.push_back(node.endpoint);
            if (node.state == "down") down.insert(url_of(node));
        }
        ask(urls);
        for (const auto& [url, answer] : answers_) {
            const auto is_same = [&page = answer](const Page& known) {
                return known.url == page->url || (page->start() && known.start() == page->start());
            };
            if (answer && std::ranges::none_of(pages, is_same)) pages.push_back(*answer);
            if (answer || down.contains(url)) continue;
            const auto& what = answer.error().message;
            if (std::ranges::count(findings, what, &Finding::what) > 0) continue;  // unreachable
            findings.push_back(
                {"node-unreachable", what,
                 cluster.nodes.empty()
                     ? "that node is down, or it serves beyond the reach of this machine"
                     : "commands here cannot use that node when another one fails",
                 "cmq cluster status   # is ENDPOINT its address?"});
        }
    }

private:
    static std::string url_of(const client::ClusterNode& node) {
        const auto endpoint = client::parse_endpoint(node.endpoint);
        return endpoint ? endpoint->url() : "";
    }

    Page first_;
    fs::path ca_file_;
    std::optional<Deadline> deadline_;
    std::map<std::string, Result<Page>> answers_{};  // by URL
};

// ---- what a page shows

/// A new CA must reach every client, which takes longer than a renewal.
constexpr std::chrono::days ca_notice{90};

Finding certificate_finding(const std::string& which, seconds left, const std::string& users,
                            const std::string& remedy) {
    return {"certificate-ends",
            which + (left.count() > 0 ? " ends in " + text_of(left)
                                      : " ended " + text_of(left) + " ago"),
            "then " + users + " cannot connect any more", remedy};
}

void check_certificates(const Page& page, Findings& findings) {
    const auto left_of = [&](const std::string& whose) {
        const auto left =
            page.value("cmq_certificate_expires_seconds{certificate=\"" + whose + "\"}");
        return left ? seconds{static_cast<std::int64_t>(*left)} : seconds::max();
    };
    const auto ca = left_of("ca");
    if (ca <= ca_notice)
        findings.push_back(certificate_finding(
            "the CA of " + page.url, ca, "clients, new nodes and backups",
            "cmq cluster rotate start   # replaces the CA; see cmq-security(7)"));
    const auto check = [&](const std::string& whose, const std::string& users,
                           const std::string& remedy) {
        const auto left = left_of(whose);
        const bool ends_with_ca =
            ca <= ca_notice && left <= ca + seconds{1} && left >= ca - seconds{1};
        if (left <= node::renew_before && !ends_with_ca)
            findings.push_back(certificate_finding(
                "the certificate of " + page.url + " for " + users, left, users, remedy));
    };
    check("listener", "clients", "systemctl reload cmq   # there, once a new one is in its place");
    check("node", "other nodes", "systemctl restart cmq   # there; it renews its own");
}

/// The broker cannot know what a client trusts. Connecting reports a file that cannot be read.
void check_ca_file_expiry(const fs::path& file, Findings& findings) {
    const auto text = node::read_whole(*store::system_files(), file).value_or("");
    constexpr std::string_view begin = "-----BEGIN CERTIFICATE";
    std::optional<seconds> longest;
    for (auto at = text.find(begin); at != std::string::npos; at = text.find(begin, at + 1)) {
        const auto validity = net::validity(text.substr(at, text.find(begin, at + 1) - at));
        if (!validity) return;
        const auto left = std::chrono::floor<seconds>(validity->until - SystemClock().wall());
        longest = std::max(longest.value_or(left), left);
    }
    if (longest && *longest <= node::renew_before)
        findings.push_back(
            certificate_finding("the CA in " + file.string(), *longest, "commands here",
                                "cmq certificate reissue DIRECTORY --extend-ca   # on the broker, "
                                "if the CA is its own; prints a new CA file"));
}

void check_page(const Page& page, Findings& findings) {
    if (const auto its = page.version(); !its.empty() && its != version())
        findings.push_back(
            {"versions-differ",
             page.url + " runs cmq " + its + ", this command is cmq " + std::string(version()),
             "one may lack what the other asks for",
             "cmq version   # install the same release on both"});
    check_certificates(page, findings);
}

void check_one_cluster(const std::vector<Page>& pages, Findings& findings) {
    std::map<std::string, std::vector<std::string>> urls_by_cluster;
    for (const auto& page : pages)
        if (!page.cluster.empty()) urls_by_cluster[page.cluster].push_back(page.url);
    if (urls_by_cluster.size() < 2) return;
    std::vector<std::string> clusters;
    clusters.reserve(urls_by_cluster.size());
    for (const auto& [cluster, urls] : urls_by_cluster)
        clusters.push_back(joined(urls, ", ") + " (cluster " + cluster + ')');
    findings.push_back(
        {"clusters-differ",
         "the endpoints belong to " + std::to_string(clusters.size()) +
             " different clusters: " + joined(clusters, "; "),
         "each has its own messages, so what a client sees depends on the endpoint that it reaches",
         "cmq config explain   # keep the endpoints of one; after cmq repair --alone, stop the "
         "old nodes and let them join anew"});
}

/// When the clocks of all nodes differ from ours, ours is taken to be wrong.
void check_clocks(const std::vector<Page>& pages, Findings& findings) {
    const auto is_off = [](const Page& page) {
        return std::chrono::abs(page.ahead) > clock_off_max;
    };
    const bool all = std::ranges::all_of(pages, is_off);
    for (const auto& page : pages) {
        if (!is_off(page)) continue;
        const bool is_behind = (page.ahead.count() > 0) == all;
        findings.push_back({"clock-off",
                            "the clock of " + (all ? "this machine" : page.url) + " is " +
                                text_of(page.ahead) + (is_behind ? " behind " : " ahead of ") +
                                (all ? "that of " + page.url : "that of this machine"),
                            "from five minutes on requests are refused",
                            "sudo timedatectl set-ntp true"});
        if (all) return;
    }
}

// ---- the broker's findings

Finding unchecked(const std::string& part, const std::string& remedy) {
    return {diagnosis::not_checked, "could not check " + part,
            "messages may be refused, dropped or blocked there", remedy};
}

/// Applies the rules to what is known of a broker that gives no diagnosis.
Findings diagnose_here(const client::ClusterDetails& cluster, const std::vector<Page>& pages) {
    diagnosis::Facts facts{.asked = {.rights = {broker::Role::cluster_operator}},
                           .cluster = cluster_view(cluster)};
    for (const auto& page : pages) {
        const auto number = [&page](const char* name) {
            return static_cast<std::uint64_t>(page.value(name).value_or(0));
        };
        auto& node = facts.cluster.nodes.emplace_back();
        node.endpoint = page.url;
        node.shard = {};
        node.health = broker::NodeHealth{.disk_free_bytes = number("cmq_disk_free_bytes"),
                                         .disk_reserve_bytes = number("cmq_disk_reserve_bytes"),
                                         .is_clock_stopped = number("cmq_clock_stopped") > 0,
                                         .lacks_files = number("cmq_connections_lacking") > 0,
                                         .links = page.links};
    }
    return diagnosis::diagnose(facts).findings;
}

bool has_finding(const Findings& findings, std::string_view kind) {
    return std::ranges::find(findings, kind, &Finding::kind) != findings.end();
}

/// Corrects `node-down` by what only this machine knows: whether the node answers here, and how its
/// own nodes were started.
void refine_node_down(const client::ClusterDetails& cluster, const NodeSurvey& survey,
                      Finding& finding) {
    for (const auto& node : cluster.nodes) {
        if (finding.kind != "node-down" || finding.subject != std::to_string(node.number)) continue;
        // A node's replacement, or a load balancer, may answer at the same endpoint.
        const auto there =
            std::ranges::count(cluster.nodes, node.endpoint, &client::ClusterNode::endpoint);
        if (there == 1 && survey.has_heard(node)) {
            const auto cut_off = diagnosis::cut_off_warning(node_view(node));
            finding.what = cut_off.what;
            finding.why = cut_off.why;
            finding.remedy = cut_off.remedy;
        } else if (node.duty == "replica") {
            finding.remedy = how_to_restart(node.endpoint, {}).value_or(finding.remedy);
        }
    }
}

/// Adds the broken links that the broker has not found, because it reaches neither end.
void add_broken_links(const Findings& found_here, Findings& found) {
    for (const auto& link : found_here)
        if (link.kind == "link-broken" && std::ranges::count(found, link.what, &Finding::what) == 0)
            found.insert(std::ranges::find(found, link.kind, &Finding::kind), link);
}

/// `serving` is the URL of another node that is ready; empty: none is known.
Finding not_ready(const std::string& reason, const Findings& diagnosis,
                  const std::string& serving) {
    Finding finding{"not-ready", reason, "messages are refused meanwhile",
                    "cmq health --wait 30s   # "};
    const auto lost = std::ranges::find(diagnosis, "files-missing", &Finding::kind);
    if (lost != diagnosis.end()) {
        finding.remedy = lost->remedy;
    } else if (has_finding(diagnosis, "disk-full")) {
        finding.remedy += "after making room on the full disk";
    } else if (!serving.empty()) {
        finding.why = "the cluster serves without this node, for example at " + serving;
        finding.remedy += "reconnect this node, or let it catch up; the others need no repair";
    } else {
        finding.remedy +=
            "start or reconnect the other nodes; if all have new addresses: cmq serve --peer; "
            "see \"There is no leader\" in cmq-runbook(7)";
    }
    return finding;
}

/// Adds what the broker could not check. `remedy` is for the parts that a diagnosis lacks.
void add_unchecked(const Result<broker::Diagnosis>& told, const std::string& remedy,
                   Findings& found) {
    const std::string all = "queues, subscriptions, schedules, quotas and keys: ";
    if (told) {
        for (const auto& part : told->unchecked) found.push_back(unchecked(part, remedy));
    } else if (told.error().code == Code::invalid) {
        found.push_back(unchecked(all + "the broker is too old",
                                  "systemctl restart cmq   # there, after an upgrade"));
    } else {
        found.push_back(unchecked(all + "the broker gave no diagnosis",
                                  "cmq doctor   # once the other findings are gone"));
    }
}

const std::vector<Column> doctor_columns{
    {"finding", "FINDING"}, {"what", "WHAT"},  {"why", "WHY"},  {"remedy", "REMEDY"},
    {"severity", ""},       {"namespace", ""}, {"subject", ""}, {"attention", ""}};

void print(std::ostream& out, Findings findings, const Form& form) {
    constexpr std::size_t plain_columns = 4;
    if (form.format == Format::table)
        findings = diagnosis::abridged(std::move(findings), of_a_kind_max);
    for (auto& one : findings)
        if (one.more > 0) one.what += "; and " + std::to_string(one.more) + " more like this";
    if (form.format != Format::table) {
        Table table{"findings", doctor_columns, {}, plain_columns};
        for (const auto& one : findings)
            table.rows.push_back({one.kind, one.what, one.why, one.remedy, one.severity,
                                  or_none(one.namespace_name), or_none(one.subject),
                                  one.attention});
        return print(out, table, form);
    }
    for (const auto& one : findings) {
        const auto shown = wrapped(printable(one.what), 2);
        out << "- " << one.severity << (one.attention ? ", needs attention: " : ": ") << one.kind
            << (one.namespace_name.empty() ? "" : " in namespace ") << one.namespace_name << "\n  "
            << tinted(Tint::bold, shown, form.color) << "\n  " << wrapped(printable(one.why), 2)
            << "\n    " << printable(one.remedy) << '\n';
    }
    out << (findings.empty() ? "nothing is wrong\n" : "");
}

struct Doctor final : Command {
    Doctor() : Command("doctor", "Diagnose problems and suggest commands to fix them") {}
    fs::path data;
    seconds idle{300};
    bool is_strict = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Checks the user's settings and each node's address, links, certificate, clock and "
            "release, and asks the broker for whatever refuses, drops or blocks messages. An "
            "operator sees the cluster and all namespaces; any other key sees what it may inspect. "
            "The command changes nothing. An HTTP or HTTPS endpoint is required; TCP endpoints in "
            "the same list are also tested. The exit status is 1 if there is a problem, or if "
            "something could not be checked; a suggestion is not a problem. Findings that need "
            "attention, such as recent drops and messages without progress, count only with "
            "--strict. To accept a kind of finding for a queue, use cmq queue set --accept.");
        arguments.about(
            "If no broker responds, the command reports what it can find out and what to try. "
            "--data checks the data directory, disk and ports of a stopped broker; to check the "
            "data itself, use cmq verify.");
        arguments.option("--idle", idle, "report messages that nobody has received for this long");
        arguments.flag("--strict", is_strict, "exit with 1 also for findings that need attention");
        arguments.option("--data", data, "check only this data directory").offers(Offer::directory);
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(doctor_columns));
        arguments.connects(Schemes::http);
        arguments.example("cmq doctor", "check the client settings, the broker and its queues");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        Findings findings;
        if (data.empty()) {
            check_user_file(context.commands, findings);
            examine_brokers(context, findings);
        } else {
            CMQ_TRY(check_data(fs::absolute(data).lexically_normal(), findings));
        }
        print(context.out, findings, form);
        const auto counts = [this](const Finding& one) {
            return one.is_problem() || (is_strict && one.attention);
        };
        context.status =
            std::ranges::any_of(findings, counts) ? exit_code::failed : exit_code::done;
        return {};
    }

private:
    void examine_brokers(const Context& context, Findings& findings) const {
        auto options = context.client_options();
        if (!options) {
            const auto known = context.settings();
            const bool is_none = known && !known->find(config::setting::endpoint);
            if (!known && !findings.empty()) return;  // the contexts file is reported already
            findings.push_back({is_none ? "no-broker" : "settings", options.error().message,
                                "commands need an address and a key",
                                is_none ? "cmq serve --dev --background" : "cmq config explain"});
            return;
        }
        const auto endpoints = client::parse_endpoints(options->endpoints);
        if (!endpoints) {
            findings.push_back({"settings", endpoints.error().message,
                                "commands need the address of a broker", "cmq config explain"});
            return;
        }
        auto pages = check_with_fallback(*endpoints, *options, findings);
        if (std::ranges::any_of(*endpoints, &client::Endpoint::secure) && !options->ca_file.empty())
            check_ca_file_expiry(options->ca_file, findings);
        if (pages.empty()) return;
        const auto of_broker =
            ask(context, impatient(*std::move(options), diagnosis_time), pages, findings);
        check_one_cluster(pages, findings);
        check_clocks(pages, findings);
        for (const auto& page : pages) check_page(page, findings);
        const bool has_certificates = has_finding(findings, "certificate-ends");
        for (const auto& one : of_broker)
            if (!has_certificates || one.kind != "certificate-ends") findings.push_back(one);
    }

    /// Like any command, doctor turns to the discovered nodes if no endpoint answers.
    static std::vector<Page> check_with_fallback(std::vector<client::Endpoint> endpoints,
                                                 const client::Options& options,
                                                 Findings& findings) {
        auto earlier = findings;
        auto pages = check_endpoints(endpoints, options, findings);
        if (!pages.empty() || !options.discovery) return pages;
        const auto configured = endpoints.size();
        for (const auto& url : options.discovery->known().endpoints)
            if (const auto other = client::parse_endpoint(url);
                other && std::ranges::count(endpoints, url, &client::Endpoint::url) == 0)
                endpoints.push_back(*other);
        if (endpoints.size() == configured) return pages;
        findings = std::move(earlier);
        return check_endpoints(endpoints, options, findings);
    }

    /// Returns the broker's findings, and adds to `findings` what goes wrong with asking for them.
    Findings ask(const Context& context, client::Options options, std::vector<Page>& pages,
                 Findings& findings) const {
        auto own = client::Client::open(options);
        if (!own) {
            add_refusal(context, own.error(), findings);
            return {};
        }
        auto ready = own->admin().ready();
        NodeSurvey survey(pages, options);
        if (!ready || !std::ranges::all_of(pages.front().links, &broker::PeerLink::is_up))
            survey.ask_listed();
        // A node that is cut off from others gives a partial diagnosis, or none.
        const auto& best = survey.best_connected(ready);
        const bool stands_in = survey.can_stand_in(best);
        options.endpoints = best.url;
        Result<client::Client> other = fail(Code::not_found, "no node is better connected");
        if (options.endpoints != pages.front().url) other = client::Client::open(options);
        auto& asked = other ? *other : *own;
        const auto told = asked.admin().diagnose(idle);
        // Another node may have answered in place of a dead endpoint.
        if (!ready && told) ready = (is_silence(ready.error().code) ? asked : *own).admin().ready();
        if (!ready)
            findings.push_back(
                not_ready(ready.error().message, told ? told->findings : Findings{},
                          stands_in && other && other->admin().ready() ? options.endpoints : ""));
        const bool is_old = !told && told.error().code == Code::invalid;
        Result<client::ClusterDetails> described = client::ClusterDetails{};
        // Any other request would use up a pending fault.
        if (told ? !has_finding(told->findings, "faults-pending") : is_old)
            described = asked.admin().cluster();
        const bool lacks_nodes = !described && described.error().code != Code::forbidden;
        if (lacks_nodes) add_refusal(context, described.error(), findings);
        if (!told && !is_old) add_refusal(context, told.error(), findings);
        const auto cluster = described.value_or(client::ClusterDetails{});
        const bool is_stalled = !ready && (!told || lacks_nodes);
        // While the cluster serves, its other nodes concern only an operator.
        const bool shows_nodes = cluster.nodes.size() > 1 || is_stalled;
        if (shows_nodes) survey.complete(cluster, pages, findings);
        for (auto& one : findings)
            if (is_stalled && one.remedy.starts_with("cmq cluster status"))  // That fails, too.
                one.remedy =
                    "systemctl start cmq   # or cmq serve, on that node; if it runs, run cmq "
                    "doctor there; a leader needs a majority of the nodes";

        const auto found_here = diagnose_here(cluster, pages);
        auto found = !told || (lacks_nodes && told->findings.empty()) ? found_here : told->findings;
        if (shows_nodes) add_broken_links(found_here, found);
        for (auto& one : found) refine_node_down(cluster, survey, one);
        add_unchecked(told,
                      lacks_nodes ? "cmq doctor   # once the other findings are gone"
                                  : "cmq cluster status   # start or upgrade the nodes",
                      found);
        return found;
    }

    static void add_refusal(const Context& context, const Error& error, Findings& findings) {
        if (error.code != Code::unauthenticated && error.code != Code::forbidden) {
            findings.push_back(
                {"no-answer", error.message, "commands fail", "cmq health --wait 30s"});
            return;
        }
        const auto known = context.settings();
        const auto* id = known ? known->find(config::setting::secret_id) : nullptr;
        const auto* endpoint = known ? known->find(config::setting::endpoint) : nullptr;
        const bool is_mixed = id && endpoint && id->origin != endpoint->origin;
        findings.push_back({"key-refused",
                            error.message + (is_mixed ? "; the key comes from " + id->origin +
                                                            ", the address from " + endpoint->origin
                                                      : ""),
                            "the broker does nothing for this key", "cmq config explain"});
    }
};

}  // namespace

MadeCommand make_doctor() { return std::make_unique<Doctor>(); }

}  // namespace cmq::cmd
