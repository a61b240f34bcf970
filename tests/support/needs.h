// support/needs.h: what a test case needs from the machine.
//
// If the machine lacks it, each function here ends the case, which is then reported as skipped, by
// name. With TEST_SKIP=never it fails instead. Call them in the case's own thread.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::support {

/// tests/main.cpp recognises a skip by this beginning of a failure's message.
inline constexpr std::string_view skip_prefix = "skipped: ";
/// The reason begins like this if the machine lacks something.
inline constexpr std::string_view need_prefix = "needs ";

/// Ends a case that belongs to another run. `why` gives the reason and the command of that run.
/// The case is listed, and is no failure even with TEST_SKIP=never.
void skip_if(bool is_skipped, const std::string& why);

/// Ends the case unless `is_there`. `what` completes the sentence "it needs ...".
void need(bool is_there, const std::string& what);

/// Returns the path of a program on PATH. A name with a slash is a path already.
std::string tool(const std::string& name);
void need_tools(const std::vector<std::string>& names);

/// Returns the path of a Python that can import `modules`: $PYTHON, else /usr/bin/python3, else
/// python3 on PATH.
std::string python(const std::vector<std::string>& modules = {});
/// Returns the path of strace, if it may trace here.
std::string strace();
/// Returns $CC or the default, which may have several words.
std::string c_compiler();
/// Compiles the C file `source` to `library`, and returns the variables that preload it.
std::map<std::string, std::string> preloading(const std::string& source,
                                              const std::string& library);
/// Returns the words that run `command` as root of a new network namespace, where it can use `ip`.
std::vector<std::string> in_private_network(const std::vector<std::string>& command);

void need_root();
void need_ipv6();          // on the loopback interface
void need_time_zones();    // in /usr/share/zoneinfo
void need_npm_packages();  // Node.js, and third_party/npm installed in build/npm

}  // namespace cmq::support
