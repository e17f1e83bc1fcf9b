#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/s3/bucket_config.h"

namespace appendfs {

// Gets temporary keys from the command in the archive file, and keeps them until shortly before
// they expire. The command prints JSON in the format of the AWS setting `credential_process`.
// Errors never quote that output. Thread-safe.
class CredentialProcess {
 public:
  struct Keys {
    std::string access_key, secret_key, session_token;
    uint64_t expires_ns = UINT64_MAX;
  };
  static absl::StatusOr<Keys> Parse(std::string_view output);

  explicit CredentialProcess(const Clock& clock) : clock_(clock) {}

  // Runs the command of `config`, if it has one and new keys are due. Blocks for up to 30 s.
  void Refresh(const BucketConfig& config, const std::function<bool()>& is_cancelled);
  // Sets the keys in `config`, if it has a command. Never waits for that command.
  absl::Status FillKeys(BucketConfig& config) const;
  // Makes new keys due within seconds, because the service may have revoked these.
  void OnAccessDenied();

 private:
  const Clock& clock_;
  absl::Mutex run_mutex_;  // held while the command runs
  mutable absl::Mutex mutex_;
  std::string command_ ABSL_GUARDED_BY(mutex_);
  Keys keys_ ABSL_GUARDED_BY(mutex_){.expires_ns = 0};
  absl::Status last_run_ ABSL_GUARDED_BY(mutex_);
  Duration next_run_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace appendfs
