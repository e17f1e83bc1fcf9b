#pragma once

#include <memory>
#include <string>

#include "fuse/keeper/supervised_daemon.h"
#include "fuse/kernel/request_filter.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// One kernel mount, from mount(2) until it is unmounted externally or stopped. Owned by RunMount.
// Stop is thread-safe; all other methods must be called by the thread that created the session.
// Only the implementation includes libfuse.
class Session {
 public:
  // Mounts `state.options.source` on the mount point. `state` and the optional `filter` must
  // outlive the session's Serve. `supervised` is set in the daemon of a keeper.
  static absl::StatusOr<std::unique_ptr<Session>> Mount(MountState& state,
                                                        RequestFilter* filter = nullptr,
                                                        SupervisedDaemon* supervised = nullptr);
  // Continues the mount that `supervised` has inherited, and then owns its device. Serve begins
  // with the requests that the earlier daemon has not answered.
  static absl::StatusOr<std::unique_ptr<Session>> Resume(MountState& state, RequestFilter* filter,
                                                         SupervisedDaemon& supervised);
  virtual ~Session() = default;

  virtual int device() const = 0;  // the descriptor of /dev/fuse
  virtual const std::string& device_number() const = 0;
  // Returns true if this filesystem is still the one at the mount point.
  virtual bool IsAtMountpoint() const = 0;

  // Serves requests until the session ends. Afterwards no new requests are accepted, but replies to
  // earlier ones can still be sent. Call at most once.
  virtual absl::Status Serve() = 0;
  // Makes Serve return soon.
  virtual void Stop() = 0;
  // Detaches the mount, unless it is already gone or another filesystem is now mounted at that
  // path. Programs that still have files open get ENOTCONN afterwards.
  virtual void Unmount() = 0;
};

}  // namespace appendfs::fuse
