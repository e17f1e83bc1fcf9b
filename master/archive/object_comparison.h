#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "common/s3/bucket.h"
#include "master/archive/archive_keys.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// What a check has found out about one data object.
struct ObjectFinding {
  v1::ArchiveObject::Damage damage = v1::ArchiveObject::NO_DAMAGE;
  bool is_version_gone = false;  // as in ArchiveChunksOp.Mark
  bool was_read = false;         // all its bytes were read back
};
// By inode and object id. These do not change when chunks are merged.
using ObjectFindings = std::map<uint64_t, absl::flat_hash_map<uint64_t, ObjectFinding>>;

struct ListedObject {
  ObjectName name;
  uint64_t bytes = 0;
  bool may_be_offline = false;
};
using ListedObjects = absl::flat_hash_map<uint64_t, ListedObject>;  // by id

struct ObjectComparison {
  ObjectFindings findings;  // for the objects that differ, or that the tables mark as damaged
  ListedObjects unnamed;    // the objects that the tables do not name
  uint64_t objects = 0, bytes = 0;  // of those that they name
};

// Lists the data objects, and compares their keys, sizes and storage classes with `tables`, which
// must be older than the call. It also requests each object for which the listing is not proof,
// such as a locked version. Changes nothing. Returns INTERRUPTED once `is_cancelled` returns true.
absl::StatusOr<ObjectComparison> CompareObjects(const KeyValueReader& tables, Bucket& bucket,
                                                std::string_view cluster,
                                                const std::function<bool()>& is_cancelled);
// Returns only ObjectComparison::unnamed, which needs no request for any object.
absl::StatusOr<ListedObjects> ListUnnamedObjects(const KeyValueReader& tables, Bucket& bucket,
                                                 std::string_view cluster);

// Requests the first byte of an object, in the way that a read addresses it.
absl::StatusOr<ObjectFinding> ProbeObject(Bucket& bucket, std::string_view cluster, uint64_t inode,
                                          const v1::ArchiveObject& object);

}  // namespace appendfs
