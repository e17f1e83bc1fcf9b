#include "master/archive/bucket_check.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/s3/presigned_client.h"
#include "common/s3/responses.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"
#include "master/archive/archive_keys.h"
#include "master/archive/lifecycle_monitor.h"

namespace appendfs {
namespace {

// Well below what servers tolerate, so that the check fails before the uploads do.
constexpr int64_t kMaxCheckedSkewSeconds = 300;
constexpr size_t kCheckObjectBytes = 64 << 10;

class BucketChecker {
 public:
  BucketChecker(S3Bucket& bucket, std::string_view cluster, const Clock& clock,
                const std::function<bool()>& is_cancelled)
      : bucket_(bucket),
        cluster_(cluster),
        directory_(StrCat(cluster, "/checks/", RandomKeyPart(), "/")),
        clock_(clock),
        presigned_([&] { return MakeCurlTransport(bucket.config().ca_file, is_cancelled); },
                   clock) {}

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
  absl::Status UsePresignedUrls() {
    const std::string key = directory_ + "presigned", md5 = ContentMd5(bytes_);
    const uint64_t now_ns = clock_.WallNanos();
    const BucketConfig& config = bucket_.config();
    APPENDFS_RETURN_IF_ERROR(
        presigned_.Put({PresignUpload(config, key, md5, now_ns), "", config.proxy}, bytes_, md5,
                       config.DataUploadHeaders()));
    written_.insert(key);
    APPENDFS_ASSIGN_OR_RETURN(
        const std::string range,
        presigned_.GetRange({PresignDownload(config, key, "", now_ns), "", config.proxy}, 100,
                            200));
    return Require(range == bytes_.substr(100, 200),
                   "a range of an object has the wrong bytes: use another server");
  }

  absl::Status Lock() {
    constexpr uint64_t kLockNs = Duration(std::chrono::seconds(2 * kMaxCheckedSkewSeconds)).count();
    const std::string& key = *written_.begin();
    APPENDFS_ASSIGN_OR_RETURN(const Bucket::Version current, bucket_.FindVersion(key, ""));
    const std::string& version = current.id;
    APPENDFS_RETURN_IF_ERROR(bucket_.Lock(key, version, clock_.WallNanos() + kLockNs));
    // The refusal below could also mean that the key may not delete versions.
    APPENDFS_ASSIGN_OR_RETURN(const S3Bucket::Retention retention,
                              bucket_.GetRetention(key, version));
    APPENDFS_RETURN_IF_ERROR(
        Require(retention.is_compliance,
                "the server does not store locks: remove object-lock from the archive file"));
    bucket_.DeleteVersion(key, version).IgnoreError();  // the bucket must refuse this
    const absl::Status found = bucket_.FindVersion(key, version).status();
    return HasReason(found, v1::NO_ENTRY)
               ? Require(
                     false,
                     "the server deletes locked objects: remove object-lock from the archive file")
               : found;
  }

  absl::Status CheckLifecycle() {
    APPENDFS_ASSIGN_OR_RETURN(const LifecycleReport report, InspectLifecycle(bucket_, cluster_));
    warnings_.insert(warnings_.end(), report.warnings.begin(), report.warnings.end());
    return Require(report.problem.empty(), report.problem);
  }

  absl::Status LookForOldVersions() {
    const std::string key = directory_ + "versioned";
    APPENDFS_RETURN_IF_ERROR(bucket_.Put(key, "test"));
    written_.insert(key);
    APPENDFS_ASSIGN_OR_RETURN(const Bucket::Version version, bucket_.FindVersion(key, ""));
    APPENDFS_RETURN_IF_ERROR(bucket_.Delete(key));
    written_.erase(key);
    if (version.id.empty() ||
        HasReason(bucket_.FindVersion(key, version.id).status(), v1::NO_ENTRY) ||
        ExpiresOldVersions())
      return absl::OkStatus();
    warnings_.emplace_back(
        "the bucket keeps deleted objects as old versions, and no lifecycle rule that expires them "
        "was found, so it only grows: add a rule with NoncurrentVersionExpiration");
    return absl::OkStatus();
  }
  const std::vector<std::string>& warnings() const { return warnings_; }

  absl::Status DeleteMany() {
    const std::vector<std::string> keys(std::next(written_.begin()), written_.end());
    APPENDFS_RETURN_IF_ERROR(bucket_.DeleteMany(keys));
    for (const std::string& key : keys) written_.erase(key);
    return absl::OkStatus();
  }

  absl::Status Delete() {
    for (const std::string& key : std::exchange(written_, {}))
      APPENDFS_RETURN_IF_ERROR(bucket_.Delete(key));
    return absl::OkStatus();
  }

 private:
  bool ExpiresOldVersions() {
    const std::string directory = StrCat(bucket_.config().prefix, cluster_, "/");
    const Lifecycle lifecycle = bucket_.GetLifecycle().value_or(Lifecycle());
    return std::ranges::any_of(lifecycle.rules, [&](const LifecycleRule& rule) {
      return rule.expires_old_versions && rule.CoversAllOf(directory);
    });
  }
  absl::Status Require(bool condition, std::string_view problem) const {
    return condition ? absl::OkStatus()
                     : MakeError(v1::INVALID, StrCat(bucket_.location(), ": ", problem));
  }

  S3Bucket& bucket_;
  const std::string cluster_, directory_;
  const Clock& clock_;
  PresignedClient presigned_;
  const std::string bytes_ = RandomBytes(kCheckObjectBytes);
  std::set<std::string> written_;
  std::vector<std::string> warnings_;
};

}  // namespace

v1::CheckArchiveResponse CheckBucket(S3Bucket& bucket, std::string_view cluster, const Clock& clock,
                                     const std::function<bool()>& is_cancelled) {
  constexpr std::pair<const char*, absl::Status (BucketChecker::*)()> kTests[] = {
      {"access", &BucketChecker::Connect},
      {"clock", &BucketChecker::CompareClocks},
      {"write", &BucketChecker::Write},
      {"read", &BucketChecker::Read},
      {"list in pages", &BucketChecker::List},
      {"refuse a damaged upload", &BucketChecker::WriteDamaged},
      {"presigned URLs and ranges", &BucketChecker::UsePresignedUrls},
      {"Object Lock", &BucketChecker::Lock},
      {"lifecycle rules", &BucketChecker::CheckLifecycle},
      {"delete in a batch", &BucketChecker::DeleteMany},
      {"delete", &BucketChecker::Delete},
      {"old versions", &BucketChecker::LookForOldVersions},
      {"list after deleting", &BucketChecker::List}};
  BucketChecker checker(bucket, cluster, clock, is_cancelled);
  v1::CheckArchiveResponse response;
  response.set_location(bucket.location());
  response.set_uses_tls(bucket.config().uses_tls);
  for (const auto& [name, run] : kTests) {
    if (run == &BucketChecker::Lock && !bucket.has_object_lock()) continue;
    const absl::Status status = std::invoke(run, checker);
    v1::CheckArchiveResponse::Test& test = *response.add_tests();
    test.set_name(name);
    test.set_error(std::string(status.message()));
    if (!status.ok()) break;
  }
  checker.Delete().IgnoreError();  // the failed test is the error to report
  response.mutable_warnings()->Add(checker.warnings().begin(), checker.warnings().end());
  return response;
}

}  // namespace appendfs
