// cmd/server/join.h: options and output shared by the commands that set up a node.
#pragma once

#include "recovery/joining.h"

namespace cmq::cmd {

/// Declares --advertise and --peer-address.
void describe_advertised(Arguments& arguments, std::string& advertise, std::string& peer_address);
/// Declares the command-line options for a node's network location, such as --listen and --port.
void describe_place(Arguments& arguments, Joining& joining);

/// Returns a function that prints each line to `err`, after "cmq: ".
Notify notices_on(std::ostream& err);

}  // namespace cmq::cmd
