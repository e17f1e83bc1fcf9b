#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/os/unique_fd.h"
#include "common/status.h"

namespace appendfs::fuse {

// One end of the socket between a keeper and its daemon. A message is a list of strings, each
// ending in NUL, and may carry descriptors. The keeper is never upgraded, so a daemon must
// understand the messages of release 0.6.0 and of all later ones. Unknown messages are ignored.
//
//   message  sender  further strings                          descriptors
//   start    keeper  flags, source, masters, subdirectory,    the shared memory, and those of
//                    mount point, one string per option       the first `ready`
//   ready    daemon  (it serves requests)                     /dev/fuse; the spool directory
//   ending   daemon  (it unmounts, and needs no successor)
//   discard  keeper  (the next stop signal drops the queues)
class KeeperChannel {
 public:
  static constexpr char kStart[] = "start", kReady[] = "ready", kEnding[] = "ending",
                        kDiscard[] = "discard";
  // The letters in the flags of a start message.
  static constexpr char kForeground = 'f', kFailRequests = 'e', kUpgradeFailed = 'u';

  struct Message {
    std::vector<std::string> strings;  // never empty
    std::vector<UniqueFd> descriptors;
  };

  explicit KeeperChannel(UniqueFd socket) : socket_(std::move(socket)) {}

  int fd() const { return socket_.get(); }
  absl::Status Send(const std::vector<std::string>& strings,
                    const std::vector<int>& descriptors = {}) const;
  // Returns the next message, or nullopt if none is waiting. Never blocks.
  std::optional<Message> Receive() const;

 private:
  UniqueFd socket_;
};

}  // namespace appendfs::fuse
