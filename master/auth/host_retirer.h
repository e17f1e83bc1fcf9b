#pragma once

#include "common/clock.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"

namespace appendfs {

// Retires the hosts that have been stopped for as long as their join token allows. Only time with a
// leader counts, so neither an outage nor a wrong clock retires a host. Runs on the executor of
// `Identities`.
class HostRetirer {
 public:
  HostRetirer(const IdentityContext& context, IdentityLog& log)
      : context_(context), log_(log), counted_until_(context.clock.Monotonic()) {}

  // Call about once a second.
  void Tick();

 private:
  absl::Status Examine();
  void ReportRetired(const v1::RetireHostsOp& applied);

  const IdentityContext& context_;
  IdentityLog& log_;
  Duration counted_until_;  // the monotonic time that the stored clock stands for
  Duration next_{};
  bool is_proposing_ = false;
};

}  // namespace appendfs
