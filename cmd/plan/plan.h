// cmd/plan/plan.h: what `cmq apply` must do so that a broker matches a file.
//
// The file is parsed and compared with the broker. The resulting steps are checked, shown or run.
// Planning changes nothing. A run is not atomic, so whatever would stop it halfway is detected
// during planning.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/cli.h"
#include "cli/description.h"
#include "cmd/plan/step.h"

namespace cmq::cmd {

/// In a `cmq apply` file, an unnamed namespace is written as this prefix followed by its number.
inline constexpr std::string_view unnamed_namespace_prefix = "namespace-";

struct NamespacePlan {
    std::string space{};  // the namespace; empty: the one that the command acts in
    Steps steps{};
    std::optional<broker::NamespaceView> view{};  // the namespace's usage and planned quotas
};
using Plan = std::vector<NamespacePlan>;

/// Compares `wanted` with the broker, and returns the steps that make the broker match.
/// If `wanted` is invalid, conflicting or forbidden, the error gives its file, line and column.
Result<Plan> make_plan(Context& context, const Description& wanted, const PlanOptions& options);

/// Returns a client that acts in the namespace `space`; if that is empty, `options` decide.
Result<client::Client> connect_to(client::Options options, const std::string& space);
/// Fetches the definition of the access key `id`, with which `client` signs its requests.
Result<broker::KeyDefinition> caller_of(client::Client& client, const std::string& id);
/// Returns `quotas` as the setting names and values that a `cmq apply` file would have.
Pairs quota_settings(const broker::Quotas& quotas);

/// Fails with `throttled` if a quota would refuse a step of the plan.
Status check_quotas(const Plan& plan, std::ostream& err);
/// Checks that quotas and the caller's rights allow each step, and that new secrets can be saved.
Status check_can_run(const Plan& plan, const PlanOptions& options, std::ostream& err);

}  // namespace cmq::cmd
