#pragma once

#include "common/os/file_system.h"
#include "master/server/master_options.h"
#include "proto/masters.pb.h"

namespace appendfs {

// Returns the settings of this master that a failover must not change. Reads the archive file,
// which may be edited while the master runs. Viewers can see the result, so it has no secret.
v1::MasterConfiguration ReadLocalConfiguration(const MasterOptions& options, FileSystem& files);

}  // namespace appendfs
