#include "fuse/files/inode_map.h"

#include <algorithm>
#include <utility>

#include "fuse/kernel/attributes.h"

namespace appendfs::fuse {

void InodeMap::AddLookups(InodeId inode, uint64_t count) {
  absl::MutexLock lock(&mutex_);
  nodes_[inode].lookups += count;
}

void InodeMap::Forget(InodeId inode, uint64_t count) {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  if (node == nodes_.end()) return;
  node->second.lookups -= std::min(count, node->second.lookups);
  if (node->second.lookups == 0 && node->second.handles == 0) nodes_.erase(node);
}

std::shared_ptr<InodeWriteState> InodeMap::AddHandle(InodeId inode,
                                                     const std::shared_ptr<File>& file,
                                                     bool is_read_only) {
  absl::MutexLock lock(&mutex_);
  Node& node = nodes_[inode];
  ++node.handles;
  if (node.write_state == nullptr) {
    node.write_state = std::make_shared<InodeWriteState>(last_response_);
    node.write_state->RaiseKernelSize(node.largest_size);
  }
  // A writer's reference would keep the file open for appending until its last reader has gone.
  if (is_read_only || node.file != file) node.file = file;
  return node.write_state;
}

void InodeMap::Restore(InodeId inode, bool set_id, std::optional<uint64_t> cached_size) {
  absl::MutexLock lock(&mutex_);
  Node& node = nodes_[inode];
  node.set_id |= set_id;
  if (!cached_size) return;
  node.largest_size = *cached_size;
  // The status has no inode until it is fetched again, because only its size is known.
  node.cached = std::make_unique<CachedFile>(
      CachedFile{.size = *cached_size, .last_status = {.size = *cached_size}});
}

void InodeMap::RemoveHandle(InodeId inode) {
  std::shared_ptr<File> last;  // declared first, to destroy the file after unlocking
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  if (node == nodes_.end() || node->second.handles == 0) return;
  if (--node->second.handles > 0) return;
  last = std::move(node->second.file);
  if (node->second.lookups == 0) nodes_.erase(node);
}

std::shared_ptr<File> InodeMap::OpenFile(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  return node == nodes_.end() ? nullptr : node->second.file;
}

std::vector<std::shared_ptr<File>> InodeMap::OpenFiles() const {
  absl::MutexLock lock(&mutex_);
  std::vector<std::shared_ptr<File>> files;
  for (const auto& [inode, node] : nodes_)
    if (node.file != nullptr) files.push_back(node.file);
  return files;
}

bool InodeMap::IsOpen(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  return node != nodes_.end() && node->second.handles > 0;
}

FileStatus InodeMap::Observe(FileStatus status, uint64_t seen) {
  absl::MutexLock lock(&mutex_);
  auto found = nodes_.find(status.inode);
  if (found == nodes_.end() || status.type != v1::REGULAR) return status;
  Node& node = found->second;
  node.set_id = ModeAfterWrite(status.mode) != status.mode;
  if (status.size >= seen || node.largest_size != seen)
    node.largest_size = std::max(node.largest_size, status.size);
  else
    node.largest_size = status.size;
  status.doubtful_size |= node.largest_size > status.size;
  status.size = node.largest_size;
  if (node.write_state != nullptr) {
    node.write_state->RaiseKernelSize(status.size);
    if (status.rotated) node.write_state->rotated_size = status.size;
  }
  if (keeps_status_) node.last_status = std::make_unique<FileStatus>(status);
  if (node.cached != nullptr) node.cached->last_status = status;
  return status;
}

InodeMap::CacheMode InodeMap::ChooseCacheMode(const FileStatus& status, uint64_t final_size) {
  absl::MutexLock lock(&mutex_);
  auto found = nodes_.find(status.inode);
  if (found == nodes_.end() || found->second.write_state == nullptr) return CacheMode::kDirect;
  Node& node = found->second;
  // A write that was acknowledged early and then refused has raised the kernel's size beyond the
  // end of the file. Cached reads could return zeros for that range.
  if (status.size != final_size || node.write_state->kernel_size() > final_size) {
    if (node.cached != nullptr) node.cached->was_read = false;
    return CacheMode::kDirect;
  }
  node.largest_size = final_size;
  if (node.cached == nullptr || node.cached->size != final_size ||
      node.cached->mtime_ns != status.mtime_ns)
    node.cached =
        std::make_unique<CachedFile>(CachedFile{.size = final_size, .mtime_ns = status.mtime_ns});
  node.cached->last_status = status;
  return node.cached->was_read ? CacheMode::kKeep : CacheMode::kReload;
}

bool InodeMap::BeginCachedRead(InodeId inode, uint64_t final_size) {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  if (node == nodes_.end() || node->second.cached == nullptr) return false;
  CachedFile& cached = *node->second.cached;
  cached.was_read = cached.last_status.size == final_size;
  return cached.was_read;
}

std::optional<FileStatus> InodeMap::CachedFileStatus(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  if (node == nodes_.end() || node->second.cached == nullptr) return std::nullopt;
  if (!node->second.cached->last_status.inode) return std::nullopt;
  return node->second.cached->last_status;
}

std::optional<FileStatus> InodeMap::LastStatus(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  if (node == nodes_.end() || node->second.last_status == nullptr) return std::nullopt;
  return *node->second.last_status;
}

uint64_t InodeMap::LargestSize(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  return node == nodes_.end() ? 0 : node->second.largest_size;
}

uint64_t InodeMap::KernelSize(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  const bool opened = node != nodes_.end() && node->second.write_state != nullptr;
  return opened ? node->second.write_state->kernel_size() : 0;
}

bool InodeMap::HasOffsetWriter(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto node = nodes_.find(inode);
  return node != nodes_.end() && node->second.write_state != nullptr &&
         node->second.write_state->offset_writers > 0;
}

bool InodeMap::HasSetId(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  return node != nodes_.end() && node->second.set_id;
}

bool InodeMap::Knows(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  return node != nodes_.end() && node->second.lookups > 0;
}

size_t InodeMap::size() const {
  absl::MutexLock lock(&mutex_);
  return nodes_.size();
}

}  // namespace appendfs::fuse
