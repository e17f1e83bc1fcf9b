#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/s3/bucket_config.h"
#include "common/s3/credential_process.h"
#include "master/chunks/chunk_tiers.h"
#include "master/tables/kv.h"
#include "proto/archive_data.pb.h"

namespace appendfs {

// Signs URLs for chunkservers (ArchiveAccess in proto/archive_data.proto). A chunkserver can read
// any object, write only those that the leader has ordered, and delete none. Owned by the Archiver.
// Thread-safe, and never waits for the bucket.
class ObjectSigner {
 public:
  // `file` is the archive file, or empty if this master has none.
  // `credentials` must outlive this object.
  ObjectSigner(std::string file, std::string cluster, const Clock& clock,
               const CredentialProcess& credentials)
      : file_(std::move(file)),
        cluster_(std::move(cluster)),
        clock_(clock),
        credentials_(credentials) {}

  // Between these calls, the upload can be signed once.
  void BeginUpload(const v1::TransferRequest::Upload& upload);
  void EndUpload(const v1::TransferRequest::Upload& upload);

  absl::StatusOr<v1::SignUploadResponse> SignUpload(const v1::SignUploadRequest& request);
  absl::StatusOr<v1::LocateChunkResponse> LocateChunk(const v1::LocateChunkRequest& request,
                                                      const KeyValueReader& tables,
                                                      const ChunkTiers& tiers);

 private:
  struct Keys {
    BucketConfig config;
    std::string ca_pem;
  };
  // Reads the archive file for every request, so that new keys apply at once.
  absl::StatusOr<Keys> LoadKeys() const;

  const std::string file_, cluster_;
  const Clock& clock_;
  const CredentialProcess& credentials_;
  absl::Mutex mutex_;
  absl::flat_hash_map<uint64_t, std::string> uploads_ ABSL_GUARDED_BY(mutex_);  // keys by object id
};

absl::Status NoArchiveFileError();

}  // namespace appendfs
