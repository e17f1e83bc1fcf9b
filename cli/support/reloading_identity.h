#pragma once

#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/security/credentials.h"
#include "common/security/identity_file.h"
#include "common/util/address_list.h"

namespace appendfs::cli {

// Reloads the identity file while a long command runs. Another command with the same identity may
// rotate its key. The old key expires ten seconds after the new one is first used, and presenting
// it later makes the master treat the identity as stolen. Thread-safe.
class ReloadingIdentity {
 public:
  // `masters` and `identity` are the arguments with which `credentials` were just loaded (see
  // client/rpc/load_credentials.h).
  ReloadingIdentity(std::string masters, std::string identity,
                    std::shared_ptr<Credentials> credentials, Duration now);

  // Call this before each RPC. Rereads the file at most every five seconds, and installs a newer
  // identity in the credentials. An unreadable file is ignored.
  void MaybeReload(Duration now);
  // Returns the masters to try if the given ones are gone; see FindReplacementMasters.
  AddressList FindOtherMasters() const;

 private:
  std::optional<StoredIdentity> Read() const;

  const std::string masters_, identity_;
  const std::shared_ptr<Credentials> credentials_;
  absl::Mutex mutex_;
  Duration read_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::cli
