// The commands, in the order in which `cmq --help` lists them.
#include <fcntl.h>
#include <openssl/crypto.h>
#include <signal.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <iostream>

#include "base/text.h"
#include "cli/errors.h"
#include "cli/output.h"
#include "cmd/commands.h"
#include "cmd/messages/junit.h"
#include "flow/process/child.h"
#include "launch/restart_advice.h"
#include "net/budget.h"

namespace {

using namespace cmq::cmd;

constexpr std::array makers{make_serve,
                            make_stop,
                            make_init,
                            make_certificate_reissue,
                            make_with,
                            make_reset,
                            make_apply,
                            make_wait,
                            make_clock_advance,
                            make_clock_freeze,
                            make_clock_resume,
                            make_chaos,
                            make_queue_create,
                            make_queue_list,
                            make_queue_show,
                            make_queue_set,
                            make_queue_pause,
                            make_queue_resume,
                            make_queue_delete,
                            make_queue_purge,
                            make_queue_peek,
                            make_queue_consumers,
                            make_queue_redrive,
                            make_queue_drain,
                            make_queue_copy,
                            make_send,
                            make_receive,
                            make_run,
                            make_results,
                            make_delete_messages,
                            make_release,
                            make_extend,
                            make_cancel,
                            make_edit,
                            make_transaction_list,
                            make_transaction_commit,
                            make_transaction_rollback,
                            make_schedule_add,
                            make_schedule_list,
                            make_schedule_remove,
                            make_export,
                            make_import,
                            make_tail,
                            make_top,
                            make_console,
                            make_events,
                            make_expect,
                            make_trace,
                            make_rewind,
                            make_topic_create,
                            make_topic_list,
                            make_topic_show,
                            make_topic_set,
                            make_topic_delete,
                            make_topic_match,
                            make_publish,
                            make_subscribe,
                            make_subscription_create,
                            make_subscription_list,
                            make_subscription_show,
                            make_subscription_test,
                            make_subscription_set,
                            make_subscription_pause,
                            make_subscription_resume,
                            make_subscription_delete,
                            make_namespace_create,
                            make_namespace_list,
                            make_namespace_show,
                            make_namespace_set,
                            make_namespace_suspend,
                            make_namespace_resume,
                            make_namespace_defaults,
                            make_namespace_delete,
                            make_key_create,
                            make_key_list,
                            make_key_show,
                            make_key_set,
                            make_key_rotate,
                            make_key_disable,
                            make_key_enable,
                            make_key_delete,
                            make_key_import,
                            make_key_owner,
                            make_audit,
                            make_audit_retention,
                            make_cluster_status,
                            make_cluster_token,
                            make_cluster_join,
                            make_cluster_remove,
                            make_cluster_transfer,
                            make_cluster_drain,
                            make_cluster_replace,
                            make_cluster_rotate,
                            make_cluster_set,
                            make_cluster_add_shard,
                            make_cluster_split,
                            make_cluster_remove_shard,
                            make_cluster_outboxes,
                            make_context_add,
                            make_context_use,
                            make_context_remove,
                            make_context_list,
                            make_context_show,
                            make_context_check,
                            make_config_explain,
                            make_backup,
                            make_restore,
                            make_verify,
                            make_repair,
                            make_bench,
                            make_doctor,
                            make_health,
                            make_version,
                            make_help,
                            make_help_connection,
                            make_help_exit_codes,
                            make_help_output,
                            make_docs_man,
                            make_docs_completions};

Commands all_commands() {
    Commands commands;
    for (auto* make : makers) commands.push_back(make());
    return commands;
}

/// Keeps the numbers of closed standard streams reserved; otherwise the next socket would get one
/// of them, and the output.
void reserve_standard_streams() {
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
        if (fcntl(stream, F_GETFD) < 0 && errno == EBADF) open("/", O_PATH);
}

/// Resets what the parent process may have left.
void prepare_process() {
    reserve_standard_streams();
    // Writing to a closed pipe is an error, not the end of the process.
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN);  // and so is a file that has become too large
    // While it is ignored the system discards exit statuses.
    signal(SIGCHLD, SIG_DFL);
}

/// Tells OpenSSL not to free its tables at exit. Only the first call can choose that, and
/// cpp-httplib makes one when it is loaded, so this runs before the constructors of all libraries.
/// The legacy table of ciphers must stay: OpenSSL needs it to skip an encrypted key in a CA file.
void prepare_openssl(int, char**, char** environment) {
    environ = environment;  // OpenSSL reads variables, and the C library has not set this yet.
    // After a failure, the first use of OpenSSL fails, too, and is reported.
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
}
[[gnu::used, gnu::section(".preinit_array")]] auto* const before_libraries = prepare_openssl;

}  // namespace

int main(int count, char** words) {
    if (run_as_watchdog()) return exit_code::done;
    prepare_process();
    cmq::net::limit_spare_memory();
    std::ios::sync_with_stdio(false);
    Output output(STDOUT_FILENO);
    std::cout.rdbuf(&output);
    int status = exit_code::failed;
    try {
        // This precedes all that can fail. `cmq expect` reports a file that cannot be written.
        (void)begin_junit(junit_file_of({words, words + count}));
        status = run_command_line(all_commands(), {words + 1, words + count}, std::cout, std::cerr,
                                  STDIN_FILENO, how_to_restart);
    } catch (const std::exception& error) {  // of a library; ours are values
        std::cerr << "cmq: " << cmq::printable(error.what()) << '\n';
    }
    const bool is_written = std::cout.flush().good();
    std::cout.rdbuf(nullptr);
    return is_written || status != exit_code::done ? status : exit_code::failed;
}
