#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/appendfs.h"

namespace appendfs {

struct RestartJournal;

// Like Client::Connect, for a mount of the directory `base` with the option `offline`. `options`
// must name a spool. If that spool has been used for `base` in this way before, the call succeeds
// even if no master responds.
//
// The result also implements OfflineAccess, unless the spool is unavailable (SpoolReport). With a
// keeper, `journal` and `open_files` are both set, as for ConnectWithJournal.
absl::StatusOr<std::unique_ptr<Client>> ConnectOffline(
    ClientOptions options, const std::string& base, RestartJournal* journal = nullptr,
    std::vector<std::shared_ptr<File>>* open_files = nullptr);

}  // namespace appendfs
