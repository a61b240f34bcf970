// cmd/plan/keys.h: plans the steps of `cmq apply` for the access keys of one namespace.
#pragma once

#include <filesystem>

#include "cli/description.h"
#include "cmd/plan/step.h"

namespace cmq::cmd {

/// Returns the steps that make the keys of the namespace `name` match its declaration `space`.
Result<Steps> plan_keys(const PlanContext& context, client::Client& client,
                        const NamespaceWish& space, const std::string& name);

/// Checks that the id and the secret of a new key can be saved as `stem`.id and `stem`.key.
/// errors  exists: one of the files exists already; io.
Status check_can_save(const std::filesystem::path& stem);

}  // namespace cmq::cmd
