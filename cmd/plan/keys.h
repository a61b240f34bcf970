// cmd/plan/keys.h: the steps for the keys of one namespace.
#pragma once

#include <filesystem>

#include "cli/description.h"
#include "cmd/plan/step.h"

namespace cmq::cmd {

/// `name` is what the broker calls the namespace.
Result<Steps> plan_keys(const PlanContext& context, client::Client& client,
                        const NamespaceWish& space, const std::string& name);

/// Checks that the id and the secret of a new key can be saved as `stem`.id and `stem`.key.
/// errors  exists: nothing is overwritten; io.
Status check_can_save(const std::filesystem::path& stem);

}  // namespace cmq::cmd
