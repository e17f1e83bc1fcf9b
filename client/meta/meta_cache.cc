#include "client/meta/meta_cache.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

// Bounds the work that listings add to each lookup of a missing name.
constexpr uint32_t kNamesPerMiss = 64;
// Leaves most of the cache to other directories.
constexpr uint32_t kMaxListedNames = 32'768;
constexpr size_t kMinNamesBetweenPrunes = 256;

// Returns true if the entry can change only through the master, that is, the file is not growing.
bool IsStable(const v1::Entry& entry) {
  return !entry.has_tail() || entry.tail().state() == v1::PARKED;
}

}  // namespace

MetaCache::Version MetaCache::CurrentVersion() const {
  absl::MutexLock lock(&mutex_);
  Version version;
  version.value = changes_;
  return version;
}

size_t MetaCache::name_count() const {
  absl::MutexLock lock(&mutex_);
  return names_.size();
}

std::optional<v1::Entry> MetaCache::FindName(InodeId parent, std::string_view name) const {
  absl::MutexLock lock(&mutex_);
  const Node* const directory = nodes_.Find(parent);
  if (directory == nullptr) return std::nullopt;
  const Name* const named = NameIn(parent, *directory, name);
  if (named == nullptr) return directory->whole ? std::optional(v1::Entry()) : std::nullopt;
  if (!named->inode) return v1::Entry();
  const Node* const node = nodes_.Find(named->inode);
  return node == nullptr ? std::nullopt : node->entry;
}

std::optional<v1::Entry> MetaCache::FindEntry(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const Node* const node = nodes_.Find(inode);
  return node == nullptr ? std::nullopt : node->entry;
}

auto MetaCache::NameIn(InodeId directory, const Node& node, std::string_view name) const
    -> const Name* {
  const Name* const named = names_.Find({directory, std::string(name)});
  return named != nullptr && named->since == node.since ? named : nullptr;
}

void MetaCache::CacheName(Version version, InodeId parent, std::string_view name,
                          const v1::Entry& entry) {
  absl::MutexLock lock(&mutex_);
  const InodeId inode(entry.attributes().inode());
  if (!Unchanged(version, parent) || !Unchanged(version, inode)) return;
  PutReadName(parent, name, inode);
  PutReadEntry(entry);
}

void MetaCache::CacheNegativeEntry(Version version, InodeId parent, std::string_view name) {
  absl::MutexLock lock(&mutex_);
  if (!Unchanged(version, parent)) return;
  PutReadName(parent, name, InodeId());
  ++NodeOf(parent).misses;
}

void MetaCache::CacheEntry(Version version, const v1::Entry& entry) {
  absl::MutexLock lock(&mutex_);
  if (Unchanged(version, InodeId(entry.attributes().inode()))) PutReadEntry(entry);
}

void MetaCache::CachePage(Version version, InodeId directory, const v1::ReadDirectoryResponse& page,
                          bool whole) {
  absl::MutexLock lock(&mutex_);
  if (!Unchanged(version, directory)) return;
  for (const v1::DirectoryEntry& listed : page.entries()) {
    const InodeId inode(listed.inode());
    PutReadName(directory, listed.name(), inode);
    if (listed.has_entry() && Unchanged(version, inode)) PutReadEntry(listed.entry());
  }
  if (!whole || !Unchanged(version, directory)) return;
  Node& node = NodeOf(directory);
  node.whole = true;
  node.read = ++changes_;
}

uint32_t MetaCache::TakeListingLimit(InodeId directory) {
  absl::MutexLock lock(&mutex_);
  Node* const node = nodes_.Find(directory);
  if (node == nullptr || node->whole || node->misses < node->list_at) return 0;
  const uint32_t limit = node->list_at * kNamesPerMiss;
  if (limit > kMaxListedNames) return 0;
  node->list_at *= 4;
  return limit;
}

void MetaCache::OnCreated(Version version, InodeId parent, std::string_view name,
                          const v1::Entry& entry, const v1::AfterChange& after) {
  absl::MutexLock lock(&mutex_);
  const InodeId inode(entry.attributes().inode());
  if (ApplyLocalChange(version, parent, after) != nullptr)
    PutName(parent, name, {inode, after.index()});
  const bool unchanged = Unchanged(version, inode);
  // The master sends no invalidation for this new tail, and a concurrent read may have cached the
  // inode without it.
  if (entry.has_tail()) ForgetChanged(inode);
  if (!unchanged) return;
  PutEntry(entry);
  if (entry.attributes().type() == v1::DIRECTORY) NodeOf(inode).whole = true;
}

void MetaCache::OnRemoved(Version version, InodeId parent, std::string_view name, InodeId inode,
                          const v1::AfterChange& after) {
  absl::MutexLock lock(&mutex_);
  if (ApplyLocalChange(version, parent, after) != nullptr)
    PutName(parent, name, {InodeId(), after.index()});
  ForgetChanged(inode);
}

void MetaCache::OnRenamed(Version version, InodeId from, std::string_view name, InodeId to,
                          std::string_view new_name, InodeId inode, InodeId replaced,
                          bool exchanged, const v1::AfterChange& after) {
  absl::MutexLock lock(&mutex_);
  if (inode == replaced) {  // renaming one hard link onto another of the same file keeps both
    for (InodeId same : {from, to, inode}) Invalidate(same);
    return;
  }
  const bool source = ApplyLocalChange(version, from, after) != nullptr;
  // Within one directory, the rename is a single change.
  const bool target = from == to ? source : ApplyLocalChange(version, to, after) != nullptr;
  if (source) PutName(from, name, {exchanged ? replaced : InodeId(), after.index()});
  if (target) PutName(to, new_name, {inode, after.index()});
  ApplyLocalChange(version, inode, after);
  if (replaced) ForgetChanged(replaced);
}

bool MetaCache::HasCurrentEntry(Version since, InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const Node* const node = nodes_.Find(inode);
  return node != nullptr && node->entry && IsStable(*node->entry) && Unchanged(since, inode);
}

bool MetaCache::HasCurrentName(Version since, InodeId parent, std::string_view name,
                               InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const Node* const directory = nodes_.Find(parent);
  if (directory == nullptr || !Unchanged(since, parent)) return false;
  const Name* const named = NameIn(parent, *directory, name);
  return named != nullptr && named->inode == inode;
}

void MetaCache::SetLeaseholder(Client::Leaseholder* leaseholder) {
  absl::MutexLock lock(&leaseholder_mutex_);
  leaseholder_ = leaseholder;
}

void MetaCache::OnLocalChange(const std::vector<InodeId>& inodes) {
  if (inodes.size() <= kFew) {
    absl::MutexLock lock(&mutex_);
    for (InodeId inode : inodes) Invalidate(inode);
    return;
  }
  BulkInvalidation bulk{.inodes = {inodes.begin(), inodes.end()}};
  absl::MutexLock lock(&mutex_);
  bulk.when = ++changes_;
  for (InodeId inode : inodes) nodes_.Erase(inode);
  bulk_invalidations_.push_back(std::move(bulk));
  if (bulk_invalidations_.size() <= kMaxBulkInvalidations) return;
  // Responses to requests that started before the dropped invalidation can no longer be cached.
  all_changed_ = std::max(all_changed_, bulk_invalidations_.front().when);
  bulk_invalidations_.pop_front();
}

void MetaCache::OnChanged(const std::vector<InodeId>& inodes, absl::AnyInvocable<void() &&> ack) {
  OnLocalChange(inodes);
  {
    absl::MutexLock lock(&leaseholder_mutex_);
    if (leaseholder_ != nullptr) return leaseholder_->OnChanged(inodes, std::move(ack));
  }
  std::move(ack)();
}

void MetaCache::OnRefused() {
  absl::MutexLock lock(&mutex_);
  all_changed_ = ++changes_;
}

void MetaCache::OnLost() {
  {
    absl::MutexLock lock(&mutex_);
    DropAll();
  }
  absl::MutexLock lock(&leaseholder_mutex_);
  if (leaseholder_ != nullptr) leaseholder_->OnLost();
}

bool MetaCache::Unchanged(Version version, InodeId inode) const {
  return all_changed_ <= version.value && changed_[inode.value() % kShards] <= version.value &&
         !IsInBulkInvalidation(version, inode);
}

bool MetaCache::IsInBulkInvalidation(Version since, InodeId inode) const {
  return std::any_of(bulk_invalidations_.begin(), bulk_invalidations_.end(),
                     [&](const BulkInvalidation& bulk) {
                       return bulk.when > since.value && bulk.inodes.contains(inode);
                     });
}

void MetaCache::Invalidate(InodeId inode) {
  invalidated_[inode.value() % kShards] = changes_ + 1;
  ForgetChanged(inode);
}

void MetaCache::ForgetChanged(InodeId inode) {
  changed_[inode.value() % kShards] = ++changes_;
  nodes_.Erase(inode);
}

void MetaCache::DropAll() {
  all_changed_ = ++changes_;
  bulk_invalidations_.clear();
  nodes_.Clear();
  names_.Clear();
  prune_at_ = 0;
}

MetaCache::Node& MetaCache::NodeOf(InodeId inode) {
  const auto [node, made] = nodes_.FindOrMake(inode);
  if (made) node->since = ++changes_;
  return *node;
}

void MetaCache::PutEntry(const v1::Entry& entry) {
  NodeOf(InodeId(entry.attributes().inode())).entry = entry;
}

void MetaCache::PutReadEntry(const v1::Entry& entry) {
  PutEntry(entry);
  NodeOf(InodeId(entry.attributes().inode())).entry_read = ++changes_;
}

void MetaCache::PutName(InodeId parent, std::string_view name, const Name& meaning) {
  const uint64_t since = NodeOf(parent).since;
  if (names_.size() >= prune_at_) PruneNames();
  if (names_.is_full()) EvictOldestName();
  Name& known = names_[{parent, std::string(name)}];
  if (known.since == since && meaning.index != 0 && meaning.index <= known.index) return;
  known = meaning;
  known.since = since;
  known.set_at = changes_;
}

void MetaCache::PruneNames() {
  size_t live = 0;
  names_.EraseIf([&](const auto& key, const Name& name) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    Node* const directory = nodes_.Find(key.first);
    if (directory == nullptr || directory->since != name.since) return true;
    const bool was_removed = !name.inode && name.index != 0;
    if (!was_removed) ++live;
    if (!was_removed || name.set_at > last_pruned_) return false;
    // Without the entry's index, the late response to an earlier create would revive the name.
    directory->read = std::max(directory->read, name.set_at);
    return true;
  });
  last_pruned_ = changes_;
  prune_at_ = names_.size() + live + kMinNamesBetweenPrunes;
}

void MetaCache::EvictOldestName() {
  const auto [name, meaning] = names_.TakeOldest();
  Node* const directory = nodes_.Find(name.first);
  if (directory != nullptr && directory->since == meaning.since) directory->whole = false;
}

void MetaCache::PutReadName(InodeId parent, std::string_view name, InodeId inode) {
  PutName(parent, name, {inode});
  NodeOf(parent).read = ++changes_;
}

// The response may have been delayed until other clients saw the change, and may arrive after the
// response to a later change. A concurrent read may have returned newer data, and if the inode was
// not yet leased, no invalidation was sent for a change in between. Among this client's own
// mutations, the log index shows which is newer.
MetaCache::Node* MetaCache::ApplyLocalChange(Version version, InodeId inode,
                                             const v1::AfterChange& after) {
  const size_t shard = inode.value() % kShards;
  const bool invalidated = std::max(all_changed_, invalidated_[shard]) > version.value ||
                           IsInBulkInvalidation(version, inode);
  changed_[shard] = ++changes_;
  Node* const found = nodes_.Find(inode);
  if (found == nullptr) return nullptr;
  Node& node = *found;
  if (invalidated || node.since > version.value || node.read > version.value ||
      after.index() == 0) {
    nodes_.Erase(inode);
    return nullptr;
  }
  if (node.entry && node.entry_index > after.index()) return &node;
  node.entry.reset();  // the mutation has changed the inode's timestamps
  if (node.entry_read > version.value) return &node;
  for (const v1::Entry& entry : after.entries())
    if (InodeId(entry.attributes().inode()) == inode && IsStable(entry)) {
      node.entry = entry;
      node.entry_index = after.index();
    }
  return &node;
}

}  // namespace appendfs
