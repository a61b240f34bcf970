// `cmq stop` ends a broker of this machine, found by its data directory.
#include <poll.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <filesystem>

#include "base/text.h"
#include "cli/text.h"
#include "client/endpoint.h"
#include "cluster/join/identity.h"
#include "cmd/commands.h"
#include "config/contexts.h"
#include "config/files.h"
#include "net/addresses.h"
#include "node/config/server.h"
#include "store/files.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

using std::chrono::steady_clock;
using Lock = cluster::DirectoryLock;

void pause_between_looks() { ::poll(nullptr, 0, 10); }

/// errors  not_found: none; unreachable: it runs elsewhere; busy: somebody uses the directory, and
///         nothing says that it is a broker.
Result<int> find_broker(const fs::path& data) {
    constexpr std::chrono::seconds start{1};  // a broker takes the lock first, then writes its id
    const auto files = store::system_files();
    for (const auto end = steady_clock::now() + start;; pause_between_looks()) {
        const auto holder = CMQ_TRY(Lock::holder(*files, data));
        if (!holder)
            return fail(Code::not_found,
                        "no broker runs in " + data.string() +
                            "; to stop one that runs elsewhere: cmq stop --data DIR");
        if (holder->is_elsewhere())
            return fail(Code::unreachable, "the broker in " + data.string() + " runs on " +
                                               holder->host + "; stop it there");
        if (holder->is_certain) return holder->process;
        if (steady_clock::now() < end) continue;
        return fail(Code::busy,
                    data.string() +
                        ": in use, but not by a broker that can be stopped from here; another "
                        "command, such as cmq verify, or a container may be using it");
    }
}

/// That of the broker which the environment names: `serve --print-env` and `cmq with` set
/// CMQ_SECRET_KEY_FILE to a file in its data directory. Else that of `serve --dev`.
Result<fs::path> usual_directory() {
    const auto surroundings = config::surroundings_of_process();
    const fs::path key = surroundings.variable("CMQ_SECRET_KEY_FILE").value_or("");
    if (key.parent_path().filename() == "identity") return key.parent_path().parent_path();
    return config::dev_directory(surroundings);
}

/// `directory` may also be what `cmq init` made.
fs::path data_in(const fs::path& directory) {
    if (std::error_code none; !fs::exists(directory / "lock", none))
        if (const auto options = config::read_server_file(directory / "cmq.yaml"))
            return options->data;
    return directory;
}

/// Returns the data directory of the broker that a client talks to; empty if it is not known, or
/// not on this machine.
fs::path directory_of_client(const std::string& endpoints, const fs::path& ca_file) {
    const auto directory = config::data_of(ca_file);
    const auto first = endpoints.substr(0, endpoints.find(','));
    const auto endpoint = client::parse_endpoint(first);
    if (directory.empty() || !endpoint) return {};
    // The nodes of a cluster share their CA, so the address must be this one's, too.
    return is_on_this_machine(first) || endpoint->host == net::host_name() ? data_in(directory)
                                                                           : fs::path();
}

/// Warns if commands talk to another local broker than the one in `directory`.
void warn_of_other_broker(const Context& context, const fs::path& directory) {
    const auto settings = context.settings();  // A broken file must not prevent a stop.
    if (!settings) return;
    const auto other = directory_of_client(settings->value(config::setting::endpoint),
                                           settings->value(config::setting::ca_file));
    if (std::error_code none; other.empty() || fs::equivalent(other, directory, none)) return;
    context.err << "cmq: warning: commands use another broker, which is not stopped; name it with "
                   "--context, or: cmq stop --data "
                << printable(shell_word(other.string())) << '\n';
}

struct Stop final : Command {
    Stop() : Command("stop", "Stop the broker that uses a data directory") {}
    fs::path data;
    std::string context_name;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Returns once the broker has exited. Its messages are kept for the next start.");
        arguments
            .option("--data", data,
                    "data directory (default: the one that contains CMQ_SECRET_KEY_FILE, else that "
                    "of `cmq serve --dev`)")
            .offers(Offer::directory);
        arguments.option("--context", context_name, "stop the local broker of this context")
            .placeholder("NAME")
            .never_empty()
            .offers(Offer::context);
        arguments.example("cmq stop", "stop the broker started by `cmq serve --dev --background`");
    }

    Result<fs::path> choose_directory(const Context& context) const {
        if (context_name.empty()) {
            if (!data.empty()) return data_in(data);
            auto usual = data_in(CMQ_TRY(usual_directory()));
            warn_of_other_broker(context, usual);
            return usual;
        }
        if (!data.empty()) return fail(Code::invalid, "give --data or --context, not both");
        const auto file = CMQ_TRY(config::user_file(config::surroundings_of_process()));
        const auto contexts = CMQ_TRY(config::read_contexts(file));
        const auto* named = contexts.find(context_name);
        if (!named)
            return fail(Code::invalid, "there is no context " + in_quotes(context_name) +
                                           "; see: cmq context list");
        auto directory = directory_of_client(named->endpoint, named->ca_file);
        if (!directory.empty()) return directory;
        return fail(Code::invalid, "the context " + in_quotes(context_name) +
                                       " does not lead to a data directory on this machine; name "
                                       "one: cmq stop --data DIR");
    }

    Status run(Context& context) override {
        const auto directory = CMQ_TRY(choose_directory(context));
        const auto broker = CMQ_TRY(find_broker(directory));
        if (::kill(broker, SIGTERM) != 0 && errno != ESRCH)
            return fail(Code::forbidden, "process " + std::to_string(broker) +
                                             " cannot be stopped: " + std::strerror(errno));
        await_end(context, broker, directory);
        context.out << "stopped " << printable(directory.string()) << '\n';
        return {};
    }

    static void await_end(const Context& context, int broker, const fs::path& directory) {
        constexpr std::chrono::seconds usual{5};
        auto late = steady_clock::now() + usual;
        for (; Lock::is_held_by(broker, directory); pause_between_looks()) {
            if (steady_clock::now() < late) continue;
            context.err << "cmq: waiting: process " << broker
                        << " has not ended yet; you can kill it without losing acknowledged "
                           "messages: kill -9 "
                        << broker << std::endl;
            late = steady_clock::time_point::max();
        }
    }
};

}  // namespace

MadeCommand make_stop() { return std::make_unique<Stop>(); }

}  // namespace cmq::cmd
