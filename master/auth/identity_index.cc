#include "master/auth/identity_index.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/hash/hash.h"
#include "common/str_cat.h"
#include "master/state/host_directories.h"
#include "master/state/root_only.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

void AddUnsafeGuests(const KeyValueReader& tables, const IdentityRecords& identities,
                     IdentityIndex::UnsafeGuests& unsafe) {
  for (const auto& [number, identity] : identities) {
    const v1::Export& terms = identity.export_();
    const bool reads_all = terms.rights() == v1::RIGHTS_READ && !terms.has_read_as();
    if (identity.ended() || (!reads_all && !terms.has_owner())) continue;
    const bool is_host =
        ParentOfHostDirectory(tables, InodeId(terms.directory())).value_or(InodeId()) != InodeId();
    if (is_host && terms.has_owner()) unsafe.hosts_with_owner.push_back(identity.name());
    // A host's logs are its own, and a node of the CSI driver checks the modes for each pod.
    if (!is_host && !terms.has_owner() && !identity.name().starts_with("csi."))
      unsafe.readers.push_back(identity.name());
  }
}

}  // namespace

void IdentityIndex::Contents::Add(uint64_t number, const v1::IdentityRecord& identity) {
  by_key[absl::HashOf(identity.public_key(), identity.secret_hash())] = number;
  if (identity.ended() || !valid.emplace(number, identity.key_floor()).second) return;
  names.insert(identity.name());
  if (StoresClusterData(identity.role())) servers.push_back(number);
  if (identity.retire_after_ms() != 0) retiring.push_back(number);
}

absl::Status IdentityIndex::Rebuild(const KeyValueReader& tables,
                                    const IdentityRecords& identities) {
  Contents contents;
  APPENDFS_ASSIGN_OR_RETURN(contents.below, GetNumber(tables, layout::kNextIdentityKey));
  for (const auto& [number, identity] : identities) contents.Add(number, identity);
  AddUnsafeGuests(tables, identities, contents.unsafe);
  absl::MutexLock lock(&mutex_);
  std::swap(contents_, contents);
  return absl::OkStatus();
}

absl::Status IdentityIndex::AddNew(const KeyValueReader& tables) {
  uint64_t first = 0;
  {
    absl::MutexLock lock(&mutex_);
    first = contents_.below;
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<uint64_t> numbers,
                            IdentityNumbersFrom(tables, first));
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords added, ReadIdentities(tables, numbers));
  UnsafeGuests unsafe;
  AddUnsafeGuests(tables, added, unsafe);
  absl::MutexLock lock(&mutex_);
  for (const auto& [number, identity] : added) contents_.Add(number, identity);
  std::ranges::move(unsafe.readers, std::back_inserter(contents_.unsafe.readers));
  std::ranges::move(unsafe.hosts_with_owner, std::back_inserter(contents_.unsafe.hosts_with_owner));
  contents_.below = first + numbers.size();
  return absl::OkStatus();
}

void IdentityIndex::AddExternal(uint64_t number, const v1::IdentityRecord& identity) {
  absl::MutexLock lock(&mutex_);
  contents_.Add(number, identity);
}

size_t IdentityIndex::valid_count() const {
  absl::MutexLock lock(&mutex_);
  return contents_.valid.size();
}

uint64_t IdentityIndex::KeyFloorOf(uint64_t number) const {
  absl::MutexLock lock(&mutex_);
  const auto found = contents_.valid.find(number);
  return found == contents_.valid.end() ? 0 : found->second;
}

std::vector<uint64_t> IdentityIndex::servers() const {
  absl::MutexLock lock(&mutex_);
  return contents_.servers;
}

std::vector<uint64_t> IdentityIndex::retiring() const {
  absl::MutexLock lock(&mutex_);
  return contents_.retiring;
}

IdentityIndex::UnsafeGuests IdentityIndex::unsafe_guests() const {
  absl::MutexLock lock(&mutex_);
  return contents_.unsafe;
}

absl::Status IdentityIndex::CheckNameIsFree(const std::string& name) const {
  absl::MutexLock lock(&mutex_);
  if (name.empty() || !contents_.names.contains(name)) return absl::OkStatus();
  return MakeError(v1::ENTRY_EXISTS,
                   StrCat("there is an identity called ", name,
                          ": choose another name, or revoke that identity first"));
}

uint64_t IdentityIndex::FindSameKey(const v1::JoinOp& join) const {
  absl::MutexLock lock(&mutex_);
  const auto found = contents_.by_key.find(absl::HashOf(join.public_key(), join.secret_hash()));
  return found == contents_.by_key.end() ? 0 : found->second;
}

void IdentityIndex::PrepareJoin(v1::JoinOp& join) {
  join.set_same_key(FindSameKey(join));
  absl::MutexLock lock(&mutex_);
  join.set_indexed_below(contents_.below);
  if (join.same_key() != 0) return;
  std::string name = join.name();
  while (contents_.names.contains(name) || !reserved_names_.insert(name).second) {
    int& suffix = contents_.last_suffix.try_emplace(join.name(), 1).first->second;
    name = NameWithSuffix(join.name(), ++suffix);
  }
  join.set_free_name(std::move(name));
}

void IdentityIndex::ReleaseName(const std::string& name) {
  absl::MutexLock lock(&mutex_);
  reserved_names_.erase(name);
}

}  // namespace appendfs
