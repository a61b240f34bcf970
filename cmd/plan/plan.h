// cmd/plan/plan.h: what `cmq apply` must do so that a broker matches a file.
//
//     file --> Description --make_plan, which asks the broker--> Plan --> checked, shown, or done
//
// Planning changes nothing. A run is not atomic, so whatever would stop it halfway is found here.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/cli.h"
#include "cli/description.h"
#include "cmd/plan/step.h"

namespace cmq::cmd {

/// In a file, this and a number stand for a namespace that has only that number as its name.
inline constexpr std::string_view unnamed_namespace_prefix = "namespace-";

struct NamespacePlan {
    std::string space{};  // empty: the one that the command acts in
    Steps steps{};
    std::optional<broker::NamespaceView> view{};  // its present usage, and its future quotas
};
using Plan = std::vector<NamespacePlan>;

/// errors  invalid, exists, forbidden: with file, line and column.
Result<Plan> make_plan(Context& context, const Description& wanted, const PlanOptions& options);

/// Returns a client that acts in `space`, unless that is empty.
Result<client::Client> connect_to(client::Options options, const std::string& space);
/// Returns the key with which `client` signs; `id` is its id.
Result<broker::KeyDefinition> caller_of(client::Client& client, const std::string& id);
Pairs quota_settings(const broker::Quotas& quotas);  // as in a file

/// errors  throttled: a quota would refuse a step.
Status check_quotas(const Plan& plan, std::ostream& err);
/// Also checks the caller's rights, and the place for new secrets.
Status check_can_run(const Plan& plan, const PlanOptions& options, std::ostream& err);

}  // namespace cmq::cmd
