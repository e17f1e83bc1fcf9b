#include "client/impl/open_files.h"

#include <algorithm>
#include <utility>

#include "common/interruption.h"
#include "common/log_chain.h"
#include "common/util/backoff.h"

namespace appendfs {
namespace {

// Releases are delayed by this time, so that several share one request.
constexpr Duration kReleaseAfter = std::chrono::milliseconds(20);
constexpr Duration kReleaseRetryDelay = std::chrono::milliseconds(500);
constexpr size_t kMaxReleaseBatch = 1000;
// A file that was opened ahead in vain is released before the retries of its removal end.
constexpr Duration kOpensAheadWithin = std::chrono::milliseconds(500);
// Limits how often a release is deferred, because when many programs create files, some
// registration is almost always in flight.
constexpr int kMaxDeferrals = 5;
// The kernel reports a close to a mount asynchronously, so the unlink that follows can overtake it.
// A removal waits for the close with pauses that double between these two, 102 ms in all.
constexpr Duration kFirstClosePause = std::chrono::microseconds(100);
constexpr Duration kClosePauseLimit = std::chrono::milliseconds(100);

}  // namespace

absl::StatusOr<std::shared_ptr<File>> OpenFiles::Open(InodeId inode, bool already_registered,
                                                      uint32_t last_chunks) {
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file,
                            OpenShared(inode, already_registered, last_chunks));
  absl::MutexLock lock(&mutex_);
  const auto found = slots_.find(inode);
  if (found == slots_.end()) return file;  // the client has stopped
  Slot& slot = found->second;
  // logrotate creates a log like a temporary file, and has the service open it.
  if (slot.was_opened_to_append) slot.is_temporary = false;
  slot.had_writer = slot.was_opened_to_append = true;
  if (std::shared_ptr<File> writers = slot.writers.lock()) return writers;
  if (slot.reported == Slot::Reported::kUnknown || slot.reported == Slot::Reported::kReadOnly)
    executor_.Post([this] { ReportAccess({}); });
  std::shared_ptr<File> writers(std::make_shared<std::shared_ptr<File>>(file), file.get());
  slot.writers = writers;
  return writers;
}

absl::StatusOr<std::shared_ptr<File>> OpenFiles::OpenShared(InodeId inode, bool already_registered,
                                                            uint32_t last_chunks) {
  {
    absl::MutexLock lock(&mutex_);
    auto settled = [this, inode]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
      auto found = slots_.find(inode);
      return found == slots_.end() || !found->second.busy;
    };
    if (!AwaitUnlessInterrupted(mutex_, absl::Condition(&settled), Duration::max()))
      return InterruptionStatus();
    Slot& slot = slots_[inode];
    const bool reserved = std::exchange(slot.reservation, 0) != 0;
    if (std::shared_ptr<File> file = slot.file.lock()) return file;
    gone_.erase(inode);
    if (slot.state == nullptr && already_registered && reserved)
      slot.state = hooks_.make_state(inode, nullptr);
    if (slot.state != nullptr) return MakeFile(slot);
    slot.busy = true;
  }
  absl::StatusOr<v1::FilePlan> plan = hooks_.open(inode, last_chunks);
  absl::MutexLock lock(&mutex_);
  Slot& slot = slots_[inode];
  if (!plan.ok()) {
    // The master may have registered the file even though no response arrived.
    if (!stopped_ && (IsTransient(plan.status()) || HasReason(plan.status(), v1::INTERRUPTED))) {
      slot.busy = false;
      gone_.insert(inode);
      ReleaseSoon(kReleaseAfter);
    } else {
      slots_.erase(inode);
    }
    return plan.status();
  }
  slot.busy = slot.reregistered = false;
  slot.state = hooks_.make_state(inode, &*plan);
  return MakeFile(slot);
}

std::shared_ptr<File> OpenFiles::Adopt(std::shared_ptr<FileState> state) {
  absl::MutexLock lock(&mutex_);
  Slot& slot = slots_[state->inode];
  slot.state = std::move(state);
  slot.is_adopted = true;
  return MakeFile(slot);
}

std::shared_ptr<File> OpenFiles::MakeFile(Slot& slot) {
  std::shared_ptr<File> file = hooks_.make_file(slot.state);
  slot.file = file;
  ++slot.unfinished;
  return file;
}

void OpenFiles::OnFileGone(InodeId inode) {
  std::shared_ptr<FileState> state = Find(inode);
  if (state == nullptr) return;
  // The file stays registered until its queued records have completed.
  hooks_.when_idle(*state, [this, inode] {
    absl::MutexLock lock(&mutex_);
    auto found = slots_.find(inode);
    if (stopped_ || found == slots_.end() || --found->second.unfinished > 0) return;
    gone_.insert(inode);
    ReleaseSoon(kReleaseAfter);
  });
}

void OpenFiles::ReleaseSoon(Duration delay) {
  mutex_.AssertHeld();
  if (release_posted_ || stopped_) return;
  release_posted_ = true;
  executor_.PostAfter(delay, [this] { ReleaseIdle(); });
}

void OpenFiles::ReleaseIdle() {
  std::vector<InodeId> inodes;
  {
    absl::MutexLock lock(&mutex_);
    release_posted_ = false;
    if (!registering_.empty() && deferrals_ < kMaxDeferrals) {
      ++deferrals_;
      ReleaseSoon(kReleaseAfter);
      return;
    }
    deferrals_ = 0;
    while (!gone_.empty() && inodes.size() < kMaxReleaseBatch) {
      InodeId inode = *gone_.begin();
      gone_.erase(gone_.begin());
      auto found = slots_.find(inode);
      if (found == slots_.end() || found->second.busy || found->second.reservation != 0 ||
          found->second.unfinished > 0)
        continue;
      found->second.busy = found->second.releasing = true;
      inodes.push_back(inode);
    }
    if (inodes.empty() || stopped_) return;
  }
  absl::Status released = hooks_.release(inodes);
  absl::MutexLock lock(&mutex_);
  ++releases_;
  if (!registering_.empty()) released_.push_back({releases_, {inodes.begin(), inodes.end()}});
  for (InodeId inode : inodes) {
    Slot& slot = slots_[inode];
    if (!IsTransient(released) && !slot.reregistered) {
      slots_.erase(inode);
    } else {
      slot = {};
      gone_.insert(inode);
    }
  }
  if (!gone_.empty()) ReleaseSoon(released.ok() ? Duration::zero() : kReleaseRetryDelay);
}

uint64_t OpenFiles::BeginRegistering() {
  absl::MutexLock lock(&mutex_);
  registering_.insert(releases_);
  return releases_;
}

void OpenFiles::EndRegistering(uint64_t begun, InodeId registered, const v1::FilePlan* plan) {
  absl::MutexLock lock(&mutex_);
  const bool released = std::any_of(released_.begin(), released_.end(), [&](const Released& one) {
    return one.number > begun && one.inodes.contains(registered);
  });
  registering_.erase(registering_.find(begun));
  while (!released_.empty() &&
         (registering_.empty() || released_.front().number <= *registering_.begin()))
    released_.pop_front();
  if (!registered || stopped_) return;
  Slot& slot = slots_[registered];
  if (slot.busy) {
    slot.reregistered = true;
  } else if (released) {
    gone_.insert(registered);
    ReleaseSoon(kReleaseAfter);
  } else {
    Reserve(registered, plan);
  }
}

void OpenFiles::BeginOpeningAhead(std::vector<InodeId>& inodes) {
  absl::MutexLock lock(&mutex_);
  std::erase_if(inodes, [this](InodeId inode) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return !slots_.try_emplace(inode, Slot{.busy = true}).second;
  });
}

void OpenFiles::EndOpeningAhead(const std::vector<InodeId>& inodes, const v1::FilePlan& response) {
  absl::MutexLock lock(&mutex_);
  if (stopped_) return;
  for (const InodeId inode : inodes) {
    // The master may take the file as open for appending after all, as in a reclaim.
    slots_[inode] = {.reported = Slot::Reported::kUnknown};
    gone_.insert(inode);
  }
  for (const v1::FilePlan& plan : response.ahead())
    if (const InodeId inode(plan.attributes().inode()); std::ranges::count(inodes, inode) != 0)
      Reserve(inode, &plan, kOpensAheadWithin);
  if (!gone_.empty()) ReleaseSoon(kReleaseAfter);
}

void OpenFiles::EndUnknown(InodeId inode) {
  absl::MutexLock lock(&mutex_);
  if (stopped_ || !slots_.try_emplace(inode).second) return;
  gone_.insert(inode);
  ReleaseSoon(kReleaseAfter);
}

void OpenFiles::Reserve(InodeId inode, const v1::FilePlan* plan, Duration time) {
  gone_.erase(inode);
  Slot& slot = slots_[inode];
  slot.reservation = ++reservations_;
  slot.had_writer = true;
  if (slot.reported == Slot::Reported::kReadOnly) slot.reported = Slot::Reported::kUnknown;
  if (slot.state == nullptr && plan != nullptr) slot.state = hooks_.make_state(inode, plan);
  executor_.PostAfter(
      time, [this, inode, reservation = slot.reservation] { EndReservation(inode, reservation); });
}

void OpenFiles::EndReservation(InodeId inode, uint64_t reservation) {
  absl::MutexLock lock(&mutex_);
  auto found = slots_.find(inode);
  if (found == slots_.end() || found->second.reservation != reservation) return;
  found->second.reservation = 0;
  gone_.insert(inode);
  ReleaseSoon(kReleaseAfter);
}

void OpenFiles::ReportReaders() {
  std::vector<std::shared_ptr<FileState>> states;
  {
    absl::MutexLock lock(&mutex_);
    for (auto& [inode, slot] : slots_)
      if (!std::exchange(slot.had_writer, !slot.writers.expired()) && !slot.file.expired() &&
          slot.reported != Slot::Reported::kReadOnly)
        states.push_back(slot.state);
  }
  std::vector<InodeId> read_only;
  for (const std::shared_ptr<FileState>& state : states)
    if (state->appender->queued_bytes() == 0 && state->appender->spooled_bytes() == 0)
      read_only.push_back(state->inode);
  ReportAccess(read_only);
}

void OpenFiles::ReportAccess(const std::vector<InodeId>& candidates) {
  std::vector<InodeId> read_only, appendable;
  {
    absl::MutexLock lock(&mutex_);
    for (auto& [inode, slot] : slots_)
      if (slot.reported == Slot::Reported::kNothing
              ? !slot.writers.expired() && !slot.is_temporary
              : slot.had_writer && slot.was_opened_to_append &&
                    slot.reported != Slot::Reported::kAppendable)
        appendable.push_back(inode);
    for (const InodeId inode : candidates)
      if (const auto found = slots_.find(inode);
          found != slots_.end() && !found->second.had_writer) {
        found->second.reported = Slot::Reported::kReadOnly;
        found->second.was_opened_to_append = false;
        read_only.push_back(inode);
      }
  }
  SendReport(read_only, appendable);
}

bool OpenFiles::HasOnlyWriters(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto found = slots_.find(inode);
  if (found == slots_.end()) return false;
  const Slot& slot = found->second;
  // A program that opens a file that is already rotated wants to read it.
  if (slot.state == nullptr || slot.state->is_rotated || slot.reservation != 0) return false;
  // All writers share one reference. It is counted first, because they can go at any moment.
  const auto references = slot.file.use_count();
  return references <= (slot.writers.expired() ? 0 : 1);
}

void OpenFiles::SetTemporary(InodeId inode, bool is_temporary) {
  absl::MutexLock lock(&mutex_);
  if (const auto found = slots_.find(inode); found != slots_.end())
    found->second.is_temporary = is_temporary;
}

OpenFiles::AccessChanges OpenFiles::FindAccessChanges(const v1::Entry& entry) const {
  const InodeId inode(entry.attributes().inode()), log = LogIdOf(entry.attributes());
  AccessChanges changes;
  std::vector<std::shared_ptr<FileState>> unreported;
  const auto add = [&](const Slot& slot) {
    if (slot.state == nullptr || slot.state->log != log || slot.is_temporary) return;
    const bool is_reported = slot.reported == Slot::Reported::kAppendable;
    const bool is_open = !slot.writers.expired();
    changes.has_writer |= is_open && is_reported;
    if (is_open && !is_reported && slot.is_adopted) changes.appendable.push_back(slot.state->inode);
    if (is_open && !is_reported && !slot.is_adopted) unreported.push_back(slot.state);
    if (!is_open && is_reported) changes.read_only.push_back(slot.state->inode);
  };
  {
    absl::MutexLock lock(&mutex_);
    if (inode != log) {
      for (const auto& [file, slot] : slots_) add(slot);
    } else if (const auto found = slots_.find(inode); found != slots_.end()) {
      add(found->second);
    }
  }
  // A file that is removed right after its open, before any write, is a temporary one.
  for (const std::shared_ptr<FileState>& state : unreported)
    if (state->appender->was_used()) changes.appendable.push_back(state->inode);
  changes.has_writer |= !changes.appendable.empty();
  return changes;
}

void OpenFiles::ReportBeforeRemoval(const v1::Entry& entry) {
  if (entry.attributes().nlink() != 1 || entry.attributes().rotated()) return;
  AccessChanges changes = FindAccessChanges(entry);
  Backoff backoff(kFirstClosePause, kClosePauseLimit);
  while (changes.has_writer && backoff.next() < kClosePauseLimit && backoff.Pause(kClosePauseLimit))
    changes = FindAccessChanges(entry);
  SendReport(changes.read_only, changes.appendable);
  // The removal may fail, and a writer may have opened the file meanwhile. It is reported again.
  absl::MutexLock lock(&mutex_);
  for (const InodeId closed : changes.read_only)
    if (const auto found = slots_.find(closed); found != slots_.end()) {
      found->second.reported = Slot::Reported::kUnknown;
      found->second.was_opened_to_append = !found->second.writers.expired();
    }
}

void OpenFiles::SendReport(const std::vector<InodeId>& read_only,
                           const std::vector<InodeId>& appendable) {
  if (read_only.empty() && appendable.empty()) return;
  const bool is_reported = hooks_.report_access(read_only, appendable).ok();
  absl::MutexLock lock(&mutex_);
  for (const InodeId inode : is_reported ? appendable : read_only)
    if (const auto found = slots_.find(inode); found != slots_.end())
      found->second.reported = is_reported ? Slot::Reported::kAppendable : Slot::Reported::kUnknown;
}

void OpenFiles::OnReclaimed() {
  absl::MutexLock lock(&mutex_);
  for (auto& [inode, slot] : slots_) {
    slot.had_writer = true;  // delays the report until after the registration
    if (slot.reported == Slot::Reported::kAppendable) slot.reported = Slot::Reported::kNothing;
    if (slot.reported == Slot::Reported::kReadOnly) slot.reported = Slot::Reported::kUnknown;
  }
}

std::vector<InodeId> OpenFiles::Registered() const {
  absl::MutexLock lock(&mutex_);
  std::vector<InodeId> inodes;
  for (const auto& [inode, slot] : slots_)
    if (!slot.releasing) inodes.push_back(inode);
  return inodes;
}

std::shared_ptr<FileState> OpenFiles::Find(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto found = slots_.find(inode);
  return found == slots_.end() ? nullptr : found->second.state;
}

std::vector<std::shared_ptr<FileState>> OpenFiles::States() const {
  absl::MutexLock lock(&mutex_);
  std::vector<std::shared_ptr<FileState>> states;
  for (const auto& [inode, slot] : slots_)
    if (slot.state != nullptr) states.push_back(slot.state);
  return states;
}

void OpenFiles::Stop() {
  absl::flat_hash_map<InodeId, Slot> slots;
  absl::MutexLock lock(&mutex_);
  stopped_ = true;
  slots.swap(slots_);
  gone_.clear();
}

}  // namespace appendfs
