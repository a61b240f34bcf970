// cmd/admin/key_names.h: finds the key that a user means by an id or a name.
#pragma once

#include <optional>
#include <string>

#include "cli/cli.h"

namespace cmq::cmd {

/// Returns the id of the key with the id or name `word`, or `word` itself if there is none. Names
/// are those of `space`, by default of the namespace that the command acts in.
/// errors  not_found: the key with that id is not in `space`; exists: `word` is ambiguous.
Result<std::string> resolve_key_id(const Context& context, client::Tenants tenants,
                                   const std::string& word,
                                   const std::optional<std::string>& space);

}  // namespace cmq::cmd
