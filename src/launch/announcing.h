// launch/announcing.h: how commands tell people and programs that a broker is ready, and where.
#pragma once

#include <filesystem>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "cli/access.h"
#include "launch/ready_file.h"
#include "node/node.h"
#include "store/files.h"

namespace cmq::cmd {

struct Served {
    Access access;
    node::Node::Ports ports;
    raft::NodeId node;
    std::string listen;
    std::filesystem::path data;
    std::vector<std::string> queues;  // made at the start
    std::vector<std::string> others;  // where clients find the other nodes of its cluster
    int process = 0;
    bool has_console = true;
    bool strict_aws = false;
    bool own_user_only = false;
    bool is_temporary = false;  // Its context ends with it, so it must not replace one that lasts.
};

/// Whether `file` may be replaced. errors  invalid: another program wrote it.
Status check_port_file(const std::filesystem::path& file);

/// Writes ports and key as JSON, as write_for_waiting does.
Status write_port_file(store::Files& files, const std::filesystem::path& file, const Served& served,
                       const GoesOn& goes_on);

/// Writes a context, by which other commands find this broker. If that fails, prints the variables
/// to set. Returns options that the commands need; empty: none.
/// is_used  whether commands will use it: then it says what changes for them. They do not where
///          variables are set.
std::string remember(store::Files& files, const Served& served, bool is_used, std::ostream& err);
/// Writes the present `others` into that context, so that commands survive the loss of this node.
Status remember_others(const Served& served);
/// Removes that context if the broker's data is in a temporary directory, such as one from mktemp.
/// The context of a cluster node stays, because it also leads to the other nodes.
Status forget_if_temporary(const Served& served);

/// Prints what to know about a development broker, in a few lines.
/// options  what `remember` returned; nothing: it was not called.
/// stop     how to stop the broker.
void print_summary(const Served& served, const std::optional<std::string>& options,
                   const std::string& stop, std::ostream& err);

/// Adds or replaces the user's context `name`, and makes it the current one.
Status save_context(const std::string& name, const Access& access);

}  // namespace cmq::cmd
