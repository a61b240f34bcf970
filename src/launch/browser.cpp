#include "launch/browser.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cctype>
#include <csignal>
#include <cstring>
#include <sstream>

#include "base/text.h"

namespace cmq::cmd {
namespace {

/// Writes every byte but letters, digits and those in `kept` as %XX.
std::string percent_encoded(std::string_view text, std::string_view kept) {
    std::string encoded;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const auto byte = text.substr(at, 1);
        const bool is_kept = std::isalnum(static_cast<unsigned char>(byte[0])) != 0 ||
                             kept.find(byte) != std::string_view::npos;
        encoded += is_kept ? std::string(byte) : '%' + hex_encode(byte);
    }
    return encoded;
}

std::string redirect_page(const std::string& address) {
    std::string target;
    for (const char byte : percent_encoded(address, "-._~:/[]#=&%"))
        target += byte == '&' ? std::string("&amp;") : std::string(1, byte);
    return "<!doctype html>\n<meta charset=\"utf-8\">\n"
           "<meta http-equiv=\"refresh\" content=\"0;url=" +
           target +
           "\">\n"
           "<title>cmq console</title>\n<a href=\"" +
           target + "\">Open the console</a>\n";
}

std::vector<std::string> browser_words(const std::string& command, const std::string& address) {
    std::vector<std::string> words;
    std::istringstream in(command);
    for (std::string word; in >> word;) {
        auto& added = words.emplace_back(word);
        if (const auto at = added.find("%s"); at != std::string::npos)
            added.replace(at, 2, address);
    }
    if (command.find("%s") == std::string::npos) words.push_back(address);
    return words;
}

/// The browser outlives this command and its terminal, and does not inherit the permanent key.
Result<pid_t> spawn_browser(std::vector<std::string> words) {
    std::vector<char*> arguments, variables;
    for (auto& word : words) arguments.push_back(word.data());
    arguments.push_back(nullptr);
    for (char** variable = environ; *variable != nullptr; ++variable) {
        const std::string_view text = *variable;
        if (!text.starts_with("CMQ_INVITE=") && !text.starts_with("CMQ_SECRET_KEY=") &&
            !text.starts_with("AWS_SECRET_ACCESS_KEY="))
            variables.push_back(*variable);
    }
    variables.push_back(nullptr);
    posix_spawn_file_actions_t streams;
    posix_spawn_file_actions_init(&streams);
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
        posix_spawn_file_actions_addopen(&streams, stream, "/dev/null", O_RDWR, 0);
    sigset_t all;
    sigfillset(&all);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF);
    pid_t process = 0;
    const int error = posix_spawnp(&process, arguments.front(), &streams, &attributes,
                                   arguments.data(), variables.data());
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&streams);
    if (error != 0) return fail(Code::not_found, words.front() + ": " + std::strerror(error));
    return process;
}

/// A command either hands the address to a running browser and ends, or goes on as the browser.
Status run_browser(const std::vector<std::string>& words) {
    constexpr int pause = 20, wait_max = 2'000;  // ms
    const auto process = CMQ_TRY(spawn_browser(words));
    int status = 0;
    for (int waited = 0; waited < wait_max && ::waitpid(process, &status, WNOHANG) == 0;
         waited += pause)
        ::poll(nullptr, 0, pause);
    if (status != 0) return fail(Code::not_found, words.front() + " failed");
    return {};
}

}  // namespace

std::vector<std::string> browser_commands(const config::Surroundings& surroundings) {
    const auto value_of = [&](const char* name) {
        return surroundings.variable(name).value_or("");
    };
    std::vector<std::string> commands;
    std::istringstream chosen(value_of("BROWSER"));
    for (std::string command; std::getline(chosen, command, ':');)
        if (command.find_first_not_of(" \t\n\v\f\r") != std::string::npos)
            commands.push_back(command);
    if (commands.empty() && !(value_of("DISPLAY") + value_of("WAYLAND_DISPLAY")).empty())
        commands.emplace_back("xdg-open");
    return commands;
}

Status open_in_browser(const std::vector<std::string>& commands, const std::string& address,
                       const std::filesystem::path& file) {
    CMQ_TRY(config::write_private(file, redirect_page(address)));
    const auto file_address = "file://" + percent_encoded(file.string(), "-._~/");
    Status opened = fail(Code::not_found, "there is no browser");
    for (const auto& command : commands)
        if (!opened) opened = run_browser(browser_words(command, file_address));
    return opened;
}

}  // namespace cmq::cmd
