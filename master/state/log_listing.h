#pragma once

#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/master.pb.h"

namespace appendfs {

// Serves ListLogs from the directory's log index. The rows that it reads for a log depend on the
// range, not on the log's age. Errors are as in master/state/reads.h.
absl::StatusOr<v1::ListLogsResponse> ListLogs(const KeyValueReader& tables,
                                              const v1::ListLogsRequest& request);

}  // namespace appendfs
