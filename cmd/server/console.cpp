// `cmq console` makes a temporary key, and opens the broker's web console with it.
#include <algorithm>

#include "api/errors.h"
#include "api/limits.h"
#include "cli/print.h"
#include "client/connection.h"
#include "client/discovery.h"
#include "cmd/commands.h"
#include "config/contexts.h"
#include "launch/browser.h"
#include "launch/running.h"
#include "wire/form.h"

namespace cmq::cmd {
namespace {

bool is_on_loopback(const client::Endpoint& endpoint) {
    return endpoint.host == "localhost" || endpoint.host == "127.0.0.1" || endpoint.host == "::1";
}

/// Returns the plain HTTP listener of the development broker on this machine that `options` lead
/// to, if they do. A browser does not trust the certificate of that broker.
std::optional<client::Endpoint> development_listener(
    const client::Options& options, const std::vector<client::Endpoint>& endpoints) {
    const auto data = config::data_of(options.ca_file);
    if (data.empty()) return std::nullopt;
    // If the directory cannot be read, the context's own endpoints are left to try.
    const auto served = running_now(*store::system_files(), data).value_or(std::nullopt);
    if (!served) return std::nullopt;
    const auto& ports = served->ports;
    const auto is_its_own = [&ports](const client::Endpoint& endpoint) {
        const auto port = endpoint.port;
        return is_on_loopback(endpoint) && (port == ports.https || port == ports.http ||
                                            port == ports.tcps || port == ports.tcp);
    };
    const auto listener = client::parse_endpoint(served->access.http_endpoint);
    if (!listener || !is_on_loopback(*listener) || std::ranges::none_of(endpoints, is_its_own))
        return std::nullopt;
    return *listener;
}

Status check_serves_console(const client::Endpoint& endpoint, const client::Options& options) {
    auto connection = CMQ_TRY(client::Connection::open(
        endpoint, {.ca_file = options.ca_file, .connect_time = options.connect_time}));
    const auto answer =
        CMQ_TRY(connection.get("/console/", {options.answer_time, {}, options.deadline}));
    if (answer.status == 200 && answer.body.find("<html") != std::string::npos) return {};
    if (api::says_console_off(answer.body))
        return fail(Code::not_found, endpoint.url() +
                                         " has its console turned off, by `console: false` in "
                                         "cmq.yaml, --no-console or CMQ_NO_CONSOLE");
    if (answer.status != 404) CMQ_TRY(client::check_status(answer.status, answer.body, endpoint));
    return fail(Code::not_found,
                endpoint.url() + " has no console; check that a proxy forwards /console/");
}

/// Returns the first endpoint that serves the console.
Result<client::Endpoint> find_console(const client::Options& options) {
    auto endpoints = CMQ_TRY(client::parse_endpoints(options.endpoints));
    if (const auto listener = development_listener(options, endpoints))
        endpoints.insert(endpoints.begin(), *listener);
    std::optional<Error> why_not;
    for (const auto& endpoint : endpoints) {
        if (endpoint.speaks != net::Speaks::http) continue;
        const auto served = check_serves_console(endpoint, options);
        if (served) return endpoint;
        // A node that answers knows more about the reason than one that is down.
        if (!why_not || why_not->code == Code::unreachable) why_not = served.error();
    }
    if (options.discovery && why_not && why_not->code != Code::not_found)
        for (const auto known = options.discovery->known(); const auto& url : known.endpoints) {
            auto endpoint = CMQ_TRY(client::parse_endpoint(url));
            if (!check_serves_console(endpoint, options)) continue;
            auto connection =
                CMQ_TRY(client::Connection::open(endpoint, {.ca_file = options.ca_file}));
            const auto nodes = client::advertised_nodes(connection, options.connect_time);
            if (nodes && nodes->cluster == known.cluster) return endpoint;
        }
    return tl::unexpected(why_not.value_or(
        Error{Code::invalid,
              "the console needs an https:// or http:// endpoint, and this context has "
              "only TCP ones; give --endpoint"}));
}

Record console_record(const std::string& address, const broker::KeyDefinition& key) {
    return {{{{"url", "url"}, address},
             {{"key_id", "key"}, key.id},
             {{"expires", "expires"}, or_none(key.expires)}}};
}

struct OpenConsole final : Command {
    OpenConsole() : Command("console", "Open the broker's web console in a browser") {}
    std::chrono::seconds lifetime{broker::temporary_key_lifetime.most};
    bool prints = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Creates a temporary key with the same rights as your key, which must be a permanent "
            "key. The console gets the temporary key in the fragment of its address (after the #). "
            "Treat that address as a secret. `cmq key delete` ends the session early.");
        arguments.about(
            "On a terminal, the command in $BROWSER is started, or xdg-open if there is a display. "
            "The browser gets the name of a private file that redirects to the address, so that "
            "other users cannot read the key from its command line. Otherwise the address is "
            "printed. A development broker on this machine is opened over plain HTTP, without a "
            "certificate warning.");
        arguments.flag("--print", prints, "print the address instead of starting a browser");
        arguments.option("--ttl", lifetime, "how long the key lasts",
                         seconds_within(broker::temporary_key_lifetime));
        arguments.output({Format::plain, Format::json}, keys_of(console_record({}, {})));
        arguments.connects(Schemes::http);
        arguments.example("cmq console --print --ttl 1h",
                          "print an address that works for an hour");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto options = CMQ_TRY(context.client_options());
        const auto endpoint = CMQ_TRY(find_console(options));
        auto client = CMQ_TRY(client::Client::open(options));
        const auto made = client.tenants().create_key(
            {.description = "web console", .lifetime = lifetime, .for_console = true});
        if (!made) return fail_in("could not create a key for the console", made.error());
        if (!endpoint.secure && !is_on_loopback(endpoint))
            context.err
                << "cmq: warning: browsers sign requests only over HTTPS or at localhost; use an "
                   "https:// endpoint\n";
        const auto& key = made->view.key;
        const auto page = endpoint.url() + "/console/";
        const auto address = page + "#id=" + protocol::form_encode(key.id) +
                             "&key=" + protocol::form_encode(made->secret);
        if (!prints && form.format == Format::plain && opens(context, address)) {
            context.err << "cmq: opened " << printable(page)
                        << "; if your browser does not show it: cmq console --print\n";
            return {};
        }
        print(context.out, address, console_record(address, key), form);
        return {};
    }

private:
    /// Returns false if the address is to be printed instead.
    static bool opens(const Context& context, const std::string& address) {
        const auto surroundings = config::surroundings_of_process();
        const auto commands = browser_commands(surroundings);
        if (commands.empty() || context.reader_of_out() != Reader::terminal) return false;
        const auto opened = [&]() -> Status {
            const auto state = CMQ_TRY(config::dev_directory(surroundings)).parent_path();
            CMQ_TRY(config::check_not_of_sudo_caller(state));
            CMQ_TRY(config::check_own(state));
            return open_in_browser(commands, address, state / "console.html");
        }();
        if (!opened)
            context.err << "cmq: could not start a browser (" << printable(opened.error().message)
                        << "); open this address:\n";
        return opened.has_value();
    }
};

}  // namespace

MadeCommand make_console() { return std::make_unique<OpenConsole>(); }

}  // namespace cmq::cmd
