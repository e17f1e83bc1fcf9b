#pragma once

#include <string>

#include "cli/support/master_admin_client.h"
#include "client/appendfs.h"

namespace appendfs::csi {

// Removes everything below `directory`, which is at `path`, without following symbolic links. If
// retention protects any file there, removes nothing and returns FAILED_PRECONDITION.
absl::Status RemoveContents(Client& client, const cli::MasterAdminClient& admin, InodeId directory,
                            const std::string& path);

}  // namespace appendfs::csi
