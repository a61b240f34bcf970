// cmd/plan/planning.h: plans the steps of `cmq apply` for the queues, topics, subscriptions and
// schedules of one namespace.
#pragma once

#include "cli/description.h"
#include "cmd/plan/step.h"

namespace cmq::cmd {

Result<Steps> plan_resources(const PlanContext& context, client::Client& client,
                             const Resources& wanted);

Pairs schedule_settings(const client::Schedule& schedule);  // as in a seed file

}  // namespace cmq::cmd
