// `cmq stop` ends a broker of this machine, found by its data directory.
#include <poll.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <filesystem>

#include "base/text.h"
#include "cluster/join/identity.h"
#include "cmd/commands.h"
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
        return fail(Code::busy, data.string() +
                                    ": in use, but not by a broker that can be stopped from here: "
                                    "by another command, as cmq verify, or from a container");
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

struct Stop final : Command {
    Stop() : Command("stop", "Stop the broker that uses a data directory") {}
    fs::path data;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Returns once the broker has exited. Its messages are kept for the next start.");
        arguments
            .option("--data", data,
                    "data directory (default: the one that contains CMQ_SECRET_KEY_FILE, else that "
                    "of `cmq serve --dev`)")
            .offers(Offer::directory);
        arguments.example("cmq stop", "stop the broker started by `cmq serve --dev --background`");
    }

    Status run(Context& context) override {
        auto directory = data.empty() ? CMQ_TRY(usual_directory()) : data;
        std::error_code none;
        if (!fs::exists(directory / "lock", none))  // perhaps what `cmq init` made
            if (const auto options = config::read_server_file(directory / "cmq.yaml"))
                directory = options->data;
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
                        << " has not ended yet; nothing that it acknowledged is lost when it is "
                           "killed: kill -9 "
                        << broker << std::endl;
            late = steady_clock::time_point::max();
        }
    }
};

}  // namespace

MadeCommand make_stop() { return std::make_unique<Stop>(); }

}  // namespace cmq::cmd
