#include "launch/running.h"

#include <poll.h>

#include <chrono>
#include <fstream>
#include <nlohmann/json.hpp>

#include "base/log.h"
#include "base/text.h"
#include "client/client.h"
#include "cluster/join/identity.h"
#include "launch/seed.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

fs::path running_file(const fs::path& data) { return data / "running.json"; }

/// Returns nothing for a file that is missing or half written.
std::optional<Served> read_running(const fs::path& data) {
    try {
        const auto json = nlohmann::json::parse(std::ifstream(running_file(data)));
        const auto text = [&json](const char* key) { return json.at(key).get<std::string>(); };
        const auto port = [&json](const char* key) { return json.at(key).get<std::uint16_t>(); };
        Served served;
        served.access = {text("endpoint"), data / "identity" / "ca.pem", text("secret_id"),
                         text("secret_key_file"), text("http_endpoint")};
        served.access.account_id = json.value("account_id", "");
        served.ports.https = port("https");
        served.ports.http = port("http");
        served.ports.tcp = port("tcp");
        served.ports.tcps = port("tcps");
        served.ports.peer = port("peer");
        served.node.value = json.at("node").get<std::uint64_t>();
        served.listen = text("listen");
        served.data = data;
        served.others = json.at("others").get<std::vector<std::string>>();
        served.process = json.at("pid").get<int>();
        served.has_console = json.value("console", false);
        served.strict_aws = json.value("strict_aws", false);
        served.own_user_only = json.value("own_user_only", false);
        // JSON holds only UTF-8, and a path or an id may be any bytes.
        served.access.secret_id = hex_decode(served.access.secret_id).value_or("");
        served.access.secret_key_file =
            hex_decode(served.access.secret_key_file.string()).value_or("");
        return served;
    } catch (const nlohmann::json::exception&) {
        return std::nullopt;
    }
}

/// A broker that was just killed still holds its lock for a moment. A node that lacks its quorum
/// counts as running.
bool is_answering(const Served& served) {
    client::Options options;
    options.endpoints = served.access.http_endpoint;
    options.deadline = std::chrono::steady_clock::now() + std::chrono::seconds{2};
    auto client = client::Client::open(std::move(options));
    if (!client) return false;
    const auto ready = client->admin().ready();
    return ready || ready.error().code == Code::unavailable;
}

}  // namespace

void record_running(const Served& served) {
    const auto& access = served.access;
    nlohmann::json json;
    json["endpoint"] = access.endpoint;
    json["http_endpoint"] = access.http_endpoint;
    json["secret_id"] = hex_encode(access.secret_id);
    json["secret_key_file"] = hex_encode(access.secret_key_file.string());
    json["account_id"] = access.account_id;
    json["https"] = served.ports.https.value_or(0);
    json["http"] = served.ports.http.value_or(0);
    json["tcp"] = served.ports.tcp.value_or(0);
    json["tcps"] = served.ports.tcps.value_or(0);
    json["peer"] = served.ports.peer.value_or(0);
    json["node"] = served.node.value;
    json["listen"] = served.listen;
    json["others"] = served.others;
    json["pid"] = served.process;
    json["console"] = served.has_console;
    json["strict_aws"] = served.strict_aws;
    json["own_user_only"] = served.own_user_only;
    // Not synced: the file means nothing after a crash.
    const auto file = running_file(served.data);
    std::ofstream out(file);
    out << json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << '\n';
    if (!out.flush()) log::warn("running_file_not_written", {{"file", file.string()}});
}

void clear_running(const fs::path& data) {
    std::error_code ignored;  // a file that stays names a process without the lock
    fs::remove(running_file(data), ignored);
    fs::remove(seed_record(data), ignored);
}

Result<std::optional<Served>> running_now(store::Files& files, const fs::path& data) {
    auto served = read_running(data);
    if (!served) return std::nullopt;
    const auto holder = CMQ_TRY(cluster::DirectoryLock::holder(files, data));
    if (!holder || !holder->is_certain || holder->process != served->process) return std::nullopt;
    return served;
}

Result<std::optional<Served>> find_running(store::Files& files, const fs::path& data) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::minutes{1};
    for (;; ::poll(nullptr, 0, 10)) {
        const auto holder = CMQ_TRY(cluster::DirectoryLock::holder(files, data));
        if (!holder || !holder->is_certain) return std::nullopt;
        auto served = read_running(data);
        if (served && served->process == holder->process && is_answering(*served)) return served;
        if (std::chrono::steady_clock::now() >= end)
            return fail(Code::busy, data.string() + ": in use by " + holder->text() +
                                        ", which does not answer as a development broker; stop "
                                        "it: cmq stop --data " +
                                        shell_word(data.string()));
    }
}

}  // namespace cmq::cmd
