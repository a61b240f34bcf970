#include "launch/other_broker.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <system_error>
#include <vector>

#include "base/text.h"
#include "client/endpoint.h"
#include "config/contexts.h"
#include "config/settings.h"
#include "launch/running.h"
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

/// Returns the ports that the new broker asks for, and those of the development brokers that run in
/// the `directories`.
std::vector<std::optional<std::uint16_t>> dev_ports(
    store::Files& files, const ServeOptions& asked,
    const std::vector<std::filesystem::path>& directories) {
    std::vector ports{asked.emulator.port};
    const auto first = asked.port.value_or(node::default_port);
    for (int offset = 0; first != 0 && offset <= 4; ++offset) ports.emplace_back(first + offset);
    for (const auto& data : directories)
        if (const auto served = running_now(files, data).value_or(std::nullopt)) {
            const auto& its = served->ports;
            ports.insert(ports.end(), {its.https, its.http, its.tcp, its.tcps});
        }
    return ports;
}

}  // namespace

Status check_commands_reach_dev(store::Files& files, const ServeOptions& asked) {
    // Commands whose settings are wrong reach no broker.
    const auto settings = config::Settings::resolve({}, config::surroundings_of_process());
    const auto* endpoint = settings ? settings->find(setting::endpoint) : nullptr;
    if (endpoint == nullptr || has_dev_context(*settings, *endpoint)) return {};
    const auto addresses = client::parse_endpoints(endpoint->value);
    if (!addresses) return {};
    std::vector directories{CMQ_TRY(prepare_dev_directory(files, asked))};
    if (auto trusted = config::data_of(settings->value(setting::ca_file)); !trusted.empty())
        directories.push_back(std::move(trusted));
    std::error_code missing;
    // The new broker reuses the ports of its last run, for which these settings were made.
    const bool trusts_own_ca = directories.size() > 1 &&
                               settings->find(setting::ca_file)->source == endpoint->source &&
                               std::filesystem::equivalent(directories[0], directories[1], missing);
    const auto ports = dev_ports(files, asked, directories);
    const auto is_dev = [&](const client::Endpoint& one) {
        const bool is_here = is_loopback_host(one.host) || one.host == asked.listen ||
                             std::ranges::count(asked.names, one.host) > 0;
        return is_here && (trusts_own_ca || std::ranges::count(ports, one.port) > 0);
    };
    if (std::ranges::any_of(*addresses, is_dev)) return {};
    return fail(Code::exists,
                "nothing was started, because the next commands would still go to " +
                    endpoint->value + " (" + endpoint->origin +
                    "), which is not known as a development broker. To point this shell at the new "
                    "one: eval \"$(cmq serve --dev --background --print-env ...)\"");
}

}  // namespace cmq::cmd
