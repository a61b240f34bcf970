// cmd/admin/key_names.h: finds the key that a user means by an id or a name.
#pragma once

#include <optional>
#include <string>

#include "cli/cli.h"

namespace cmq::cmd {

/// Returns the id of the access key whose id or name is `word`, or else `word` itself. A name is
/// looked up in the namespace `space`, by default in the one that the command acts in.
/// errors  not_found: the key with that id is not in `space`; exists: `word` is ambiguous.
Result<std::string> resolve_key_id(const Context& context, client::Tenants tenants,
                                   const std::string& word,
                                   const std::optional<std::string>& space);

}  // namespace cmq::cmd
