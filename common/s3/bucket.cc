#include "common/s3/bucket.h"

namespace appendfs {

absl::Status Bucket::ListTree(const std::string& directory,
                              const std::function<void(const Object&)>& visit) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Object> entries, List(directory));
  for (const Object& entry : entries)
    if (entry.key.ends_with('/'))
      APPENDFS_RETURN_IF_ERROR(ListTree(entry.key, visit));
    else
      visit(entry);
  return absl::OkStatus();
}

absl::Status Bucket::DeleteMany(std::span<const std::string> keys) {
  return RunConcurrently(keys.size(),
                         [keys](Bucket& bucket, size_t i) { return bucket.Delete(keys[i]); });
}

absl::Status Bucket::RunConcurrently(size_t count, const Request& request) {
  for (size_t i = 0; i < count; ++i) APPENDFS_RETURN_IF_ERROR(request(*this, i));
  return absl::OkStatus();
}

absl::StatusOr<std::string> Bucket::GetVersion(const std::string& key,
                                               const std::string& /*version*/) {
  return Get(key);
}

absl::StatusOr<Bucket::Version> Bucket::FindVersion(const std::string& key,
                                                    const std::string& version) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string bytes, GetVersion(key, version));
  return Version{"", bytes.size()};
}

absl::Status Bucket::Lock(const std::string& /*key*/, const std::string& /*version*/,
                          uint64_t /*until_ns*/) {
  return MakeError(v1::NOT_SUPPORTED, location() + " does not support Object Lock");
}

}  // namespace appendfs
