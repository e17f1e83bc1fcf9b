#include "csi/base/probe_server.h"

#include <glog/logging.h>

#include "common/version.h"

namespace appendfs::csi {

absl::Status ProbeServer::Start(const std::string& address) {
  const auto ready = [this] {
    absl::MutexLock lock(&mutex_);
    return ready_;
  };
  APPENDFS_ASSIGN_OR_RETURN(
      http_, HttpServer::Start(address, "", {.version = ProgramVersion(), .ready = ready}));
  return absl::OkStatus();
}

void ProbeServer::SetReady(const absl::Status& status) {
  const Duration now = SystemClock().Monotonic();
  absl::MutexLock lock(&mutex_);
  if (!status.ok() && (status != ready_ || now - logged_at_ >= std::chrono::minutes(1))) {
    LOG(WARNING) << status.message();
    logged_at_ = now;
  }
  ready_ = status;
}

}  // namespace appendfs::csi
