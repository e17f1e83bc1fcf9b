#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "common/status.h"
#include "master/state/identity_table.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The leader's in-memory index of the identities. A host that vanishes keeps its identity, because
// it may return with a spool, so joins, status requests and periodic work must not read them all.
// Owned by IdentityLog, which updates it on one thread. Thread-safe.
class IdentityIndex {
 public:
  // The names of the valid guests with one of the unsafe terms that earlier releases recommended.
  struct UnsafeGuests {
    std::vector<std::string> readers;           // no modes are checked for them
    std::vector<std::string> hosts_with_owner;  // all users of such a host share its logs
  };

  // Replaces the index with `identities`, which are all those in `tables`.
  absl::Status Rebuild(const KeyValueReader& tables, const IdentityRecords& identities);
  // Adds the identities that have joined since the last update.
  absl::Status AddNew(const KeyValueReader& tables);
  // Adds an identity from an external CA, whose number is out of sequence.
  void AddExternal(uint64_t number, const v1::IdentityRecord& identity);

  size_t valid_count() const;
  // Returns the number of the oldest key that a valid identity may present, and otherwise 0.
  uint64_t KeyFloorOf(uint64_t number) const;
  // Returns the numbers of the valid masters and chunkservers.
  std::vector<uint64_t> servers() const;
  // Returns the numbers of the valid hosts that retire by themselves.
  std::vector<uint64_t> retiring() const;
  UnsafeGuests unsafe_guests() const;
  // Returns ENTRY_EXISTS if a valid identity has this name.
  absl::Status CheckNameIsFree(const std::string& name) const;

  // Returns the identity that has joined with the key and secret of `join`, or 0.
  uint64_t FindSameKey(const v1::JoinOp& join) const;
  // Fills in the index's fields of `join`. Concurrent joins get other names until ReleaseName.
  void PrepareJoin(v1::JoinOp& join);
  void ReleaseName(const std::string& name);

 private:
  struct Contents {
    void Add(uint64_t number, const v1::IdentityRecord& identity);

    uint64_t below = 1;                             // all identities with lower numbers are indexed
    absl::flat_hash_map<uint64_t, uint64_t> valid;  // the key floors, by identity
    absl::flat_hash_set<std::string> names;         // of valid identities
    std::vector<uint64_t> servers, retiring;
    UnsafeGuests unsafe;
    absl::flat_hash_map<size_t, uint64_t> by_key;  // by the hash of the public key and the secret
    // Where the search for a free name continues. All hosts from one image may have the same name.
    absl::flat_hash_map<std::string, int> last_suffix;
  };

  mutable absl::Mutex mutex_;
  Contents contents_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_set<std::string> reserved_names_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
