// `cmq doctor` finds what is wrong with a broker, its queues, and the settings of this user.
#include <algorithm>
#include <future>
#include <map>
#include <set>
#include <utility>

#include "api/cluster.h"
#include "base/clock.h"
#include "base/text.h"
#include "cli/cluster/cluster_view.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/connection.h"
#include "client/discovery.h"
#include "cmd/commands.h"
#include "cmd/server/doctor_checks.h"
#include "config/contexts.h"
#include "launch/restart_advice.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;
using std::chrono::milliseconds, std::chrono::seconds;

constexpr std::size_t of_a_kind_max = 5;       // findings that are told one by one
constexpr milliseconds diagnosis_time{8'000};  // the broker waits for other nodes

// ---- the other nodes

/// Asks the nodes of a cluster for their pages, at the endpoints that they advertise.
class NodeSurvey {
public:
    /// `pages` are those of the endpoints in the settings; there is at least one.
    NodeSurvey(const std::vector<NodePage>& pages, const client::Options& options)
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
        std::map<std::string, std::future<Result<NodePage>>> asked;
        for (const auto& url : urls)
            if (const auto endpoint = client::parse_endpoint(url);
                endpoint && (has_tls || !endpoint->secure) && !answers_.contains(endpoint->url()))
                asked[endpoint->url()] =
                    std::async(std::launch::async, ask_page, *endpoint, ca_file_, limit);
        for (auto& [url, page] : asked) answers_.emplace(url, page.get());
    }

    /// Returns whether `page` is of the first node's shard, or the first node is a spare. Another
    /// shard may well serve while that of the first node is down.
    bool can_stand_in(const NodePage& page) const {
        const auto shard = first_.value("cmq_shard");
        return shard == 0 || page.value("cmq_shard") == shard;
    }

    /// Returns the node with the most links, which sees the most. Among equals that is the first
    /// node if it is ready, and otherwise a leader that serves in its place.
    const NodePage& best_connected(const Status& ready) const {
        const auto rank = [&](const NodePage& page) {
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
    void complete(const client::ClusterDetails& cluster, std::vector<NodePage>& pages,
                  Findings& findings) {
        std::vector<std::string> urls;
        std::set<std::string> down;
        for (const auto& node : cluster.nodes) {
            if (!broker::is_backup_node(node)) urls.push_back(node.endpoint);
            if (node.state == "down") down.insert(url_of(node));
        }
        ask(urls);
        for (const auto& [url, answer] : answers_) {
            const auto is_same = [&page = answer](const NodePage& known) {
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

    NodePage first_;
    fs::path ca_file_;
    std::optional<Steady> deadline_;
    std::map<std::string, Result<NodePage>> answers_{};  // by URL
};

// ---- the broker's findings

Finding unchecked(const std::string& part, const std::string& remedy) {
    return {diagnosis::not_checked, "could not check " + part,
            "messages may be refused, dropped or blocked there", remedy};
}

/// Applies the rules to what is known of a broker that gives no diagnosis.
Findings diagnose_here(const client::ClusterDetails& cluster, const std::vector<NodePage>& pages) {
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
    static std::vector<NodePage> check_with_fallback(std::vector<client::Endpoint> endpoints,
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
    Findings ask(const Context& context, client::Options options, std::vector<NodePage>& pages,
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
