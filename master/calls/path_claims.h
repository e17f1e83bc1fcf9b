#pragma once

#include "master/calls/master_calls.h"

namespace appendfs {

// Decides the `path_claim` of a KeepAlive (docs/design/offline.md), and adds the result to its
// `response`. Replies only after the claim is in the log, so that the next leader decides the same.
void ServePathClaim(const LeaderContext& context, const v1::KeepAliveRequest& request,
                    v1::KeepAliveResponse response, Reply<v1::KeepAliveResponse> reply);

}  // namespace appendfs
