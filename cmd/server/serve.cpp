// `cmq serve` runs the broker.
#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "api/errors.h"
#include "base/log_output.h"
#include "base/text.h"
#include "cli/attributes.h"
#include "cli/errors.h"
#include "cli/temporary_broker.h"
#include "cmd/commands.h"
#include "cmd/commit.h"
#include "cmd/resources/apply.h"
#include "cmd/server/reset.h"
#include "config/files.h"
#include "launch/background.h"
#include "launch/main_thread.h"
#include "launch/other_broker.h"
#include "launch/restart_advice.h"
#include "launch/running.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

static_assert(node::format_too_new_status == exit_code::exists);

bool can_write(int descriptor) {
    const int mode = fcntl(descriptor, F_GETFL);
    return mode != -1 && (mode & O_ACCMODE) != O_RDONLY;
}

Context client_of(const Context& context, const Access& access) {
    Context client(context.err, context.err, context.in, context.commands);
    client.take({{std::string(config::setting::endpoint), access.endpoint},
                 {std::string(config::setting::ca_file), access.ca_file},
                 {std::string(config::setting::secret_id), access.secret_id},
                 {std::string(config::setting::secret_key_file), access.secret_key_file}});
    return client;
}

/// Signs as the cluster's owner, in the namespace of the node's first key if it has one.
Context owner_of(const Context& context, const LocalBroker& local) {
    const auto& access = local.served.access;
    const auto& keys = local.options.keys;
    Context client(context.err, context.err, context.in, context.commands);
    GivenSettings given{
        {std::string(config::setting::endpoint), access.endpoint},
        {std::string(config::setting::ca_file), access.ca_file},
        {std::string(config::setting::secret_id), std::string(broker::owner_key_id)},
        {std::string(config::setting::secret_key), local.node->owner_secret()}};
    if (!keys.empty()) given.emplace_back("namespace", std::to_string(keys.front().space.value));
    client.take(std::move(given));
    return client;
}

/// Signs with the node's first key. It signs as the owner if no file has such a key, as on a node
/// that has joined, or if a command has revoked or narrowed it.
Result<Words> apply_seed(const Context& context, const LocalBroker& local,
                         const Description& wanted) {
    const auto& access = local.served.access;
    auto owner = owner_of(context, local);
    if (access.secret_key_file.empty()) return apply_file(owner, wanted, Occasion::seed);
    auto client = client_of(context, access);
    auto applied = apply_file(client, wanted, Occasion::seed);
    if (applied || local.options.keys.empty() ||
        (applied.error().code != Code::unauthenticated && applied.error().code != Code::forbidden))
        return applied;
    const auto first = CMQ_TRY(owner.connect()).tenants().key_history(access.secret_id);
    if (!first || first->is_from_file) return applied;
    return apply_file(owner, wanted, Occasion::seed);
}

/// Turns a refusal that only a command can have caused, and no plan foresees, into a conflict.
Result<Words> unless_blocked(Result<Words> applied, const Description& wanted) {
    if (applied) return applied;
    const auto& error = applied.error();
    const bool blocks_itself = std::ranges::any_of(wanted.namespaces, [](const auto& wish) {
        return wish.quotas.messages_per_second == 0 || wish.quotas.control_per_second == 0;
    });
    if (api::is(error, broker::Reason::last_operator) ||
        (api::is(error, broker::Reason::too_frequent) && !blocks_itself))
        return Words{"the rest of the seed file is skipped: " + error.message};
    return applied;
}

void log_conflicts(const Words& conflicts) {
    for (const auto& conflict : conflicts) log::warn("seed_entry_skipped", {{"detail", conflict}});
}

Status reset_to_seed(const Context& context, const LocalBroker& local, const Seed& seed,
                     const Description& at_start, server::ResetScope scope) {
    auto served = local.served;
    served.others = local.node->others();
    std::ostringstream steps;  // They are not shown: they would fill the log.
    auto client = client_of({steps, steps, context.in, context.commands}, served.access);
    return reset_broker(client, served, seed, at_start, scope);
}

struct Serve final : Command, ServeOptions {
    Serve() : Command("serve", "Run the broker") {}

    struct {
        std::optional<int> fd;
        std::string line;
    } ready;
    bool print_env = false;

    Description seeded;  // the seed file, as it was at the start
    std::unique_ptr<store::Files> files = store::system_files();
    const ServiceManager service;

    static void describe_headings(Arguments& arguments) {
        arguments.heading("Basics", {"--dev", "--config", "--data", "--background",
                                     "--if-not-running", "--verbose"});
        arguments.heading("Network", {"--listen", "--port", "--http-port", "--name", "--no-console",
                                      "--remote-queue-metrics"});
        arguments.heading("Initial queues and key",
                          {"--queue", "--seed", "--var", "--secret-id", "--secret-key-file"});
        arguments.heading("SQS and SNS", {"--account-id", "--strict-aws", "--cors"});
        arguments.heading("Cluster", {"--join", "--token", "--node-name", "--zone", "--peer",
                                      "--copies", "--election-timeout", "--timer-speedup"});
        arguments.heading(
            "When the broker is ready",
            {"--print-env", "--save-context", "--port-file", "--ready-line", "--ready-fd"});
    }

    void describe(Arguments& arguments) override {
        arguments.about("Requires --dev or a configuration file, which `cmq init DIR` creates.");
        arguments.about(
            "An option that is not given is read from the environment variable shown in brackets. "
            "Use true or false for a flag, and commas to separate multiple values.");
        arguments.about(
            "In a container, set CMQ_DEV=true and CMQ_LISTEN=0.0.0.0, CMQ_DATA to a directory on a "
            "volume, and CMQ_NAME to the host names by which clients reach the container.");
        arguments.flag("--dev", dev,
                       "development mode: needs no configuration, generates a certificate and a "
                       "key, and logs only warnings and errors");
        arguments.option("--config", file, "configuration file (cmq.yaml)").offers(Offer::file);
        arguments.option("--data", data, "data directory").offers(Offer::directory);
        describe_listeners(arguments);
        describe_dev(arguments);
        arguments
            .option("--peer", cluster.peer,
                    "peer address of another cluster node; needed only if every node's address has "
                    "changed, so that the nodes cannot find each other")
            .placeholder("HOST:PORT");
        arguments
            .option("--node-name", cluster.name,
                    "name of this node, in place of cluster.name (default: the host name)")
            .placeholder("NAME")
            .goes_with("--config");
        arguments
            .option(
                "--copies", copies,
                "replicas that must have a message on disk before the send is acknowledged. "
                "in-sync: every in-sync replica, and at least a majority; all: refuse sends while "
                "a replica is missing (default: in-sync, unless set in the configuration)")
            .placeholder("in-sync|majority|all");
        arguments.option("--queue", queues, "create this queue if it does not exist; repeatable");
        arguments.option("--seed", seed, "apply this seed file at each start, as `cmq apply` does")
            .offers(Offer::file);
        describe_variables(arguments, seed_variables).goes_with("--seed");
        arguments.flag("--remote-queue-metrics", pages.remote_queue_metrics,
                       "show queue names and depths in /metrics to other machines; the page needs "
                       "no key");
        arguments.flag("--no-console", pages.no_console, "do not serve the web console");
        describe_timers(arguments);
        describe_process(arguments);
        arguments.from_environment();
        describe_headings(arguments);
        arguments.show_defaults(
            {{"--data", "with --dev, cmq/dev in $XDG_STATE_HOME or ~/.local/state"}});
        arguments.example("cmq serve --dev", "start a local development broker");
        arguments.example("cmq serve --dev --queue orders",
                          "start a development broker with a queue");
        arguments.example("cmq serve --config broker/cmq.yaml",
                          "start a production broker that was set up by cmq init broker");
    }

    void describe_listeners(Arguments& arguments) {
        arguments
            .option("--listen", listen,
                    "address to listen on; localhost means 127.0.0.1 and ::1; 0.0.0.0 and :: mean "
                    "all addresses. With --dev, this also lets other users in without a key "
                    "(default with --dev: localhost)")
            .placeholder("ADDRESS");
        arguments.option(
            "--port", port,
            "HTTPS port; the next four ports are for HTTP, the CMQ TCP protocol, peers, and TCP "
            "with TLS, where enabled (--dev enables all). 0 picks free ports, reusing those of the "
            "previous run if possible (default with --dev: the previous run's ports, else 7800)");
    }

    void describe_timers(Arguments& arguments) {
        arguments
            .option("--election-timeout", timers.election_timeout,
                    "how long followers wait for a silent leader before they elect another, 100ms "
                    "to 5s (default: 300ms, unless set in the configuration)")
            .placeholder("DURATION");
        arguments
            .option("--timer-speedup", timers.speedup,
                    "for test clusters only: divide the waits for bootstrap, reports and automatic "
                    "splits by this number, 1 to 10 (default: 1, unless set in the configuration)")
            .placeholder("N")
            .man_page_only();
    }

    void describe_process(Arguments& arguments) {
        arguments.flag("--background", background,
                       "run in the background and return once the broker is ready; the log goes to "
                       "cmq.log in the data directory");
        arguments
            .flag("--if-not-running", if_not_running,
                  "with --dev --background: if this broker already runs, use it instead of "
                  "failing; --queue, --seed and --print-env apply to it")
            .goes_with("--background");
        arguments
            .option("--port-file", port_file,
                    "once ready, write the ports and key to this JSON file instead of creating a "
                    "context")
            .offers(Offer::file);
        arguments.option("--ready-fd", ready.fd,
                         "once ready, write a line to this file descriptor");
        arguments
            .option("--ready-line", ready.line, "once ready, print this line to standard output")
            .placeholder("TEXT");
        arguments.flag(
            "--print-env", print_env,
            "once ready, print shell commands that set the variables listed in `cmq with --help`");
        arguments
            .option("--save-context", context_name,
                    "once ready, save the address and the first key as the current context; a node "
                    "with seed nodes (cluster.seeds) does so before it waits for its cluster")
            .placeholder("NAME")
            .goes_with("--config");
        arguments.flag("--verbose", verbose,
                       "never suppress repeated log lines; with --dev, also log more than warnings "
                       "and errors");
    }

    void describe_dev(Arguments& arguments) {
        arguments
            .option("--name", names,
                    "with --dev: host name or address to add to the certificate, besides "
                    "localhost, this machine's name and --listen; unsigned requests may also use "
                    "this host name; repeatable")
            .goes_with("--dev");
        arguments
            .option("--http-port", emulator.port,
                    "with --dev: plain HTTP port, such as 4566 or 9324, instead of the one after "
                    "--port")
            .goes_with("--dev");
        arguments
            .option("--cors", emulator.cors,
                    "with --dev: let web pages from this origin, such as http://localhost:3000, "
                    "use SQS and SNS without a key; '*' allows every page; repeatable")
            .placeholder("ORIGIN")
            .goes_with("--dev");
        arguments
            .flag("--strict-aws", emulator.strict,
                  "with --dev: refuse SQS and SNS requests as Amazon does, such as a second purge "
                  "within 60s; see cmq-sqs(7)")
            .goes_with("--dev");
        arguments
            .option("--account-id", emulator.account_id,
                    "with --dev: AWS account in the URLs and ARNs of SQS and SNS, 12 digits "
                    "(default: 000000000000)")
            .placeholder("ID")
            .goes_with("--dev");
        arguments
            .option("--secret-id", secret_id,
                    "with --dev: use this key id instead of generating one")
            .placeholder("ID")
            .goes_with("--dev");
        arguments
            .option("--secret-key-file", secret_key_file,
                    "with --dev: read the secret key from this file; CMQ_SECRET_KEY can hold the "
                    "key itself")
            .offers(Offer::file)
            .goes_with("--dev");
        arguments
            .option("--join", cluster.join,
                    "with --dev: join the cluster of the node at this address, if the data "
                    "directory is new")
            .placeholder("ADDRESS");
        arguments.option("--token", cluster.token, "token from `cmq cluster token`, for --join");
        arguments.option("--zone", cluster.zone,
                         "availability zone of this node; replicas are spread across zones");
    }

    Status run(Context& context) override {
        auto served = serve(context);
        // Makes `eval "$(cmq serve ...)"` fail, instead of going on with the previous broker.
        if (!served && print_env) context.out << "false\n";
        return served;
    }

    Status serve(Context& context) {
        std::optional<Background> apart;
        if (ready.fd && !can_write(*ready.fd))
            return fail(Code::invalid,
                        "--ready-fd " + std::to_string(*ready.fd) + " is not open for writing");
        const bool may_reuse = if_not_running && background;
        if (may_reuse && (!dev || !file.empty()))
            return fail(Code::invalid,
                        "--if-not-running needs --dev, and cannot be used with --config");
        if (dev && background && !print_env && port_file.empty())
            CMQ_TRY(check_commands_reach_dev(*files, *this));
        if (background) apart = CMQ_TRY(begin_background());
        log::buffer_output();
        LocalBroker local;
        if (may_reuse) {
            data = CMQ_TRY(prepare_dev_directory(*files, *this));
            // Of several commands that begin together, one starts the broker and the others wait.
            const auto start_once = [&]() -> Status {
                local = CMQ_TRY(start_or_reuse(context));
                return {};
            };
            CMQ_TRY(config::with_lock(data / "start", start_once));
        } else {
            local = CMQ_TRY(start(context));
        }
        if (!local.node) return {};
        // This notes the working directory, which `detach` leaves.
        const auto initial = seed_here(queues, seed, seed_variables);
        if (apart) CMQ_TRY(apart->detach(local.served.data / "cmq.log"));
        return serve_until_stopped(*files, *this, local, service, [&](auto scope) {
            return reset_to_seed(context, local, initial, seeded, scope);
        });
    }

    /// Returns a broker without a node if the broker was running already.
    Result<LocalBroker> start_or_reuse(Context& context) {
        auto running = CMQ_TRY(find_running(*files, data));
        if (!running) {
            auto started = start(context);
            // A command without --if-not-running may have been faster.
            if (!started && started.error().code == Code::busy)
                running = CMQ_TRY(find_running(*files, data));
            if (!running) return started;
        }
        CMQ_TRY(reuse(context, *std::move(running)));
        return LocalBroker{};
    }

    Status reuse(Context& context, Served served) const {
        context.err << "cmq: the broker is already running, as process " << served.process << '\n';
        for (const auto* option : options_not_in_force(*this, served))
            context.err << "cmq: warning: " << option
                        << " takes effect only when the broker starts; "
                        << printable(how_to_stop(served.data)) << '\n';
        served.queues = queues;
        if (!queues.empty()) {
            auto client = CMQ_TRY(client_of(context, served.access).connect());
            for (const auto& queue : queues) {
                const auto made = client.create_queue(queue, with_queue_defaults({}));
                if (!made && made.error().code != Code::exists)
                    return fail_in("could not create the queue \"" + queue + '"', made.error());
            }
        }
        if (!seed.empty()) {
            const auto wanted = CMQ_TRY(read_description(seed, seed_variables, context.err));
            log_conflicts(wanted.misread);
            auto client = client_of(context, served.access);
            log_conflicts(CMQ_TRY(apply_file(client, wanted, Occasion::seed)));
        }
        CMQ_TRY(announce(context, served));
        const auto added = seed_here(queues, seed, seed_variables);
        return added.is_empty() ? Status{} : record_seed(served.data, added);
    }

    /// Returns a broker without a node if it was stopped while it looked for its cluster.
    Result<LocalBroker> start(Context& context) {
        prepare_process();
        if (dev) log::set_level(log::Level::warn);
        if (verbose) log::set_level(log::Level::all);
        if (!dev) config::warn_of_server_variables(file, context.err);
        auto local = CMQ_TRY(prepare_node(*files, *this));
        const auto& options = local.options;
        if (!seed.empty()) seeded = CMQ_TRY(read_description(seed, seed_variables, context.err));
        seeded.refuses_hidden_fifo = std::getenv(temporary_broker_variable) != nullptr;
        log_conflicts(seeded.misread);
        CMQ_TRY(check_can_start(*files, *this, local));
        if (!options.seeds.empty())
            offer_context(
                CMQ_TRY(access_for_clients(*this, local, options.https_port, options.http_port)));
        if (!CMQ_TRY(await_cluster(local, service))) return local;
        CMQ_TRY(open_node(*files, *this, local));
        Words conflicts;
        if (!seed.empty())
            conflicts = CMQ_TRY(unless_blocked(apply_seed(context, local, seeded), seeded));
        log_conflicts(conflicts);
        local.node->set_seed_conflicts(std::move(conflicts));
        CMQ_TRY(announce(context, local.served));
        if (dev) record_running(local.served);
        return local;
    }

    /// Makes paths absolute, because the child leaves the working directory.
    Result<Background> begin_background() {
        for (auto* given : {&file, &data, &port_file, &secret_key_file, &seed})
            if (!given->empty()) *given = fs::absolute(*given);
        return Background::begin(ready.fd.value_or(-1));
    }

    /// Names the data directory, unless `cmq stop` finds it without.
    std::string how_to_stop(const fs::path& directory) const {
        const bool has_terminal = isatty(STDERR_FILENO) && tcgetpgrp(STDERR_FILENO) == getpgrp();
        if (has_terminal && !background) return "stop with Ctrl-C";
        return "stop with: cmq stop" + data_option(directory);
    }

    Status announce(Context& context, const Served& served) const {
        auto access = served.access;
        const auto stop = how_to_stop(served.data);
        if (!port_file.empty())
            CMQ_TRY(write_port_file(*files, port_file, served, pause_unless_stopped));
        if (dev) {
            std::optional<std::string> client_options;
            if (port_file.empty())
                client_options = remember(*files, served, !print_env, context.err);
            print_summary(served, client_options, stop, context.err);
        } else {
            if (!is_optimized()) log::warn("not_optimized", {{"detail", not_optimized}});
            context.err << "cmq: serving " << access.endpoint << ", data in "
                        << printable(served.data.string()) << "; " << printable(stop) << std::endl;
        }
        offer_context(access);
        log::flush_output();  // Whoever learns that the broker is ready finds its first lines.
        // As `cmq with` sets them. The key of a broker in production stays in its file.
        if (dev) access.secret_key = CMQ_TRY(config::read_secret(access.secret_key_file));
        if (print_env) print_environment(context.out, access);
        if (!ready.line.empty()) context.out << printable(ready.line) << std::endl;
        if (ready.fd && ::write(*ready.fd, "READY=1\n", 8) != 8)
            return fail(Code::io,
                        "--ready-fd " + std::to_string(*ready.fd) + ": cannot be written");
        return {};
    }

    /// The broker serves without its context, too.
    void offer_context(const Access& access) const {
        if (dev || context_name.empty()) return;
        if (const auto saved = save_context(context_name, access); !saved)
            log::warn("context_not_written", {{"detail", saved.error().message}});
    }
};

}  // namespace

MadeCommand make_serve() { return std::make_unique<Serve>(); }

}  // namespace cmq::cmd
