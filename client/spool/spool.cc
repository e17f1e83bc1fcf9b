#include "client/spool/spool.h"

#include <algorithm>
#include <utility>

#include "client/spool/provisional_inode.h"
#include "client/spool/spool_core.h"
#include "common/interruption.h"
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
  spool->disk_bytes_ = spool->core_->disk_bytes();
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

bool Spool::HasSpace(uint64_t bytes, bool is_provisional) {
  absl::MutexLock lock(&mutex_);
  if (is_provisional && contents_.unwritten_provisional_bytes + requested_provisional_bytes_ >
                            kMaxUnwrittenProvisionalBytes) {
    urgent_ = true;
    Wake();
    return false;
  }
  return !contents_.is_draining && disk_bytes_ + requested_bytes_ + bytes <= options_.limit_bytes;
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
  if (!stopped_) thread_.Post([this] { core_->KeepReserve(); });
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

void Spool::RecountRefused() {
  absl::MutexLock lock(&mutex_);
  if (stopped_ || contents_.refused_files == 0) return;
  thread_.Post([this] {
    core_->RecountRefused();
    Work();
  });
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
    if (!request.done) continue;
    if (!request.refusal.ok()) core_->Refuse(request.inode, request.done, request.refusal);
    core_->Done(request.inode, request.done);
  }
  CoreOutput output{core_->Work(clock_.Monotonic())};
  {
    absl::MutexLock lock(&mutex_);
    requested_bytes_ -= put;
    requested_provisional_bytes_ -= put_provisional;
    disk_bytes_ = core_->disk_bytes();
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

void Spool::Release(uint64_t durable_bytes) {
  uint64_t above = 0;
  {
    absl::MutexLock lock(&mutex_);
    above = disk_bytes_ - std::min(disk_bytes_, options_.limit_bytes);
  }
  owed_bytes_ += durable_bytes;
  const uint64_t bytes = owed_bytes_ - std::min(owed_bytes_, above);
  owed_bytes_ -= bytes;
  if (bytes > 0 && hooks_.release) hooks_.release(bytes);
}

void Spool::Notify(CoreOutput& output) {
  Release(output.durable_bytes);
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
