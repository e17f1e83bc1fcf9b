#pragma once

#include <memory>
#include <utility>

#include "common/clock.h"
#include "common/executor.h"
#include "master/base/revocable.h"
#include "master/chunks/chunk_manager.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// The metadata log as users' requests see it: it refuses an operation that fails its ArrivalTrial.
// The operations with arrivals are tried and committed one at a time, so that each trial sees the
// files of the previous ones. All others pass straight through. `done` may also run on the
// executor. Owned by `LeaderState`, which stops the log first. Thread-safe.
class ArrivalLog final : public MetaLog {
 public:
  // The executor must have a thread of its own, because its tasks block.
  ArrivalLog(MetaLog& log, ChunkManager& chunks, const Clock& clock,
             std::unique_ptr<Executor> executor)
      : log_(log), chunks_(chunks), clock_(clock), executor_(std::move(executor)) {
    running_->Publish(*this);
  }
  ~ArrivalLog() override { running_->Revoke(); }

  void Propose(v1::MetaOp op, Done done) override;
  std::unique_ptr<KeyValueReader> Snapshot() const override { return log_.Snapshot(); }

 private:
  // With `only_reports`, an operation that fails its trial is committed, and gets the error.
  void Enqueue(v1::MetaOp op, Done done, bool only_reports = false);
  void TryAndCommit(v1::MetaOp op, Done done, bool only_reports);

  MetaLog& log_;
  ChunkManager& chunks_;
  const Clock& clock_;
  // The chunk manager may seal a chunk after this object is destroyed.
  const std::shared_ptr<Revocable<ArrivalLog>> running_ = std::make_shared<Revocable<ArrivalLog>>();
  // Declared last because its tasks use the other members.
  const std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs
