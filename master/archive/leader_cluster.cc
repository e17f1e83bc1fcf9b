#include "master/archive/leader_cluster.h"

#include <future>
#include <thread>
#include <utility>

#include "common/s3/s3_bucket.h"
#include "master/archive/grpc_transfers.h"

namespace appendfs {
namespace {

constexpr Duration kStopPoll = std::chrono::milliseconds(50);

// Passes the outcome of a proposal to a waiting thread, also if the log drops the callback.
class CommitOutcome {
 public:
  ~CommitOutcome() { promise.set_value(std::move(result)); }

  std::promise<absl::StatusOr<v1::MetaResult>> promise;
  absl::StatusOr<v1::MetaResult> result = LeadershipEndedError();
};

}  // namespace

absl::StatusOr<std::unique_ptr<S3Bucket>> LeaderCluster::OpenBucket() const {
  if (context_.file.empty()) return NoArchiveFileError();
  return S3Bucket::Open(context_.file, context_.clock, [this] { return IsCancelled(); });
}

absl::StatusOr<v1::MetaResult> LeaderCluster::Commit(v1::MetaOp op) {
  auto outcome = std::make_unique<CommitOutcome>();
  std::future<absl::StatusOr<v1::MetaResult>> committed = outcome->promise.get_future();
  auto done = [outcome = std::move(outcome)](absl::StatusOr<v1::MetaResult> result) mutable {
    if (result.ok() && result->has_error()) result = FromProto(result->error());
    outcome->result = std::move(result);
    outcome.reset();
  };
  op.set_now_ns(context_.clock.WallNanos());
  if (op.has_archive_chunks())
    tiers().Propose(std::move(*op.mutable_archive_chunks()), std::move(done));
  else
    context_.log.Propose(std::move(op), std::move(done));
  while (committed.wait_for(kStopPoll) != std::future_status::ready)
    if (stopping_) return LeadershipEndedError();
  return committed.get();
}

void LeaderCluster::RunTransfers(std::span<const ArchiveTransfer> transfers,
                                 const OnTransferDone& on_done) {
  for (const ArchiveTransfer& transfer : transfers)
    if (transfer.request.has_upload()) signer_.BeginUpload(transfer.request.upload());
  RunGrpcTransfers(*this, context_.clock, context_.credentials, transfers, on_done);
  for (const ArchiveTransfer& transfer : transfers)
    if (transfer.request.has_upload()) signer_.EndUpload(transfer.request.upload());
}

void LeaderCluster::Pause(Duration time) {
  const Duration end = context_.clock.Monotonic() + time;
  while (!stopping_ && context_.clock.Monotonic() < end) std::this_thread::sleep_for(kStopPoll);
}

}  // namespace appendfs
