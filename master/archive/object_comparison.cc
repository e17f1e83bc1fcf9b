#include "master/archive/object_comparison.h"

#include <optional>
#include <string>
#include <vector>

#include "master/state/reads.h"

namespace appendfs {
namespace {

// Enough that the wait for the slowest request of a batch does not matter.
constexpr size_t kProbesPerBatch = 8192;

absl::StatusOr<ListedObjects> ListDataObjects(Bucket& bucket, std::string_view cluster) {
  ListedObjects listed;
  APPENDFS_RETURN_IF_ERROR(
      bucket.ListTree(DataDirectory(cluster), [&](const Bucket::Object& object) {
        if (const std::optional<ObjectName> name = ParseObjectKey(cluster, object.key))
          listed[name->id] = {*name, object.bytes, object.may_be_offline};
      }));
  return listed;
}

// Returns nullopt if only a request for the object can tell.
std::optional<ObjectFinding> JudgeByListing(uint64_t inode, const v1::ArchiveObject& object,
                                            const ListedObject* listed) {
  // The listing shows only current versions.
  if (!object.version().empty()) return std::nullopt;
  if (!listed) return ObjectFinding{v1::ArchiveObject::MISSING};
  // If two keys have the id, the listing has kept only one.
  if (listed->name != ObjectName{inode, object.offset(), object.round(), object.id()})
    return std::nullopt;
  if (listed->bytes != object.stored_bytes()) return ObjectFinding{v1::ArchiveObject::WRONG_SIZE};
  if (listed->may_be_offline || object.damage() == v1::ArchiveObject::OFFLINE) return std::nullopt;
  return ObjectFinding();
}

}  // namespace

absl::StatusOr<ObjectFinding> ProbeObject(Bucket& bucket, std::string_view cluster, uint64_t inode,
                                          const v1::ArchiveObject& object) {
  const std::string key = ObjectKey(cluster, inode, object);
  absl::StatusOr<Bucket::Version> found = bucket.FindVersion(key, object.version());
  // Another service calls the id of the version malformed.
  const bool is_version_gone =
      !object.version().empty() &&
      (HasReason(found.status(), v1::NO_ENTRY) || HasReason(found.status(), v1::INVALID));
  if (is_version_gone) found = bucket.FindVersion(key, "");
  if (HasReason(found.status(), v1::NO_ENTRY)) return ObjectFinding{v1::ArchiveObject::MISSING};
  if (HasReason(found.status(), v1::NOT_PERMITTED))
    return ObjectFinding{v1::ArchiveObject::OFFLINE};
  if (!found.ok()) return found.status();
  if (found->bytes != object.stored_bytes()) return ObjectFinding{v1::ArchiveObject::WRONG_SIZE};
  // A service without versions may ignore the parameter.
  return ObjectFinding{.is_version_gone = is_version_gone || (!object.version().empty() &&
                                                              found->id != object.version())};
}

absl::StatusOr<ObjectComparison> CompareObjects(const KeyValueReader& tables, Bucket& bucket,
                                                std::string_view cluster,
                                                const std::function<bool()>& is_cancelled) {
  ObjectComparison result;
  APPENDFS_ASSIGN_OR_RETURN(result.unnamed, ListDataObjects(bucket, cluster));
  const auto note = [&result](uint64_t inode, const v1::ArchiveObject& object,
                              const ObjectFinding& finding) {
    if (finding.damage != v1::ArchiveObject::NO_DAMAGE || finding.is_version_gone ||
        object.damage() != v1::ArchiveObject::NO_DAMAGE)
      result.findings[inode][object.id()] = finding;
    ++result.objects;
    result.bytes += object.stored_bytes();
  };
  struct Probe {
    uint64_t inode = 0;
    v1::ArchiveObject object;
    ObjectFinding finding;
  };
  std::vector<Probe> probes;
  const auto request = [&](Bucket& connection, size_t i) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(probes[i].finding,
                              ProbeObject(connection, cluster, probes[i].inode, probes[i].object));
    return absl::OkStatus();
  };
  const auto run_probes = [&]() -> absl::Status {
    APPENDFS_RETURN_IF_ERROR(bucket.RunConcurrently(probes.size(), request));
    for (const Probe& probe : probes) note(probe.inode, probe.object, probe.finding);
    probes.clear();
    return absl::OkStatus();
  };
  const auto compare = [&](const v1::ChunkRecord& record) -> absl::Status {
    if (is_cancelled()) return MakeError(v1::INTERRUPTED, "the comparison was cancelled");
    const uint64_t inode = record.chunk().inode();
    for (const v1::ArchiveObject& object : record.objects()) {
      const auto listed = result.unnamed.extract(object.id());
      const std::optional<ObjectFinding> finding =
          JudgeByListing(inode, object, listed.empty() ? nullptr : &listed.mapped());
      if (finding)
        note(inode, object, *finding);
      else
        probes.push_back({.inode = inode, .object = object});
    }
    return probes.size() < kProbesPerBatch ? absl::OkStatus() : run_probes();
  };
  absl::Status status;
  APPENDFS_RETURN_IF_ERROR(ScanChunks(tables, [&](const v1::ChunkRecord& record) {
    status = compare(record);
    return status.ok();
  }));
  APPENDFS_RETURN_IF_ERROR(status);
  APPENDFS_RETURN_IF_ERROR(run_probes());
  return result;
}

absl::StatusOr<ListedObjects> ListUnnamedObjects(const KeyValueReader& tables, Bucket& bucket,
                                                 std::string_view cluster) {
  APPENDFS_ASSIGN_OR_RETURN(ListedObjects listed, ListDataObjects(bucket, cluster));
  APPENDFS_RETURN_IF_ERROR(ScanChunks(tables, [&](const v1::ChunkRecord& record) {
    for (const v1::ArchiveObject& object : record.objects()) listed.erase(object.id());
    return true;
  }));
  return listed;
}

}  // namespace appendfs
