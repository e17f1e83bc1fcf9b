#pragma once

#include <string>

#include "common/status.h"

// The `mountOptions` of a StorageClass or a PersistentVolume. `options` is a comma-separated list.
namespace appendfs::csi {

// Returns INVALID_ARGUMENT for an option that volumes do not support.
absl::Status CheckOptionNames(const std::string& options);
// Returns INVALID_ARGUMENT if mount.appendfs would refuse a value, or a combination of options.
absl::Status CheckOptionValues(const std::string& options);

bool HasReadOnlyOption(const std::string& options);

// Returns true if a mount with the options `mounted` suits a pod that asks for `wanted`. A pod that
// only reads is not affected by further options.
bool OptionsSuit(const std::string& mounted, const std::string& wanted, bool only_reads);

}  // namespace appendfs::csi
