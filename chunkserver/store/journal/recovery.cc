#include "chunkserver/store/journal/recovery.h"

#include <algorithm>
#include <atomic>
#include <limits>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "chunkserver/store/journal/apply_plan.h"
#include "chunkserver/store/journal/replica_loader.h"
#include "chunkserver/store/layout.h"
#include "chunkserver/store/manifest.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "common/util/parallel.h"

namespace appendfs {
namespace {

bool IsEmptyAppend(const JournalRecord& record) {
  if (const auto* in_place = std::get_if<InPlaceRecord>(&record)) return in_place->length == 0;
  const auto* append = std::get_if<AppendRecord>(&record);
  return append != nullptr && append->batch.payload.empty();
}

class Recovery {
 public:
  Recovery(FileSystem& fs, const std::string& directory, Journal& journal,
           const RecoverStoreOptions& options)
      : fs_(fs), directory_(directory), journal_(journal), options_(options) {}

  absl::StatusOr<RecoveredStore> Run() {
    APPENDFS_ASSIGN_OR_RETURN(const bool known, ReadCheckpoint());
    out_.checkpoint_known = known;
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t in_sidecars, LoadSidecars());
    APPENDFS_RETURN_IF_ERROR(DamageOutdatedSidecars());
    uint64_t durable = std::max(out_.checkpoint.first_live_group - 1, in_sidecars);
    JournalScan scan = journal_.Scan(known ? out_.checkpoint.first_live_group : 1);
    durable = std::max(durable, scan.claimed_durable);
    if (known) {
      APPENDFS_RETURN_IF_ERROR(Replay(scan, durable));
    } else {
      // Without the checkpoint, it is unknown which groups are live, so the whole journal is lost.
      DamageOpenReplicas(std::numeric_limits<uint64_t>::max(), "the checkpoint file is unreadable");
      // The tombstones are lost too, so treat every missing handle up to the highest as deleted.
      out_.checkpoint.deleted.RaiseTo(ChunkHandle(out_.checkpoint.highest_handle + 1));
      last_ = durable;
    }
    APPENDFS_RETURN_IF_ERROR(CheckFiles());
    out_.previous_sequence = std::max(last_, durable);
    out_.next_sequence = std::max(out_.previous_sequence, scan.highest_sequence) + 1;
    return std::move(out_);
  }

 private:
  // Returns false if the checkpoint file is unreadable.
  absl::StatusOr<bool> ReadCheckpoint();
  // Returns the newest journal group that any sidecar includes.
  absl::StatusOr<uint64_t> LoadSidecars();
  absl::Status DamageOutdatedSidecars();

  absl::Status Replay(const JournalScan& scan, uint64_t durable);
  absl::Status ReplayGroup(const GroupRef& group, bool was_durable, bool& torn);
  void ReplayRecord(const JournalRecord& record, uint64_t sequence);
  absl::Status LimitUnapplied();
  absl::Status ApplyAll();
  absl::Status CheckFile(ChunkHandle handle, StoredReplica& replica) const;
  void RemoveOtherFile(ChunkHandle handle, const StoredReplica& replica) const;
  absl::Status CheckFiles();

  StoredReplica* Find(ChunkHandle handle) {
    auto found = out_.replicas.find(handle);
    return found == out_.replicas.end() ? nullptr : found->second.get();
  }
  // Like Find, for a caller that may change the replica. Its file must then be checked again.
  StoredReplica* FindToChange(ChunkHandle handle) {
    StoredReplica* replica = Find(handle);
    if (replica != nullptr && unchecked_.insert(handle).second)
      (replica->compressed() ? compressed_files_ : data_files_).insert(handle);
    return replica;
  }
  StoredReplica& Make(ChunkHandle handle) {
    unchecked_.insert(handle);
    auto& replica = out_.replicas[handle];
    replica = std::make_shared<StoredReplica>();
    replica->Apply(CreateReplica{.identity = {.handle = handle}}, 0);
    out_.checkpoint.highest_handle = std::max(out_.checkpoint.highest_handle, handle.value());
    return *replica;
  }
  // Marks as damaged every unsealed replica with a sidecar that does not include journal group
  // `sequence`. Sealed replicas no longer change, so lost groups cannot affect them.
  void DamageOpenReplicas(uint64_t sequence, const std::string& why) {
    out_.problems.push_back(why);
    for (auto& [handle, replica] : out_.replicas)
      if (!replica->sealed() && replica->checkpointed() < sequence)
        FindToChange(handle)->Damage(why);
  }

  FileSystem& fs_;
  const std::string& directory_;
  Journal& journal_;
  const RecoverStoreOptions& options_;

  RecoveredStore out_;
  // As in LoadedReplicas. The replicas that the journal changes are added to them.
  absl::btree_set<ChunkHandle> unchecked_;
  absl::flat_hash_set<ChunkHandle> data_files_, compressed_files_;
  uint64_t last_ = 0;  // sequence of the last valid group
  uint64_t unapplied_ = 0;
  bool has_space_ = true;  // false once writing chunk files hit NO_SPACE
};

absl::StatusOr<bool> Recovery::ReadCheckpoint() {
  const std::string path = layout::CheckpointPath(directory_);
  auto content = ReadWholeFile(fs_, path);
  if (IsOutOfDescriptors(content.status())) return content.status();
  if (content.ok()) {
    auto file = DecodeCheckpoint(*content, path);
    if (file.ok()) {
      out_.checkpoint = *std::move(file);
      return true;
    }
    out_.problems.emplace_back(file.status().message());
  } else {
    out_.problems.emplace_back(content.status().message());
  }
  return false;
}

absl::StatusOr<uint64_t> Recovery::LoadSidecars() {
  APPENDFS_ASSIGN_OR_RETURN(LoadedReplicas loaded, LoadReplicas(fs_, directory_, options_));
  out_.replicas = std::move(loaded.replicas);
  unchecked_ = std::move(loaded.unchecked);
  data_files_ = std::move(loaded.data_files);
  compressed_files_ = std::move(loaded.compressed_files);
  if (!out_.replicas.empty())
    out_.checkpoint.highest_handle =
        std::max(out_.checkpoint.highest_handle, out_.replicas.rbegin()->first.value());
  return loaded.highest_sequence;
}

absl::Status Recovery::DamageOutdatedSidecars() {
  const std::string path = layout::ManifestPath(directory_);
  const absl::StatusOr<std::string> content = ReadWholeFile(fs_, path);
  if (IsOutOfDescriptors(content.status())) return content.status();
  if (!content.ok()) return absl::OkStatus();
  for (const auto& [handle, sequence] :
       DecodeManifest(*content, journal_.id(), path).value_or(Manifest())) {
    StoredReplica* replica = Find(handle);
    if (replica != nullptr && !replica->sealed() && replica->checkpointed() < sequence)
      FindToChange(handle)->Damage(
          StrCat(layout::SidecarPath(directory_, handle), ": older than what was written last"));
  }
  return absl::OkStatus();
}

absl::Status Recovery::Replay(const JournalScan& scan, uint64_t durable) {
  // A group was discarded at an earlier start if a later group links to one of its predecessors.
  std::vector<uint64_t> followed(scan.groups.size() + 1, std::numeric_limits<uint64_t>::max());
  for (size_t i = scan.groups.size(); i > 0; --i)
    followed[i - 1] = std::min(followed[i], scan.groups[i - 1].header.previous);

  last_ = out_.checkpoint.first_live_group - 1;
  const GroupRef* newest = nullptr;
  for (size_t i = 0; i < scan.groups.size(); ++i) {
    const GroupRef& group = scan.groups[i];
    const uint64_t sequence = group.header.sequence;
    if (followed[i + 1] < sequence) continue;
    if (group.header.previous > last_)
      DamageOpenReplicas(group.header.previous, StrCat("journal groups from ", last_ + 1, " to ",
                                                       group.header.previous, " are missing"));
    bool torn = false;
    bool was_durable = sequence <= durable || i + 1 < scan.groups.size();
    APPENDFS_RETURN_IF_ERROR(ReplayGroup(group, was_durable, torn));
    if (torn) {
      out_.torn_tail = true;
      break;
    }
    last_ = sequence;
    newest = &group;
    ++out_.groups_replayed;
    APPENDFS_RETURN_IF_ERROR(LimitUnapplied());
  }
  if (newest != nullptr && newest->records_intact && last_ > durable && !options_.read_only) {
    journal_.ScheduleRewrite(*newest);
    // On a full disk the store still opens, but acknowledges nothing until the rewrite succeeds.
    absl::Status status = journal_.FlushRewrite();
    if (!status.ok() && !HasReason(status, v1::NO_SPACE)) return status;
  }
  if (last_ < durable && !(out_.torn_tail && PLANTED(kTruncateInMiddle)))
    DamageOpenReplicas(durable, StrCat("journal groups from ", last_ + 1, " to ", durable,
                                       " are missing, and had been synced"));
  return absl::OkStatus();
}

absl::Status Recovery::ReplayGroup(const GroupRef& group, bool was_durable, bool& torn) {
  const uint64_t sequence = group.header.sequence;
  absl::StatusOr<std::vector<JournalRecord>> records = MakeError(v1::CHECKSUM_MISMATCH, "");
  if (group.records_intact) {
    auto content = journal_.ReadGroup(group);
    if (content.ok()) {
      const uint64_t split = group.header.record_bytes;
      records = DecodeRecords(content->view().substr(0, split), group.header.records,
                              content->Slice(split, content->size()));
      // The records are intact but cannot be decoded, so a newer version wrote them.
      if (!records.ok()) return records.status();
    }
  }
  if (!records.ok()) {
    torn = !was_durable || PLANTED(kTruncateInMiddle);
    if (!torn) DamageOpenReplicas(sequence, StrCat("journal group ", sequence, " is unreadable"));
    return absl::OkStatus();
  }
  absl::flat_hash_set<size_t> bad;
  for (size_t i = 0; i < records->size(); ++i)
    if (auto* append = std::get_if<AppendRecord>(&(*records)[i]))
      if (!PLANTED(kIgnoreReplayCrc) &&
          Crc32c(append->batch.payload.view()) != append->batch.crc32c)
        bad.insert(i);
  torn = !bad.empty() && !was_durable;
  if (torn) return absl::OkStatus();
  for (size_t i = 0; i < records->size(); ++i) {
    if (!bad.contains(i)) {
      ReplayRecord((*records)[i], sequence);
      continue;
    }
    const AppendBatch& batch = std::get<AppendRecord>((*records)[i]).batch;
    StoredReplica* replica = FindToChange(batch.handle);
    if (replica == nullptr) replica = &Make(batch.handle);
    if (replica->checkpointed() < sequence)
      replica->Damage(
          StrCat("journal group ", sequence, ": checksum mismatch in the batch at ", batch.offset));
  }
  return absl::OkStatus();
}

void Recovery::ReplayRecord(const JournalRecord& record, uint64_t sequence) {
  const ChunkHandle handle = HandleOf(record);
  StoredReplica* replica = FindToChange(handle);
  if (replica != nullptr && replica->checkpointed() >= sequence) return;
  if (std::holds_alternative<DeleteReplica>(record)) {
    if (replica != nullptr) unapplied_ -= replica->unapplied();
    out_.replicas.erase(handle);
    unchecked_.erase(handle);
    out_.checkpoint.deleted.Add(handle);
    out_.removals.push_back(handle);
    return;
  }
  if (const auto* create = std::get_if<CreateReplica>(&record)) {
    if (replica == nullptr)
      Make(handle).Apply(*create, sequence);
    else
      replica->Damage(StrCat("journal group ", sequence, " creates the replica a second time"));
    return;
  }
  if (replica == nullptr) {
    replica = &Make(handle);
    replica->Damage(StrCat("journal group ", sequence,
                           " changes the replica, but its create record is missing"));
  }
  const uint64_t unapplied = replica->unapplied();
  if (const AppendBatch* batch = BatchOf(record)) {
    if (replica->damaged()) return;
    // No server writes an empty append, and it would add a checksum for a block that does not
    // exist.
    if (IsEmptyAppend(record)) {
      replica->Damage(StrCat("journal group ", sequence, " has an append of no bytes"));
    } else if (batch->offset != replica->length() || replica->sealed()) {
      replica->Damage(StrCat("journal group ", sequence, " appends at ", batch->offset,
                             replica->sealed() ? " to a sealed replica of " : " to a replica of ",
                             replica->length(), " bytes"));
    } else if (const auto* append = std::get_if<AppendRecord>(&record)) {
      replica->Apply(*batch, ChecksumParts(batch->offset, batch->payload.view(), batch->crc32c),
                     sequence);
      replica->SetCommitted(append->committed_length);
    } else {
      const auto& in_place = std::get<InPlaceRecord>(record);
      replica->Apply(in_place, sequence);
      replica->SetCommitted(in_place.committed_length);
    }
  } else if (const auto* fence = std::get_if<FenceReplica>(&record)) {
    replica->Apply(*fence, sequence);
  } else if (const auto* conform = std::get_if<ConformRecord>(&record)) {
    if (replica->damaged()) return;
    if (conform->change.length > replica->length())
      replica->Damage(StrCat("journal group ", sequence, " truncates the replica to ",
                             conform->change.length, " bytes, but it has ", replica->length()));
    else
      replica->Apply(*conform, sequence);
  } else if (const auto* damage = std::get_if<DamageRecord>(&record)) {
    replica->Damage(damage->why);
    replica->Apply(*damage, sequence);
  }
  unapplied_ += replica->unapplied() - unapplied;
}

absl::Status Recovery::LimitUnapplied() {
  if (options_.read_only || !has_space_ || unapplied_ <= options_.max_unapplied_bytes)
    return absl::OkStatus();
  absl::Status status = ApplyAll();
  // On a full disk, keep the data in memory so that it can still be read. The journal's size bounds
  // the amount.
  has_space_ = !HasReason(status, v1::NO_SPACE);
  return has_space_ ? status : absl::OkStatus();
}

absl::Status Recovery::ApplyAll() {
  // No sync is needed, because the journal still has the data.
  for (ChunkHandle handle : unchecked_) {
    StoredReplica* replica = Find(handle);
    if (replica->unapplied() == 0) continue;
    // A short file is not necessarily damaged: a later record may be a truncation that was already
    // applied to it. Until that is known, write nothing beyond its end.
    APPENDFS_ASSIGN_OR_RETURN(auto file, fs_.Open(layout::DataPath(directory_, handle),
                                                  FileSystem::OpenMode::kCreateOrOpen));
    APPENDFS_ASSIGN_OR_RETURN(uint64_t size, file->Size());
    if (size < replica->applied()) continue;
    data_files_.insert(handle);
    ApplyPlan plan = PlanApply(*replica, replica->length());
    APPENDFS_RETURN_IF_ERROR(plan.Run(*file));
    FinishApply(plan, *replica, /*through=*/0);
  }
  unapplied_ = 0;
  for (ChunkHandle handle : unchecked_) unapplied_ += Find(handle)->unapplied();
  return absl::OkStatus();
}

absl::Status Recovery::CheckFile(ChunkHandle handle, StoredReplica& replica) const {
  if (replica.damaged() || (!data_files_.contains(handle) && replica.applied() == 0))
    return absl::OkStatus();
  const bool compressed = replica.compressed();
  const std::string path = compressed ? layout::CompressedPath(directory_, handle)
                                      : layout::DataPath(directory_, handle);
  const uint64_t expected = compressed ? replica.stored_bytes() : replica.applied();
  auto file = fs_.Open(path, FileSystem::OpenMode::kRead);
  if (IsOutOfDescriptors(file.status())) return file.status();
  absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  if (!size.ok())
    replica.Damage(std::string(FromAbsl(size.status().message())));
  else if (*size < expected || (compressed && *size > expected))
    replica.Damage(StrCat(path, ": has ", *size, " bytes, should have ", expected));
  else if (!compressed)
    replica.SetFileLength(*size);
  return absl::OkStatus();
}

// A crash during compression can leave an unused compressed file, or the uncompressed file that it
// replaced. A damaged replica keeps both, because there may be no other copy.
void Recovery::RemoveOtherFile(ChunkHandle handle, const StoredReplica& replica) const {
  if (options_.read_only || replica.damaged()) return;
  const bool is_there = (replica.compressed() ? data_files_ : compressed_files_).contains(handle);
  if (!is_there) return;
  fs_.Remove(replica.compressed() ? layout::DataPath(directory_, handle)
                                  : layout::CompressedPath(directory_, handle))
      .IgnoreError();  // if the removal fails, the next start retries it
}

absl::Status Recovery::CheckFiles() {
  std::vector<std::pair<ChunkHandle, StoredReplica*>> replicas;
  for (ChunkHandle handle : unchecked_) replicas.emplace_back(handle, Find(handle));
  // Each replica takes two steps: loading its sidecar and checking its file.
  const uint64_t total_steps = 2 * out_.replicas.size();
  std::atomic<uint64_t> steps_done = total_steps - replicas.size();
  std::vector<absl::Status> outcomes(replicas.size());
  ForEachIndex(replicas.size(), options_.threads, [&](size_t i) {
    const auto& [handle, replica] = replicas[i];
    outcomes[i] = CheckFile(handle, *replica);
    if (outcomes[i].ok()) RemoveOtherFile(handle, *replica);
    if (options_.progress) options_.progress(directory_, ++steps_done, total_steps);
  });
  for (const absl::Status& outcome : outcomes) APPENDFS_RETURN_IF_ERROR(outcome);
  for (const auto& [handle, replica] : replicas) {
    data_files_.erase(handle);
    compressed_files_.erase(handle);
    if (replica->damaged())
      out_.problems.push_back(StrCat("chunk=", handle, " ", replica->damage()));
  }
  data_files_.merge(compressed_files_);
  for (ChunkHandle handle : data_files_)
    if (Find(handle) == nullptr) out_.removals.push_back(handle);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<RecoveredStore> RecoverStore(FileSystem& fs, const std::string& directory,
                                            Journal& journal, const RecoverStoreOptions& options) {
  return Recovery(fs, directory, journal, options).Run();
}

}  // namespace appendfs
