#include "tests/support/needs.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <stdexcept>

#include "tests/support/process.h"
#include "tests/support/temporary.h"

namespace cmq::support {
namespace {

namespace fs = std::filesystem;

bool is_program(const fs::path& file) {
    return ::access(file.c_str(), X_OK) == 0 && fs::is_regular_file(file);
}

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }

/// If `probe` fails, its error explains the skip.
void need_to_run(const std::vector<std::string>& probe, const std::string& what) {
    const auto outcome = run(probe);
    need(outcome.status == 0, what + " (" + first_line(outcome.err) + ')');
}

std::string python_name() {
    const char* given = std::getenv("PYTHON");
    if (given && *given) return given;
    // Another Python may come first on PATH, without the distribution's modules.
    return is_program("/usr/bin/python3") ? "/usr/bin/python3" : "python3";
}

}  // namespace

void skip_if(bool is_skipped, const std::string& why) {
    if (!is_skipped) return;
    const auto message = std::string(skip_prefix) + why;
    FAIL(message);
}

void need(bool is_there, const std::string& what) {
    skip_if(!is_there, std::string(need_prefix) + what);
}

std::string tool(const std::string& name) {
    if (name.find('/') != std::string::npos) {
        need(is_program(name), name);
        return fs::absolute(name);
    }
    const char* path = std::getenv("PATH");
    std::istringstream folders(path ? path : "/usr/bin:/bin");
    std::string found;
    for (std::string folder; found.empty() && std::getline(folders, folder, ':');)
        if (is_program(fs::path(folder) / name)) found = fs::absolute(fs::path(folder) / name);
    need(!found.empty(), name);
    return found;
}

void need_tools(const std::vector<std::string>& names) {
    for (const auto& name : names) tool(name);
}

std::string python(const std::vector<std::string>& modules) {
    auto path = tool(python_name());
    for (const auto& name : modules)
        need(run({path, "-c", "import " + name}).status == 0, "the Python module " + name);
    return path;
}

std::string strace() {
    auto path = tool("strace");
    need_to_run({path, "-qq", "-o/dev/null", "/bin/sh", "-c", ":"}, "ptrace");
    return path;
}

std::string c_compiler() {
    const char* given = std::getenv("CC");
    std::string compiler = given && *given ? given : "cc";
    tool(compiler.substr(0, compiler.find(' ')));
    return compiler;
}

std::map<std::string, std::string> preloading(const std::string& source,
                                              const std::string& library) {
    const auto made = run({"/bin/sh", "-c", c_compiler() + R"( "$@")", "sh", "-shared", "-fPIC",
                           "-O1", "-o", library, source, "-ldl"});
    if (made.status != 0) throw std::runtime_error(source + ": " + made.err);
    // ASan wants to be loaded first.
    return {{"LD_PRELOAD", library}, {"ASAN_OPTIONS", "verify_asan_link_order=0"}};
}

std::vector<std::string> in_private_network(const std::vector<std::string>& command) {
    std::vector<std::string> words{tool("unshare"), "--map-root-user", "--net"};
    auto probe = words;
    probe.insert(probe.end(), {tool("ip"), "link", "set", "lo", "up"});
    need_to_run(probe, "user and network namespaces");
    words.insert(words.end(), command.begin(), command.end());
    return words;
}

void need_root() { need(::geteuid() == 0, "root"); }

void need_ipv6() {
    const auto loopback = std::string(31, '0') + '1';
    need(read_file("/proc/net/if_inet6").find(loopback) != std::string::npos, "IPv6");
}

void need_time_zones() { need(fs::exists("/usr/share/zoneinfo/Europe"), "tzdata"); }

void need_npm_packages() {
    tool("node");
    need(fs::exists("build/npm/installed"), "the npm packages in build/npm");
}

}  // namespace cmq::support
