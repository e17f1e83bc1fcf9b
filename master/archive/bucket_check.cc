#include "master/archive/bucket_check.h"

#include <cstdlib>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/s3/responses.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"
#include "master/archive/archive_keys.h"

namespace appendfs {
namespace {

// Well below what servers tolerate, so that the check fails before the uploads do.
constexpr int64_t kMaxCheckedSkewSeconds = 300;
constexpr size_t kCheckObjectBytes = 64 << 10;

class BucketChecker {
 public:
  BucketChecker(S3Bucket& bucket, std::string directory)
      : bucket_(bucket), directory_(std::move(directory)) {}

  absl::Status Connect() { return bucket_.List(directory_).status(); }
  absl::Status CompareClocks() {
    const int64_t skew = bucket_.clock_skew_seconds().value_or(0);
    return Require(std::abs(skew) <= kMaxCheckedSkewSeconds, DescribeClockSkew(skew));
  }
  absl::Status Write() {
    for (const char* name : {"a", "b", "c"}) {
      APPENDFS_RETURN_IF_ERROR(bucket_.Put(directory_ + name, bytes_));
      written_.insert(directory_ + name);
    }
    return absl::OkStatus();
  }
  absl::Status Read() {
    APPENDFS_ASSIGN_OR_RETURN(const std::string read, bucket_.Get(*written_.begin()));
    return Require(read == bytes_,
                   "an object reads differently than it was written: use another server");
  }
  absl::Status List() {
    APPENDFS_ASSIGN_OR_RETURN(const auto objects, bucket_.ListInPages(directory_, 2));
    std::set<std::string> keys;
    for (const Bucket::Object& object : objects) keys.insert(object.key);
    return Require(keys == written_,
                   "listings do not show writes and deletions at once: use a server with strong "
                   "consistency");
  }
  absl::Status WriteDamaged() {
    const std::string key = directory_ + "damaged";
    absl::Status status = bucket_.PutWithMd5(key, bytes_, ContentMd5("other bytes"));
    if (HasReason(status, v1::CHECKSUM_MISMATCH)) return absl::OkStatus();
    if (!status.ok()) return status;
    written_.insert(key);
    return Require(false, "the server stores uploads with a wrong Content-MD5: use another server");
  }
  absl::Status Delete() {
    for (const std::string& key : std::exchange(written_, {}))
      APPENDFS_RETURN_IF_ERROR(bucket_.Delete(key));
    return absl::OkStatus();
  }

 private:
  absl::Status Require(bool condition, std::string_view problem) const {
    return condition ? absl::OkStatus()
                     : MakeError(v1::INVALID, StrCat(bucket_.location(), ": ", problem));
  }

  S3Bucket& bucket_;
  const std::string directory_;
  const std::string bytes_ = RandomBytes(kCheckObjectBytes);
  std::set<std::string> written_;
};

}  // namespace

v1::CheckArchiveResponse CheckBucket(S3Bucket& bucket, std::string_view cluster) {
  constexpr std::pair<const char*, absl::Status (BucketChecker::*)()> kTests[] = {
      {"access", &BucketChecker::Connect},
      {"clock", &BucketChecker::CompareClocks},
      {"write", &BucketChecker::Write},
      {"read", &BucketChecker::Read},
      {"list in pages", &BucketChecker::List},
      {"refuse a damaged upload", &BucketChecker::WriteDamaged},
      {"delete", &BucketChecker::Delete},
      {"list after deleting", &BucketChecker::List}};
  BucketChecker checker(bucket, StrCat(cluster, "/checks/", RandomKeyPart(), "/"));
  v1::CheckArchiveResponse response;
  response.set_location(bucket.location());
  response.set_uses_tls(bucket.config().uses_tls);
  for (const auto& [name, run] : kTests) {
    const absl::Status status = std::invoke(run, checker);
    v1::CheckArchiveResponse::Test& test = *response.add_tests();
    test.set_name(name);
    test.set_error(std::string(status.message()));
    if (!status.ok()) break;
  }
  checker.Delete().IgnoreError();  // the failed test is the error to report
  return response;
}

}  // namespace appendfs
