#pragma once

#include "master/calls/leader_context.h"
#include "master/tables/kv.h"
#include "proto/master.pb.h"
#include "proto/security.pb.h"

namespace appendfs {

// Adds the hosts that are refused, stuck or silent, so that a search can name those that it covers.
void AddUndeliveredHosts(const LeaderContext& context, const KeyValueReader& tables,
                         v1::PlanSearchResponse& plan);

// Keeps the hosts that can write where the guest can read, with their paths as the guest sees them.
void LimitHostsToGuest(const KeyValueReader& tables, const v1::Export& guest,
                       v1::PlanSearchResponse& plan);

}  // namespace appendfs
