#include "fuse/files/inode_map.h"

#include <algorithm>
#include <utility>

#include "fuse/kernel/attributes.h"

namespace appendfs::fuse {

InodeMap::InodeMap(InodeId root, bool keeps_status, SharedRecords* records)
    : root_(root), keeps_status_(keeps_status), records_(records) {
  if (records == nullptr) return;
  absl::MutexLock lock(&mutex_);
  for (const SharedRecords::Record& saved : records->List(RecordKind::kNode)) Load(saved);
}

void InodeMap::Save(InodeId inode, const Node& node) const {
  if (records_ == nullptr || !node.MustBeSaved()) return;
  const FileStatus last = node.last_status ? *node.last_status : FileStatus();
  const Permissions log = node.log_permissions.value_or(Permissions());
  records_->Put(
      {RecordKind::kNode, inode.value()},
      {node.log.value(), node.largest_size, uint64_t{node.is_log_node}, uint64_t{node.has_name},
       uint64_t{node.last_status != nullptr}, last.mode, last.nlink, last.uid, last.gid,
       last.mtime_ns, uint64_t{node.log_permissions.has_value()}, log.mode, log.uid, log.gid,
       node.promised_size});
}

void InodeMap::Load(const SharedRecords::Record& saved) {
  const auto small = [&saved](size_t at) { return static_cast<uint32_t>(saved.number(at)); };
  const InodeId inode(saved.key.id);
  Node& node = nodes_[inode];
  node.lookups = 1;  // the kernel returns all of the earlier lookups at once
  node.log = InodeId(saved.number(0));
  node.largest_size = saved.number(1);
  node.promised_size = saved.number(14);
  node.is_log_node = saved.number(2) != 0;
  node.has_name = saved.number(3) != 0;
  if (saved.number(4) != 0)
    node.last_status =
        std::make_unique<FileStatus>(FileStatus{.inode = inode,
                                                .type = v1::REGULAR,
                                                .mode = small(5),
                                                .nlink = small(6),
                                                .uid = small(7),
                                                .gid = small(8),
                                                .size = node.largest_size,
                                                .atime_ns = saved.number(9),
                                                .mtime_ns = saved.number(9),
                                                .ctime_ns = saved.number(9),
                                                .rotated = node.is_log_node || IsSealedNode(inode),
                                                .log = node.log});
  if (saved.number(10) != 0) node.log_permissions = {small(11), small(12), small(13)};
  if (const auto ends = records_->Get({RecordKind::kKernelSize, inode.value()})) {
    AddWriteState(inode, node, {ends->number(0), ends->number(1), ends->number(2)});
    node.has_inherited_size = true;
  }
}

void InodeMap::AddWriteState(InodeId inode, Node& node, const FileEnds& ends) const {
  node.write_state = std::make_shared<InodeWriteState>(last_response_);
  if (node.is_log_node)
    node.write_state->rotated_size = std::max(node.largest_size, node.promised_size);
  Save(inode, node);
  if (records_ != nullptr)
    node.write_state->save_ends = [records = records_, inode](const FileEnds& now) {
      records->Put({RecordKind::kKernelSize, inode.value()},
                   {now.largest, now.current, now.last_write});
    };
  node.write_state->RestoreEnds(ends);
}

void InodeMap::EraseIfUnused(Nodes::iterator node) {
  if (node->second.lookups > 0 || node->second.handles > 0) return;
  if (records_ != nullptr && node->second.MustBeSaved())
    for (const RecordKind kind : {RecordKind::kKernelSize, RecordKind::kNode})
      records_->Erase({kind, node->first.value()});
  nodes_.erase(node);
}

void InodeMap::Update(InodeId inode, absl::FunctionRef<void(Node&)> change) {
  absl::MutexLock lock(&mutex_);
  const auto node = nodes_.find(inode);
  if (node == nodes_.end()) return;
  change(node->second);
  Save(inode, node->second);
}

void InodeMap::Adopt(InodeId inode) {
  absl::MutexLock lock(&mutex_);
  uint64_t& lookups = nodes_[inode].lookups;
  lookups = std::max<uint64_t>(lookups, 1);
}

void InodeMap::AddLookups(InodeId inode, uint64_t count) {
  absl::MutexLock lock(&mutex_);
  nodes_[inode].lookups += count;
}

void InodeMap::Forget(InodeId inode, uint64_t count) {
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  if (node == nodes_.end()) return;
  node->second.lookups -= std::min(count, node->second.lookups);
  EraseIfUnused(node);
}

std::shared_ptr<InodeWriteState> InodeMap::AddHandle(InodeId inode,
                                                     const std::shared_ptr<File>& file,
                                                     bool is_read_only) {
  absl::MutexLock lock(&mutex_);
  Node& node = nodes_[inode];
  ++node.handles;
  if (is_read_only) ++node.readers;
  if (file != nullptr && file->log() != file->inode()) node.log = file->log();
  if (node.write_state == nullptr)
    AddWriteState(inode, node, {node.largest_size, node.largest_size});
  // A writer's reference would keep the file open for appending until its last reader has gone.
  if (file == nullptr) return node.write_state;
  if (is_read_only || node.file == nullptr || (node.file != file && !node.is_log_node))
    node.file = file;
  if (!is_read_only && node.file == file) node.writers_file = file;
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

void InodeMap::RemoveHandle(InodeId inode, bool is_read_only) {
  std::shared_ptr<File> last;  // declared first, to destroy the file after unlocking
  absl::MutexLock lock(&mutex_);
  auto node = nodes_.find(inode);
  if (node == nodes_.end() || node->second.handles == 0) return;
  if (is_read_only && --node->second.readers == 0 && std::exchange(node->second.has_name, false))
    Save(inode, node->second);
  if (--node->second.handles == node->second.readers && node->second.is_log_node)
    node->second.promised_size = 0;
  if (node->second.handles > 0) {
    // A reader's reference would keep a removed rotated file until its last writer has gone.
    if (is_read_only && node->second.readers == 0) last = node->second.writers_file.lock();
    if (last != nullptr) last.swap(node->second.file);
    return;
  }
  last = std::move(node->second.file);
  EraseIfUnused(node);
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

bool InodeMap::HasWriter(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto node = nodes_.find(inode);
  return node != nodes_.end() && node->second.handles > node->second.readers;
}

bool InodeMap::HasReader(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto node = nodes_.find(inode);
  return node != nodes_.end() && node->second.readers > 0;
}

std::optional<InodeMap::LogNode> InodeMap::FindLogNode(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto found = nodes_.find(inode);
  if (found == nodes_.end() || !found->second.is_log_node) return std::nullopt;
  const Node& node = found->second;
  const Permissions own = Permissions::Of(*node.last_status);
  return LogNode{*node.last_status, node.log_permissions.value_or(own) != own, node.has_name};
}

InodeId InodeMap::LogOf(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto node = nodes_.find(inode);
  return node == nodes_.end() ? InodeId() : node->second.log;
}

void InodeMap::SetLogPermissions(InodeId inode, std::optional<Permissions> current) {
  Update(inode, [current](Node& node) {
    node.log_permissions = current;
    if (current) node.set_id = ModeAfterWrite(current->mode) != current->mode;
  });
}

void InodeMap::UndoRotation(InodeId inode) {
  Update(inode, [](Node& node) {
    node.is_log_node = node.has_name = false;
    if (node.write_state != nullptr) node.write_state->rotated_size = UINT64_MAX;
  });
}

void InodeMap::SetHasName(InodeId inode, bool has_name) {
  Update(inode, [has_name](Node& node) {
    node.has_name = has_name && node.is_log_node && node.readers > 0;
  });
}

FileStatus InodeMap::ForEntry(FileStatus status) {
  if (!status.rotated) return status;
  absl::MutexLock lock(&mutex_);
  const auto node = nodes_.find(status.inode);
  if (node != nodes_.end() && node->second.has_name) {
    const Permissions own = Permissions::Of(status);
    if (node->second.log_permissions.value_or(own) == own) return status;
    node->second.has_name = false;
    Save(node->first, node->second);
  }
  status.inode = SealedNodeOf(status.inode);
  return status;
}

FileStatus InodeMap::Observe(FileStatus status, uint64_t seen) {
  absl::MutexLock lock(&mutex_);
  auto found = nodes_.find(status.inode);
  if (found == nodes_.end() || status.type != v1::REGULAR) return status;
  Node& node = found->second;
  if (!IsSealedNode(status.inode)) {
    if (status.log) node.log = status.log;
    node.is_log_node |= status.rotated;
    status.rotated = node.is_log_node;
  }
  if (status.size >= seen || node.largest_size != seen)
    node.largest_size = std::max(node.largest_size, status.size);
  else
    node.largest_size = status.size;
  status.doubtful_size |= node.largest_size > status.size;
  status.size = node.largest_size;
  if (keeps_status_ || node.is_log_node) node.last_status = std::make_unique<FileStatus>(status);
  if (node.cached != nullptr) node.cached->last_status = status;
  Save(status.inode, node);
  status.size = node.ReportedSize();
  if (node.write_state != nullptr) {
    node.write_state->RaiseKernelSize(status.size);
    if (status.rotated) node.write_state->rotated_size = status.size;
  }
  if (node.is_log_node && node.log_permissions) {
    status.mode = node.log_permissions->mode;
    status.uid = node.log_permissions->uid;
    status.gid = node.log_permissions->gid;
  }
  node.set_id = ModeAfterWrite(status.mode) != status.mode;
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

bool InodeMap::HasInheritedSize(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto node = nodes_.find(inode);
  return node != nodes_.end() && node->second.has_inherited_size;
}

void InodeMap::OnSizeFetched(InodeId inode) {
  absl::MutexLock lock(&mutex_);
  if (const auto node = nodes_.find(inode); node != nodes_.end())
    node->second.has_inherited_size = false;
}

bool InodeMap::HasUncachedSize(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto found = nodes_.find(inode);
  if (found == nodes_.end()) return false;
  const Node& node = found->second;
  return node.promised_size > node.largest_size ||
         (node.write_state != nullptr && node.write_state->offset_writers > 0);
}

uint64_t InodeMap::PromisedSize(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto node = nodes_.find(inode);
  return node == nodes_.end() ? 0 : node->second.promised_size;
}

void InodeMap::RaisePromisedSize(InodeId inode, uint64_t size) {
  Update(inode, [size](Node& node) { node.promised_size = std::max(node.promised_size, size); });
}

void InodeMap::ForgetPromisedSize(InodeId inode, uint64_t size) {
  Update(inode, [size](Node& node) {
    if (node.promised_size <= size) node.promised_size = 0;
  });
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
