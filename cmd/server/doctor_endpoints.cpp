// What `cmq doctor` finds at endpoints without a key: silence, certificates, releases and clocks.
#include <algorithm>
#include <map>

#include "base/text.h"
#include "cli/errors.h"
#include "client/connection.h"
#include "cmd/server/doctor_checks.h"
#include "launch/announcing.h"
#include "launch/restart_advice.h"
#include "net/tls/certificates.h"
#include "node/identity/setup.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;
using std::chrono::milliseconds, std::chrono::seconds;

constexpr seconds clock_off_max{10};  // answers name whole seconds, and take their time

std::string text_of(seconds duration) {
    const auto whole = std::chrono::abs(duration);
    if (whole >= std::chrono::days{2})
        return counted(static_cast<std::uint64_t>(whole / std::chrono::days{1}), "day");
    if (whole < std::chrono::minutes{10}) return config::format_duration(whole);
    return config::format_duration(std::chrono::round<std::chrono::minutes>(whole));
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

/// A new CA must reach every client, which takes longer than a renewal.
constexpr std::chrono::days ca_notice{90};

Finding certificate_finding(const std::string& which, seconds left, const std::string& users,
                            const std::string& remedy) {
    return {"certificate-ends",
            which + (left.count() > 0 ? " ends in " + text_of(left)
                                      : " ended " + text_of(left) + " ago"),
            "then " + users + " cannot connect any more", remedy};
}

void check_certificates(const NodePage& page, Findings& findings) {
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

}  // namespace

milliseconds time_for_each(const std::optional<Steady>& deadline, std::size_t questions) {
    if (!deadline) return soon;
    const auto left = std::chrono::ceil<milliseconds>(*deadline - Steady::clock::now());
    return std::clamp(left / static_cast<std::int64_t>(questions), milliseconds{1}, soon);
}

client::Options impatient(client::Options options, milliseconds limit) {
    options.patience = milliseconds{0};
    options.answer_time = options.connect_time = limit;
    options.on_clock_off = {};
    return options;
}

Result<NodePage> ask_page(const client::Endpoint& endpoint, const fs::path& ca_file,
                          milliseconds limit) {
    auto connection =
        CMQ_TRY(client::Connection::open(endpoint, {.ca_file = ca_file, .connect_time = limit}));
    const auto answer =
        CMQ_TRY(connection.get("/metrics", {limit, {}, Steady::clock::now() + limit}));
    if (answer.status == 400)  // the port wants TLS; other refusals concern only this page
        CMQ_TRY(client::check_status(answer.status, answer.body, endpoint));
    NodePage page{endpoint.url(), answer.status == 200 ? answer.body : "", {}};
    if (answer.date) page.ahead = std::chrono::round<seconds>(*answer.date - SystemClock().wall());
    page.links = links_in(page.metrics);
    page.cluster = page.label("cmq_cluster_info{cluster=\"");
    // A node that refuses the page still names its cluster when it offers its TCP port.
    if (const auto& offer = connection.offer(); offer && page.cluster.empty())
        page.cluster = offer->cluster;
    return page;
}

bool listens(client::Endpoint endpoint, milliseconds limit) {
    endpoint.secure = false;
    endpoint.speaks = net::Speaks::http;
    const auto page = ask_page(endpoint, {}, limit);
    if (page) return true;
    return page.error().code != Code::unreachable && page.error().code != Code::timed_out;
}

std::vector<NodePage> check_endpoints(const std::vector<client::Endpoint>& endpoints,
                                      const client::Options& options, Findings& findings) {
    const auto has_pages = [](const client::Endpoint& endpoint) {
        return endpoint.speaks == net::Speaks::http;
    };
    const bool any_has_pages = std::ranges::any_of(endpoints, has_pages);
    std::vector<NodePage> pages;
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

void check_page(const NodePage& page, Findings& findings) {
    if (const auto its = page.version(); !its.empty() && its != version())
        findings.push_back(
            {"versions-differ",
             page.url + " runs cmq " + its + ", this command is cmq " + std::string(version()),
             "one may lack what the other asks for",
             "cmq version   # install the same release on both"});
    check_certificates(page, findings);
}

void check_one_cluster(const std::vector<NodePage>& pages, Findings& findings) {
    std::map<std::string, std::vector<std::string>> urls_by_cluster;
    for (const auto& page : pages)
        if (!page.cluster.empty()) urls_by_cluster[page.cluster].push_back(page.url);
    if (urls_by_cluster.size() < 2) return;
    std::vector<std::string> clusters;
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
void check_clocks(const std::vector<NodePage>& pages, Findings& findings) {
    const auto is_off = [](const NodePage& page) {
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

}  // namespace cmq::cmd
