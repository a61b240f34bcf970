#include "tests/chaos/nodes.h"

#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <fstream>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "tests/support/await.h"
#include "tests/support/readiness.h"

namespace cmq::chaos {
namespace {

using namespace std::chrono_literals;

std::string name_of(Number node) { return "node" + std::to_string(node); }

}  // namespace

Nodes::Nodes(std::vector<Place> places) : Command(support::ProcessOptions{}) {
    environment()["HOME"] = directory() / "work";
    std::filesystem::create_directory(directory() / "work");
    options_.connect_time = 1s;
    options_.answer_time = 2s;
    options_.repeats_receives = false;
    for (auto& place : places) nodes_.push_back({std::move(place), {}, {}, {}, {}, {}});
    for (Number node = 0; node < count(); ++node) start(node);
    await_in_sync();
}

/// A paused one can only be killed, and that is what its Process does.
Nodes::~Nodes() = default;

std::filesystem::path Nodes::data(Number node) const {
    const auto& chosen = nodes_[node].place.data;
    return chosen.empty() ? directory() / name_of(node) : chosen;
}

std::vector<std::string> Nodes::words(Number node, int ready) const {
    const auto& place = nodes_[node].place;
    auto words = place.launcher;
    words.insert(words.end(), {place.program, "serve", "--dev", "--data", data(node).string(),
                               "--port", "0", "--listen", place.address, "--port-file",
                               (directory() / (name_of(node) + ".json")).string(), "--ready-fd",
                               std::to_string(ready)});
    words.insert(words.end(), place.options.begin(), place.options.end());
    const bool joins = node > 0 && nodes_[node].id.empty();
    if (joins) words.insert(words.end(), {"--join", join_address_, "--token", join_token()});
    return words;
}

Number Nodes::add(Place place) {
    nodes_.push_back({std::move(place), {}, {}, {}, {}, {}});
    start(count() - 1);
    return count() - 1;
}

Number Nodes::add_joined(Place place) {
    nodes_.push_back({std::move(place), {}, {}, {}, {}, "not read yet"});
    start(count() - 1);
    return count() - 1;
}

/// A busy machine may need longer than `answer_time`, which is short so that failovers are quick.
std::string Nodes::join_token() const {
    auto options = broker({0});
    options.connect_time = options.answer_time = support::wait_timeout;
    auto client = client::Client::open(options);
    const auto token =
        client ? client->admin().create_join_token(10min) : tl::unexpected(client.error());
    if (!token) throw std::runtime_error("no join token: " + token.error().message);
    return *token;
}

void Nodes::start(Number node) {
    support::Readiness ready;
    support::ProcessOptions options;
    options.environment = nodes_[node].place.environment;
    options.environment["HOME"] = directory() / "work";
    options.environment.try_emplace("CMQ_VERBOSE", "true");
    options.inherited = ready.descriptor();
    options.error_file = directory() / (name_of(node) + ".log");
    nodes_[node].process =
        std::make_unique<support::Process>(words(node, ready.descriptor()), options);
    if (!ready.wait()) throw std::runtime_error(name_of(node) + " did not come up: " + log(node));
    read_port_file(node);
}

void Nodes::read_port_file(Number node) {
    auto& its = nodes_[node];
    const auto ports =
        nlohmann::json::parse(support::read_file(directory() / (name_of(node) + ".json")));
    // Certificates of --dev are for loopback only.
    const bool secure = its.place.address == "127.0.0.1";
    its.endpoint = url(node, secure ? "https" : "http");
    its.plain = url(node, "http");
    its.peer = its.place.address + ':' + std::to_string(ports.at("peer").get<int>());
    its.id = ports.at("node_id").get<std::string>();
    its.ports.clear();
    for (const char* listener : {"https", "http", "peer", "tcp", "tcps"})
        if (ports.contains(listener)) its.ports.push_back(ports.at(listener).get<std::uint16_t>());
    environment()["CMQ_ENDPOINT"] = broker().endpoints;
    if (node > 0) return;
    join_address_ = url(node, "https");
    options_.ca_file = ports.at("ca_file").get<std::string>();
    options_.signer.secret_id = ports.at("secret_id").get<std::string>();
    const auto key_file = ports.at("secret_key_file").get<std::string>();
    options_.signer.secret_key = support::read_file(key_file);
    while (options_.signer.secret_key.ends_with('\n')) options_.signer.secret_key.pop_back();
    environment()["CMQ_CA_FILE"] = options_.ca_file;
    environment()["CMQ_SECRET_ID"] = options_.signer.secret_id;
    environment()["CMQ_SECRET_KEY_FILE"] = key_file;
}

/// A member needs its old ports to restart, and a new node of this test could draw one meanwhile.
/// A socket that does not listen prevents that, but refuses connections and lets the node bind.
void Nodes::reserve_ports(Number node) {
    for (const auto port : nodes_[node].ports) {
        Descriptor socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
        const int on = 1;
        if (::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0)
            throw std::runtime_error("cannot make a socket to reserve a port");
        const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
        // A node at another address may share the number with a listener on loopback.
        if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
            reserved_ports_[port] = std::move(socket);
    }
}

void Nodes::kill(Number node) { end_by(node, SIGKILL, support::killed_status); }
void Nodes::stop(Number node) { end_by(node, SIGTERM, 0); }

void Nodes::await_end(Number node) {
    await(name_of(node) + " ends", [&] { return is_gone(node); });
    stop(node);
}

/// One that ended by itself before, or not well, did so for a reason: a check, a sanitizer.
void Nodes::end_by(Number node, int signal, int status) {
    nodes_[node].process->signal(signal);
    const auto ended = nodes_[node].process->finish().status;
    reserve_ports(node);
    if (ended != status)
        throw std::runtime_error(name_of(node) + " ended with status " + std::to_string(ended) +
                                 ": " + last_words(node));
}

void Nodes::hang_up(Number node) { nodes_[node].process->signal(SIGHUP); }

/// The other threads run on until one has taken the signal, so this waits until all have stopped.
void Nodes::pause(Number node) {
    const auto& process = *nodes_[node].process;
    process.signal(SIGSTOP);
    siginfo_t change{};
    if (::waitid(P_PID, static_cast<id_t>(process.id()), &change, WSTOPPED | WEXITED | WNOWAIT) !=
        0)
        throw std::runtime_error("cannot wait for a node to pause");
}
void Nodes::resume(Number node) { nodes_[node].process->signal(SIGCONT); }

void Nodes::replace(Number node) {
    std::filesystem::remove_all(data(node));
    const auto joined = cmq({"cluster", "replace", id(node), join_address_, "--token", join_token(),
                             "--data", data(node).string(), "--port", "0"});
    if (joined.status != 0) throw std::runtime_error("not replaced: " + joined.err);
    start(node);
}

bool Nodes::is_gone(Number node) const {
    siginfo_t ended{};
    // Left to be waited for by `kill`.
    return ::waitid(P_PID, static_cast<id_t>(nodes_[node].process->id()), &ended,
                    WEXITED | WNOHANG | WNOWAIT) == 0 &&
           ended.si_pid != 0;
}

std::string Nodes::log(Number node) const {
    return support::read_file(directory() / (name_of(node) + ".log"));
}

std::string Nodes::last_words(Number node) const {
    auto all = log(node);
    while (all.ends_with('\n')) all.pop_back();
    return all.substr(all.rfind('\n') + 1);
}

void Nodes::write_keys(Number node, const std::vector<std::string>& entries) const {
    const auto path = data(node) / "identity" / "keys.yaml";
    std::ofstream file(path);
    std::filesystem::permissions(path, std::filesystem::perms{0600});
    file << "keys:\n- {id: " << options_.signer.secret_id << ", secret_key: \""
         << options_.signer.secret_key << "\"}\n";
    for (const auto& entry : entries) file << "- " << entry << '\n';
}

std::string Nodes::url(Number node, const std::string& scheme) const {
    const auto ports =
        nlohmann::json::parse(support::read_file(directory() / (name_of(node) + ".json")));
    return scheme + "://" + nodes_[node].place.address + ':' +
           std::to_string(ports.at(scheme).get<int>());
}

client::Options Nodes::broker(const std::vector<Number>& of) const {
    auto options = options_;
    for (const auto node : of)
        options.endpoints += (options.endpoints.empty() ? "" : ",") + nodes_[node].endpoint;
    return options;
}

client::Options Nodes::plain_broker() const {
    auto options = options_;
    for (const auto& node : nodes_)
        options.endpoints += (options.endpoints.empty() ? "" : ",") + node.plain;
    return options;
}

client::Options Nodes::broker() const {
    std::vector<Number> all;
    for (Number node = 0; node < count(); ++node) all.push_back(node);
    return broker(all);
}

support::Command Nodes::at(Number node) const {
    return with({{"CMQ_ENDPOINT", nodes_[node].endpoint}});
}

std::optional<client::ClusterDetails> Nodes::ask(Number node) const {
    auto options = broker({node});
    options.answer_time = 1s;
    options.patience = 0ms;
    auto client = client::Client::open(options);
    if (!client) return {};
    auto answer = client->admin().cluster();
    if (!answer) return {};
    return *std::move(answer);
}

std::optional<Number> Nodes::leader() const {
    for (Number asked = 0; asked < count(); ++asked) {
        const auto answer = ask(asked);
        if (!answer) continue;
        for (Number node = 0; node < count(); ++node)
            if (!answer->groups.empty() && answer->groups.front().leader == id(node)) return node;
    }
    return {};
}

std::optional<client::ClusterDetails> Nodes::status() const {
    for (Number asked = 0; asked < count(); ++asked)
        if (auto answer = ask(asked)) return answer;
    return {};
}

std::uint64_t Nodes::term() const {
    for (Number asked = 0; asked < count(); ++asked)
        if (const auto answer = ask(asked); answer && !answer->groups.empty())
            return answer->groups.front().term;
    return 0;
}

void Nodes::await(const std::string& what, const std::function<bool()>& look) const {
    constexpr std::size_t told = 2'000;  // of each log
    const auto logs = [&] {
        std::string text;
        for (Number node = 0; node < count(); ++node) {
            const auto log = support::read_file(directory() / (name_of(node) + ".log"));
            text +=
                "\n" + name_of(node) + ":\n" + log.substr(log.size() - std::min(log.size(), told));
        }
        return text;
    };
    support::await(what, look, {.seen = logs});
}

Number Nodes::await_leader() const {
    std::optional<Number> found;
    await("leader", [&] { return (found = leader()).has_value(); });
    return *found;
}

void Nodes::await_at_home() const {
    await("right addresses", [&] {
        const auto answer = status();
        return answer && std::ranges::all_of(answer->nodes, [&](const auto& shown) {
                   return std::ranges::any_of(nodes_, [&](const auto& node) {
                       return node.id == shown.id &&
                              shown.address.starts_with(node.place.address + ':');
                   });
               });
    });
    // What is on all disks behind that tells the others that it counts.
    auto client = client::Client::open(broker());
    if (!client || !client->create_queue("at-home", {}))
        throw std::runtime_error("nothing can be written");
}

void Nodes::await_in_sync() const {
    Number asked = 0;
    await("three copies in sync", [&] {
        const auto answer = ask(asked = other(asked));
        if (!answer || answer->copies_in_sync != count()) return false;
        // Between one vote and three there are two, and the loss of either would stop them.
        const auto stand_by =
            std::ranges::count(answer->nodes, "learner", &client::ClusterNode::role);
        return answer->nodes.size() == count() && stand_by == (count() % 2 == 0 ? 1 : 0);
    });
}

}  // namespace cmq::chaos
