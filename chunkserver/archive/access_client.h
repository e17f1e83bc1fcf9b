#pragma once

#include "common/status.h"
#include "proto/archive_data.pb.h"

namespace appendfs {

// A chunkserver's calls to the leader about the archive (ArchiveAccess in
// proto/archive_data.proto). Calls block, with a timeout. Thread-safe.
class ArchiveAccessClient {
 public:
  virtual ~ArchiveAccessClient() = default;
  virtual absl::StatusOr<v1::SignUploadResponse> SignUpload(
      const v1::SignUploadRequest& request) = 0;
  virtual absl::StatusOr<v1::LocateChunkResponse> LocateChunk(
      const v1::LocateChunkRequest& request) = 0;
  virtual absl::Status ReportFailedRead(const v1::ReportFailedReadRequest& request) = 0;
};

}  // namespace appendfs
