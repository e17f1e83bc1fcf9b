#pragma once

#include <memory>
#include <string>

#include "fuse/keeper/keeper.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Serves MountControl (proto/mount.proto) on the mount's Unix socket. It has its own threads, so it
// responds even while the mount is stuck. Created by RunMount after the kernel mount exists. Must
// be destroyed before `state`; the destructor removes the socket.
class ControlServer {
 public:
  // Starts the server. A failure is not fatal, because the mount works without the socket.
  static absl::StatusOr<std::unique_ptr<ControlServer>> Start(
      MountState& state, SuccessorCheck check_successor = nullptr);
  virtual ~ControlServer() = default;
  virtual const std::string& socket() const = 0;
};

}  // namespace appendfs::fuse
