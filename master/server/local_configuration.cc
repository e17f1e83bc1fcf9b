#include "master/server/local_configuration.h"

#include <string>
#include <utility>

#include "common/protocol.h"
#include "common/s3/bucket_config.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/units.h"

namespace appendfs {
namespace {

void FillValue(v1::MasterConfiguration::Value& value, std::string name, std::string text) {
  value.set_name(std::move(name));
  value.set_text(std::move(text));
}

// Adds the lines that decide where and how objects are stored. The keys, the proxy and the
// credential process are secret, and each master may have its own.
absl::Status AddArchiveValues(FileSystem& files, const std::string& path,
                              v1::MasterConfiguration& configuration) {
  APPENDFS_ASSIGN_OR_RETURN(const BucketConfig bucket, LoadBucketConfig(files, path));
  if (!bucket.ca_file.empty() && !files.Open(bucket.ca_file, FileSystem::OpenMode::kRead).ok())
    return MakeError(v1::INVALID, StrCat(path, ": its ca-file cannot be read"));
  const auto add = [&configuration](const char* name, std::string text) {
    FillValue(*configuration.add_archive(), name, std::move(text));
  };
  add("endpoint", StrCat(bucket.uses_tls ? "https://" : "http://", bucket.host));
  add("bucket", bucket.bucket);
  add("prefix", bucket.prefix);
  add("region", bucket.region);
  add("encryption", bucket.encryption);
  add("kms-key", bucket.kms_key);  // only the key's name: the key never leaves the KMS
  add("storage-class", bucket.storage_class);
  add("object-lock", bucket.object_lock ? "compliance" : "off");
  return absl::OkStatus();
}

}  // namespace

v1::MasterConfiguration ReadLocalConfiguration(const MasterOptions& options, FileSystem& files) {
  v1::MasterConfiguration configuration;
  // A release may change a default. With the protocol version in the names, the leader of either
  // release compares only masters of the same one, and an upgrade is no disagreement.
  const auto add = [&configuration](const char* name, std::string text) {
    FillValue(*configuration.add_flags(), StrCat(name, " of protocol ", kCurrentProtocol),
              std::move(text));
  };
  // The other flags describe this machine, or matter only when a master creates or joins a cluster.
  add("chunk-bytes", BytesToString(options.chunk_bytes));
  add("session-timeout", DurationToString(options.session_timeout_seconds * 1000));
  add("repair-after", DurationToString(options.repair_after_seconds * 1000));
  add("keep-merged", DurationToString(options.keep_merged_seconds * 1000));
  add("viewer-preview", options.viewer_preview);
  if (options.archive_file.empty()) return configuration;
  const absl::Status added = AddArchiveValues(files, options.archive_file, configuration);
  configuration.set_archive_error(ToValidUtf8(FromAbsl(added.message())));
  return configuration;
}

}  // namespace appendfs
