#pragma once

#include <cstdint>
#include <map>

#include "chunkserver/core/messages.h"

namespace appendfs {

// One open replica of a chunk. It accepts batches in the primary's order, has them stored durably,
// votes for them, and makes committed bytes visible to readers. It rejects all messages of epochs
// other than the one that it has promised. It does not handle sealed or damaged replicas: the owner
// destroys this object when the replica is sealed or found damaged.
//
// A pure state machine. Not thread-safe; Output must not call back into it.
class Replica {
 public:
  class Output {
   public:
    virtual ~Output() = default;
    // Makes the batch durable. Results are reported in order, through OnDurable or OnFailed.
    virtual void Store(const Ready& batch) = 0;
    virtual void PublishCommitted(uint64_t length) = 0;
    // Sends a vote to the sender of the last READY.
    virtual void CastVote(const Vote& vote) = 0;
  };

  struct Options {
    uint64_t max_buffered_bytes = 16ull << 20;  // buffer limit for out-of-order batches
  };

  struct Setup {
    ChunkHandle handle;
    Epoch epoch;  // the promised epoch
    uint64_t capacity = 0;
    uint64_t durable_length = 0;
    uint64_t committed_length = 0;
  };

  Replica(const Setup& setup, const Options& options, Output& output);
  Replica(const Replica&) = delete;

  void OnReady(const Ready& ready);
  void OnCommit(const Commit& commit);
  ConfirmAnswer OnConfirm(const Confirm& confirm) const;

  // Called when all stored bytes below `length` are durable.
  void OnDurable(uint64_t length);
  // Called when a batch could not be stored. The replica then accepts no more batches in this
  // epoch.
  void OnFailed(const absl::Status& why);

  // Promises to reject all epochs below `epoch`, with immediate effect. The caller makes the
  // promise durable. Returns STALE_EPOCH if a higher epoch has been promised.
  absl::Status Promise(Epoch epoch);

  Epoch epoch() const { return epoch_; }
  uint64_t durable_length() const { return durable_; }
  uint64_t committed_length() const { return visible_; }
  absl::Status CheckInvariants() const;

 private:
  absl::Status Check(const Ready& ready) const;
  void Refuse(const Ready& ready, absl::Status why);
  void Take(const Ready& ready);
  void TakeBuffered();
  void UpdateVisibleLength();

  const ChunkHandle handle_;
  const uint64_t capacity_;
  const Options options_;
  Output& output_;

  Epoch epoch_;
  Epoch voting_epoch_;  // epoch of the batches that are being stored
  uint64_t stored_;     // bytes passed to the store
  uint64_t durable_;
  uint64_t committed_;  // committed length reported by the primary; may exceed durable_
  uint64_t visible_;
  std::map<uint64_t, Ready> out_of_order_;  // batches that arrived out of order, by offset
  uint64_t out_of_order_bytes_ = 0;
  absl::Status failure_;
};

}  // namespace appendfs
