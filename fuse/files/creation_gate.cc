#include "fuse/files/creation_gate.h"

#include <optional>
#include <utility>

namespace appendfs::fuse {

void CreationGate::OnListed(std::map<InodeId, InodeId> newest_files,
                            const std::vector<InodeId>& created) {
  const Duration expired = clock_.Monotonic() - kMaxDelay;
  absl::MutexLock lock(&mutex_);
  newest_files_ = std::move(newest_files);
  std::erase_if(announced_at_, [expired](const auto& file) { return file.second < expired; });
  for (const InodeId file : created) announced_at_[file] = Duration::max();
}

void CreationGate::OnAnnounced(InodeId file) {
  absl::MutexLock lock(&mutex_);
  announced_at_[file] = clock_.Monotonic();
}

bool CreationGate::AwaitAnnouncement(InodeId file) const {
  const std::optional<KernelNames::Known> known = names_.Find(file);
  if (!known || !known->found_at) return false;
  const Duration left = *known->found_at + kMaxDelay - clock_.Monotonic();
  if (left <= Duration::zero()) return false;
  const InodeId directory = known->name.directory;
  const auto is_settled = [&]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    if (const auto event = announced_at_.find(file); event != announced_at_.end())
      return event->second != Duration::max();
    // Inode numbers grow, so a higher one belongs to a file that the next listing will show.
    const auto newest = newest_files_.find(directory);
    return newest == newest_files_.end() || file <= newest->second;
  };
  absl::MutexLock lock(&mutex_);
  return mutex_.AwaitWithTimeout(absl::Condition(&is_settled), absl::FromChrono(left)) &&
         announced_at_.contains(file);
}

}  // namespace appendfs::fuse
