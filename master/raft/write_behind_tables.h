#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/executor.h"
#include "common/status.h"
#include "master/tables/durable_tables.h"

namespace appendfs {

// A write-behind cache in front of tables that are durable only after a flush. A commit is visible
// immediately, from memory, and a background thread writes it later in a batch. So no reply waits
// for RocksDB, and a row that every change rewrites, such as a counter or a directory's times, is
// written once per batch. Commits are written whole and in order, so the cache does not change
// which states a crash can leave.
//
// Any thread may read and flush. Only one thread at a time may commit. After a failed write, every
// later Commit() and Flush() returns the error.
class WriteBehindTables final : public DurableTables {
 public:
  // The size of the commits that are still only in memory. A read has to search each of them.
  struct Backlog {
    size_t commits = 0;
    size_t bytes = 0;
    bool Reaches(const Backlog& limit) const {
      return commits >= limit.commits || bytes >= limit.bytes;
    }
  };
  static constexpr Backlog kWriteThreshold = {.commits = 32, .bytes = 32 << 10};
  // At this backlog the committing thread writes it itself, which applies backpressure if the disk
  // is too slow.
  static constexpr Backlog kMaxBacklog = {.commits = 128, .bytes = 4 << 20};

  // Only this object may commit to `stored`.
  WriteBehindTables(std::unique_ptr<DurableTables> stored, std::unique_ptr<Executor> writer);
  // Writes the backlog and ignores errors. Call Flush() first to see them.
  ~WriteBehindTables() override;

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override;
  absl::Status Scan(Table table, std::string_view prefix, std::string_view from,
                    const std::function<bool(std::string_view key, std::string_view value)>& visit)
      const override;
  std::unique_ptr<KeyValueReader> Snapshot() const override;
  absl::Status Commit(const Overlay& changes) override;
  absl::Status Adopt(Overlay&& changes) override;
  absl::Status Flush() override;
  absl::Status FoundDamage() const override { return stored_->FoundDamage(); }

 private:
  // One commit on top of the earlier ones. The bottom layer is a snapshot of the stored tables.
  // Immutable.
  class Layer;
  using Layers = std::shared_ptr<const Layer>;
  using Commits = std::vector<std::shared_ptr<const Overlay>>;  // oldest commit first

  Layers Newest() const;
  // Writes all earlier commits to the stored tables.
  absl::Status WriteBacklog();
  absl::Status Write(const Commits& commits);

  const std::unique_ptr<DurableTables> stored_;

  absl::Mutex write_mutex_ ABSL_ACQUIRED_BEFORE(mutex_);  // serializes writes to stored_
  mutable absl::Mutex mutex_;
  Layers newest_ ABSL_GUARDED_BY(mutex_);
  bool write_is_posted_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);

  const std::unique_ptr<Executor> writer_;  // declared last because it uses the other members
};

}  // namespace appendfs
