#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/sessions/open_inodes.h"
#include "master/sessions/sessions.h"
#include "master/tables/kv.h"

namespace appendfs {

// Describes a client with a live session: a mount, a command or a program that uses the library.
struct ClientInfo {
  ClientId client;
  std::string description;  // the client's own description: "mount /mnt/logs on web1"
  uint64_t opened_ns = 0;
  Duration idle_time{};
  size_t open_files = 0;
  bool is_spool = false;
  uint64_t identity = 0;
  SpoolDelivery spool;  // spool sessions only
  std::string version;  // the client's release; empty until it contacts this leader
};
// Returns the first `limit` clients with a live session and an id above `after`, ordered by id.
absl::StatusOr<std::vector<ClientInfo>> ListClients(const KeyValueReader& tables,
                                                    const Sessions& sessions,
                                                    const OpenInodes& open_inodes,
                                                    ClientId after = {}, size_t limit = SIZE_MAX);
// Returns those of `ids` that have a live session, in the same order.
absl::StatusOr<std::vector<ClientInfo>> FindClients(const KeyValueReader& tables,
                                                    const Sessions& sessions,
                                                    const OpenInodes& open_inodes,
                                                    const std::vector<ClientId>& ids);

}  // namespace appendfs
