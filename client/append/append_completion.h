#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "client/append/flush_callback.h"
#include "client/write_context.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// Records and flushes that completed together. Run invokes their callbacks, and must be called
// without holding a lock.
struct AppendCompletion {
  using Appended = absl::AnyInvocable<void(absl::StatusOr<FileOffset>) &&>;
  struct Record {
    uint32_t start = 0;  // byte offset of the record within its batch
    Appended done;
    uint64_t id = 0;
    Duration call_deadline = Duration::max();  // set only while a call waits for the record
    std::function<void()> on_kept{};           // see WriteContext
    Duration queued_at{};
    std::vector<RecordPart> parts{};
  };

  absl::StatusOr<FileOffset> outcome = FileOffset();  // offset of the batch's first byte
  std::vector<Record> records;
  std::vector<FlushCallback> flushes;
  uint64_t bytes = 0;
  void Run() &&;
};

// Completes an interrupted record with IN_DOUBT. The record and its bytes stay queued, because they
// may have been sent. Its real outcome is discarded.
AppendCompletion CompleteInDoubt(AppendCompletion::Record& record, const absl::Status& why);

}  // namespace appendfs
