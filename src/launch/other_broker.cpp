#include "launch/other_broker.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <vector>

#include "base/text.h"
#include "client/endpoint.h"
#include "config/contexts.h"
#include "config/settings.h"
#include "launch/running.h"
#include "node/identity/setup.h"
#include "recovery/addresses.h"

namespace cmq::cmd {
namespace {

namespace setting = config::setting;

/// Returns whether the address is that of a context that `cmq serve --dev` has written.
bool has_dev_context(const config::Settings& settings, const config::Setting& endpoint) {
    const auto* ca_file = settings.find(setting::ca_file);
    if (ca_file == nullptr || ca_file->source != config::Source::context) return false;
    config::NamedContext context;
    context.name = settings.value(setting::context);
    context.ca_file = ca_file->value;
    context.secret_key = settings.value(setting::secret_key);
    return endpoint.source != config::Source::environment && !config::dev_data_of(context).empty();
}

/// Returns the ports that the new broker asks for, and those that the development brokers of the
/// `directories` have now or had last.
std::vector<std::optional<std::uint16_t>> dev_ports(
    store::Files& files, const ServeOptions& asked,
    const std::vector<std::filesystem::path>& directories) {
    std::vector ports{asked.emulator.port};
    const auto first = asked.port.value_or(node::default_port);
    for (int offset = 0; first != 0 && offset <= 4; ++offset) ports.emplace_back(first + offset);
    const auto add = [&ports](const auto& its) {
        ports.insert(ports.end(), {its.https, its.http, its.tcp, its.tcps});
    };
    for (const auto& data : directories) {
        if (const auto served = running_now(files, data).value_or(std::nullopt)) add(served->ports);
        if (const auto stored = node::read_ports(files, data).value_or(std::nullopt)) add(*stored);
    }
    return ports;
}

}  // namespace

Status check_commands_reach_dev(store::Files& files, const ServeOptions& asked) {
    // Commands whose settings are wrong reach no broker.
    const auto settings = config::Settings::resolve({}, config::surroundings_of_process());
    const auto* endpoint = settings ? settings->find(setting::endpoint) : nullptr;
    const auto addresses = client::parse_endpoints(endpoint ? endpoint->value : "");
    if (endpoint == nullptr || !addresses) return {};
    std::vector directories{CMQ_TRY(prepare_dev_directory(files, asked))};
    // A production broker keeps its CA in the same place, but beside its configuration.
    if (auto trusted = config::data_of(settings->value(setting::ca_file));
        !trusted.empty() && !files.exists(trusted / "cmq.yaml").value_or(true)) {
        if (has_dev_context(*settings, *endpoint)) return {};
        directories.push_back(std::move(trusted));
    }
    const auto ports = dev_ports(files, asked, directories);
    const auto is_dev = [&](const client::Endpoint& one) {
        const bool is_here = is_loopback_host(one.host) || one.host == asked.listen ||
                             std::ranges::count(asked.names, one.host) > 0;
        return is_here && std::ranges::count(ports, one.port) > 0;
    };
    if (std::ranges::any_of(*addresses, is_dev)) return {};
    return fail(
        Code::exists,
        "nothing was started, because the next commands would still go to " + endpoint->value +
            " (" + endpoint->origin +
            "), which is not known as a development broker. To point this shell at the new "
            "one: dev=$(cmq serve --dev --background --print-env ...) && eval \"$dev\" || exit");
}

}  // namespace cmq::cmd
