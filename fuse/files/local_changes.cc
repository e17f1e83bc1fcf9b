#include "fuse/files/local_changes.h"

#include <string>
#include <utility>

namespace appendfs::fuse {

LocalChanges::Scope::Scope(LocalChanges* changes, InodeId directory, std::string_view name,
                           InodeId new_directory, std::string_view new_name)
    : changes_(changes) {
  if (changes_ == nullptr) return;
  names_.push_back({directory, std::string(name)});
  if (new_directory) names_.push_back({new_directory, std::string(new_name)});
  absl::MutexLock lock(&changes_->mutex_);
  changes_->in_flight_.insert(names_.begin(), names_.end());
}

LocalChanges::Scope::~Scope() {
  if (changes_ == nullptr) return;
  absl::MutexLock lock(&changes_->mutex_);
  for (const EntryName& name : names_) changes_->in_flight_.erase(changes_->in_flight_.find(name));
}

void LocalChanges::Scope::Created(const FileStatus& status) {
  if (changes_ == nullptr) return;
  changes_->names_.Set(names_[0], status);  // first, so that Known::found_at stays unset
  changes_->names_.OnLookup(names_[0], status);
  FileStatus listed = status;
  listed.inode = InodeOfNode(status.inode);
  changes_->Record({names_[0], listed, /*was_free=*/true});
}

void LocalChanges::Scope::Removed() {
  if (changes_ == nullptr) return;
  changes_->names_.MarkRemoved(names_[0]);
  changes_->names_.Erase(names_[0]);
  changes_->Record({names_[0], std::nullopt});
}

void LocalChanges::Scope::Renamed(bool exchange) {
  if (changes_ == nullptr) return;
  changes_->names_.Move(names_[0], names_[1], exchange);
  for (const EntryName& name : names_) {
    Change change{name};
    if (const auto known = changes_->names_.Find(name))
      change.status = FileStatus{.inode = known->inode, .type = known->type};
    changes_->Record(std::move(change));
  }
}

void LocalChanges::Record(Change change) {
  absl::MutexLock lock(&mutex_);
  completed_.push_back(std::move(change));
}

std::vector<LocalChanges::Change> LocalChanges::Take() {
  absl::MutexLock lock(&mutex_);
  const Duration now = clock_.Monotonic();
  for (auto at = written_.begin(); at != written_.end();) {
    const auto written = at++;
    if (now - written->second.last >= kWriteMemory) written_.erase(written);
  }
  return std::exchange(completed_, {});
}

std::set<EntryName> LocalChanges::UnsettledNames() const {
  absl::MutexLock lock(&mutex_);
  std::set<EntryName> names(in_flight_.begin(), in_flight_.end());
  for (const Change& change : completed_) names.insert(change.name);
  return names;
}

void LocalChanges::OnWrite(InodeId inode, uint64_t bytes) {
  absl::MutexLock lock(&mutex_);
  Written& written = written_[inode];
  written.bytes += bytes;
  written.last = clock_.Monotonic();
}

bool LocalChanges::ExplainsGrowth(InodeId inode, uint64_t growth) {
  absl::MutexLock lock(&mutex_);
  const auto written = written_.extract(inode);
  return written && written.mapped().bytes == growth &&
         clock_.Monotonic() - written.mapped().last < kWriteMemory;
}

}  // namespace appendfs::fuse
