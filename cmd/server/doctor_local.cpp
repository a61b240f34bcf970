// What `cmq doctor` checks on this machine: the settings of the user, and a data directory.
#include <unistd.h>

#include <algorithm>

#include "base/text.h"
#include "base/text_input.h"
#include "cli/text.h"
#include "cluster/join/identity.h"
#include "cmd/server/doctor_checks.h"
#include "config/contexts.h"
#include "config/files.h"
#include "config/modes.h"
#include "node/config/disk_limits.h"
#include "node/identity/setup.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// Returns the variable of an argument. For settings, which commands share, it is made of the name.
std::string variable_of(const Argument& argument) {
    if (argument.group == Argument::Group::own || !argument.name.starts_with("--"))
        return argument.variable;
    return "CMQ_" + upper(key_of(argument.name));
}

/// Finds misspelt variables, which have no effect and cause no error.
void check_names(const Commands& commands, Findings& findings) {
    std::vector<std::string> known{"CMQ_SECRET_KEY", "CMQ_INVITE", "CMQ_HTTP_ENDPOINT"};
    for (const auto& command : commands) {
        const auto arguments = describe(*command);
        for (const auto& argument : arguments.all())
            if (auto name = variable_of(argument); !name.empty()) known.push_back(std::move(name));
    }
    for (char** at = environ; *at; ++at) {
        const std::string_view variable(*at);
        const std::string name(variable.substr(0, variable.find('=')));
        if (!name.starts_with("CMQ_") || std::ranges::find(known, name) != known.end()) continue;
        if (name.starts_with("CMQ_WORKER_")) continue;  // A worker sets these for its jobs.
        const auto meant = nearest(name, known);
        const bool is_near = meant && meant->size() <= name.size() + 1;  // not just a prefix of it
        if (is_near)
            findings.push_back({"variable-unknown", "the variable " + name + " is set",
                                "no command reads it; " + *meant + " is one that they do read",
                                "export " + *meant + "=\"$" + name + "\"; unset " + name});
    }
}

/// Variables that contradict each other. A context is read by name.
void check_variables(const config::Contexts& contexts, Findings& findings) {
    const auto key = config::environment_value("CMQ_SECRET_KEY"),
               key_file = config::environment_value("CMQ_SECRET_KEY_FILE");
    if (!key.empty() && !key_file.empty() &&
        config::read_secret(key_file).value_or("") != bare_value(key))
        findings.push_back({"variables-contradict",
                            "CMQ_SECRET_KEY is not the key in CMQ_SECRET_KEY_FILE, " + key_file,
                            "the file is not read", "unset CMQ_SECRET_KEY"});
    const auto endpoint = config::environment_value("CMQ_ENDPOINT"),
               name = config::environment_value("CMQ_CONTEXT");
    const auto* context = contexts.find(name);
    if (!endpoint.empty() && context && context->endpoint != endpoint)
        findings.push_back({"variables-contradict",
                            "CMQ_ENDPOINT is " + endpoint + ", and CMQ_CONTEXT names " + name +
                                ", which is " + context->endpoint,
                            "commands talk to the first with the key of the second",
                            "unset CMQ_ENDPOINT"});
}

std::string remedy_for_contexts(const fs::path& file) {
    std::error_code none;
    if (!fs::exists(file, none) || config::check_private(file))
        return "${EDITOR:-vi} " + shell_quoted(file.string());
    if (config::probe_modes(file) == config::Modes::ignored)
        return "export XDG_CONFIG_HOME=DIRECTORY   # on a file system that does not ignore chmod";
    return "chmod 600 " + shell_quoted(file.string());
}

void check_ports(const fs::path& data, store::Files& files, Findings& findings) {
    const auto stored = node::read_ports(files, data);
    if (!stored || !*stored) return;
    for (const auto port : {(*stored)->https, (*stored)->http, (*stored)->peer})
        if (port != 0 && listens({false, "127.0.0.1", port}))
            findings.push_back(
                {"port-taken", "another program listens at port " + std::to_string(port),
                 "the broker of " + data.string() + " cannot start there",
                 "ss -ltnp sport = :" + std::to_string(port) + "   # says which one"});
}

/// errors  io.
Status check_room(const fs::path& data, store::Files& files, Findings& findings) {
    engine::Options limits;
    node::fit_into(CMQ_TRY(node::usable_bytes(files, data)), {}, limits);
    const auto free_bytes = CMQ_TRY(files.free_bytes(data));
    if (free_bytes >= limits.group.disk_reserve_bytes) return {};
    findings.push_back({"disk-full",
                        "only " + rounded_size(free_bytes) + " are free in " + data.string(),
                        "a broker there refuses messages", "df -h " + shell_quoted(data.string())});
    return {};
}

}  // namespace

void check_user_file(const Commands& commands, Findings& findings) {
    check_names(commands, findings);
    const auto file = config::user_file(config::surroundings_of_process());
    if (!file) return;  // no home, no contexts
    const auto contexts = config::read_contexts(*file);
    if (!contexts)
        findings.push_back({"contexts-unreadable", contexts.error().message,
                            "no command uses a context until then", remedy_for_contexts(*file)});
    check_variables(contexts.value_or(config::Contexts{}), findings);
}

Status check_data(const fs::path& data, Findings& findings) {
    const auto files = store::system_files();
    if (!CMQ_TRY(cluster::has_identity(*files, data)))
        return fail(Code::not_found, data.string() + " is not a data directory of a broker");
    if (::access(data.c_str(), R_OK | W_OK | X_OK) != 0)
        findings.push_back({"data-forbidden", data.string() + " cannot be written by this user",
                            "a broker that runs as this user cannot start there",
                            "sudo chown -R " + std::to_string(::geteuid()) + ' ' +
                                shell_quoted(data.string()) + " && chmod u+rwx " +
                                shell_quoted(data.string()) +
                                "   # if that has no effect, change the options of the mount"});
    if (CMQ_TRY(cluster::DirectoryLock::holder(*files, data))) return {};  // ask the broker
    check_ports(data, *files, findings);
    return check_room(data, *files, findings);
}

}  // namespace cmq::cmd
