// `cmq with` runs a command beside brokers that exist only as long as it runs.
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/description.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/temporary_broker.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "cmd/messages/junit.h"
#include "cmd/server/init_scripts.h"
#include "cmd/server/services.h"
#include "cmd/server/temporary_brokers.h"
#include "config/files.h"
#include "flow/process/process_tree.h"
#include "launch/announcing.h"
#include "launch/seed.h"
#include "recovery/server_file.h"
#include "store/files.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;
using Words = std::vector<std::string>;
using Variables = std::map<std::string, std::string>;

constexpr std::chrono::milliseconds start_poll{10};  // between two looks at a cluster that starts

/// Returns both spellings of no_proxy with the broker's host added, as clients read either.
Variables proxy_exceptions() {
    const Variables both{{"no_proxy", "NO_PROXY"}, {"NO_PROXY", "no_proxy"}};
    Variables extended;
    for (const auto& [name, other] : both) {
        auto& hosts = extended[name] = config::environment_value(name);
        if (hosts.empty()) hosts = config::environment_value(other);
        if (hosts != "*" && std::ranges::count(split(hosts, ','), "127.0.0.1") == 0)
            hosts += hosts.empty() ? "127.0.0.1" : ",127.0.0.1";
    }
    return extended;
}

struct With final : Command {
    With() : Command("with", "Run a command with a temporary broker") {}
    Words words;
    Words queues;
    fs::path seed;
    Pairs seed_variables;
    std::optional<std::string> init;
    std::vector<InitScript> init_scripts;
    std::uint32_t nodes = 1;
    bool keeps = false;
    fs::path data;
    std::optional<std::uint16_t> port, http_port;
    std::string account_id;
    bool strict_aws = false;
    Words service_commands, ready;
    std::chrono::seconds ready_timeout{60};
    bool is_interrupted = false;

    void describe_services(Arguments& arguments) {
        arguments.about(
            "All services start after the seed file and --init, and the command starts once every "
            "--ready condition holds. If a service ends early, the command is stopped and the exit "
            "status is 1. At the end, the services and their descendants get SIGTERM, and SIGKILL "
            "five seconds later. Other processes that the command leaves behind cause a warning. "
            "If `cmq with` is killed, so are the command, the services and their descendants.");
        arguments.about(
            "Once the services are ready, SNS webhooks that --init has subscribed are asked again "
            "to confirm. The command waits for the confirmation of those on a port of --ready.");
        arguments
            .option("--service", service_commands,
                    "run this shell command in the background while the main command runs; repeat "
                    "for up to 100 services")
            .placeholder("COMMAND");
        arguments
            .option("--ready", ready,
                    "first wait for a listener on this local port, or with queue:NAME for a "
                    "consumer of that queue; repeatable")
            .placeholder("PORT")
            .goes_with("--service");
        arguments
            .option("--ready-timeout", ready_timeout, "how long to wait for --ready",
                    seconds_within({1, 3'600, ready_timeout.count()}))
            .goes_with("--ready");
    }

    static void describe_headings(Arguments& arguments) {
        arguments.heading("Initial queues", {"--queue", "--seed", "--var", "--init"});
        arguments.heading("Background services", {"--service", "--ready", "--ready-timeout"});
        arguments.heading("Temporary broker",
                          {"--nodes", "--port", "--http-port", "--data", "--keep-on-failure"});
        arguments.heading("SQS and SNS", {"--account-id", "--strict-aws"});
        arguments.show_defaults({{"--port", "free ports"}, {"--data", "a temporary directory"}});
    }

    static void describe_purpose(Arguments& arguments) {
        arguments.about(
            "Starts a broker, runs the command, and removes the broker and all its data when the "
            "command exits. The exit status is that of the command. Several instances can run at "
            "the same time. A `cmq` worker that the command leaves behind ends with the broker.");
        arguments.about(
            "With --data, --port or --http-port, a context is saved for the broker, as with `cmq "
            "serve --dev`, so that commands in other terminals can reach the broker. Without "
            "--data, it never replaces the context of a stopped broker.");
        arguments.about(
            "The command finds the broker through CMQ_ENDPOINT, CMQ_CA_FILE, CMQ_SECRET_ID and "
            "CMQ_SECRET_KEY, which `cmq` itself reads. CMQ_SECRET_KEY_FILE names a file that "
            "contains the key, and CMQ_HTTP_ENDPOINT is for clients that cannot be given a CA "
            "file. `cmq serve --dev --print-env` sets the same variables.");
        arguments.about(
            "Amazon's clients get the broker's key, a region, and the broker as the endpoint of "
            "all services. Your own AWS credentials, profiles and roles are withheld. Some "
            "clients, "
            "such as Debian 12's boto3 and version 1 of the AWS CLI, must be given the value of "
            "AWS_ENDPOINT_URL as their endpoint. cmq-sqs(7) lists them.");
        arguments.about(
            "CMQ_WITH names a directory with one data directory per node: 1, 2 and so on. `cmq "
            "stop --data $CMQ_WITH/2` stops a node, and `kill -9 $(head -1 $CMQ_WITH/2/lock)` "
            "kills it. See cmq-testing(7).");
    }

    void describe(Arguments& arguments) override {
        describe_purpose(arguments);
        arguments.words_behind("command", words, "command to run, and its arguments");
        arguments.option("--queue", queues, "create this queue; repeatable");
        arguments.option("--seed", seed, "apply this seed file first, as `cmq apply` does")
            .offers(Offer::file);
        describe_variables(arguments, seed_variables).goes_with("--seed");
        arguments
            .option("--init", init,
                    "run this shell command, or the scripts in this directory, after the seed and "
                    "before the services; if one fails, so does the run; `cmq reset` does not "
                    "repeat it")
            .placeholder("COMMAND");
        describe_services(arguments);
        arguments.option("--nodes", nodes, "number of nodes in the cluster")
            .one_of({"1", "3", "5"});
        arguments
            .option("--data", data,
                    "use this data directory, and never delete it; only for a single node")
            .offers(Offer::directory);
        arguments.option("--port", port,
                         "HTTPS port of the first node, which also takes the next four; 0 picks "
                         "free ports");
        arguments.option("--http-port", http_port,
                         "plain HTTP port of the first node, instead of the one after --port");
        arguments
            .option("--account-id", account_id,
                    "AWS account in the URLs and ARNs of SQS and SNS, 12 digits (default: "
                    "CMQ_ACCOUNT_ID, else 000000000000)")
            .placeholder("ID");
        arguments.flag("--strict-aws", strict_aws,
                       "refuse SQS and SNS requests as Amazon does, such as a second purge within "
                       "60s; see cmq-sqs(7)");
        arguments.flag("--keep-on-failure", keeps,
                       "if the command fails, keep the data and logs and print their location");
        describe_headings(arguments);
        arguments.example("cmq with --queue orders -- sh -c 'cmq send orders hello'",
                          "run a shell command against a broker that has the queue orders");
        arguments.example("cmq with -- cmq queue list", "run a command against an empty broker");
    }

    Status run(Context& context) override {
        auto done = run_with_brokers(context);
        if (!done) explain_unfinished_junit(junit_file_of(words), done.error().message);
        return done;
    }

    Status run_with_brokers(Context& context) {
        if (words.empty()) return fail(Code::invalid, "which command? cmq with -- COMMAND");
        CMQ_TRY(check_program(words[0]));
        const auto conditions = CMQ_TRY(check_services());
        if (init) init_scripts = CMQ_TRY(find_init_scripts(*init, context.err));
        if (!data.empty() && nodes > 1)
            return fail(Code::invalid,
                        "--data is for one node; for a cluster that keeps its data: cmq serve "
                        "--dev --join");
        if (!data.empty()) data = fs::absolute(data).lexically_normal();
        if (!account_id.empty()) ::setenv("CMQ_ACCOUNT_ID", account_id.c_str(), 1);
        if (strict_aws) ::setenv("CMQ_STRICT_AWS", "true", 1);
        unset_amazon_credentials();
        auto given = take_variables();
        given.erase("CMQ_INVITE");
        given.erase("CMQ_CONTEXT");  // names another broker, as do those that are replaced below
        (void)block_stop_signals();  // those that an Interrupt leaves alone
        auto brokers = CMQ_TRY(TemporaryBrokers::make_directory());
        Result<Variables> variables;
        {
            const Interrupt interrupt([] {});
            variables = start_all(context, brokers, interrupt);
            if (interrupt.happened()) {
                context.status = exit_code::interrupted;
                return {};
            }
        }
        if (!variables && brokers.failure()) return pass_on(context, *brokers.failure());
        CMQ_TRY(variables);
        variables->merge(given);
        variables->merge(proxy_exceptions());
        const auto listeners = CMQ_TRY(brokers.listeners());
        const auto mark = CMQ_TRY(mark_temporary_broker(brokers.directory(), listeners));
        ServiceGroup services(*variables);
        const auto status = run_beside(services, conditions, *variables);
        context.status = status.value_or(exit_code::failed);
        // Ctrl-C also reaches the services, so their end is no failure then.
        if (const auto report = services.stop(); !report.empty() && !is_interrupted) {
            context.err << report;
            explain_junit(report.substr(report.find(' ') + 1), brokers);
            context.status = exit_code::failed;
        }
        if (!status) explain_junit(status.error().message, brokers);
        brokers.show_leniencies(context.err);
        warn_of_leftovers(context.err, brokers);
        if (keeps && context.status != exit_code::done)
            context.err << "cmq: data and logs of the broker are in "
                        << printable(brokers.keep().string()) << '\n';
        CMQ_TRY(status);
        return {};
    }

    void explain_junit(const std::string& cause, const TemporaryBrokers& brokers) const {
        explain_unfinished_junit(junit_file_of(words), cause,
                                 read_service_logs(brokers.directory()));
    }

    Result<std::vector<ReadyCondition>> check_services() const {
        constexpr std::size_t services_max = 100;
        if (service_commands.size() > services_max)
            return fail(Code::invalid, "--service can be given at most 100 times");
        for (const auto& command : service_commands)
            if (trimmed(command).empty()) return fail(Code::invalid, "--service needs a command");
        if (init && trimmed(*init).empty()) return fail(Code::invalid, "--init needs a command");
        if (!service_commands.empty()) CMQ_TRY(ProcessTree::check_available());
        std::vector<ReadyCondition> conditions;
        for (const auto& text : ready) conditions.push_back(CMQ_TRY(ReadyCondition::parse(text)));
        return conditions;
    }

    /// Runs the command once the services are ready, and returns the exit status.
    Result<int> run_beside(ServiceGroup& services, const std::vector<ReadyCondition>& conditions,
                           const Variables& variables) {
        const auto signals = block_stop_signals();
        const Descriptor pending(::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK));
        if (!pending.is_open())
            return fail(Code::io, std::string("cannot watch for signals: ") + std::strerror(errno));
        for (const auto& script : init_scripts)
            if (!is_interrupted) CMQ_TRY(run_init(script, services, variables, pending.get()));
        if (!service_commands.empty() && !is_interrupted)
            CMQ_TRY(start_services(services, conditions, variables, signals));
        if (is_interrupted) return exit_code::interrupted;
        if (services.has_failed()) return exit_code::failed;
        const auto command = CMQ_TRY(start_child(
            {.words = words, .variables = variables, .shares_input = true, .has_watchdog = true}));
        if (const auto end = wait_for(*command, pending.get(), services)) return end->status();
        command->stop();
        return exit_code::failed;
    }

    /// Runs a script to its end. It prints to standard error, as standard output is the command's.
    Status run_init(const InitScript& given, const ServiceGroup& services,
                    const Variables& variables, int signals) {
        const auto script =
            CMQ_TRY(start_child({.words = {"/bin/sh", "-c", "exec >&2; " + given.command},
                                 .variables = variables,
                                 .has_watchdog = true}));
        const auto end = wait_for(*script, signals, services).value_or(ChildEnd{});
        if (is_interrupted || !end.is_good()) script->stop();
        if (is_interrupted || end.is_good()) return {};
        return fail(Code::io, "--init " + in_quotes(printable(given.name)) + ' ' + end.text());
    }

    /// Returns when all conditions hold, a service has ended, or a signal has come.
    Status start_services(ServiceGroup& services, const std::vector<ReadyCondition>& conditions,
                          const Variables& variables, const sigset_t& signals) {
        const client::Options access{
            .endpoints = variables.at("CMQ_ENDPOINT"),
            .ca_file = variables.at("CMQ_CA_FILE"),
            .signer = {variables.at("CMQ_SECRET_ID"), variables.at("CMQ_SECRET_KEY")}};
        auto client = CMQ_TRY(client::Client::open(access));
        for (const auto& condition : conditions)
            if (CMQ_TRY(condition.is_met(client)) && condition.port != 0)
                return fail(Code::busy,
                            "port " + std::to_string(condition.port) +
                                " of --ready is already in use; stop the program "
                                "that listens there, which an earlier run may have left");
        std::vector<PendingWebhook> webhooks;  // They were subscribed before they could listen.
        if (init) webhooks = CMQ_TRY(find_pending_webhooks(client));
        for (const auto& command : service_commands) CMQ_TRY(services.start(command));
        const auto deadline = SystemClock().steady() + ready_timeout;
        CMQ_TRY(await_conditions(client, services, conditions, signals, deadline));
        if (is_interrupted || services.has_failed()) return {};
        const auto confirmations =
            CMQ_TRY(repeat_confirmation_requests(client, webhooks, conditions));
        return await_conditions(client, services, confirmations, signals, deadline);
    }

    Status await_conditions(client::Client& client, const ServiceGroup& services,
                            const std::vector<ReadyCondition>& conditions, const sigset_t& signals,
                            std::chrono::steady_clock::time_point deadline) {
        const timespec pause{0, std::chrono::nanoseconds(start_poll).count()};
        for (const auto& condition : conditions)
            for (;;) {
                const int number = ::sigtimedwait(&signals, nullptr, &pause);
                is_interrupted = asks_to_stop(number);
                if (is_interrupted || services.has_failed()) return {};
                if (CMQ_TRY(condition.is_met(client))) break;
                if (SystemClock().steady() >= deadline)
                    return fail(Code::timed_out,
                                "the services are not ready after " +
                                    config::format_duration(ready_timeout) +
                                    " (--ready-timeout): " + condition.what_is_missing());
            }
        return {};
    }

    static bool asks_to_stop(int signal) {
        struct sigaction hang_up {};  // nohup ignores it
        ::sigaction(SIGHUP, nullptr, &hang_up);
        return signal == SIGHUP ? hang_up.sa_handler != SIG_IGN : signal > 0 && signal != SIGCHLD;
    }

    static void warn_of_leftovers(std::ostream& err, const TemporaryBrokers& brokers) {
        constexpr std::chrono::milliseconds grace{250};  // for a `kill` without a `wait`
        if (!ProcessTree::check_available()) return;
        ProcessTree left("CMQ_WITH=" + brokers.directory().string());
        if (left.ends_within(grace)) return;
        err << "cmq: warning: the command left processes running: "
            << printable(joined(left.names(), ", "))
            << "; start them with --service to have them stopped\n";
    }

    static Status pass_on(Context& context, const TemporaryBrokers::Failure& failure) {
        context.status = failure.status;
        context.err << failure.said;
        if (failure.said.empty())
            context.err << "cmq: the broker ended with exit status " << failure.status << '\n';
        return {};
    }

    /// Starts all nodes, and returns the variables for the command.
    Result<Variables> start_all(const Context& context, TemporaryBrokers& brokers,
                                const Interrupt& interrupt) const {
        Words options{"--port", std::to_string(port.value_or(0))};
        if (http_port) options.insert(options.end(), {"--http-port", std::to_string(*http_port)});
        for (const auto& queue : queues) options.insert(options.end(), {"--queue", queue});
        if (!seed.empty()) options.insert(options.end(), {"--seed", seed.string()});
        for (const auto& [name, value] : seed_variables)
            options.insert(options.end(), {"--var", name + '=' + value});
        CMQ_TRY(brokers.add(options, data));
        if (!seed.empty()) brokers.show_warnings(context.err);
        const auto first = CMQ_TRY(brokers.said_by(1));
        auto endpoint = first.at("endpoint").get<std::string>();
        const auto key = CMQ_TRY(config::read_secret(first.at("secret_key_file")));
        const client::Options known{.endpoints = endpoint,
                                    .ca_file = first.at("ca_file"),
                                    .signer = {first.at("secret_id"), key},
                                    .prefers_socket = true};
        auto client = CMQ_TRY(client::Client::open(known));
        for (std::uint32_t node = 2; node <= nodes; ++node) {
            const auto token = CMQ_TRY(client.admin().create_join_token(std::chrono::minutes{10}));
            CMQ_TRY(brokers.add({"--port", "0", "--join", known.endpoints, "--token", token}));
            CMQ_TRY(record_seed(brokers.directory() / std::to_string(node),
                                seed_here(queues, seed, seed_variables)));
            endpoint += ',' + CMQ_TRY(brokers.said_by(node)).at("endpoint").get<std::string>();
        }
        if (nodes > 1) CMQ_TRY(await_votes(client, interrupt));
        Served served;
        served.access = {endpoint, known.ca_file, known.signer.secret_id,
                         first.at("secret_key_file").get<std::string>(),
                         "http://127.0.0.1:" + first.at("http").dump()};
        served.data = data.empty() ? brokers.directory() / "1" : data;
        served.is_temporary = data.empty();
        // The context of a temporary broker ends with its directory.
        if (!data.empty() || port || http_port)
            remember(*store::system_files(), served, true, context.err);
        served.access.secret_key = key;
        const auto all = variables_of(served.access);
        Variables variables(all.begin(), all.end());
        variables["CMQ_WITH"] = brokers.directory();
        return variables;
    }

    /// Until any node may fail: all are in sync, and an odd number of them votes.
    Status await_votes(client::Client& client, const Interrupt& interrupt) const {
        const auto votes = [](const client::ClusterNode& node) { return node.role != "learner"; };
        for (;;) {
            const auto cluster = CMQ_TRY(client.admin().cluster());
            const bool is_ready = cluster.copies_in_sync >= nodes &&
                                  std::ranges::count_if(cluster.nodes, votes) >= ((nodes - 1) | 1);
            if (is_ready || interrupt.wait_for(start_poll)) return {};
        }
    }

    /// Passes on signals that were sent only to us. Those of the terminal reach the command anyway.
    void take_signals(PolledChild& command, int signals) {
        for (signalfd_siginfo about{}; ::read(signals, &about, sizeof about) > 0;) {
            const auto number = static_cast<int>(about.ssi_signo);
            is_interrupted = is_interrupted || asks_to_stop(number);
            const bool is_from_terminal = about.ssi_code == SI_KERNEL;
            if (number != SIGCHLD && !is_from_terminal) command.forward(number);
        }
    }

    /// Returns nothing if a service ends first.
    std::optional<ChildEnd> wait_for(PolledChild& command, int signals,
                                     const ServiceGroup& services) {
        for (;;) {
            const auto end = command.poll(signals, SystemClock().steady() + std::chrono::hours{1});
            take_signals(command, signals);
            if (end) return end;
            if (!services.has_failed()) continue;
            take_signals(command, signals);  // If Ctrl-C ended the service, it is pending by now.
            if (!is_interrupted) return {};
        }
    }
};

}  // namespace

MadeCommand make_with() { return std::make_unique<With>(); }

}  // namespace cmq::cmd
