#pragma once

#include <cstdint>
#include <string>

#include "cli/support/master_admin_client.h"
#include "csi/controller/volume_parameters.h"

// The quota and the other directory rules of a volume. Each function can be repeated after a
// failure, because it changes the quota last.
namespace appendfs::csi {

// Returns the byte quota of the directory itself, or 0 if it has none.
absl::StatusOr<uint64_t> GetCapacity(const cli::MasterAdminClient& admin, const std::string& path);

// Sets all rules of a new volume.
absl::Status ApplyRules(const cli::MasterAdminClient& admin, const std::string& path,
                        const VolumeParameters& parameters, uint64_t capacity_bytes);

// Raises the quota, and with it an expiry limit that is a percentage of the quota.
absl::Status RaiseCapacity(const cli::MasterAdminClient& admin, const std::string& path,
                           const VolumeParameters& parameters, uint64_t old_bytes,
                           uint64_t new_bytes);

}  // namespace appendfs::csi
