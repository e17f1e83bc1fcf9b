#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "cli/support/master_admin_client.h"
#include "common/http/http_server.h"

namespace appendfs::cli {

// Gets the pages of the web console from the leader. It remembers which master responded last, so
// that only the first request after a failover waits for a timeout, and it learns the addresses of
// the masters that the user did not list. Thread-safe.
class LeaderPageClient {
 public:
  // The arguments are as for MasterAdminClient.
  LeaderPageClient(const std::string& addresses, CallOptions options);

  // Returns NOT_SUPPORTED if the identity's role rules out all pages, and otherwise the errors
  // of MasterAdminClient.
  absl::StatusOr<HttpServer::Page> Get(const std::string& path, const HttpServer::Query& query);
  // Returns the client for the master that the next request goes to first.
  std::shared_ptr<const MasterAdminClient> CurrentMaster();
  // Returns the addresses of all known masters, in the order in which requests try them.
  std::vector<std::string> Addresses();

 private:
  absl::Status CheckRole() const;
  std::shared_ptr<const MasterAdminClient> ClientFor(const std::string& address);
  void OnResponse(const std::string& address, const v1::GetPageResponse& response);
  void OnFailure(const std::string& address);

  const std::vector<std::string> given_;
  const CallOptions options_;

  absl::Mutex mutex_;
  std::vector<std::string> addresses_ ABSL_GUARDED_BY(mutex_);  // in the order in which to try them
  std::string leader_ ABSL_GUARDED_BY(mutex_);                  // as of the last response
  std::map<std::string, std::shared_ptr<const MasterAdminClient>> clients_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::cli
