#pragma once

#include <cstddef>
#include <string>

#include "common/os/file_system.h"

namespace appendfs::csi {

// One of the pods of the masters' StatefulSet.
struct MasterPod {
  std::string masters;  // the addresses of all masters, in the order of their pods
  size_t index = 0;
  std::string data_directory, token_file;
};

// Decides how the pod's master starts. Returns the value for its --join option, or "" if it needs
// none because it has metadata or is to create the cluster. Returns NOT_READY if it has to wait;
// the caller must then serve that message at /readyz on the master's port plus two, where the first
// pod reads it.
//
// Two clusters under the same names could not be merged. The first master therefore creates one
// only if all others report empty volumes, and no token shows that a cluster has existed.
absl::StatusOr<std::string> ChooseJoinOption(FileSystem& files, const MasterPod& pod);

}  // namespace appendfs::csi
