#include "fuse/files/kernel_leases.h"

#include <pthread.h>

#include <cerrno>
#include <chrono>
#include <tuple>

#include "absl/time/clock.h"
#include "common/clock.h"

namespace appendfs::fuse {
namespace {

// The length of a lease generation. Must be longer than any lease.
constexpr absl::Duration kGenerationLength = absl::Seconds(2);
// Timeout and poll interval for a new inode, for which the kernel has not yet processed the reply.
constexpr absl::Duration kNewInodeTimeout = absl::Seconds(1),
                         kNewInodePollInterval = absl::Microseconds(100);

// Returns the monotonic clock as an absl::Time. Only differences are meaningful.
absl::Time MonotonicNow() {
  return absl::UnixEpoch() + absl::FromChrono(SystemClock().Monotonic());
}

}  // namespace

KernelLeases::~KernelLeases() {
  client_.SetLeaseholder(nullptr);
  Stop();
  {
    absl::MutexLock lock(&mutex_);
    shutting_down_ = true;
  }
  if (changes_thread_.joinable()) changes_thread_.join();
  if (entries_thread_.joinable()) entries_thread_.join();
}

void KernelLeases::Start(Kernel kernel) {
  if (!client_.GivesLeases()) return;
  kernel_ = std::move(kernel);
  stopped_ = false;
  changes_thread_ = std::thread([this] { RunChanges(); });
  entries_thread_ = std::thread([this] { RunEntryInvalidations(); });
  client_.SetLeaseholder(this);
}

void KernelLeases::Stop() { stopped_ = true; }

double KernelLeases::ReplyScope::Attributes(uint64_t cache_version, InodeId inode) {
  if (leases_.stopped_) return 0;
  const auto time = leases_.client_.LeaseOfStatus(cache_version, InodeOfNode(inode));
  if (time.count() <= 0) return 0;
  leases_.RecordLease([&](Leased& leased) { leased.attributes.insert(inode); });
  return ToSeconds(time);
}

double KernelLeases::ReplyScope::Name(uint64_t cache_version, InodeId parent, std::string_view name,
                                      InodeId inode) {
  if (leases_.stopped_ || !leases_.entry_leases_enabled_) return 0;
  const auto time = leases_.client_.LeaseOfName(cache_version, parent, name, inode);
  if (time.count() <= 0) return 0;
  leases_.RecordLease([&](Leased& leased) { leased.names[parent].emplace(name); });
  return ToSeconds(time);
}

void KernelLeases::RecordLease(const std::function<void(Leased&)>& record) {
  absl::MutexLock lock(&leased_mutex_);
  const absl::Time now = MonotonicNow();
  if (now - rotated_at_ > kGenerationLength) {
    leased_before_ = std::exchange(leased_, {});
    rotated_at_ = now;
  }
  record(leased_);
}

std::pair<std::vector<InodeId>, KernelLeases::Names> KernelLeases::TakeLeased(
    const Change& change) {
  std::pair<std::vector<InodeId>, Names> taken;
  auto& [attributes, names] = taken;
  absl::MutexLock lock(&leased_mutex_);
  for (Leased* leased : {&leased_, &leased_before_}) {
    if (change.everything) {
      attributes.insert(attributes.end(), leased->attributes.begin(), leased->attributes.end());
      for (const auto& [parent, of] : leased->names)
        for (const std::string& name : of) names.emplace_back(parent, name);
      *leased = {};
    }
    for (InodeId inode : change.inodes) {
      for (const InodeId node : {inode, SealedNodeOf(inode)})
        if (leased->attributes.erase(node) > 0) attributes.push_back(node);
      auto of = leased->names.find(inode);
      if (of == leased->names.end()) continue;
      for (const std::string& name : of->second) names.emplace_back(inode, name);
      leased->names.erase(of);
    }
  }
  return taken;
}

void KernelLeases::OnChanged(const std::vector<InodeId>& inodes, Done acknowledge) {
  absl::MutexLock lock(&mutex_);
  changes_.push_back({inodes, false, std::move(acknowledge)});
}

void KernelLeases::OnLost() {
  absl::MutexLock lock(&mutex_);
  changes_.push_back({{}, true, [] {}});
}

void KernelLeases::InvalidateAttributes(InodeId inode) {
  const absl::Time deadline = MonotonicNow() + kNewInodeTimeout;
  while (!stopped_ && kernel_.invalidate_attributes(inodes_.ToNode(inode)) == -ENOENT &&
         inodes_.Knows(inode) && MonotonicNow() < deadline)
    absl::SleepFor(kNewInodePollInterval);
}

void KernelLeases::InvalidateNames(const Names& names) {
  for (const auto& [parent, name] : names)
    if (!stopped_) kernel_.invalidate_name(inodes_.ToNode(parent), name);
  if (!kernel_.flush_names || kernel_.flush_names() || stopped_) return;
  // The leases that were granted so far can only expire.
  if (entry_leases_enabled_.exchange(false)) absl::SleepFor(kGenerationLength);
}

absl::Time KernelLeases::NextDeadline() const {
  for (const EntryInvalidation& invalidation : entry_invalidations_)
    if (invalidation.done) return invalidation.deadline;
  return absl::InfiniteFuture();
}

std::vector<KernelLeases::Done> KernelLeases::TakeOverdue() {
  std::vector<Done> overdue;
  const absl::Time now = MonotonicNow();
  for (EntryInvalidation& invalidation : entry_invalidations_) {
    if (!invalidation.done) continue;
    if (invalidation.deadline > now) break;
    if (local_mutations_ == 0) {
      invalidation.deadline = now + absl::FromChrono(kEntryInvalidationTimeout);
      break;
    }
    overdue.push_back(std::exchange(invalidation.done, nullptr));
  }
  return overdue;
}

void KernelLeases::RunChanges() {
  pthread_setname_np(pthread_self(), "invalidations");
  while (true) {
    Change change;
    std::vector<Done> overdue;
    bool some = false;
    {
      absl::MutexLock lock(&mutex_);
      auto has_work_or_stop = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
        return shutting_down_ || !changes_.empty();
      };
      mutex_.AwaitWithTimeout(absl::Condition(&has_work_or_stop), NextDeadline() - MonotonicNow());
      overdue = TakeOverdue();
      some = !changes_.empty();
      if (some) {
        change = std::move(changes_.front());
        changes_.pop_front();
      } else if (shutting_down_) {
        for (EntryInvalidation& invalidation : entry_invalidations_)
          if (invalidation.done) overdue.push_back(std::exchange(invalidation.done, nullptr));
      }
      if (!some && shutting_down_ && overdue.empty()) return;
    }
    for (Done& done : overdue) std::move(done)();
    if (!some) continue;
    std::vector<InodeId> attributes;
    Names names;
    {
      // Once the lock is held, all earlier replies have reached the kernel, and later ones are up
      // to date.
      absl::WriterMutexLock gate(&gate_);
      std::tie(attributes, names) = TakeLeased(change);
    }
    for (InodeId inode : attributes) InvalidateAttributes(inode);
    {
      absl::MutexLock lock(&mutex_);
      // A change without inodes does not wait behind pending entry invalidations. Those can be
      // slow: a rename can lock the directory while it waits for an fsync that in turn waits for
      // this change.
      if (!names.empty() || (!entry_invalidations_.empty() && !change.inodes.empty())) {
        entry_invalidations_.push_back(
            {std::move(names), MonotonicNow() + absl::FromChrono(kEntryInvalidationTimeout),
             std::move(change.done)});
        continue;
      }
    }
    std::move(change.done)();
  }
}

void KernelLeases::RunEntryInvalidations() {
  pthread_setname_np(pthread_self(), "inval-names");
  while (true) {
    Names names;
    {
      absl::MutexLock lock(&mutex_);
      auto has_work_or_stop = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
        return shutting_down_ || !entry_invalidations_.empty();
      };
      mutex_.Await(absl::Condition(&has_work_or_stop));
      if (entry_invalidations_.empty()) return;
      names = std::move(entry_invalidations_.front().names);
    }
    InvalidateNames(names);
    Done done;
    {
      absl::MutexLock lock(&mutex_);
      done = std::exchange(entry_invalidations_.front().done, nullptr);
      entry_invalidations_.pop_front();
    }
    if (done) std::move(done)();
  }
}

}  // namespace appendfs::fuse
