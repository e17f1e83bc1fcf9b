#include "fuse/files/follower_tracker.h"

#include <algorithm>

namespace appendfs::fuse {

void FollowerTracker::OnOpen(InodeId inode, uint64_t handle, pid_t process,
                             std::optional<uint64_t> follows_from) {
  const Duration now = clock_.Monotonic();
  absl::MutexLock lock(&mutex_);
  readers_[inode].push_back({.handle = handle,
                             .process = process,
                             .opened_at = now,
                             .polled_at = now,
                             .follows_from = follows_from});
}

void FollowerTracker::OnRelease(InodeId inode, uint64_t handle) {
  absl::MutexLock lock(&mutex_);
  const auto found = readers_.find(inode);
  if (found == readers_.end()) return;
  std::erase_if(found->second, [handle](const Reader& one) { return one.handle == handle; });
  if (found->second.empty()) readers_.erase(found);
}

void FollowerTracker::RecordPoll(Reader& reader, uint64_t size) const {
  const Duration now = clock_.Monotonic();
  if (now - reader.opened_at < kMinHandleAge) return;
  reader.polled_at = now;
  if (reader.follows_from) return;
  reader.follows_from = size;
  if (on_follower_) on_follower_(reader.handle, size);
}

void FollowerTracker::OnStat(InodeId inode, pid_t process, uint64_t size) {
  absl::MutexLock lock(&mutex_);
  const auto found = readers_.find(inode);
  if (found == readers_.end()) return;
  for (Reader& one : found->second)
    if (one.process == process) RecordPoll(one, size);
}

void FollowerTracker::OnEndOfFile(InodeId inode, uint64_t handle, uint64_t size) {
  absl::MutexLock lock(&mutex_);
  const auto found = readers_.find(inode);
  if (found == readers_.end()) return;
  for (Reader& one : found->second)
    if (one.handle == handle) RecordPoll(one, size);
}

bool FollowerTracker::HasReaders(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  return readers_.contains(inode);
}

bool FollowerTracker::Follows(InodeId inode, pid_t process) const {
  absl::MutexLock lock(&mutex_);
  const auto found = readers_.find(inode);
  return found != readers_.end() && std::ranges::any_of(found->second, [&](const Reader& one) {
           return one.process == process && one.follows_from;
         });
}

bool FollowerTracker::IsFollowingRead(InodeId inode, uint64_t handle, uint64_t end) const {
  absl::MutexLock lock(&mutex_);
  const auto found = readers_.find(inode);
  return found != readers_.end() && std::ranges::any_of(found->second, [&](const Reader& one) {
           return one.handle == handle && one.follows_from && end > *one.follows_from;
         });
}

bool FollowerTracker::PolledShortlyBefore(pid_t process, Duration at) const {
  // One invisible follower must not make the lookups of all invisible processes wait.
  if (process == 0) return false;
  absl::MutexLock lock(&mutex_);
  for (const auto& [inode, readers] : readers_)
    for (const Reader& one : readers)
      if (one.process == process && one.follows_from && at - one.polled_at < kLookupWindow)
        return true;
  return false;
}

}  // namespace appendfs::fuse
