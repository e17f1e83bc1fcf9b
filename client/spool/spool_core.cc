#include "client/spool/spool_core.h"

#include <glog/logging.h>

#include <algorithm>
#include <limits>
#include <sstream>
#include <utility>

#include "client/spool/provisional_inode.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr Duration kDiskRetryInterval = std::chrono::seconds(1);
constexpr uint64_t kMaxCompactionBytes = 4 << 20;
// Each refused batch costs several syncs, during which other files wait for the disk.
constexpr size_t kMaxRefusalsPerWork = 16;
// A full spool has at least this many segments, because space is freed only in whole segments.
constexpr uint64_t kMinSegments = 16;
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
  options.segment_bytes = std::min(options.segment_bytes, options.limit_bytes / kMinSegments);
  std::unique_ptr<SpoolCore> core(new SpoolCore(disk, directory, options));
  std::vector<SpoolJournal::Found> found;
  APPENDFS_ASSIGN_OR_RETURN(core->journal_, SpoolJournal::Open(disk, std::move(directory),
                                                               {options.segment_bytes}, found));
  core->Recover(std::move(found));
  APPENDFS_RETURN_IF_ERROR(
      core->locks_.Load([&core](InodeId inode) { return core->queues_.contains(inode); }));
  core->refused_files_ = core->refused_.files();
  return core;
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
    for (const Written& one : queue.written) recovered.bytes += one.bytes;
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
  for (size_t i = 0; i < std::min(queue.size(), kMaxRefusalsPerWork); ++i) {
    if (queue.SequenceAt(i) > refusal->second.through) break;
    queue.done = queue.SequenceAt(i);
    queue.refused.emplace(queue.done, refusal->second.why);
  }
}

absl::StatusOr<SpooledBatch> SpoolCore::Get(const Queue& queue, size_t index) const {
  if (index >= queue.written.size()) return queue.unwritten[index - queue.written.size()].batch;
  APPENDFS_ASSIGN_OR_RETURN(SpoolJournal::Entry entry,
                            journal_->Read(queue.written[index].location));
  return SpooledBatch{queue.written[index].sequence, entry.record.expected,
                      std::move(entry.bytes),        entry.record.crc32c,
                      entry.record.records,          queue.written[index].time};
}

absl::Status SpoolCore::SaveRefused(InodeId inode, const Queue& queue) {
  APPENDFS_ASSIGN_OR_RETURN(const SpooledBatch batch, Get(queue, 0));
  const absl::Status& why = queue.refused.at(batch.sequence);
  APPENDFS_RETURN_IF_ERROR(refused_.Save(inode, batch.bytes.view()));
  refused_records_ += batch.records;
  const std::string path = refused_.paths().PathOf(inode);
  last_refusal_ = StrCat("records for ", path.empty() ? StrCat("inode ", inode) : path,
                         " were refused: ", FromAbsl(why.message()));
  refused_files_ = refused_.files();
  LOG(ERROR) << "cannot append " << batch.records << " spooled records: inode=" << inode << ": "
             << why.message() << "; they are saved in " << refused_.PathOf(inode);
  return absl::OkStatus();
}

void SpoolCore::RemoveDone(InodeId inode, Queue& queue, Output& output) {
  while (queue.size() > 0) {
    const bool on_disk = !queue.written.empty();
    const Sequence first = queue.SequenceAt(0);
    if (first > queue.done) break;
    if (queue.refused.contains(first)) {
      if (absl::Status saved = SaveRefused(inode, queue);
          !saved.ok() && !HasReason(saved, v1::CHECKSUM_MISMATCH)) {
        RecordError(saved);
        break;
      }
      queue.refused.erase(first);
    }
    uint64_t bytes = 0, records = 0;
    if (on_disk) {
      const Written front = queue.written.front();
      records = front.records;
      queue.written.pop_front();
      journal_->Release(front.location);
      bytes = front.bytes;
      held_bytes_ -= bytes;
      queue.unmarked.push_back(front.location);
      unwritten_.insert(inode);
    } else {
      bytes = queue.unwritten.front().batch.bytes.size();
      records = queue.unwritten.front().batch.records;
      queue.unwritten.pop_front();
      unwritten_bytes_ -= bytes;
      output.durable_bytes += bytes;
      output.released.emplace_back(inode, first);
    }
    queue.gone = first;
    if (IsProvisional(inode)) output.refused.emplace_back(inode, bytes);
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

// A torn write keeps a prefix of these entries. Each move stands right before its first batch, so
// that this prefix is also a prefix of each file's queue.
std::vector<SpoolJournal::Entry> SpoolCore::EntriesToWrite() const {
  std::vector<SpoolJournal::Entry> entries;
  for (InodeId inode : unwritten_) {
    const Queue& queue = queues_.at(inode);
    if (!queue.unmarked.empty())
      entries.push_back({{.inode = inode, .sequence = queue.gone, .mark = true}, Buffer()});
    auto move = moves_.begin();
    for (const Unwritten& one : queue.unwritten) {
      for (; move != moves_.end(); ++move) {
        if (move->moved_to != inode) continue;
        if (move->sequence >= one.batch.sequence) break;
        entries.push_back({*move, Buffer()});
      }
      if (!one.moved) entries.push_back({ToRecord(inode, one.batch), one.batch.bytes});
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
  refused_.paths().Save([this](InodeId inode) { return queues_.contains(inode); });
  std::vector<SpoolJournal::Location> batch_locations;
  for (size_t i = 0; i < entries.size(); ++i)
    if (!entries[i].record.mark && !entries[i].record.moved_to)
      batch_locations.push_back(locations[i]);
  auto location = batch_locations.begin();
  moves_.clear();
  for (InodeId inode : unwritten_) {
    Queue& queue = queues_.at(inode);
    queue.unmarked.clear();
    for (const Unwritten& one : queue.unwritten) {
      if (one.moved) {
        queue.written.push_back(*one.moved);
        continue;
      }
      const auto bytes = static_cast<uint32_t>(one.batch.bytes.size());
      queue.written.push_back(
          {one.batch.sequence, *location, bytes, one.batch.records, one.batch.written});
      journal_->Hold(*location++);
      held_bytes_ += bytes;
      output.durable_bytes += bytes;
    }
    if (!queue.unwritten.empty()) output.durable.emplace_back(inode, queue.written.back().sequence);
    queue.unwritten.clear();
    changed_.insert(inode);
  }
  unwritten_bytes_ = 0;
  unwritten_.clear();
  return absl::OkStatus();
}

void SpoolCore::KeepReserve() {
  keeps_reserve_ = true;
  has_reserve_ = reserve_.Create();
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
// part. In the last eighth of the capacity it cannot wait.
bool SpoolCore::NeedsCompaction() const {
  if (journal_->oldest() == 0) return false;
  uint64_t waits = held_bytes_;
  for (const auto& [inode, queue] : queues_)
    waits += queue.written.size() * spool_format::kRecordHeaderBytes;
  const uint64_t bytes = journal_->bytes(), eighth = options_.limit_bytes / 8;
  return bytes >= 2 * waits + 4 * options_.segment_bytes ||
         (bytes >= options_.limit_bytes - eighth && bytes >= waits + eighth);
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
  if (IsProvisional(inode)) return;
  Load load{inode, {}};
  // A disk that rejects marks may never accept one again, so deliver the readable batches anyway.
  // If they are sent again later, the cluster deduplicates them.
  const size_t unmarked = error_.ok() ? queue.unmarked.size() : 0;
  while (queue.loaded < queue.size() && queue.loaded + unmarked < options_.window_batches) {
    const size_t at = queue.loaded;
    if (at >= queue.written.size() && queue.unwritten[at - queue.written.size()].moved) break;
    const uint64_t bytes = at < queue.written.size()
                               ? queue.written[at].bytes
                               : queue.unwritten[at - queue.written.size()].batch.bytes.size();
    if (at > 0 && (queue.loaded_bytes + bytes > options_.window_bytes ||
                   loaded_bytes_ + bytes > options_.loaded_bytes))
      break;
    absl::StatusOr<SpooledBatch> batch = Get(queue, at);
    if (HasReason(batch.status(), v1::CHECKSUM_MISMATCH)) {
      LOG(ERROR) << "inode=" << inode << ": " << queue.written[at].records
                 << " records are lost: " << batch.status().message();
      output.lost.push_back({inode, queue.written[at].sequence, bytes, batch.status()});
      journal_->Release(queue.written[at].location);
      held_bytes_ -= bytes;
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
  Output output;
  if (now >= disk_retry_at_) error_ = absl::OkStatus();
  for (InodeId inode : changed_) {
    RefuseNext(inode, queues_.at(inode));
    RemoveDone(inode, queues_.at(inode), output);
  }
  const bool due = MustWrite(now);
  if (due) {
    RecordError(WriteWithReserve(output));
    urgent_ = false;
    next_write_ = now + options_.write_interval;
  }
  if (HasReason(error_, v1::NO_SPACE) && (due || urgent_)) {
    RecordError(MarkInPlace());
    urgent_ = false;
  }
  compacting_ = false;
  if (now >= disk_retry_at_ && !is_draining_ && NeedsCompaction()) {
    const absl::StatusOr<bool> moved = CompactOldest();
    RecordError(moved.status());
    compacting_ = moved.ok() && *moved;
  }
  refusing_ = false;
  const std::set<InodeId> changed = std::exchange(changed_, {});
  for (InodeId inode : changed) {
    Queue& queue = queues_.at(inode);
    Fill(inode, queue, output);
    if (const auto refusal = undeliverable_.find(inode);
        refusal != undeliverable_.end() && queue.size() > 0 &&
        queue.SequenceAt(0) <= refusal->second.through) {
      refusing_ = true;
      changed_.insert(inode);
    }
    if (queue.size() > 0 || !queue.unmarked.empty()) continue;
    output.empty.push_back(inode);
    locks_.Set(inode, ClientId());
    unwritten_.erase(inode);
    queues_.erase(inode);
  }
  if (!error_.ok()) {  // after a disk error, the next Work processes these files again
    for (InodeId inode : changed)
      if (queues_.contains(inode)) changed_.insert(inode);
    if (now >= disk_retry_at_) disk_retry_at_ = now + kDiskRetryInterval;
  }
  if (queues_.empty()) journal_->End();
  RestoreReserve(now);
  return output;
}

Duration SpoolCore::NextWork() const {
  if (!error_.ok()) return disk_retry_at_;
  // Compact in steps: it may be gigabytes, and other work needs the disk.
  if (compacting_ || refusing_) return Duration::zero();
  return unwritten_.empty() ? Duration::max() : next_write_;
}

SpoolContents SpoolCore::GetContents() const {
  SpoolContents contents;
  contents.bytes = held_bytes_ + unwritten_bytes_;
  contents.files = queues_.size();
  contents.unwritten_bytes = unwritten_bytes_;
  contents.loaded_records = loaded_records_;
  contents.refused_records = refused_records_;
  contents.refused_files = refused_files_;
  contents.last_refusal = last_refusal_;
  contents.error = error_;
  contents.is_draining = is_draining_;
  uint64_t oldest = std::numeric_limits<uint64_t>::max();
  contents.held = SequenceRange::Empty();
  for (const auto& [inode, queue] : queues_) {
    const bool is_provisional = IsProvisional(inode);
    contents.provisional_files += is_provisional && queue.size() > 0 ? 1 : 0;
    if (is_provisional)
      for (const Unwritten& one : queue.unwritten)
        contents.unwritten_provisional_bytes += one.batch.bytes.size();
    const auto hold = [&held = contents.held, is_provisional](Sequence first, Sequence last) {
      // The sequences of a provisional inode belong to no session.
      if (!is_provisional) held = {std::min(held.oldest, first), std::max(held.newest, last)};
    };
    // The next mount would recover the unmarked batches again. Their sequence numbers are not kept,
    // so the range starts at zero.
    if (!queue.unmarked.empty()) hold(Sequence(), queue.gone);
    if (!queue.written.empty()) hold(queue.written.front().sequence, queue.written.back().sequence);
    if (!queue.unwritten.empty())
      hold(queue.unwritten.front().batch.sequence, queue.unwritten.back().batch.sequence);
    contents.batches += queue.size();
    if (!queue.written.empty())
      oldest = std::min(oldest, queue.written.front().time.wall_ns);
    else if (!queue.unwritten.empty())
      oldest = std::min(oldest, queue.unwritten.front().batch.written.wall_ns);
  }
  if (contents.batches > 0) contents.oldest_ns = oldest;
  return contents;
}

}  // namespace appendfs
