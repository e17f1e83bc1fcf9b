#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"

namespace appendfs {

// Tracks the hosts that try to connect although their identity has ended, such as a retired one
// that has booted again. Their lines stay in their spools, so each counts as undelivered until it
// has joined again or an operator dismisses it. A new leader learns of them by their next attempt.
// Owned by Identities, which calls Tick on its executor. Thread-safe.
class RefusedHosts {
 public:
  struct Host {
    std::string name;
    InodeId directory;  // below which it was allowed to write
    bool is_dismissed = false;
  };
  RefusedHosts(const IdentityContext& context, IdentityLog& log) : context_(context), log_(log) {}

  void Tick();
  std::vector<Host> List() const;
  std::vector<std::string> Warnings() const;
  void Dismiss();

 private:
  const IdentityContext& context_;
  IdentityLog& log_;
  mutable absl::Mutex mutex_;
  std::map<uint64_t, Host> hosts_ ABSL_GUARDED_BY(mutex_);  // by identity
};

}  // namespace appendfs
