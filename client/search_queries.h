#pragma once

#include <string>
#include <vector>

#include "client/appendfs.h"
#include "proto/master.pb.h"
#include "proto/search.pb.h"

namespace appendfs {

// The requests that cover many files at once (docs/design/search.md). The client of the command
// implements it beside Client. Thread-safe.
class SearchQueries {
 public:
  static constexpr int kFilesPerPlan = 4096;  // the most inodes that one request may name

  virtual ~SearchQueries() = default;

  // The master leaves an item empty if it cannot plan it.
  virtual absl::StatusOr<v1::PlanSearchResponse> PlanSearch(v1::PlanSearchRequest request) = 0;
  // Adds the lengths of open chunks, with one request for each primary. An entry whose last chunk
  // is being recovered, or has been closed since, gets an error.
  virtual std::vector<absl::StatusOr<FileStatus>> AddLengths(
      const std::vector<v1::Entry>& entries) = 0;

  struct Scan {
    std::string address;
    v1::ScanRequest request;
    std::chrono::milliseconds timeout;
    absl::Status status = {};  // this field and the next two are the result
    v1::ScanResponse response = {};
    Buffer payload = {};  // has not been verified
  };
  // Sends all requests at once, and waits until each has been answered or has timed out.
  virtual void ScanChunks(std::vector<Scan>& scans) = 0;
};

}  // namespace appendfs
