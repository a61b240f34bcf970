// cmd/plan/planning.h: plans the steps of `cmq apply` for the queues, topics, subscriptions and
// schedules of one namespace.
#pragma once

#include "cli/description.h"
#include "cmd/plan/step.h"

namespace cmq::cmd {

Result<Steps> plan_resources(const PlanContext& context, client::Client& client,
                             const Resources& wanted);

/// Returns `schedule` as the setting names and values that a `cmq apply` file would have.
Pairs schedule_settings(const client::Schedule& schedule);

}  // namespace cmq::cmd
