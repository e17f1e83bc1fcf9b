#include "client/spool/spool.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/spool/provisional_inode.h"
#include "client/spool/spool_core.h"
#include "common/interruption.h"
#include "common/invariants.h"
#include "common/str_cat.h"
#include "common/wait.h"

namespace appendfs {
namespace {

constexpr Duration kRateOver = std::chrono::seconds(2);
constexpr uint64_t kMaxUnwrittenProvisionalBytes = 512 << 10;

}  // namespace

struct Spool::CoreOutput : SpoolCore::Output {};

Spool::Spool(const Clock& clock, Executor& thread, Options options)
    : clock_(clock), thread_(thread), options_(options) {}

Spool::~Spool() { Stop(); }

absl::StatusOr<std::unique_ptr<Spool>> Spool::Open(FileSystem& disk, const Clock& clock,
                                                   Executor& thread, std::string directory,
                                                   Options options) {
  std::unique_ptr<Spool> spool(new Spool(clock, thread, options));
  APPENDFS_ASSIGN_OR_RETURN(spool->core_,
                            SpoolCore::Open(disk, std::move(directory), spool->options_));
  spool->records_in_doubt_ = spool->core_->RecordsInDoubt();
  absl::MutexLock lock(&spool->mutex_);
  spool->contents_ = spool->core_->GetContents();
  spool->core_->UpdateShares(spool->shares_);
  return spool;
}

void Spool::Begin(Hooks hooks) {
  hooks_ = std::move(hooks);
  absl::flat_hash_map<InodeId, Known> files;
  for (const RecoveredSpoolFile& recovered : core_->GetRecovered())
    files[recovered.inode].file = hooks_.make_file(recovered);
  absl::MutexLock lock(&mutex_);
  files_ = std::move(files);
  was_used_ = !files_.empty();
  if (!files_.empty()) Wake();
}

void Spool::Stop() {
  absl::flat_hash_map<InodeId, Known> files;
  absl::MutexLock lock(&mutex_);
  stopped_ = true;
  files.swap(files_);
}

SpoolBudget::Admission Spool::Admit(InodeId inode, SpoolBudget::Write write) {
  using Admission = SpoolBudget::Admission;
  {
    absl::MutexLock lock(&mutex_);
    if (IsProvisional(inode) &&
        contents_.unwritten_provisional_bytes + requested_provisional_bytes_ >
            kMaxUnwrittenProvisionalBytes) {
      urgent_ = true;
      Wake();
      return Admission::kWait;
    }
    if (contents_.is_draining) return Admission::kOnlyDirect;
    if (shares_.budget.FitsCommonPart(write)) return Admission::kAccept;
  }
  const std::string name = hooks_.path_of ? SpooledPaths::EscapePath(hooks_.path_of(inode)) : "";
  absl::MutexLock lock(&mutex_);
  write.unwritten = contents_.unwritten_bytes + requested_bytes_;
  return shares_.budget.Admit(shares_.HoldingOf(inode, name), write);
}

bool Spool::is_full() const {
  absl::MutexLock lock(&mutex_);
  return contents_.is_draining || shares_.budget.is_full();
}

bool Spool::HasSpareCapacity(size_t max_logs) const {
  if (is_full()) return false;
  absl::MutexLock lock(&mutex_);
  return contents_.error.ok() && files_.size() <= max_logs;
}

void Spool::Put(InodeId inode, std::shared_ptr<File> file, std::vector<SpooledBatch> batches,
                bool urgent, ClientId lock_session) {
  absl::MutexLock lock(&mutex_);
  for (SpooledBatch& batch : batches) {
    WriteTime& written = batch.written;
    const Duration age = written.monotonic == WriteTime::kUnknown
                             ? Duration::zero()
                             : clock_.Monotonic() - written.monotonic;
    written.wall_ns = clock_.WallNanos();
    written.wall_ns -= std::min<uint64_t>(written.wall_ns, age.count());
    requested_bytes_ += batch.bytes.size();
    if (IsProvisional(inode)) requested_provisional_bytes_ += batch.bytes.size();
  }
  Known& known = files_[inode];
  known.file = std::move(file);
  ++known.requests;
  requests_.push_back({.inode = inode, .put = std::move(batches), .lock_session = lock_session});
  urgent_ |= urgent;
  was_used_ = true;
  Wake();
}

void Spool::Done(InodeId inode, Sequence sequence, uint64_t bytes, const absl::Status& refusal) {
  absl::MutexLock lock(&mutex_);
  const auto known = files_.find(inode);
  if (known == files_.end()) return;
  ++known->second.requests;
  requests_.push_back({inode, {}, sequence, refusal});
  if (refusal.ok()) shipped_bytes_ += bytes;
  const Duration now = clock_.Monotonic();
  if (const Duration passed = now - rate_since_; passed >= kRateOver) {
    rate_ = passed > 2 * kRateOver
                ? 0
                : static_cast<uint64_t>(static_cast<double>(shipped_bytes_ - rate_from_) /
                                        ToSeconds(passed));
    rate_since_ = now;
    rate_from_ = shipped_bytes_;
  }
  Wake();
}

void Spool::Move(InodeId from, InodeId to, std::shared_ptr<File> file, Sequence base) {
  absl::MutexLock lock(&mutex_);
  Known& known = files_[to];
  known.file = std::move(file);
  ++known.requests;
  requests_.push_back({.inode = to, .moved_from = from, .base = base});
  Wake();
}

void Spool::RefuseAll(InodeId inode, const absl::Status& why) {
  absl::MutexLock lock(&mutex_);
  if (stopped_) return;
  thread_.Post([this, inode, why] {
    if (hooks_.path_of) core_->SetPath(inode, hooks_.path_of(inode));
    core_->RefuseAll(inode, why);
    Work();
  });
}

void Spool::KeepReserve() {
  absl::MutexLock lock(&mutex_);
  if (stopped_) return;
  thread_.Post([this] {
    core_->KeepReserve();
    absl::MutexLock lock(&mutex_);
    core_->UpdateShares(shares_);
    contents_ = core_->GetContents();
  });
}

void Spool::SetResolving(bool is_resolving) {
  absl::MutexLock lock(&mutex_);
  if (stopped_) return;
  thread_.Post([this, is_resolving] {
    core_->SetResolving(is_resolving);
    Work();
  });
}

bool Spool::RefuseThrough(InodeId inode, Sequence through, const absl::Status& why) {
  const auto is_done = std::make_shared<PendingAnswer<bool>>();
  {
    absl::MutexLock lock(&mutex_);
    if (stopped_) return false;
    thread_.Post([this, inode, through, why, is_done] {
      if (hooks_.path_of) core_->SetPath(inode, hooks_.path_of(inode));
      core_->RefuseAll(inode, why, through);
      Work();
      const std::optional<Sequence> oldest = core_->Oldest(inode);
      is_done->Set(!oldest || *oldest > through);
    });
  }
  return is_done->Take().value_or(false);
}

void Spool::Discard(InodeId inode, Sequence through, const absl::Status& refusal) {
  absl::MutexLock lock(&mutex_);
  const auto known = files_.find(inode);
  if (known == files_.end()) return;
  ++known->second.requests;
  requests_.push_back({.inode = inode, .refusal = refusal, .discarded = through});
  Wake();
}

void Spool::OnUnlinked(InodeId inode, const absl::Status& why) {
  if (const auto file = Find(inode)) file->OnUnlinked(why);
}

OwnRemoval Spool::OwnRemovalOf(InodeId inode) const {
  const auto file = Find(inode);
  return file ? file->own_removal() : OwnRemoval();
}

absl::StatusOr<std::vector<SpoolBacklog>> Spool::FindBacklogs(const std::string& file) {
  const auto found = std::make_shared<PendingAnswer<std::vector<SpoolBacklog>>>();
  {
    absl::MutexLock lock(&mutex_);
    if (stopped_) return MakeError(v1::SHUTTING_DOWN, "the spool is closed");
    thread_.Post([this, file, found] {
      core_->Recount();
      Work();
      found->Set(core_->FindBacklogs(file));
    });
  }
  return found->Take();
}

absl::Status Spool::Drop(std::vector<SpoolBacklog>& logs, Duration timeout) {
  for (const SpoolBacklog& log : logs)
    if (const auto file = Find(log.inode)) file->OnDrop();
  const auto started = std::make_shared<std::optional<absl::Status>>();  // guarded by mutex_
  absl::MutexLock lock(&mutex_);
  if (stopped_) return MakeError(v1::SHUTTING_DOWN, "the spool is closed");
  thread_.Post([this, logs, started] {
    Work();  // no dropped batch may be written or saved after Erase
    absl::Status status;
    for (const SpoolBacklog& log : logs) status.Update(core_->Erase(log.inode));
    Work();
    absl::MutexLock lock(&mutex_);
    *started = std::move(status);
  });
  auto is_erased = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return started->has_value() && !contents_.is_erasing;
  };
  const bool is_done = Await(mutex_, absl::Condition(&is_erased), timeout);
  if (started->has_value())
    for (SpoolBacklog& log : logs) {
      log.records = dropped_[log.inode].records;
      log.bytes = dropped_[log.inode].bytes;
      dropped_.erase(log.inode);
    }
  if (is_done) return **started;
  return MakeError(v1::TIMED_OUT,
                   StrCat("the records are dropped, but not erased from the disk yet: ",
                          contents_.error.ok() ? "the mount is still rewriting its journal"
                                               : std::string(contents_.error.message())));
}

void Spool::DropAndCount(InodeId inode, Sequence through) {
  const auto backlog = [this, inode] {
    const std::vector<SpoolBacklog> found = core_->FindBacklogs(StrCat(inode));
    return found.empty() ? SpoolBacklog() : found.front();
  };
  const SpoolBacklog before = backlog();
  core_->Drop(inode, through);
  const SpoolBacklog after = backlog();
  absl::MutexLock lock(&mutex_);
  dropped_[inode].records += before.records - after.records;
  dropped_[inode].bytes += before.bytes - after.bytes;
}

void Spool::SavePath(InodeId log) {
  absl::MutexLock lock(&mutex_);
  if (stopped_ || !hooks_.path_of) return;
  thread_.Post([this, log] {
    core_->SetPath(log, hooks_.path_of(log));
    core_->SavePaths();
  });
}

void Spool::Recount() {
  absl::MutexLock lock(&mutex_);
  if (stopped_) return;
  thread_.Post([this] {
    core_->Recount();
    Work();
  });
}

void Spool::NoteDuplicates(uint64_t records) {
  const auto is_done = std::make_shared<PendingAnswer<bool>>();
  {
    absl::MutexLock lock(&mutex_);
    if (stopped_ || records == 0) return;
    thread_.Post([this, records, is_done] {
      core_->NoteDuplicates(records);
      absl::MutexLock lock(&mutex_);
      contents_ = core_->GetContents();
      is_done->Set(true);
    });
  }
  is_done->Take().IgnoreError();
}

void Spool::Expedite() {
  absl::MutexLock lock(&mutex_);
  urgent_ = true;
  Wake();
}

void Spool::Wake() {
  if (posted_ || stopped_) return;
  posted_ = true;
  thread_.Post([this] { Work(); });
}

std::shared_ptr<Spool::File> Spool::Find(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto found = files_.find(inode);
  return found == files_.end() ? nullptr : found->second.file;
}

void Spool::Work() {
  std::vector<Request> requests;
  {
    absl::MutexLock lock(&mutex_);
    posted_ = false;
    if (stopped_) return;
    requests.swap(requests_);
    if (std::exchange(urgent_, false)) core_->Expedite();
  }
  uint64_t put = 0, put_provisional = 0;
  for (Request& request : requests) {
    if ((!request.put.empty() || request.moved_from) && hooks_.path_of)
      core_->SetPath(request.inode, hooks_.path_of(request.inode));
    if (request.moved_from) core_->Move(request.moved_from, request.inode, request.base);
    if (!request.put.empty()) core_->SetLockSession(request.inode, request.lock_session);
    for (SpooledBatch& batch : request.put) {
      put += batch.bytes.size();
      if (IsProvisional(request.inode)) put_provisional += batch.bytes.size();
      core_->Put(request.inode, std::move(batch));
    }
    if (request.discarded && request.refusal.ok())
      DropAndCount(request.inode, request.discarded);
    else if (request.discarded)
      core_->RefuseAll(request.inode, request.refusal, request.discarded);
    if (!request.done) continue;
    if (!request.refusal.ok()) core_->Refuse(request.inode, request.done, request.refusal);
    core_->Done(request.inode, request.done);
  }
  CoreOutput output{core_->Work(clock_.Monotonic())};
  CheckIfEnabled(*core_);
  // A request for a discarded batch can have kept the appender of an empty file alive.
  for (const Request& request : requests)
    if (!core_->Has(request.inode)) output.empty.push_back(request.inode);
  {
    absl::MutexLock lock(&mutex_);
    requested_bytes_ -= put;
    requested_provisional_bytes_ -= put_provisional;
    core_->UpdateShares(shares_);
    contents_ = core_->GetContents();
    for (const Request& request : requests)
      if (const auto known = files_.find(request.inode); known != files_.end())
        --known->second.requests;
  }
  Notify(output);
  // Drop empty files only after the callbacks, which may have put more batches.
  DropEmptyFiles(output.empty);
  WorkAgain(core_->NextWork());
}

void Spool::DropEmptyFiles(const std::vector<InodeId>& empty) {
  std::vector<std::shared_ptr<File>> gone;  // these appenders are destroyed after unlocking
  absl::MutexLock lock(&mutex_);
  for (InodeId inode : empty) {
    const auto known = files_.find(inode);
    if (known == files_.end() || known->second.requests > 0) continue;
    gone.push_back(std::move(known->second.file));
    files_.erase(known);
  }
}

void Spool::Notify(CoreOutput& output) {
  // The release wakes the waiting writers, which must see their own files' new sizes.
  for (const auto& [inode, bytes] : output.freed)
    if (const auto file = Find(inode)) file->OnFreed(bytes);
  if (output.durable_bytes > 0 && hooks_.release) hooks_.release(output.durable_bytes);
  for (const auto& [inode, newest] : output.durable)
    if (const auto file = Find(inode)) file->OnDurable(newest);
  for (const auto& [inode, newest] : output.released)
    if (const auto file = Find(inode)) file->OnReleased(newest);
  for (const auto& [inode, bytes] : output.refused)
    if (const auto file = Find(inode)) file->OnRefused(bytes);
  for (SpoolCore::Load& load : output.load)
    if (const auto file = Find(load.inode)) file->OnLoaded(std::move(load.batches));
  // Report losses last. After its last batch is lost a file sends directly, and that must follow
  // the batches loaded above.
  for (const SpoolCore::Lost& lost : output.lost)
    if (const auto file = Find(lost.inode)) file->OnLost(lost.sequence, lost.bytes, lost.why);
}

void Spool::WorkAgain(Duration at) {
  absl::MutexLock lock(&mutex_);
  if (at >= armed_ || stopped_) return;
  armed_ = at;
  thread_.PostAfter(std::max(at - clock_.Monotonic(), Duration::zero()), [this, at] {
    {
      absl::MutexLock lock(&mutex_);
      if (armed_ != at) return;
      armed_ = Duration::max();
    }
    Work();
  });
}

bool Spool::empty() const {
  absl::MutexLock lock(&mutex_);
  return files_.empty() && requests_.empty();
}

bool Spool::was_used() const {
  absl::MutexLock lock(&mutex_);
  return was_used_;
}

bool Spool::AwaitDurable(Duration wait) {
  auto durable = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return stopped_ ||
           (requests_.empty() && requested_bytes_ == 0 && contents_.unwritten_bytes == 0);
  };
  Expedite();
  absl::MutexLock lock(&mutex_);
  return Await(mutex_, absl::Condition(&durable), wait);
}

SpoolContents Spool::GetContents() const {
  absl::MutexLock lock(&mutex_);
  SpoolContents contents = contents_;
  contents.bytes += requested_bytes_;
  return contents;
}

Spool::Shipped Spool::GetShipped() const {
  absl::MutexLock lock(&mutex_);
  const bool lately = clock_.Monotonic() - rate_since_ <= 2 * kRateOver;
  return {shipped_bytes_, lately ? rate_ : 0};
}

}  // namespace appendfs
