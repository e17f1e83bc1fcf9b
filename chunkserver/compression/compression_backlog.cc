#include "chunkserver/compression/compression_backlog.h"

namespace appendfs {

bool CompressionBacklog::Put(const Task& task) {
  if (IsRunning(task.handle)) return false;
  const bool was_waiting = Remove(task.handle);
  (task.recent ? recent_ : old_).emplace(task.handle, task);
  SumFor(task) += task.bytes;
  return !was_waiting;
}

bool CompressionBacklog::Erase(Tasks& tasks, ChunkHandle handle) {
  const auto found = tasks.find(handle);
  if (found == tasks.end()) return false;
  SumFor(found->second) -= found->second.bytes;
  tasks.erase(found);
  return true;
}

bool CompressionBacklog::Remove(ChunkHandle handle) {
  return Erase(recent_, handle) || Erase(old_, handle);
}

void CompressionBacklog::RemoveIf(ChunkHandle after, ChunkHandle last,
                                  absl::FunctionRef<bool(ChunkHandle)> obsolete) {
  for (Tasks* tasks : {&recent_, &old_}) {
    for (auto at = tasks->upper_bound(after); at != tasks->end() && at->first <= last;) {
      const ChunkHandle handle = (at++)->first;
      if (obsolete(handle)) Erase(*tasks, handle);
    }
  }
}

std::optional<CompressionBacklog::Task> CompressionBacklog::Start() {
  Tasks& tasks = recent_.empty() ? old_ : recent_;
  if (tasks.empty()) return std::nullopt;
  return running_.insert(tasks.extract(tasks.begin())).position->second;
}

void CompressionBacklog::Finish(ChunkHandle handle) { Erase(running_, handle); }

}  // namespace appendfs
