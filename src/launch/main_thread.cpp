#include "launch/main_thread.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <iostream>

#include "base/log.h"
#include "launch/running.h"
#include "node/identity/cluster_record.h"
#include "node/shards/renewal.h"

// NOLINTNEXTLINE(bugprone-reserved-identifier): the linker defines them
extern "C" const char __executable_start, etext;

namespace cmq::cmd {
namespace {

/// How often certificates are checked, by the wall clock, which may step. They are replaced weeks
/// before they expire.
constexpr std::chrono::hours renewal_interval{6};
/// How often that clock is read, and the nodes of the cluster are compared with those in the
/// context of a development broker.
constexpr std::chrono::seconds context_interval{1};

sigset_t awaited_signals() {
    sigset_t signals;
    sigemptyset(&signals);
    for (const int number : {SIGINT, SIGTERM, SIGHUP, reset_signal}) sigaddset(&signals, number);
    return signals;
}

/// Unmaps the pages of the program. Those that are still needed come back from the page cache as
/// they are used; without this, what only the start needed is most of the memory of an idle broker.
void forget_startup_code() {
    const auto page = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
    const auto begin = reinterpret_cast<std::uintptr_t>(&__executable_start) / page * page;
    const auto end = reinterpret_cast<std::uintptr_t>(&etext) / page * page;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the address is rounded to a page
    (void)::madvise(reinterpret_cast<void*>(begin), end - begin, MADV_DONTNEED);  // no harm if not
}

/// Opens a node again that its shard has released: it erases its data, and goes on as a spare.
Status reopen_as_spare(LocalBroker& local) {
    auto& options = local.options;
    const auto ports = local.node->ports();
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
    local.node.reset();
    local.node = CMQ_TRY(node::Node::open(options));
    local.served.node = local.node->id();
    if (options.dev) record_running(local.served);
    return {};
}

void keep_context(const node::Node& node, Served& served) {
    if (auto others = node.others(); others != served.others) {
        served.others = std::move(others);
        record_running(served);
        if (const auto written = remember_others(served); !written)
            log::warn("context_not_written", {{"detail", written.error().message}});
    }
}

/// Takes back what tells other commands of a development broker.
void withdraw(const Served& served) {
    clear_running(served.data);
    if (const auto forgotten = forget_if_temporary(served); !forgotten)
        log::warn("context_not_written", {{"detail", forgotten.error().message}});
}

/// Reads certificates and keys again, and logs which other settings need a restart.
/// Writes no certificate: one that somebody put there is theirs.
void reload_node(const ServeOptions& asked, LocalBroker& local) {
    if (const auto done = local.node->reload(); !done)
        log::error("reload_failed", {{"detail", done.error().message}});
    if (asked.dev) return;
    const auto now = config::read_server_text(asked.file);
    if (!now) return log::error("reload_failed", {{"detail", now.error().message}});
    if (const auto changed = config::changed_keys(local.text, *now); !changed.empty())
        log::warn("restart_needed", {{"settings", changed}});
}

void renew_certificates(store::Files& files, const ServeOptions& asked, LocalBroker& local) {
    if (asked.dev)
        if (const auto issued = issue_dev_certificate(files, asked, local.options.data); !issued)
            log::error("renewal_failed", {{"detail", issued.error().message}});
    if (const auto renewed = local.node->renew(); !renewed)
        log::error("renewal_failed", {{"detail", renewed.error().message}});
}

/// Handles signals and periodic checks. Returns at a signal to stop, or if the node cannot go on.
Status await_stop(store::Files& files, const ServeOptions& asked, LocalBroker& local,
                  const ServiceManager& service,
                  const std::function<Status(server::ResetScope)>& reset) {
    const SystemClock clock;
    const auto responds = [&local](auto timeout) { return local.node->responds(timeout); };
    for (auto renewed_at = clock.wall();;) {
        const int number = service.wait(awaited_signals(), context_interval, responds);
        if (number == SIGHUP) {
            service.reloading();
            if (node::has_renewal_note(files, local.served.data).value_or(false)) {
                if (!asked.dev) config::warn_of_server_variables(asked.file, std::cerr);
                CMQ_TRY(reopen_as_spare(local));
                renewed_at = clock.wall();
            } else {
                reload_node(asked, local);
            }
            service.ready();
        } else if (number == reset_signal) {
            local.node->serve_resets(reset);
        } else if (number > 0) {
            return {};
        } else if (errno == EAGAIN) {
            CMQ_TRY(local.node->check_may_serve());
            if (asked.dev && asked.port_file.empty()) keep_context(*local.node, local.served);
            if (!asked.dev) local.options.cluster_record->refresh(files);
            if (std::chrono::abs(clock.wall() - renewed_at) < renewal_interval) continue;
            renewed_at = clock.wall();
            renew_certificates(files, asked, local);
        }
    }
}

}  // namespace

void prepare_process() {
    umask(077);
    constexpr rlimit no_core{0, 0};
    setrlimit(RLIMIT_CORE, &no_core);
    std::signal(SIGPIPE, SIG_IGN);
    std::signal(SIGXFSZ, SIG_IGN);  // a write beyond the file size limit fails instead
    if (getpid() == 1) {
        std::signal(SIGCHLD, SIG_IGN);  // the system reaps the container's orphans from now on
        while (waitpid(-1, nullptr, WNOHANG) > 0) continue;
    }
    const auto signals = awaited_signals();
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

bool pause_unless_stopped() {
    constexpr int moment = 50;  // ms
    ::poll(nullptr, 0, moment);
    sigset_t pending;
    sigpending(&pending);
    return sigismember(&pending, SIGINT) == 0 && sigismember(&pending, SIGTERM) == 0;
}

Status serve_until_stopped(store::Files& files, const ServeOptions& asked, LocalBroker& local,
                           const ServiceManager& service,
                           const std::function<Status(server::ResetScope)>& reset) {
    service.ready();
    forget_startup_code();
    const auto ended = await_stop(files, asked, local, service, reset);
    service.stopping();
    if (asked.dev) withdraw(local.served);
    if (!ended) return ended;
    local.node->stop();
    log::info("stopped");
    return {};
}

}  // namespace cmq::cmd
