#pragma once

#include <chrono>

#include "absl/functional/function_ref.h"
#include "common/s3/http_transport.h"
#include "common/security/secrets.h"
#include "common/status.h"
#include "common/util/backoff.h"

namespace appendfs {

// Calls `send` with the number of the attempt, from 1, until it returns anything but a transient
// error. Makes at most four attempts, with exponential backoff and jitter.
inline absl::StatusOr<HttpTransport::Response> SendWithRetries(
    HttpTransport& transport,
    absl::FunctionRef<absl::StatusOr<HttpTransport::Response>(int attempt)> send) {
  constexpr int kMaxAttempts = 4;
  constexpr Duration kFirstBackoff = std::chrono::milliseconds(200);
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<HttpTransport::Response> response = send(attempt);
    if (response.ok() || !IsTransient(response.status()) || attempt == kMaxAttempts)
      return response;
    const int jitter = static_cast<unsigned char>(RandomBytes(1)[0]);
    transport.Pause(ExponentialBackoff(kFirstBackoff, attempt - 1) * (256 + jitter) / 512);
  }
}

}  // namespace appendfs
