#include "master/archive/verify_job.h"

#include <algorithm>
#include <optional>
#include <random>

#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "common/util/units.h"
#include "master/archive/catalogue_codec.h"
#include "master/state/chunk_objects.h"
#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr size_t kChunksPerReadBatch = 64;
// The pauses add up to 3 s, which outlasts the restart of a chunkserver.
constexpr int kMaxReadAttempts = 5;
constexpr Duration kFirstReadPause = std::chrono::milliseconds(200);

// Returns true for the errors that the contents or the storage class of a catalogue cause.
bool IsCatalogueDamage(const absl::Status& download, const absl::Status& decoding) {
  return HasReason(download, v1::NOT_PERMITTED) || HasReason(decoding, v1::INPUT_OUTPUT) ||
         HasReason(decoding, v1::INVALID) || HasReason(decoding, v1::WRONG_CLUSTER);
}

}  // namespace

absl::Status VerifyJob::ReportProgress() {
  if (context_.cluster.IsCancelled()) return LeadershipEndedError();
  if (!on_progress_ || on_progress_(progress_)) return absl::OkStatus();
  return MakeError(v1::INTERRUPTED, "the check was cancelled");
}

absl::StatusOr<ListedObjects> VerifyJob::Compare(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(ObjectComparison comparison,
                            CompareObjects(tables, context_.bucket, context_.uuid,
                                           [this] { return context_.cluster.IsCancelled(); }));
  APPENDFS_RETURN_IF_ERROR(RecordFindings(context_.cluster, comparison.findings, report_));
  progress_.objects = comparison.objects;
  progress_.object_bytes = comparison.bytes;
  APPENDFS_RETURN_IF_ERROR(ReportProgress());
  return std::move(comparison.unnamed);
}

absl::Status VerifyJob::ReadCatalogues(Catalogues which, const BackupParser::Visit& visit) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveDamageRecord known,
                            GetArchiveDamage(*context_.cluster.Snapshot()));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Catalogue> catalogues,
                            ListCatalogues(context_.bucket, context_.uuid));
  absl::flat_hash_set<std::string> recovered(known.catalogues().begin(), known.catalogues().end());
  const auto visit_unless_cancelled = [&](const v1::BackupFrame& frame) {
    return context_.cluster.IsCancelled() ? LeadershipEndedError() : visit(frame);
  };
  // The newest comes first, because the status depends on it.
  for (auto catalogue = catalogues.rbegin(); catalogue != catalogues.rend(); ++catalogue) {
    const bool was_damaged = recovered.contains(catalogue->key);
    if (which != Catalogues::kAll && !was_damaged && catalogue != catalogues.rbegin()) continue;
    APPENDFS_RETURN_IF_ERROR(ReportProgress());
    const absl::StatusOr<std::string> bytes = context_.bucket.Get(catalogue->key);
    if (HasReason(bytes.status(), v1::NO_ENTRY)) continue;  // obsolete since the listing
    ++progress_.catalogues;
    const absl::Status decoded =
        bytes.ok() ? ReadCatalogue(*catalogue, context_.uuid, *bytes, visit_unless_cancelled)
                   : absl::OkStatus();
    if (!IsCatalogueDamage(bytes.status(), decoded)) {
      APPENDFS_RETURN_IF_ERROR(bytes.ok() ? decoded : bytes.status());
      continue;
    }
    progress_.damaged_catalogues.push_back(bytes.ok() ? std::string(decoded.message())
                                                      : StrCat("the catalogue from ",
                                                               FormatTimestamp(catalogue->made_ns),
                                                               " is in an offline storage class"));
    recovered.erase(catalogue->key);
    if (was_damaged) continue;
    v1::MetaOp op;
    op.mutable_note_archive_damage()->add_damaged_catalogues(catalogue->key);
    APPENDFS_RETURN_IF_ERROR(context_.cluster.Commit(std::move(op)).status());
    context_.cluster.OnDamage({.catalogues = 1});
  }
  if (recovered.empty()) return absl::OkStatus();
  v1::MetaOp op;
  op.mutable_note_archive_damage()->mutable_other_catalogues()->Add(recovered.begin(),
                                                                    recovered.end());
  return context_.cluster.Commit(std::move(op)).status();
}

VerifyJob::Place VerifyJob::PlaceOf(const v1::ChunkRecord& record) {
  return {InodeId(record.chunk().inode()), record.chunk().index(), StoredBytes(record)};
}

absl::Status VerifyJob::ReadSample(const KeyValueReader& tables, double share, uint64_t max_bytes) {
  if (share <= 0 || max_bytes == 0) return absl::OkStatus();
  std::mt19937_64 random(NewObjectId());
  std::bernoulli_distribution is_drawn(std::min(share, 1.0));
  std::vector<Place> places, drawn;
  std::optional<Place> any;
  uint64_t intact = 0;
  APPENDFS_RETURN_IF_ERROR(ScanChunks(tables, [&](const v1::ChunkRecord& record) {
    if (const v1::ArchiveObject* damaged = FirstDamagedObject(record)) {
      // Only a full check spends its bytes on a loss that was accepted.
      if (damaged->damage() == v1::ArchiveObject::UNREADABLE &&
          (!damaged->is_loss_accepted() || share >= 1))
        places.push_back(PlaceOf(record));
    } else if (!record.objects().empty()) {
      if (is_drawn(random)) drawn.push_back(PlaceOf(record));
      if (random() % ++intact == 0) any = PlaceOf(record);
    }
    return true;
  }));
  if (drawn.empty() && any) drawn.push_back(*any);
  std::ranges::shuffle(places, random);
  std::ranges::shuffle(drawn, random);
  places.insert(places.end(), drawn.begin(), drawn.end());
  size_t count = 0;
  for (uint64_t bytes = 0; count < places.size() && bytes < max_bytes;)
    bytes += places[count++].bytes;
  places.resize(count);
  return ReadAll(places);
}

absl::Status VerifyJob::ReadChunks(const std::vector<ChunkHandle>& handles) {
  std::vector<Place> places;
  for (const ChunkHandle handle : handles) {
    APPENDFS_ASSIGN_OR_RETURN(const auto record, FindChunk(*context_.cluster.Snapshot(), handle));
    if (record && !FirstDamagedObject(*record)) places.push_back(PlaceOf(*record));
  }
  return ReadAll(places);
}

absl::Status VerifyJob::ReadAll(const std::vector<Place>& places) {
  for (const Place& place : places) progress_.bytes_to_read += place.bytes;
  for (size_t next = 0; next < places.size();) {
    APPENDFS_RETURN_IF_ERROR(ReportProgress());
    const size_t count = std::min(kChunksPerReadBatch, places.size() - next);
    const auto first = places.begin() + static_cast<ptrdiff_t>(next);
    std::vector<Place> batch(first, first + static_cast<ptrdiff_t>(count));
    next += count;
    absl::Status error;
    for (int attempt = 0; attempt < kMaxReadAttempts && !batch.empty(); ++attempt) {
      if (attempt > 0) context_.cluster.Pause(ExponentialBackoff(kFirstReadPause, attempt - 1));
      APPENDFS_ASSIGN_OR_RETURN(batch, ReadBatch(batch, attempt, error));
    }
    if (batch.empty()) continue;
    progress_.read_error.Update(error);
    progress_.unread_chunks += batch.size();
    if (batch.size() < count) continue;
    // The cause is not in these chunks, so the others would fail too.
    progress_.unread_chunks += places.size() - next;
    break;
  }
  return ReportProgress();
}

absl::StatusOr<std::vector<VerifyJob::Place>> VerifyJob::ReadBatch(const std::vector<Place>& places,
                                                                   int attempt,
                                                                   absl::Status& error) {
  std::vector<Place> failed;
  const auto fail = [&](const Place& place, const v1::Chunk& chunk, const absl::Status& why) {
    if (failed.empty()) error = WithChunk(chunk, why);
    failed.push_back(place);
  };
  std::vector<ArchiveTransfer> transfers;
  std::vector<std::pair<Place, v1::ChunkRecord>> chunks;  // of each transfer
  for (const Place& place : places) {
    v1::ChunkRecord record;
    APPENDFS_RETURN_IF_ERROR(ScanChunksOf(*context_.cluster.Snapshot(), place.inode, place.index,
                                          [&record](v1::ChunkRecord& first) {
                                            record = std::move(first);
                                            return false;
                                          }));
    if (record.objects().empty()) {  // it has been removed, or is no longer archived
      progress_.bytes_to_read -= place.bytes;
      continue;
    }
    absl::StatusOr<ChunkTiers::Target> reader =
        context_.cluster.tiers().ChooseReader(record.chunk(), attempt);
    if (!reader.ok()) {
      fail(place, record.chunk(), reader.status());
      continue;
    }
    v1::TransferRequest request;
    request.set_verify(record.chunk().handle());
    transfers.push_back(ReadingTransfer(record, *std::move(reader), std::move(request)));
    chunks.emplace_back(place, std::move(record));
  }

  std::vector<absl::Status> outcomes(transfers.size(), LeadershipEndedError());
  context_.cluster.RunTransfers(transfers, [&](size_t i, const auto& response) {
    outcomes[i] = response.status();
    if (response.ok()) progress_.read_bytes += chunks[i].first.bytes;
    ReportProgress().IgnoreError();  // the next batch stops
  });
  ObjectFindings findings;
  for (size_t i = 0; i < chunks.size(); ++i) {
    const auto& [place, record] = chunks[i];
    if (outcomes[i].ok()) {
      for (const v1::ArchiveObject& object : record.objects())
        if (object.damage() == v1::ArchiveObject::UNREADABLE)
          findings[record.chunk().inode()][object.id()].was_read = true;
      continue;
    }
    APPENDFS_ASSIGN_OR_RETURN(
        const bool is_damaged,
        DiagnoseFailedRead(context_, ChunkHandle(record.chunk().handle()), outcomes[i], findings));
    if (is_damaged)
      progress_.read_bytes += place.bytes;
    else
      fail(place, record.chunk(), outcomes[i]);
  }
  APPENDFS_RETURN_IF_ERROR(RecordFindings(context_.cluster, findings, report_));
  APPENDFS_RETURN_IF_ERROR(ReportProgress());
  return failed;
}

}  // namespace appendfs
