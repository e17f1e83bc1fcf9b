#pragma once

#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/http/http_server.h"

namespace appendfs::csi {

// Serves /healthz and /readyz for kubelet's probes. Thread-safe.
class ProbeServer {
 public:
  // `address` is HOST:PORT, or "none". The process is not ready until SetReady says so.
  absl::Status Start(const std::string& address);
  void Stop() { http_.reset(); }

  // An error becomes the body of /readyz, and is logged when it changes and once a minute.
  void SetReady(const absl::Status& status);

 private:
  absl::Mutex mutex_;
  absl::Status ready_ ABSL_GUARDED_BY(mutex_) = absl::UnavailableError("starting");
  Duration logged_at_ ABSL_GUARDED_BY(mutex_) = {};
  std::unique_ptr<HttpServer> http_;
};

}  // namespace appendfs::csi
