#include "client/spool/spool_core.h"

#include <glog/logging.h>

#include <algorithm>
#include <limits>
#include <sstream>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "client/spool/provisional_inode.h"
#include "client/spool/unfinished_lines.h"
#include "common/invariants.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr Duration kDiskRetryInterval = std::chrono::seconds(1);
constexpr uint64_t kMaxCompactionBytes = 4 << 20;
// Other files wait for the disk during a step, so each step refuses a limited amount.
constexpr size_t kMaxRefusalsPerWork = 1024;
constexpr uint64_t kMinWriteBytes = 64 << 10, kMaxWriteBytes = 4 << 20;  // per file
constexpr uint32_t kInvalidEmptyCrc =
    1;  // this CRC never matches an empty payload, so it marks a lost batch

spool_format::Record ToRecord(InodeId inode, const SpooledBatch& batch) {
  return {.inode = inode,
          .sequence = batch.sequence,
          .expected = batch.expected,
          .bytes = static_cast<uint32_t>(batch.bytes.size()),
          .crc32c = batch.crc32c,
          .records = batch.records,
          .written_ns = batch.written.wall_ns,
          .span_ms = batch.written.span_ms};
}

}  // namespace

absl::Status SpooledLocks::Load(absl::FunctionRef<bool(InodeId)> has_batches) {
  const absl::StatusOr<std::string> text = ReadWholeFile(disk_, spool_ + "/locks");
  if (HasReason(text.status(), v1::NO_ENTRY)) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(text.status());
  std::istringstream lines(*text);
  for (uint64_t inode = 0, session = 0; lines >> inode >> session;) {
    if (has_batches(InodeId(inode)))
      sessions_[InodeId(inode)] = ClientId(session);
    else
      changed_ = true;
  }
  return absl::OkStatus();
}

ClientId SpooledLocks::Find(InodeId inode) const {
  const auto found = sessions_.find(inode);
  return found == sessions_.end() ? ClientId() : found->second;
}

void SpooledLocks::Set(InodeId inode, ClientId session) {
  if (Find(inode) == session) return;
  changed_ = true;
  if (session)
    sessions_[inode] = session;
  else
    sessions_.erase(inode);
}

absl::Status SpooledLocks::Save() {
  if (!changed_) return absl::OkStatus();
  std::string text;
  for (const auto& [inode, session] : sessions_) text += StrCat(inode, " ", session, "\n");
  const std::string path = spool_ + "/locks";
  absl::Status saved = text.empty() ? disk_.Remove(path) : ReplaceFile(disk_, path, text);
  if (text.empty() && (saved.ok() || HasReason(saved, v1::NO_ENTRY)))
    saved = disk_.SyncDirectory(spool_);
  changed_ = !saved.ok();
  return saved;
}

absl::StatusOr<std::unique_ptr<SpoolCore>> SpoolCore::Open(FileSystem& disk, std::string directory,
                                                           SpoolOptions options) {
  std::unique_ptr<SpoolCore> core(new SpoolCore(disk, directory, options));
  std::vector<SpoolJournal::Found> found;
  APPENDFS_ASSIGN_OR_RETURN(core->journal_, SpoolJournal::Open(disk, std::move(directory),
                                                               {options.segment_bytes}, found));
  // The note comes first, because the next two steps delete the evidence.
  if (const uint64_t damaged = core->journal_->damaged_bytes() + core->journal_->missing_bytes();
      damaged != 0)
    core->refused_.NoteLoss(StrCat(
        damaged,
        " bytes of the journal are damaged or missing: undelivered records in them are lost"));
  core->journal_->ResetExtent().IgnoreError();  // a read-only disk must still deliver
  core->Recover(std::move(found));
  if (options.recovers_lines) APPENDFS_RETURN_IF_ERROR(core->RecoverLines());
  APPENDFS_RETURN_IF_ERROR(
      core->locks_.Load([&core](InodeId inode) { return core->queues_.contains(inode); }));
  core->Recount();
  return core;
}

absl::Status SpoolCore::RecoverLines() {
  absl::StatusOr<UnfinishedLines::ByLog> lines = UnfinishedLines::Read(disk_, directory_);
  if (HasReason(lines.status(), v1::CHECKSUM_MISMATCH)) {
    refused_.NoteLoss(StrCat(FromAbsl(lines.status().message()), ": its lines are lost"));
    UnfinishedLines::Write(disk_, directory_, {}).IgnoreError();
    return absl::OkStatus();
  }
  if (!lines.ok() || lines->empty()) return lines.status();
  for (const auto& [log, line] : *lines) {
    if (Has(log) && queues_.at(log).written.back().sequence >= line.sequence) continue;
    const SpooledBatch batch{.sequence = line.sequence,
                             .bytes = Buffer::From(std::string(line.bytes)),
                             .crc32c = Crc32c(line.bytes),
                             .records = 1,
                             .written = {.wall_ns = line.written_ns}};
    const SpoolJournal::Entry entry{ToRecord(log, batch), batch.bytes};
    if (const auto locations = journal_->Append({&entry, 1}); locations.ok())
      Recover({{entry.record, locations->front()}});
    else if (!refused_.Save(log, line.bytes).ok())  // a full disk has a reserve for that
      return absl::OkStatus();  // a read-only disk must still deliver, and keeps the file
  }
  UnfinishedLines::Write(disk_, directory_, {}).IgnoreError();  // outdated lines do no harm
  return absl::OkStatus();
}

void SpoolCore::Recover(std::vector<SpoolJournal::Found> found) {
  for (const auto& [record, location] : SpoolJournal::PendingBatches(std::move(found))) {
    queues_[record.inode].written.push_back(
        {record.sequence,
         location,
         record.bytes,
         record.records,
         {.wall_ns = record.written_ns, .span_ms = record.span_ms}});
    journal_->Hold(location);
    held_bytes_ += record.bytes;
    queues_[record.inode].written_bytes += record.bytes;
    changed_.insert(record.inode);
  }
  if (queues_.empty()) journal_->End();
}

std::vector<RecoveredSpoolFile> SpoolCore::GetRecovered() const {
  std::vector<RecoveredSpoolFile> all;
  for (const auto& [inode, queue] : queues_) {
    RecoveredSpoolFile& recovered = all.emplace_back();
    recovered.inode = inode;
    recovered.lock_session = locks_.Find(inode);
    recovered.newest = queue.written.back().sequence;
    recovered.bytes = queue.written_bytes;
  }
  return all;
}

uint64_t SpoolCore::RecordsInDoubt() const {
  uint64_t records = 0;
  for (const auto& [inode, queue] : queues_)
    for (size_t i = 0; i < std::min(queue.written.size(), options_.window_batches); ++i)
      records += IsProvisional(inode) ? 0 : queue.written[i].records;
  return records;
}

void SpoolCore::Put(InodeId inode, SpooledBatch batch) {
  unwritten_bytes_ += batch.bytes.size();
  queues_[inode].unwritten.push_back({std::move(batch)});
  unwritten_.insert(inode);
  changed_.insert(inode);
}

void SpoolCore::Done(InodeId inode, Sequence sequence) {
  const auto found = queues_.find(inode);
  if (found == queues_.end()) return;
  found->second.done = std::max(found->second.done, sequence);
  changed_.insert(inode);
}

void SpoolCore::Refuse(InodeId inode, Sequence sequence, const absl::Status& why) {
  const auto found = queues_.find(inode);
  if (found != queues_.end()) found->second.refused.emplace(sequence, why);
}

void SpoolCore::Move(InodeId from, InodeId to, Sequence base) {
  const auto source = queues_.find(from);
  if (source == queues_.end() || source->second.size() == 0) return;
  spool_format::Record move{.inode = from, .sequence = base, .moved_to = to};
  if (const uint64_t first = source->second.SequenceAt(0).value(); first > 1)
    move.expected = FileOffset(first - 1);
  Queue& target = queues_[to];
  for (Written one : std::exchange(source->second.written, {})) {
    one.sequence = Sequence(base.value() + one.sequence.value());
    target.unwritten.push_back({{.sequence = one.sequence, .written = one.time}, one});
  }
  for (Unwritten& one : std::exchange(source->second.unwritten, {})) {
    one.batch.sequence = Sequence(base.value() + one.batch.sequence.value());
    target.unwritten.push_back(std::move(one));
  }
  source->second.written_bytes = 0;
  moves_.push_back(move);
  unwritten_.insert(to);
  changed_.insert({from, to});
  urgent_ = true;
}

void SpoolCore::RefuseAll(InodeId inode, const absl::Status& why, Sequence through) {
  Refusal& refusal = undeliverable_[inode];
  if (through > refusal.through) refusal = {why, through};
  if (queues_.contains(inode)) changed_.insert(inode);
}

std::optional<Sequence> SpoolCore::Oldest(InodeId inode) const {
  const auto found = queues_.find(inode);
  if (found == queues_.end() || found->second.size() == 0) return std::nullopt;
  return found->second.SequenceAt(0);
}

void SpoolCore::RefuseNext(InodeId inode, Queue& queue) {
  const auto refusal = undeliverable_.find(inode);
  if (refusal == undeliverable_.end()) return;
  uint64_t bytes = 0;
  for (size_t i = 0; i < std::min(queue.size(), kMaxRefusalsPerWork); ++i) {
    const Sequence sequence = queue.SequenceAt(i);
    bytes += queue.BytesAt(i);
    if (sequence > refusal->second.through || (i > 0 && bytes > DeadLetterFiles::kReserveBytes))
      break;
    queue.done = std::max(queue.done, sequence);
    queue.refused.emplace(sequence, refusal->second.why);
  }
}

bool SpoolCore::IsDiscarding(InodeId inode, const Queue& queue) const {
  if (queue.size() == 0) return false;
  const auto refusal = undeliverable_.find(inode);
  return queue.SequenceAt(0) <= queue.dropped ||
         (refusal != undeliverable_.end() && queue.SequenceAt(0) <= refusal->second.through);
}

std::vector<SpoolBacklog> SpoolCore::FindBacklogs(const std::string& file) const {
  const std::string wanted = file.starts_with('/') ? SpooledPaths::EscapePath(file) : "";
  const auto matches = [&](InodeId inode, const std::string& name) {
    return inode && (wanted.empty() ? file == StrCat(inode) : name == wanted);
  };
  std::map<InodeId, SpoolBacklog> found;
  for (const auto& [inode, name] : refused_.paths().names())
    if (matches(inode, name)) found[inode].path = refused_.paths().PathOf(inode);
  for (const auto& [name, saved] : refused_.saved())
    if (matches(saved.inode, saved.log_name)) found[saved.inode].refused_bytes += saved.bytes;
  for (const auto& [inode, queue] : queues_) {
    if (!found.contains(inode) && !matches(inode, "")) continue;
    SpoolBacklog& backlog = found[inode];
    backlog.bytes = queue.written_bytes;
    for (const Written& one : queue.written) backlog.records += one.records;
    for (const Unwritten& one : queue.unwritten) {
      backlog.bytes += one.moved ? one.moved->bytes : one.batch.bytes.size();
      backlog.records += one.moved ? one.moved->records : one.batch.records;
    }
  }
  std::vector<SpoolBacklog> backlogs;
  for (const auto& [inode, backlog] : found) backlogs.emplace_back(backlog).inode = inode;
  return backlogs;
}

void SpoolCore::Drop(InodeId inode, Sequence through) {
  const auto found = queues_.find(inode);
  if (found == queues_.end()) return;
  found->second.dropped = through;
  Done(inode, through);
  // A Move may follow before the next Work, and must not take these batches along.
  RemoveDone(inode, found->second, next_output_);
  urgent_ = true;
}

absl::Status SpoolCore::Erase(InodeId inode) {
  journal_->End();
  erase_through_ = journal_->newest();
  return refused_.Remove(inode);
}

void SpoolCore::NoteDuplicates(uint64_t records) {
  std::string text = StrCat("up to ", records,
                            " records may have been appended twice, because the spool has lost its "
                            "session; check these logs:");
  for (const auto& [inode, queue] : queues_)
    if (!IsProvisional(inode))
      text += StrCat(" inode ", inode, " (", refused_.paths().NameOf(inode), ")");
  refused_.NoteDuplicates(text);
}

void SpoolCore::Recount() {
  refused_.Recount();
  other_bytes_ = 0;
  for (const char* name : {"room", "room-for-moves", "names", "pending", "paths", "locks",
                           UnfinishedLines::kFileName}) {
    const auto file = disk_.Open(StrCat(directory_, "/", name), FileSystem::OpenMode::kRead);
    if (file.ok()) other_bytes_ += (*file)->Size().value_or(0);
  }
  changed_.insert(postponed_.begin(), postponed_.end());
  UpdateBudget();
}

void SpoolCore::UpdateBudget() {
  const FileSystem::Space space = disk_.GetSpace(directory_).value_or(FileSystem::Space());
  budget_ = SpoolBudget(options_,
                        {.record_bytes = journal_->bytes() + refused_.bytes(),
                         .record_files = journal_->segments() + refused_.files(),
                         .other_bytes = other_bytes_},
                        {space.total_bytes, space.available_bytes},
                        {space.total_inodes, space.available_inodes});
  journal_->set_segment_bytes(budget_.segment_bytes());
}

void SpoolCore::UpdateTotals(const std::set<InodeId>& files) {
  for (const InodeId inode : files) {
    const auto found = queues_.find(inode);
    if (found == queues_.end()) {
      totals_.Set(inode, std::nullopt);
      continue;
    }
    const Queue& queue = found->second;
    SpoolTotals::Log log{refused_.paths().NameOf(inode), queue.journal_bytes(),
                         queue.written.size(), queue.size()};
    if (queue.size() > 0)
      log.oldest_ns = queue.written.empty() ? queue.unwritten.front().batch.written.wall_ns
                                            : queue.written.front().time.wall_ns;
    if (IsProvisional(inode)) {  // its sequences belong to no session
      log.provisional_files = queue.size() > 0 ? 1 : 0;
      for (const Unwritten& one : queue.unwritten)
        log.unwritten_provisional_bytes += one.batch.bytes.size();
    } else {
      if (queue.size() > 0) log.held = {queue.SequenceAt(0), queue.SequenceAt(queue.size() - 1)};
      // The next mount would recover the unmarked batches again. Their sequence numbers are not
      // kept, so the range starts at zero.
      if (!queue.unmarked.empty()) log.held = {Sequence(), std::max(log.held.newest, queue.gone)};
    }
    totals_.Set(inode, std::move(log));
  }
}

void SpoolCore::UpdateShares(SpoolShares& shares) {
  UpdateTotals(changed_);
  shares.budget = budget_;
  shares.refused_bytes.clear();
  std::map<std::string, uint64_t> by_name;
  for (const auto& [name, saved] : refused_.saved()) {
    if (!saved.log_name.empty())
      by_name[saved.log_name] += saved.bytes;
    else if (budget_.IsLarge(saved.bytes))
      shares.budget.AddLarge(saved.bytes);
    if (budget_.IsLarge(saved.bytes) || Has(saved.inode))
      shares.refused_bytes[saved.inode] += saved.bytes;
  }
  totals_.UpdateShares(std::move(by_name), shares);
}

absl::StatusOr<SpooledBatch> SpoolCore::Get(const Queue& queue, size_t index) const {
  if (index >= queue.written.size()) return queue.unwritten[index - queue.written.size()].batch;
  APPENDFS_ASSIGN_OR_RETURN(SpoolJournal::Entry entry,
                            journal_->Read(queue.written[index].location));
  return SpooledBatch{queue.written[index].sequence, entry.record.expected,
                      std::move(entry.bytes),        entry.record.crc32c,
                      entry.record.records,          queue.written[index].time,
                      std::move(entry.stamps)};
}

// Saves several of the oldest batches at once, because a save costs three syncs.
absl::Status SpoolCore::SaveRefused(InodeId inode, Queue& queue) {
  const absl::Status why = queue.refused.at(queue.SequenceAt(0));
  std::string bytes;
  uint64_t records = 0;
  size_t count = 0;
  for (; count < queue.size() && !queue.IsMoving(count); ++count) {
    const Sequence sequence = queue.SequenceAt(count);
    if (sequence > queue.done || !queue.refused.contains(sequence) ||
        (count > 0 && bytes.size() + queue.BytesAt(count) > DeadLetterFiles::kReserveBytes))
      break;
    const absl::StatusOr<SpooledBatch> batch = Get(queue, count);
    if (!batch.ok() && count > 0) break;
    APPENDFS_RETURN_IF_ERROR(batch.status());
    bytes += batch->bytes.view();
    records += batch->records;
  }
  const bool is_new_file = !refused_.HasFile(inode);
  APPENDFS_RETURN_IF_ERROR(refused_.Save(inode, bytes));
  for (size_t i = 0; i < count; ++i) queue.refused.erase(queue.SequenceAt(i));
  if (is_new_file) UpdateBudget();
  refused_records_ += records;
  const std::string path = refused_.paths().PathOf(inode);
  last_refusal_ = StrCat("records for ", path.empty() ? StrCat("inode ", inode) : path,
                         " were refused: ", FromAbsl(why.message()));
  // A line for each save would turn a storm into a storm in the mount's own log.
  if (!std::exchange(queue.has_logged_refusal, true))
    LOG(ERROR) << "cannot append spooled records: inode=" << inode << ": " << why.message()
               << "; they are saved in " << refused_.PathOf(inode);
  return absl::OkStatus();
}

void SpoolCore::RemoveDone(InodeId inode, Queue& queue, Output& output) {
  postponed_.erase(inode);
  while (queue.size() > 0) {
    const bool on_disk = !queue.written.empty();
    const Sequence first = queue.SequenceAt(0);
    if (first > queue.done || queue.IsMoving(0)) break;
    if (first > queue.dropped && queue.refused.contains(first)) {
      // This is no disk error, which would delay the writes of all other files.
      if (!budget_.allows_refused_file() && !refused_.HasFile(inode)) {
        postponed_.insert(inode);
        break;
      }
      if (absl::Status saved = SaveRefused(inode, queue);
          !saved.ok() && !HasReason(saved, v1::CHECKSUM_MISMATCH)) {
        RecordError(saved);
        break;
      }
    }
    queue.refused.erase(first);
    uint64_t bytes = 0, records = 0;
    if (on_disk) {
      const Written front = queue.written.front();
      records = front.records;
      queue.written.pop_front();
      journal_->Release(front.location);
      bytes = front.bytes;
      held_bytes_ -= bytes;
      queue.written_bytes -= bytes;
      queue.unmarked.push_back(front.location);
      unwritten_.insert(inode);
    } else {
      bytes = queue.unwritten.front().batch.bytes.size();
      records = queue.unwritten.front().batch.records;
      queue.unwritten.pop_front();
      unwritten_bytes_ -= bytes;
      output.durable_bytes += bytes;
      output.freed[inode] += bytes;
      output.released.emplace_back(inode, first);
    }
    queue.gone = first;
    if (IsProvisional(inode) && first > queue.dropped) output.refused.emplace_back(inode, bytes);
    if (queue.loaded == 0) continue;
    --queue.loaded;
    queue.loaded_bytes -= bytes;
    loaded_bytes_ -= bytes;
    loaded_records_ -= records;
  }
  // Write the marks before unmarked batches fill the window.
  if (queue.unmarked.size() >= options_.window_batches / 3) urgent_ = true;
}

bool SpoolCore::MustWrite(Duration now) const {
  if (unwritten_.empty() || now < disk_retry_at_) return false;
  return urgent_ || unwritten_bytes_ >= options_.write_bytes || now >= next_write_;
}

// A storm's whole queue in one write would delay the syncs of other files, and would make a segment
// that is too large to be copied or freed within the budget.
size_t SpoolCore::BatchesToWrite(const Queue& queue) const {
  if (!moves_.empty()) return queue.unwritten.size();
  const uint64_t limit = std::clamp(budget_.segment_bytes(), kMinWriteBytes, kMaxWriteBytes);
  size_t count = 0;
  for (uint64_t bytes = 0; count < queue.unwritten.size() && bytes < limit; ++count)
    bytes += queue.unwritten[count].batch.bytes.size();
  return count;
}

// A torn write keeps a prefix of these entries. Each move stands right before its first batch, so
// that this prefix is also a prefix of each file's queue.
std::vector<SpoolJournal::Entry> SpoolCore::EntriesToWrite() const {
  std::vector<SpoolJournal::Entry> entries;
  for (InodeId inode : unwritten_) {
    const Queue& queue = queues_.at(inode);
    if (!queue.unmarked.empty())
      entries.push_back({{.inode = inode, .sequence = queue.gone, .mark = true}, Buffer()});
    auto move = moves_.begin();
    for (size_t i = 0, count = BatchesToWrite(queue); i < count; ++i) {
      const Unwritten& one = queue.unwritten[i];
      for (; move != moves_.end(); ++move) {
        if (move->moved_to != inode) continue;
        if (move->sequence >= one.batch.sequence) break;
        entries.push_back({*move, Buffer()});
      }
      if (!one.moved)
        entries.push_back({ToRecord(inode, one.batch), one.batch.bytes, one.batch.stamps});
    }
  }
  return entries;
}

absl::Status SpoolCore::Write(Output& output) {
  const std::vector<SpoolJournal::Entry> entries = EntriesToWrite();
  std::vector<SpoolJournal::Location> locations;
  if (!entries.empty()) {
    APPENDFS_RETURN_IF_ERROR(locks_.Save());
    APPENDFS_ASSIGN_OR_RETURN(locations, journal_->Append(entries));
  }
  SavePaths();
  std::vector<SpoolJournal::Location> batch_locations;
  for (size_t i = 0; i < entries.size(); ++i)
    if (!entries[i].record.mark && !entries[i].record.moved_to)
      batch_locations.push_back(locations[i]);
  auto location = batch_locations.begin();
  std::set<InodeId> unfinished;
  for (InodeId inode : unwritten_) {
    Queue& queue = queues_.at(inode);
    queue.unmarked.clear();
    const size_t count = BatchesToWrite(queue);
    for (size_t i = 0; i < count; ++i, queue.unwritten.pop_front()) {
      const Unwritten& one = queue.unwritten.front();
      if (one.moved) {
        queue.written.push_back(*one.moved);
        queue.written_bytes += one.moved->bytes;
        continue;
      }
      const auto bytes = static_cast<uint32_t>(one.batch.bytes.size());
      queue.written.push_back(
          {one.batch.sequence, *location, bytes, one.batch.records, one.batch.written});
      journal_->Hold(*location++);
      queue.written_bytes += bytes;
      held_bytes_ += bytes;
      unwritten_bytes_ -= bytes;
      output.durable_bytes += bytes;
      output.freed[inode] += bytes;
    }
    if (count > 0) output.durable.emplace_back(inode, queue.written.back().sequence);
    if (!queue.unwritten.empty()) unfinished.insert(inode);
    changed_.insert(inode);
  }
  moves_.clear();
  unwritten_ = std::move(unfinished);
  return absl::OkStatus();
}

void SpoolCore::KeepReserve() {
  keeps_reserve_ = true;
  has_reserve_ = reserve_.Create();
  Recount();
}

bool SpoolCore::HasProvisional() const {
  return !moves_.empty() || (!queues_.empty() && IsProvisional(queues_.rbegin()->first));
}

absl::Status SpoolCore::WriteWithReserve(Output& output) {
  absl::Status written = Write(output);
  if (!has_reserve_) return written;
  is_draining_ =
      HasReason(written, v1::NO_SPACE) && (!moves_.empty() || (is_resolving_ && HasProvisional()));
  // The batches of other files would use up the reserve. They are delivered from memory first.
  const bool has_others = std::ranges::any_of(unwritten_, [this](InodeId inode) {
    return !IsProvisional(inode) && !queues_.at(inode).unwritten.empty();
  });
  if (!is_draining_ || (has_others && moves_.empty())) return written;
  has_reserve_ = false;
  return reserve_.Release() ? Write(output) : written;
}

void SpoolCore::RestoreReserve(Duration now) {
  if (!HasProvisional()) is_draining_ = false;
  if (!keeps_reserve_ || has_reserve_ || !error_.ok()) return;
  if (!queues_.empty() && (now < next_reserve_at_ || !reserve_.FitsTwice())) return;
  next_reserve_at_ = now + kDiskRetryInterval;
  has_reserve_ = reserve_.Create();
  if (has_reserve_) is_draining_ = false;
}

// Marks delivered batches without using new space, which is the only way to drain a full disk.
absl::Status SpoolCore::MarkInPlace() {
  std::vector<std::vector<SpoolJournal::Location>*> files;
  for (InodeId inode : unwritten_) {
    if (queues_.at(inode).unmarked.empty()) continue;
    files.push_back(&queues_.at(inode).unmarked);
    changed_.insert(inode);
  }
  return journal_->MarkInPlace(files);
}

// Returns true if the journal needs compaction, so that one long-blocked file does not pin all
// later segments. Moving live batches costs writes, so it normally waits until they are the smaller
// part. It cannot wait once delivered batches take the reserve of quiet logs.
bool SpoolCore::NeedsCompaction() const {
  if (IsErasing()) return true;
  if (journal_->segments() < 2) return false;
  const uint64_t waits = held_bytes_ + totals_.written_batches() * spool_format::kRecordHeaderBytes;
  const uint64_t dead = journal_->bytes() - std::min(journal_->bytes(), waits);
  return dead >= waits + 4 * budget_.segment_bytes() || budget_.NeedsCompaction(dead);
}

// Compaction: copies the live batches of the oldest segment to the end of the journal, a limited
// amount per call.
absl::StatusOr<bool> SpoolCore::CompactOldest() {
  const uint32_t oldest = journal_->oldest();
  std::vector<Written*> moved;
  std::vector<SpoolJournal::Entry> entries;
  uint64_t bytes = 0;
  for (auto& [inode, queue] : queues_)
    for (Written& one : queue.written) {
      if (one.location.segment != oldest || bytes >= kMaxCompactionBytes) continue;
      absl::StatusOr<SpoolJournal::Entry> entry = journal_->Read(one.location);
      // Keep a placeholder for a corrupt batch, so that its loss is reported when it is loaded.
      if (HasReason(entry.status(), v1::CHECKSUM_MISMATCH))
        entry = SpoolJournal::Entry{{.inode = inode,
                                     .sequence = one.sequence,
                                     .crc32c = kInvalidEmptyCrc,
                                     .records = one.records,
                                     .written_ns = one.time.wall_ns},
                                    Buffer()};
      APPENDFS_RETURN_IF_ERROR(entry.status());
      entry->record.inode = inode;  // the copy may outlive the move of this batch
      entry->record.sequence = one.sequence;
      bytes += one.bytes;
      entries.push_back(*std::move(entry));
      moved.push_back(&one);
    }
  if (entries.empty()) return false;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<SpoolJournal::Location> locations,
                            journal_->Append(entries));
  for (size_t i = 0; i < moved.size(); ++i) {
    const SpoolJournal::Location before = std::exchange(moved[i]->location, locations[i]);
    journal_->Hold(locations[i]);
    journal_->Release(before);
  }
  return true;
}

// A planted bug for the simulator: joins two batches, as if batch boundaries could change.
void SpoolCore::Join(Queue& queue, SpooledBatch& batch) {
  const absl::StatusOr<SpooledBatch> next = Get(queue, queue.loaded);
  if (!next.ok()) return;
  batch.sequence = next->sequence;
  batch.bytes = Buffer::From(StrCat(batch.bytes.view(), next->bytes.view()));
  batch.crc32c = ExtendCrc32c(batch.crc32c, next->bytes.view());
  ++queue.loaded;
  queue.loaded_bytes += next->bytes.size();
  loaded_bytes_ += next->bytes.size();
  loaded_records_ += next->records;
}

void SpoolCore::Fill(InodeId inode, Queue& queue, Output& output) {
  if (IsProvisional(inode) || IsDiscarding(inode, queue)) return;
  Load load{inode, {}};
  // A disk that rejects marks may never accept one again, so deliver the readable batches anyway.
  // If they are sent again later, the cluster deduplicates them.
  const size_t unmarked = error_.ok() ? queue.unmarked.size() : 0;
  while (queue.loaded < queue.size() && queue.loaded + unmarked < options_.window_batches) {
    const size_t at = queue.loaded;
    if (queue.IsMoving(at)) break;
    const uint64_t bytes = queue.BytesAt(at);
    if (at > 0 && (queue.loaded_bytes + bytes > options_.window_bytes ||
                   loaded_bytes_ + bytes > options_.loaded_bytes))
      break;
    absl::StatusOr<SpooledBatch> batch = Get(queue, at);
    if (HasReason(batch.status(), v1::CHECKSUM_MISMATCH)) {
      LOG(ERROR) << "inode=" << inode << ": " << queue.written[at].records
                 << " records are lost: " << batch.status().message();
      refused_.NoteLoss(StrCat(bytes, " bytes for inode ", inode, " (",
                               refused_.paths().NameOf(inode),
                               ") are lost: ", batch.status().message()));
      output.lost.push_back({inode, queue.written[at].sequence, bytes, batch.status()});
      journal_->Release(queue.written[at].location);
      held_bytes_ -= bytes;
      queue.written_bytes -= bytes;
      queue.written.erase(queue.written.begin() + static_cast<std::ptrdiff_t>(at));
      continue;
    }
    if (!batch.ok()) {
      RecordError(batch.status());
      break;
    }
    ++queue.loaded;
    queue.loaded_bytes += bytes;
    loaded_bytes_ += bytes;
    loaded_records_ += batch->records;
    if (PLANTED(kMarkUnanswered)) queue.done = batch->sequence;
    if (PLANTED(kJoinSpooled) && queue.loaded < queue.size()) Join(queue, *batch);
    load.batches.push_back(*std::move(batch));
  }
  if (!load.batches.empty()) output.load.push_back(std::move(load));
}

SpoolCore::Output SpoolCore::Work(Duration now) {
  Output output = std::exchange(next_output_, {});
  if (now >= disk_retry_at_) error_ = absl::OkStatus();
  for (InodeId inode : changed_) {
    RefuseNext(inode, queues_.at(inode));
    RemoveDone(inode, queues_.at(inode), output);
  }
  const bool due = MustWrite(now);
  if (due) {
    RecordError(WriteWithReserve(output));
    urgent_ = false;
    next_write_ = unwritten_.empty() ? now + options_.write_interval : now;
  }
  if (HasReason(error_, v1::NO_SPACE) && (due || urgent_)) {
    RecordError(MarkInPlace());
    urgent_ = false;
  }
  compacting_ = false;
  UpdateBudget();
  UpdateTotals(changed_);
  // Small segments are copied two at a time, so that compaction keeps ahead of the writers.
  int steps = 2 * budget_.segment_bytes() <= kMaxCompactionBytes ? 2 : 1;
  const bool was_erasing = IsErasing();
  while (steps-- > 0 && now >= disk_retry_at_ && !is_draining_ && NeedsCompaction()) {
    absl::StatusOr<bool> moved = CompactOldest();
    // On a full disk, a few records of a quiet log would pin all segments of a dropped backlog.
    if (IsErasing() && HasReason(moved.status(), v1::NO_SPACE) && refused_.ReleaseSpace()) {
      moved = CompactOldest();
      refused_.ReserveSpace();
    }
    RecordError(moved.status());
    compacting_ = moved.ok() && *moved;
    if (!compacting_) break;
  }
  if (was_erasing && !IsErasing()) refused_.ReserveSpace();
  refusing_ = false;
  const std::set<InodeId> changed = std::exchange(changed_, {});
  for (InodeId inode : changed) {
    Queue& queue = queues_.at(inode);
    Fill(inode, queue, output);
    if (IsDiscarding(inode, queue) && !postponed_.contains(inode)) {
      refusing_ = true;
      changed_.insert(inode);
    }
    if (queue.size() > 0 || !queue.unmarked.empty()) continue;
    output.empty.push_back(inode);
    locks_.Set(inode, ClientId());
    unwritten_.erase(inode);
    if (!IsProvisional(inode)) undeliverable_.erase(inode);
    queues_.erase(inode);
  }
  UpdateTotals(changed);
  if (!error_.ok()) {  // after a disk error, the next Work processes these files again
    for (InodeId inode : changed)
      if (queues_.contains(inode)) changed_.insert(inode);
    if (now >= disk_retry_at_) disk_retry_at_ = now + kDiskRetryInterval;
  }
  if (queues_.empty()) journal_->End();
  RestoreReserve(now);
  UpdateBudget();
  return output;
}

Duration SpoolCore::NextWork() const {
  if (!error_.ok()) return disk_retry_at_;
  // Compact in steps: it may be gigabytes, and other work needs the disk.
  if (compacting_ || refusing_) return Duration::zero();
  return unwritten_.empty() ? Duration::max() : next_write_;
}

SpoolContents SpoolCore::GetContents() {
  UpdateTotals(changed_);
  SpoolContents contents;
  contents.bytes = held_bytes_ + unwritten_bytes_;
  contents.files = queues_.size();
  contents.unwritten_bytes = unwritten_bytes_;
  contents.loaded_records = loaded_records_;
  contents.refused_records = refused_records_;
  contents.refused_files = refused_.files();
  contents.refused_bytes = refused_.bytes();
  contents.usable_bytes = budget_.capacity();
  contents.is_erasing = IsErasing();
  contents.last_refusal = last_refusal_;
  contents.error = error_;
  if (error_.ok() && !postponed_.empty())
    contents.error =
        MakeError(v1::NO_SPACE, "the disk has too few free inodes for another file in refused/");
  contents.is_draining = is_draining_;
  totals_.AddTo(contents);
  contents.room_bytes = budget_.RoomFor(contents.bytes, contents.batches);
  return contents;
}

absl::Status SpoolCore::CheckInvariants() const {
  uint64_t held = 0, unwritten = 0, loaded = 0, written_batches = 0;
  for (const auto& [inode, queue] : queues_) {
    APPENDFS_INVARIANT(queue.loaded <= queue.size());
    // Otherwise nothing would ever write these batches to the disk.
    APPENDFS_INVARIANT(queue.unwritten.empty() || unwritten_.contains(inode));
    uint64_t its_written = 0, its_loaded = 0;
    for (size_t i = 0; i < queue.size(); ++i) {
      APPENDFS_INVARIANT(i == 0 || queue.SequenceAt(i - 1) < queue.SequenceAt(i));
      (i < queue.written.size() ? its_written : unwritten) += queue.BytesAt(i);
      if (i < queue.loaded) its_loaded += queue.BytesAt(i);
    }
    APPENDFS_INVARIANT(its_written == queue.written_bytes && its_loaded == queue.loaded_bytes);
    for (const Unwritten& one : queue.unwritten) held += one.moved ? one.moved->bytes : 0;
    held += its_written;
    written_batches += queue.written.size();
    loaded += its_loaded;
  }
  APPENDFS_INVARIANT(held == held_bytes_ && unwritten == unwritten_bytes_);
  APPENDFS_INVARIANT(loaded == loaded_bytes_);
  APPENDFS_INVARIANT(!changed_.empty() || written_batches == totals_.written_batches());
  return absl::OkStatus();
}

}  // namespace appendfs
