#pragma once

#include <memory>

#include "common/executor.h"

namespace appendfs {

// Returns an executor that preserves batches (see BatchScope). The tasks that a thread posts within
// a scope wake `executor` once, and the tasks that are ready run together in one scope. So a task
// must not wait for work that it, or an earlier task, has queued. `executor` must run one task at a
// time. The destructor discards the tasks that have not started.
std::unique_ptr<Executor> MakeBatchingExecutor(std::unique_ptr<Executor> executor);

}  // namespace appendfs
