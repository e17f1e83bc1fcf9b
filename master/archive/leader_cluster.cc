#include "master/archive/leader_cluster.h"

#include <future>
#include <thread>
#include <utility>

#include "common/s3/s3_bucket.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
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

absl::StatusOr<std::unique_ptr<S3Bucket>> LeaderCluster::OpenBucket() {
  if (context_.file.empty()) return NoArchiveFileError();
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<S3Bucket> bucket,
                            S3Bucket::Open(context_.file, context_.clock, credentials_,
                                           [this] { return IsCancelled(); }));
  bucket->SetObserver([this](const S3Request& request, const HttpTransport::Response& response) {
    if (request.method == "GET" && !request.key.empty())
      traffic_.AddReads(1, response.body.size());
    else if (request.method != "DELETE")  // which is free
      traffic_.AddWrite(request.body.size(), response.body.size());
  });
  return bucket;
}

void LeaderCluster::RefreshKeys() {
  // The next round reports a file that cannot be used.
  if (const auto config = LoadBucketConfig(*MakePosixFileSystem(), context_.file); config.ok())
    credentials_.Refresh(*config, [this] { return IsCancelled(); });
}

void LeaderCluster::OnDamage(const NewDamage& damage) {
  if (damage.repairable_chunks > 0)
    context_.events.Emit({"archive-object-replaced", ClusterEvent::Level::kWarning,
                          StrCat("the bucket has lost or damaged the objects of ",
                                 Counted(damage.repairable_chunks, "chunk"),
                                 "; they are uploaded again. Check the bucket's lifecycle rules")});
  if (damage.lost_chunks > 0)
    context_.events.Emit({"archive-object-lost", ClusterEvent::Level::kError,
                          StrCat("the bucket has lost or damaged the objects of ",
                                 Counted(damage.lost_chunks, "chunk"),
                                 " without a replica: 'appendfs archive verify' lists all files"),
                          ServerId(), ChunkHandle(damage.first_lost.handle()),
                          InodeId(damage.first_lost.inode())});
  if (damage.catalogues > 0)
    context_.events.Emit(
        {"archive-catalogue-lost", ClusterEvent::Level::kWarning,
         "a catalogue in the bucket cannot be read: see 'appendfs archive verify'"});
  if (damage.repairable_chunks + damage.lost_chunks + damage.catalogues > 0) has_new_damage_ = true;
}

absl::StatusOr<v1::MetaResult> LeaderCluster::Commit(v1::MetaOp op) {
  auto outcome = std::make_unique<CommitOutcome>();
  std::future<absl::StatusOr<v1::MetaResult>> committed = outcome->promise.get_future();
  auto done = [outcome = std::move(outcome)](absl::StatusOr<v1::MetaResult> result) mutable {
    if (result.ok() && result->has_error()) result = FromProto(result->error());
    outcome->result = std::move(result);
    outcome.reset();
  };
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
  const auto count_and_pass = [&](size_t i, absl::StatusOr<v1::TransferResponse> response) {
    if (response.ok() && response->has_object())
      traffic_.AddWrite(response->object().stored_bytes(), 0);
    if (response.ok()) traffic_.AddReads(transfers[i].objects_to_read, transfers[i].bytes_to_read);
    on_done(i, std::move(response));
  };
  RunGrpcTransfers(*this, context_.clock, context_.credentials, transfers, count_and_pass);
  for (const ArchiveTransfer& transfer : transfers)
    if (transfer.request.has_upload()) signer_.EndUpload(transfer.request.upload());
}

void LeaderCluster::Pause(Duration time) {
  const Duration end = context_.clock.Monotonic() + time;
  while (!stopping_ && context_.clock.Monotonic() < end) std::this_thread::sleep_for(kStopPoll);
}

}  // namespace appendfs
