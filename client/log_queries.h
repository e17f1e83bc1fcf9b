#pragma once

#include "client/appendfs.h"
#include "proto/master.pb.h"

namespace appendfs {

// The requests with which readers find logs and their files. The client of the command and of the
// libraries implements it beside Client, and sets the requests' client ids. Thread-safe.
class LogQueries {
 public:
  virtual ~LogQueries() = default;

  // Like Client::ReadDirectory. Without `with_lengths`, no chunkserver is asked, and a size leaves
  // out a last chunk that is not at rest.
  virtual absl::StatusOr<DirectoryPage> ListEntries(v1::ReadDirectoryRequest request,
                                                    bool with_lengths) = 0;
  virtual absl::StatusOr<v1::ListLogsResponse> ListLogs(v1::ListLogsRequest request) = 0;
  virtual absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(
      v1::ListLostNamesRequest request) = 0;
};

}  // namespace appendfs
