// `cmq serve` runs the broker.
#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <sstream>

#include "api/errors.h"
#include "base/log_output.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/errors.h"
#include "cluster/join/identity.h"
#include "cmd/commands.h"
#include "cmd/commit.h"
#include "cmd/resources/apply.h"
#include "cmd/server/certificate.h"
#include "cmd/server/reset.h"
#include "config/contexts.h"
#include "config/files.h"
#include "config/values.h"
#include "launch/announcing.h"
#include "launch/background.h"
#include "launch/restart_advice.h"
#include "launch/running.h"
#include "launch/seed.h"
#include "launch/service_manager.h"
#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "node/config/identical_nodes.h"
#include "node/config/server.h"
#include "node/disk_limits.h"
#include "node/empty_node.h"
#include "node/identity/cluster_record.h"
#include "node/identity/joined.h"
#include "node/identity/setup.h"
#include "node/node.h"
#include "node/place.h"
#include "node/shards/renewal.h"
#include "recovery/joining.h"
#include "recovery/own_address.h"
#include "recovery/server_file.h"

extern "C" const char __executable_start, etext;  // by the linker

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

static_assert(node::format_too_new_status == exit_code::exists);

/// How often certificates are checked, by the wall clock, which may step. They are replaced weeks
/// before they expire.
constexpr std::chrono::hours renewal_interval{6};
/// How often that clock is read, and the nodes of the cluster are compared with those in the
/// context of a development broker.
constexpr std::chrono::seconds context_interval{1};
/// Wakes the main thread for a reset. Its default action is none, so taking it changes nothing.
constexpr int reset_signal = SIGURG;

/// Keeps files private, disables core dumps, which would hold secrets, and blocks the signals that
/// the main thread waits for.
sigset_t prepare_process() {
    umask(077);
    constexpr rlimit no_core{0, 0};
    setrlimit(RLIMIT_CORE, &no_core);
    std::signal(SIGPIPE, SIG_IGN);
    std::signal(SIGXFSZ, SIG_IGN);  // a write beyond the file size limit fails instead
    if (getpid() == 1) {
        std::signal(SIGCHLD, SIG_IGN);  // the system reaps the container's orphans from now on
        while (waitpid(-1, nullptr, WNOHANG) > 0) continue;
    }
    sigset_t signals;
    sigemptyset(&signals);
    for (const int number : {SIGINT, SIGTERM, SIGHUP, reset_signal}) sigaddset(&signals, number);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    return signals;
}

bool can_write(int descriptor) {
    const int mode = fcntl(descriptor, F_GETFL);
    return mode != -1 && (mode & O_ACCMODE) != O_RDONLY;
}

bool is_busy(const Result<std::unique_ptr<node::Node>>& opened) {
    return !opened && opened.error().code == Code::busy;
}

/// Unmaps the pages of the program. Those that are still needed come back from the page cache as
/// they are used; without this, what only the start needed is most of the memory of an idle broker.
void forget_startup_code() {
    const auto page = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
    const auto begin = reinterpret_cast<std::uintptr_t>(&__executable_start) / page * page;
    const auto end = reinterpret_cast<std::uintptr_t>(&etext) / page * page;
    (void)::madvise(reinterpret_cast<void*>(begin), end - begin, MADV_DONTNEED);  // no harm if not
}

/// Waits a moment. False: a signal to stop has come; it stays pending for the main thread.
bool goes_on() {
    constexpr int moment = 50;  // ms
    ::poll(nullptr, 0, moment);
    sigset_t pending;
    sigpending(&pending);
    return sigismember(&pending, SIGINT) == 0 && sigismember(&pending, SIGTERM) == 0;
}

/// Returns the origin as browsers write it. errors  invalid.
Result<std::string> parse_origin(const std::string& text) {
    if (text == "*") return text;
    const auto url = parse_url(text);
    if (!url || url->target != "/" || text.find('*') != text.npos)
        return fail(Code::invalid,
                    "--cors must be '*' or an origin such as http://localhost:3000, "
                    "not " +
                        shell_quoted(text));
    return (url->secure ? "https://" : "http://") + net::Endpoint::of(*url).host_header();
}

/// errors  invalid: another listener has that port.
Status move_http_port(node::Options& options, std::uint16_t port) {
    for (const auto other :
         {options.https_port, options.tcp_port, options.peer_port, options.tcps_port})
        if (port != 0 && other == port)
            return fail(
                Code::invalid,
                "--http-port " + std::to_string(port) +
                    " is the port of another listener; move the other listeners with --port");
    options.http_port = port;
    return {};
}

/// A broker that this process has started, and that is ready.
struct StartedBroker {
    std::unique_ptr<node::Node> node;  // none: it was stopped while it looked for its cluster
    Served served;
    sigset_t signals;
    node::Options options{};
    Seed seed{};
    Description seeded{};  // from the file of `seed`
};

/// Why the main thread has stopped waiting.
enum class ServeEvent : std::uint8_t { stop, release };

/// Opens a node again that its shard has released: it erases its data, and goes on as a spare.
Status reopen_as_spare(StartedBroker& started) {
    auto& options = started.options;
    const auto ports = started.node->ports();
    options.https_port = ports.https;
    options.http_port = ports.http;
    options.tcp_port = ports.tcp;
    options.tcps_port = ports.tcps;
    options.peer_port = ports.peer;
    options.awaits_seed = false;
    if (options.read_keys) {
        // As at a reload, the keys stay if their file is bad.
        const auto keys = options.read_keys();
        if (keys) options.keys = *keys;
        if (!keys) log::error("reload_failed", {{"detail", keys.error().message}});
    }
    started.node.reset();
    started.node = CMQ_TRY(node::Node::open(options));
    started.served.node = started.node->id();
    if (options.dev) record_running(started.served);
    return {};
}

Result<Description> read_seed(const fs::path& seed, const Pairs& variables, std::ostream& err) {
    if (seed.empty()) return Description{};
    return read_description(seed, variables, err);
}

Status check_queue_names(const Words& queues) {
    for (const auto& queue : queues)
        if (!broker::is_queue_name(queue))
            return fail(
                Code::invalid,
                "could not create the queue " + in_quotes(queue) +
                    ": a name has up to 80 letters, digits, '-' or '_', and may end in .fifo");
    return {};
}

Status check_can_create(const fs::path& port_file) {
    if (port_file.empty() || ::access(port_file.c_str(), F_OK) == 0 ||
        ::access((port_file.parent_path() / ".").c_str(), W_OK) == 0)
        return {};
    return fail(Code::io, "--port-file " + port_file.string() + ": " +
                              std::generic_category().message(errno));
}

struct Serve final : Command {
    Serve() : Command("serve", "Run the broker") {}

    bool dev = false;
    fs::path file;
    fs::path data;
    std::string listen;
    std::optional<std::uint16_t> port;
    std::vector<std::string> names;
    struct {
        std::string join, token, peer, zone, name;
    } cluster;  // how this node finds the others, and where it is
    struct {
        std::optional<std::uint16_t> port;
        std::vector<std::string> cors;
        std::string account_id;
        bool strict = false;
    } emulator;  // with --dev
    std::string copies;
    struct {
        std::string election_timeout, speedup;
    } timers;
    std::string secret_id;
    fs::path secret_key_file;
    std::vector<std::string> queues;
    fs::path seed;
    Pairs seed_variables;
    bool background = false;
    bool if_not_running = false;
    fs::path port_file;
    struct {
        std::optional<int> fd;
        std::string line;
    } ready;
    bool print_env = false;
    std::string context_name;
    bool verbose = false;
    struct {
        bool remote_queue_metrics = false, no_console = false;
    } pages;  // that need no key

    node::Setup setup;         // with --dev
    std::string given_key;     // by CMQ_SECRET_KEY
    bool keeps_ports = false;  // for the next start
    config::ServerText text;   // of the configuration, as it was at the start
    std::unique_ptr<store::Files> files = store::system_files();
    SystemClock clock;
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
        arguments
            .option("--listen", listen,
                    "address to listen on; localhost means 127.0.0.1 and ::1; 0.0.0.0 and :: mean "
                    "all addresses (default with --dev: localhost)")
            .placeholder("ADDRESS");
        arguments.option(
            "--port", port,
            "HTTPS port; the next four ports are for HTTP, the CMQ TCP protocol, peers, and TCP "
            "with TLS, where enabled (--dev enables all). 0 picks free ports, reusing those of the "
            "previous run if possible (default with --dev: the previous run's ports, else 7800)");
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
                  "within 60s; see cmq-sqs-reference(7)")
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
        if (background) apart = CMQ_TRY(begin_background());
        log::buffer_output();
        std::optional<StartedBroker> started;
        if (may_reuse) {
            CMQ_TRY(prepare_dev_directory());
            // Of several commands that begin together, one starts the broker and the others wait.
            const auto start_once = [&]() -> Status {
                started = CMQ_TRY(start_or_reuse(context));
                return {};
            };
            CMQ_TRY(config::with_lock(data / "start", start_once));
        } else {
            started = CMQ_TRY(start(context));
        }
        if (!started || !started->node) return {};
        if (apart) CMQ_TRY(apart->detach(started->served.data / "cmq.log"));
        service.ready();
        forget_startup_code();
        Status serving;
        while (serving) {
            const auto event = wait_for_end(context, *started);
            if (!event) serving = tl::unexpected(event.error());
            if (!event || *event == ServeEvent::stop) break;
            service.reloading();
            if (!dev) config::warn_of_server_variables(file, std::cerr);
            serving = reopen_as_spare(*started);
            if (serving) service.ready();
        }
        service.stopping();
        if (dev) withdraw(started->served);
        if (!serving) return serving;
        started->node->stop();
        log::info("stopped");
        return {};
    }

    /// Returns nothing if the broker was running already.
    Result<std::optional<StartedBroker>> start_or_reuse(Context& context) {
        auto running = CMQ_TRY(find_running(*files, data));
        if (!running) {
            auto started = start(context);
            if (started) return std::optional(*std::move(started));
            // A command without --if-not-running may have been faster.
            if (started.error().code == Code::busy) running = CMQ_TRY(find_running(*files, data));
            if (!running) return tl::unexpected(started.error());
        }
        CMQ_TRY(reuse(context, *std::move(running)));
        return std::nullopt;
    }

    Status reuse(Context& context, Served served) const {
        context.err << "cmq: the broker is already running, as process " << served.process << '\n';
        for (const auto* option : options_not_in_force(served))
            context.err << "cmq: warning: " << option
                        << " takes effect only when the broker starts; "
                        << printable(how_to_stop(served.data)) << '\n';
        served.queues = queues;
        if (!queues.empty()) {
            auto client = CMQ_TRY(client_of(context, served.access).connect());
            for (const auto& queue : queues) {
                auto made =
                    client.create_queue(queue, {.rewind = broker::usual_rewind, .sqs_sizes = true});
                if (!made && is_format_too_old(made.error()))
                    made = client.create_queue(queue, {.rewind = broker::usual_rewind});
                if (!made && made.error().code != Code::exists)
                    return fail_in("could not create the queue \"" + queue + '"', made.error());
            }
        }
        const auto wanted = CMQ_TRY(read_seed(seed, seed_variables, context.err));
        if (!seed.empty()) {
            auto client = client_of(context, served.access);
            log_conflicts(CMQ_TRY(apply_file(client, wanted, Occasion::seed, served.data)));
        }
        CMQ_TRY(announce(context, served));
        const auto added = seed_here(queues, seed, seed_variables);
        return added.is_empty() ? Status{} : record_seed(served.data, added);
    }

    /// Returns the options for addresses and keys that disagree with the running broker.
    std::vector<const char*> options_not_in_force(const Served& served) const {
        const auto& access = served.access;
        const auto differs = [&access](const Result<std::string>& key) {
            return key.value_or("") != config::read_secret(access.secret_key_file).value_or("");
        };
        const char* key = std::getenv("CMQ_SECRET_KEY");
        const auto chain = config::read_text(data / "identity" / "certificate.pem").value_or("");
        std::vector<const char*> options;
        if (port.value_or(0) != 0 && port != served.ports.https) options.push_back("--port");
        if (emulator.port.value_or(0) != 0 && emulator.port != served.ports.http)
            options.push_back("--http-port");
        if (!emulator.account_id.empty() && bare_value(emulator.account_id) != access.account_id)
            options.push_back("--account-id");
        if (!listen.empty() && listen != served.listen) options.push_back("--listen");
        if (emulator.strict && !served.strict_aws) options.push_back("--strict-aws");
        if (pages.no_console && served.has_console) options.push_back("--no-console");
        if (!names.empty() && !net::is_for(chain, names)) options.push_back("--name");
        if (!secret_id.empty() && bare_value(secret_id) != access.secret_id)
            options.push_back("--secret-id");
        if (!secret_key_file.empty() && differs(config::read_secret(secret_key_file)))
            options.push_back("--secret-key-file");
        if (secret_key_file.empty() && key && *key && differs(std::string(bare_value(key))))
            options.push_back("CMQ_SECRET_KEY");
        return options;
    }

    /// Takes back what tells other commands of a development broker.
    static void withdraw(const Served& served) {
        clear_running(served.data);
        if (const auto forgotten = forget_if_temporary(served); !forgotten)
            log::warn("context_not_written", {{"detail", forgotten.error().message}});
    }

    Result<StartedBroker> start(Context& context) {
        const auto signals = prepare_process();
        if (dev) log::set_level(log::Level::warn);
        if (verbose) log::set_level(log::Level::all);
        if (!dev) config::warn_of_server_variables(file, context.err);
        auto options = CMQ_TRY(choose());
        // What can fail comes first: once the node is open, the format may have risen.
        const auto wanted = CMQ_TRY(read_seed(seed, seed_variables, context.err));
        CMQ_TRY(check_queue_names(queues));
        if (CMQ_TRY(files->exists(options.data))) CMQ_TRY(check_can_create(port_file));
        if (!context_name.empty()) CMQ_TRY(config::check_context_name(context_name));
        if (!options.seeds.empty())
            offer_context(
                CMQ_TRY(access_for_clients(options, options.https_port, options.http_port)));
        const auto pause = [this] {
            service.still_starting();
            return goes_on();
        };
        if (!CMQ_TRY(node::find_cluster(options, pause))) return StartedBroker{};
        options.awaits_seed = !seed.empty() || !queues.empty();
        auto opened = node::Node::open(options);
        // Another program may have taken a port since it was chosen.
        for (int tries = 0; tries < 3 && port == 0 && is_busy(opened); ++tries) {
            CMQ_TRY(take_ports(options));
            opened = node::Node::open(options);
        }
        auto node = CMQ_TRY(std::move(opened));
        if (!dev) hide_from_git(options.data);
        if (!given_key.empty())  // the directory is ours now
            CMQ_TRY(node::write_whole(*files, secret_key_file, given_key + '\n'));
        if (keeps_ports) CMQ_TRY(store_ports(options, node->ports()));
        for (const auto& queue : queues) CMQ_TRY(node->create_queue(queue));
        auto served = CMQ_TRY(served_by(options, *node));
        Words conflicts;
        if (!seed.empty())
            conflicts = CMQ_TRY(
                unless_blocked(apply_seed(context, served.access, wanted, options, *node), wanted));
        log_conflicts(conflicts);
        node->set_seed_conflicts(std::move(conflicts));
        CMQ_TRY(announce(context, served));
        if (dev) record_running(served);
        return StartedBroker{std::move(node),
                             std::move(served),
                             signals,
                             std::move(options),
                             seed_here(queues, seed, seed_variables),
                             wanted};
    }

    /// Makes paths absolute, because the child leaves the working directory.
    Result<Background> begin_background() {
        for (auto* given : {&file, &data, &port_file, &secret_key_file, &seed})
            if (!given->empty()) *given = fs::absolute(*given);
        return Background::begin(ready.fd.value_or(-1));
    }

    Result<node::Options> choose() {
        if (dev == !file.empty())
            return fail(
                Code::invalid,
                "serve needs either --dev or --config FILE (CMQ_DEV, CMQ_CONFIG); `cmq init "
                "DIR` writes one");
        if (!dev && !cluster.join.empty())
            return fail(Code::invalid,
                        "--join needs --dev; for a node with a configuration file, run cmq cluster "
                        "join before the first start");
        auto options = dev ? CMQ_TRY(dev_options()) : CMQ_TRY(configured_options());
        options.version = version();
        options.on_removed = [] { ::kill(::getpid(), SIGTERM); };
        options.on_released = [] { ::kill(::getpid(), SIGHUP); };
        const auto configured = options.listen;
        if (!listen.empty()) options.listen = listen;
        if (!dev) CMQ_TRY(follow_address(*files, options, configured));
        if (!dev) CMQ_TRY(config::check_reachable(options));
        if (!cluster.zone.empty()) options.zone = cluster.zone;
        if (!cluster.peer.empty() && !node::peer_address_of(cluster.peer))
            return fail(Code::invalid, "--peer must be like 10.0.0.2:7803");
        options.peer = cluster.peer;
        if (pages.remote_queue_metrics) options.remote_queue_metrics = true;
        if (pages.no_console) options.console = false;
        if (!copies.empty()) options.copies = CMQ_TRY(config::parse_copies(copies));
        if (!timers.election_timeout.empty())
            options.election_timeout =
                CMQ_TRY(config::parse_election_timeout(timers.election_timeout));
        if (!timers.speedup.empty())
            options.timer_speedup = CMQ_TRY(config::parse_timer_speedup(timers.speedup));
        CMQ_TRY(take_ports(options));
        if (!dev) CMQ_TRY(config::apply_to_this_node(options, cluster.name, names));
        return options;
    }

    Result<node::Options> configured_options() {
        auto options = CMQ_TRY(config::read_server_file(file));
        text = CMQ_TRY(config::read_server_text(file));
        if (!data.empty()) options.data = data;
        options.cluster_record = std::make_shared<node::ClusterRecord>(file);
        CMQ_TRY(take_over(options.data));
        if (options.seeds.empty())
            CMQ_TRY(options.cluster_record->check_may_found(*files, options.data));
        return options;
    }

    /// A broker that was killed may take a moment to end.
    Status await_lock(const fs::path& directory) const {
        constexpr std::chrono::seconds patience{1};
        const auto end = std::chrono::steady_clock::now() + patience;
        while (true) {
            const auto lock = cluster::DirectoryLock::check_free(*files, directory);
            if (lock) return {};
            if (lock.error().code != Code::busy) return tl::unexpected(lock.error());
            if (std::chrono::steady_clock::now() >= end) {
                const auto* advice = "; to use the running broker: --background --if-not-running";
                const bool helps = dev && !(if_not_running && background);
                return fail(Code::busy, lock.error().message + (helps ? advice : ""));
            }
            ::poll(nullptr, 0, 10);
        }
    }

    /// Checks that the directory is free, before anything is written there. Removes the port file
    /// of an earlier start, which would mislead programs that wait for the new one. errors  busy:
    /// another broker uses the directory.
    Status take_over(const fs::path& directory) const {
        if (CMQ_TRY(files->exists(directory / "lock"))) CMQ_TRY(await_lock(directory));
        clear_running(directory);
        std::error_code none;
        if (!fs::is_regular_file(port_file, none)) return {};  // a pipe stays
        CMQ_TRY(check_port_file(port_file));
        return files->remove(port_file);
    }

    /// With --port 0 a broker that is alone takes the ports of the last start if they are free,
    /// else others. A member of a cluster stays where the others look for it.
    Status take_ports(node::Options& options) {
        const auto stored = CMQ_TRY(node::read_ports(*files, options.data));
        const auto known = node::read_nodes(*files, options.data);
        const bool stays = port == 0 && stored && known && known->nodes.size() > 1;
        if (port && !stays) {
            const auto chosen =
                CMQ_TRY(node::choose_ports(*files, options.data, options.listen, port));
            renumber(options, chosen);
        } else if (stored && (dev || stays)) {
            const auto all = CMQ_TRY(with_tcps(*stored, options));
            renumber(options, all);
        }
        keeps_ports = port == 0 || (dev && (port || emulator.port || stored));
        return dev && emulator.port ? move_http_port(options, *emulator.port) : Status{};
    }

    /// The last start may have had no TLS port for the TCP protocol. One that the kernel picks
    /// could be taken by an outgoing connection at the next start.
    static Result<node::StoredPorts> with_tcps(node::StoredPorts ports,
                                               const node::Options& options) {
        if (!options.tcps_port || ports.tcps != 0) return ports;
        ports.tcps = static_cast<std::uint16_t>(ports.https + 4);
        if (ports.http != ports.https + 1 ||
            !CMQ_TRY(net::is_free_port(options.listen, ports.tcps)))
            ports.tcps = CMQ_TRY(net::free_ports(options.listen, 1)).front();
        return ports;
    }

    Status store_ports(const node::Options& options, const node::Node::Ports& ports) const {
        const node::StoredPorts present{ports.https.value_or(0), ports.http.value_or(0),
                                        ports.peer.value_or(options.peer_port.value_or(0)),
                                        ports.tcp.value_or(0), ports.tcps.value_or(0)};
        if (CMQ_TRY(node::read_ports(*files, options.data)) == present) return {};
        return node::write_ports(*files, options.data, present);
    }

    /// Listeners that the configuration turns off stay off.
    static void renumber(node::Options& options, const node::StoredPorts& ports) {
        if (options.https_port) options.https_port = ports.https;
        if (options.http_port) options.http_port = ports.http;
        if (options.peer_port) options.peer_port = ports.peer;
        if (options.tcp_port) options.tcp_port = ports.tcp;
        if (options.tcps_port) options.tcps_port = ports.tcps;
    }

    /// --join has an effect only on the first start, so that scripts can always pass it.
    Status join_if_new(const fs::path& directory) const {
        if (cluster.join.empty() || CMQ_TRY(cluster::has_identity(*files, directory))) return {};
        Joining joining{cluster.join, cluster.token, directory};
        if (!listen.empty()) joining.listen = listen;
        joining.port = port;
        joining.zone = cluster.zone;
        if (const auto warning = loopback_warning(joining); !warning.empty())
            log::warn("joining_on_loopback", {{"detail", warning}});
        const auto id = CMQ_TRY(join_cluster(*files, joining)).node;
        log::info("joined", {{"node", id.value}});
        return {};
    }

    /// The keys of the cluster after a join, else the chosen or the generated one.
    Result<std::vector<auth::Credential>> dev_keys(const fs::path& directory) {
        const auto joined = node::joined_keys_file(directory);
        if (CMQ_TRY(files->exists(joined))) return config::read_keys(joined);
        if (!secret_id.empty()) {
            const auto id = config::parse_key_id(std::string(bare_value(secret_id)));
            if (!id) return fail(id.error().code, "--secret-id: " + id.error().message);
            setup.secret_id = *id;
        }
        if (const char* key = std::getenv("CMQ_SECRET_KEY");
            key && *key && secret_key_file.empty()) {
            secret_key_file = directory / "identity" / "given_secret_key";
            given_key = setup.secret_key = key;
            setup.secret_key_file = secret_key_file;
        } else if (!secret_key_file.empty()) {
            CMQ_TRY(config::check_private(secret_key_file));
            setup.secret_key = CMQ_TRY(config::read_broker_key(secret_key_file));
            setup.secret_key_file = secret_key_file;
        }
        return std::vector<auth::Credential>{
            {setup.secret_id, setup.secret_key, broker::Namespace{1}}};
    }

    Result<fs::path> choose_data() const {
        if (!data.empty()) return fs::absolute(data).lexically_normal();
        const auto usual = config::dev_directory(config::surroundings_of_process());
        if (!usual) return fail(Code::invalid, usual.error().message + ", or give --data");
        CMQ_TRY(config::check_not_of_sudo_caller(*usual));
        return *usual;
    }

    Status prepare_dev_directory() {
        data = CMQ_TRY(choose_data());
        if (const auto made = files->make_directory(data); !made)
            return fail(made.error().code,
                        made.error().message + "; choose another directory with --data");
        // Another user may have put a key there that he knows.
        for (const auto& place : {data, data / "identity", data / "identity" / "secret_key"})
            CMQ_TRY(config::check_own(place));
        return {};
    }

    Result<node::Options> dev_options() {
        node::Options options;
        options.dev = true;
        options.on_reset = [] { ::kill(::getpid(), reset_signal); };
        options.listen = "localhost";
        options.names = names;
        options.strict_aws = emulator.strict;
        if (!emulator.account_id.empty())
            options.account_id = CMQ_TRY(config::parse_account_id(emulator.account_id));
        for (const auto& origin : emulator.cors) {
            auto parsed = CMQ_TRY(parse_origin(origin));
            options.cors_origins.push_back(std::move(parsed));
        }
        CMQ_TRY(prepare_dev_directory());
        options.data = data;
        CMQ_TRY(node::check_disk(*files, options.data));
        CMQ_TRY(take_over(options.data));
        CMQ_TRY(join_if_new(options.data));
        CMQ_TRY(issue_certificate());
        options.certificate = setup.certificate;
        options.key = setup.key;
        options.ca_file = setup.ca_file;
        options.keys = CMQ_TRY(dev_keys(options.data));
        if (const auto joined = node::joined_keys_file(data); CMQ_TRY(files->exists(joined)))
            options.read_keys = [joined] { return config::read_keys(joined); };
        options.https_port = node::default_port;
        options.http_port = node::default_port + 1;
        options.tcp_port = node::default_port + 2;
        options.peer_port = node::default_port + 3;
        options.tcps_port = node::default_port + 4;
        options.ca_key_file = options.data / "identity" / "ca_key.pem";
        return options;
    }

    /// With --dev the server certificate is generated, and so renewed, by us.
    Status issue_certificate() {
        // Others may begin at the same moment; the directory is locked only later.
        return config::with_lock(data / "identity", [&]() -> Status {
            auto more = CMQ_TRY(reissued_names(*files, data));
            more.insert(more.end(), names.begin(), names.end());
            const auto all = node::certificate_names(listen.empty() ? "localhost" : listen, more);
            setup = CMQ_TRY(node::set_up(*files, data, all, clock.wall()));
            hide_from_git(data);
            return {};
        });
    }

    /// Names the data directory, unless `cmq stop` finds it without.
    std::string how_to_stop(const fs::path& directory) const {
        const bool has_terminal = isatty(STDERR_FILENO) && tcgetpgrp(STDERR_FILENO) == getpgrp();
        if (has_terminal && !background) return "stop with Ctrl-C";
        return "stop with: cmq stop" + data_option(directory);
    }

    static Context client_of(const Context& context, const Access& access) {
        Context client(context.err, context.err, context.in, context.commands);
        client.take({{std::string(config::setting::endpoint), access.endpoint},
                     {std::string(config::setting::ca_file), access.ca_file},
                     {std::string(config::setting::secret_id), access.secret_id},
                     {std::string(config::setting::secret_key_file), access.secret_key_file}});
        return client;
    }

    Result<Served> served_by(const node::Options& options, const node::Node& node) const {
        const auto ports = node.ports();
        const auto access = CMQ_TRY(access_for_clients(options, ports.https, ports.http));
        return Served{access, ports,         node.id(),  options.listen,  options.data,
                      queues, node.others(), ::getpid(), options.console, options.strict_aws};
    }

    /// Signs with the node's first key, or as the owner if a command has revoked or narrowed it.
    static Result<Words> apply_seed(const Context& context, const Access& access,
                                    const Description& wanted, const node::Options& options,
                                    const node::Node& node) {
        auto client = client_of(context, access);
        auto applied = apply_file(client, wanted, Occasion::seed, options.data);
        if (applied || options.keys.empty() ||
            (applied.error().code != Code::unauthenticated &&
             applied.error().code != Code::forbidden))
            return applied;
        client.take({{std::string(config::setting::endpoint), access.endpoint},
                     {std::string(config::setting::ca_file), access.ca_file},
                     {std::string(config::setting::secret_id), std::string(broker::owner_key_id)},
                     {std::string(config::setting::secret_key), node.owner_secret()},
                     {"namespace", std::to_string(options.keys.front().space.value)}});
        const auto first = CMQ_TRY(client.connect()).tenants().key_history(access.secret_id);
        if (!first || first->is_from_file) return applied;
        return apply_file(client, wanted, Occasion::seed, options.data);
    }

    /// Turns a refusal that only a command can have caused, and no plan foresees, into a conflict.
    static Result<Words> unless_blocked(Result<Words> applied, const Description& wanted) {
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

    static void log_conflicts(const Words& conflicts) {
        for (const auto& conflict : conflicts)
            log::warn("seed_entry_skipped", {{"detail", conflict}});
    }

    Status announce(Context& context, const Served& served) const {
        auto access = served.access;
        const auto stop = how_to_stop(served.data);
        if (!port_file.empty()) CMQ_TRY(write_port_file(*files, port_file, served, goes_on));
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

    Result<Access> access_for_clients(const node::Options& options,
                                      std::optional<std::uint16_t> https,
                                      std::optional<std::uint16_t> http) const {
        Access access{{}, options.ca_file, setup.secret_id, setup.secret_key_file};
        access.account_id = options.account_id;
        if (http) access.http_endpoint = "http://" + net::local_authority(options.listen, *http);
        access.endpoint = https ? "https://" + net::local_authority(options.listen, *https)
                                : access.http_endpoint;
        if (!dev) {
            if (!options.keys.empty()) access.secret_id = options.keys.front().id;
            access.secret_key_file = CMQ_TRY(config::first_secret_key_file_of_server(file));
        }
        // Clients run in other directories.
        for (auto* told : {&access.ca_file, &access.secret_key_file})
            if (!told->empty()) *told = fs::absolute(*told).lexically_normal();
        return access;
    }

    static Status reset(const Context& context, const StartedBroker& started) {
        auto served = started.served;
        served.others = started.node->others();
        std::ostringstream steps;  // They are not shown: they would fill the log.
        auto client = client_of({steps, steps, context.in, context.commands}, served.access);
        return reset_broker(client, served, started.seed, started.seeded);
    }

    Result<ServeEvent> wait_for_end(const Context& context, StartedBroker& started) {
        auto& node = *started.node;
        auto& served = started.served;
        const bool has_context = dev && port_file.empty();
        auto renewed_at = clock.wall();
        for (;;) {
            const int number = service.wait(started.signals, context_interval,
                                            [&](auto patience) { return node.responds(patience); });
            if (number == SIGHUP) {
                if (node::has_renewal_note(*files, served.data).value_or(false))
                    return ServeEvent::release;
                reload(node);
            } else if (number == reset_signal) {
                node.serve_resets([&] { return reset(context, started); });
            } else if (number > 0) {
                return ServeEvent::stop;
            } else if (errno == EAGAIN) {
                CMQ_TRY(node.check_may_serve());
                if (has_context) keep_context(node, served);
                if (!dev) started.options.cluster_record->refresh(*files);
                if (std::chrono::abs(clock.wall() - renewed_at) < renewal_interval) continue;
                renewed_at = clock.wall();
                renew(node);
            }
        }
    }

    static void keep_context(const node::Node& node, Served& served) {
        if (auto others = node.others(); others != served.others) {
            served.others = std::move(others);
            record_running(served);
            if (const auto written = remember_others(served); !written)
                log::warn("context_not_written", {{"detail", written.error().message}});
        }
    }

    /// Reads certificates and keys again, and logs which other settings need a restart.
    /// Writes no certificate: one that somebody put there is theirs.
    void reload(node::Node& node) const {
        service.reloading();
        if (const auto done = node.reload(); !done)
            log::error("reload_failed", {{"detail", done.error().message}});
        if (!dev) say_what_needs_a_restart();
        service.ready();
    }

    void say_what_needs_a_restart() const {
        const auto now = config::read_server_text(file);
        if (!now) return log::error("reload_failed", {{"detail", now.error().message}});
        if (const auto changed = config::changed_keys(text, *now); !changed.empty())
            log::warn("restart_needed", {{"settings", changed}});
    }

    void renew(node::Node& node) {
        for (const auto& step : {dev ? issue_certificate() : Status{}, node.renew()})
            if (!step) log::error("renewal_failed", {{"detail", step.error().message}});
    }
};

}  // namespace

MadeCommand make_serve() { return std::make_unique<Serve>(); }

}  // namespace cmq::cmd
