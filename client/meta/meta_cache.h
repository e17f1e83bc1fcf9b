#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/rpc/master_client.h"
#include "common/ids.h"
#include "common/util/lru_map.h"
#include "proto/master.pb.h"

namespace appendfs {

// Caches names and attributes until the master invalidates them. For a growing file the cached
// entry is incomplete, because only its primary knows the current length and times. The caller must
// check that the cache's lease is valid (MasterClient::HasLease).
//
// A response is cached only if none of its inodes has changed since the request started. To check
// that, the caller reads the cache's `Version` before the request. Thread-safe.
class MetaCache final : public MasterClient::Watcher {
 public:
  // The maximum number of cached names, and of cached inodes; the oldest are evicted.
  static constexpr size_t kMaxNames = 200'000;
  // An invalidation of more than kFew inodes is stored as a BulkInvalidation. Only the last
  // kMaxBulkInvalidations of those are kept.
  static constexpr size_t kFew = 64, kMaxBulkInvalidations = 4;

  struct Version {
    uint64_t value = 0;
  };
  Version CurrentVersion() const;
  size_t name_count() const;

  // FindName and FindEntry return the cached entry of a name or inode, or nullopt on a miss. An
  // empty entry means that the name does not exist. For a growing file, no chunk or epoch after the
  // entry's tail has accepted appends, but that tail may no longer accept them.
  std::optional<v1::Entry> FindName(InodeId parent, std::string_view name) const;
  std::optional<v1::Entry> FindEntry(InodeId inode) const;

  // The Cache methods store responses from the master. `version` is from before the request.
  void CacheName(Version version, InodeId parent, std::string_view name, const v1::Entry& entry);
  void CacheNegativeEntry(Version version, InodeId parent, std::string_view name);
  void CacheEntry(Version version, const v1::Entry& entry);
  // Caches a page of a listing with its entries. `whole` means that it is the entire directory.
  void CachePage(Version version, InodeId directory, const v1::ReadDirectoryResponse& page,
                 bool whole);

  // Returns how many names of the directory the caller should list now, or 0. Each create and
  // rename begins with the lookup of a missing name, which needs no request once the whole
  // directory is cached. The limit grows with the number of such lookups since another client
  // changed the directory, which bounds the cost of listings that do not pay off.
  uint32_t TakeListingLimit(InodeId directory);

  // The next three methods apply this client's own mutations, once the master has responded.
  // `after` is the part of the response that describes the other inodes changed. Several mutations
  // may be in flight.
  void OnCreated(Version version, InodeId parent, std::string_view name, const v1::Entry& entry,
                 const v1::AfterChange& after);
  void OnRemoved(Version version, InodeId parent, std::string_view name, InodeId inode,
                 const v1::AfterChange& after);
  void OnRenamed(Version version, InodeId from, std::string_view name, InodeId to,
                 std::string_view new_name, InodeId inode, InodeId replaced, bool exchanged,
                 const v1::AfterChange& after);

  // HasCurrentEntry returns true if attributes fetched after `since` are still cached and are
  // complete, that is, the file is not growing. HasCurrentName returns true if the name still maps
  // to `inode`.
  bool HasCurrentEntry(Version since, InodeId inode) const;
  bool HasCurrentName(Version since, InodeId parent, std::string_view name, InodeId inode) const;
  // Sets the receiver of the master's invalidations, which is called after the cache is updated.
  // May be null. When this returns, no call to the previous one is running.
  void SetLeaseholder(Client::Leaseholder* leaseholder);

  // Invalidates `inodes` after a local mutation with a response that is too sparse to update them.
  void OnLocalChange(const std::vector<InodeId>& inodes);

  void OnChanged(const std::vector<InodeId>& inodes, absl::AnyInvocable<void() &&> ack) override;
  void OnRefused() override;
  void OnLost() override;

 private:
  struct Name {
    InodeId inode;        // unset for a negative entry
    uint64_t index = 0;   // log index of the local mutation that set the name; 0 for a read
    uint64_t since = 0;   // the name is valid only while this equals its directory's Node::since
    uint64_t set_at = 0;  // cache version when the name was set
  };
  struct Node {
    std::optional<v1::Entry> entry;
    uint64_t entry_index = 0;  // log index of the newest local mutation that set `entry`
    bool whole = false;        // the directory is fully cached, so other names do not exist
    uint64_t since = 0;        // cache version when the node was created and its lease began
    uint64_t read = 0;         // version when a read last added a name; see also PruneNames
    uint64_t entry_read = 0;   // version when a read last set `entry`
    uint32_t misses = 0;       // lookups in the directory that the master answered with NO_ENTRY
    uint32_t list_at = 2;      // the number of misses at which to list the directory
  };
  static constexpr size_t kShards = 1024;
  // A large invalidation, such as the master sends when it has too many leases. Its inodes are
  // stored exactly. Recording them by shard would mark all shards as changed, and a directory page
  // in flight could then not be cached.
  struct BulkInvalidation {
    uint64_t when = 0;
    absl::flat_hash_set<InodeId> inodes;
  };

  bool Unchanged(Version version, InodeId inode) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  // Returns true if a bulk invalidation after `since` included `inode`.
  bool IsInBulkInvalidation(Version since, InodeId inode) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  // Returns the cached entry for `name` in the directory, or null.
  const Name* NameIn(InodeId directory, const Node& node, std::string_view name) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Invalidate and ForgetChanged both drop the inode from the cache. Invalidate is for changes by
  // other clients and changes that are not known in detail. ForgetChanged is for local mutations.
  void Invalidate(InodeId inode) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ForgetChanged(InodeId inode) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void DropAll() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Node& NodeOf(InodeId inode) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void PutEntry(const v1::Entry& entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void PutReadEntry(const v1::Entry& entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void PutName(InodeId parent, std::string_view name, const Name& meaning)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Drops the names of invalidated directories, and those that this client has removed a while ago.
  void PruneNames() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EvictOldestName() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void PutReadName(InodeId parent, std::string_view name, InodeId inode)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Applies a local mutation to the inode's node. Returns null if the inode must be fetched again.
  Node* ApplyLocalChange(Version version, InodeId inode, const v1::AfterChange& after)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  absl::Mutex leaseholder_mutex_ ABSL_ACQUIRED_BEFORE(mutex_);
  Client::Leaseholder* leaseholder_ ABSL_GUARDED_BY(leaseholder_mutex_) = nullptr;
  mutable absl::Mutex mutex_;
  LruMap<InodeId, Node> nodes_ ABSL_GUARDED_BY(mutex_){kMaxNames};
  LruMap<std::pair<InodeId, std::string>, Name> names_ ABSL_GUARDED_BY(mutex_){kMaxNames};
  uint64_t changes_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t prune_at_ ABSL_GUARDED_BY(mutex_) = 0;       // a size of `names_`
  uint64_t last_pruned_ ABSL_GUARDED_BY(mutex_) = 0;  // a cache version
  uint64_t all_changed_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<BulkInvalidation> bulk_invalidations_ ABSL_GUARDED_BY(mutex_);
  // Version of the last change, by inode shard.
  std::array<uint64_t, kShards> changed_ ABSL_GUARDED_BY(mutex_) = {};
  // Like changed_, but without local mutations known in detail.
  std::array<uint64_t, kShards> invalidated_ ABSL_GUARDED_BY(mutex_) = {};
};

}  // namespace appendfs
