#include "fuse/files/open_logs.h"

#include <algorithm>
#include <utility>

namespace appendfs::fuse {

OpenLogs::OpenLog* OpenLogs::Find(InodeId log) {
  const auto found = logs_.find(log);
  return found == logs_.end() ? nullptr : &found->second;
}

void OpenLogs::Add(InodeId log, const std::shared_ptr<FileHandle>& handle) {
  absl::MutexLock lock(&mutex_);
  std::vector<InodeId>& logs = logs_of_[handle.get()];
  if (std::ranges::count(logs, log) != 0) return;
  logs.push_back(log);
  logs_[log].handles.push_back(handle);
}

void OpenLogs::Remove(const FileHandle& handle) {
  absl::MutexLock lock(&mutex_);
  const auto entry = logs_of_.extract(&handle);
  if (entry.empty()) return;
  for (const InodeId id : entry.mapped()) {
    OpenLog& log = logs_[id];
    std::erase_if(log.handles, [&handle](const auto& one) { return one.get() == &handle; });
    log.found_ends.erase(&handle);
    if (log.handles.empty()) logs_.erase(id);
  }
}

OpenLogs::Handles OpenLogs::Select(InodeId log,
                                   absl::FunctionRef<bool(const FileHandle&)> matches) const {
  Handles selected;
  absl::MutexLock lock(&mutex_);
  if (const auto found = logs_.find(log); found != logs_.end())
    for (const std::shared_ptr<FileHandle>& handle : found->second.handles)
      if (matches(*handle)) selected.push_back(handle);
  return selected;
}

void OpenLogs::BeginRead(InodeId id, Read& read, Duration now) {
  absl::MutexLock lock(&mutex_);
  OpenLog* const log = Find(id);
  if (log == nullptr) return;
  read.writes = log->writes;
  const FoundEnd last = std::exchange(log->found_ends[read.handle], {read.owner, read.thread});
  if (last.next_offset == read.offset && now - last.at < kMaxReadPause) read.end = last.end;
}

void OpenLogs::EndRead(InodeId id, const Read& read, uint64_t bytes,
                       std::optional<uint64_t> awaited_end, Duration now) {
  absl::MutexLock lock(&mutex_);
  OpenLog* const log = Find(id);
  if (log == nullptr || bytes == 0 || !log->found_ends.contains(read.handle)) return;
  if (!read.end && (!awaited_end || log->writes == read.writes)) return;
  const uint64_t next = read.offset + bytes;
  log->found_ends[read.handle] = {read.owner, read.thread, next,
                                  std::max(next, read.end ? *read.end : *awaited_end), now};
}

void OpenLogs::OnWrite(InodeId id, uint64_t owner) {
  absl::MutexLock lock(&mutex_);
  OpenLog* const log = Find(id);
  if (log == nullptr) return;
  ++log->writes;
  absl::erase_if(log->found_ends, [owner](const auto& one) { return one.second.owner == owner; });
}

uint64_t OpenLogs::CountWrites(InodeId log) {
  absl::MutexLock lock(&mutex_);
  const OpenLog* const open = Find(log);
  return open == nullptr ? 0 : open->writes;
}

void OpenLogs::OnStat(InodeId id, pid_t thread, pid_t process) {
  absl::MutexLock lock(&mutex_);
  if (OpenLog* const log = Find(id))
    absl::erase_if(log->found_ends, [=](const auto& one) {
      return one.second.thread == thread || one.first->opener() == process;
    });
}

}  // namespace appendfs::fuse
