#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/support/master_admin_client.h"
#include "client/appendfs.h"
#include "csi/base/volume_parameters.h"

namespace appendfs::csi {

// The acceptable sizes of a volume; 0 means no bound.
struct SizeRange {
  uint64_t min_bytes = 0, max_bytes = 0;
};

// Creates, expands and deletes volumes. A volume's id is its path, and all state is in the cluster:
//
//   PARENT/NAME        the volume; it is complete once it has its quota
//   PARENT/.csi/NAME   its record: a symbolic link to "v1;expireAfter=30d;owner=none;rights=append"
//
// The record proves that the driver created the directory and so may delete it. It is created first
// and removed last. It is a symbolic link because that is written atomically, and lies outside the
// volume because pods can change anything inside.
//
// An instance serves one request, under the volume's lock. Every method can be retried.
class VolumeStore {
 public:
  VolumeStore(Client& client, const cli::MasterAdminClient& admin)
      : client_(client), admin_(admin) {}

  // Both return the capacity in bytes. Expand never shrinks a volume.
  absl::StatusOr<uint64_t> Create(const std::string& id, const ParameterMap& parameters,
                                  SizeRange size);
  absl::StatusOr<uint64_t> Expand(const std::string& id, SizeRange size);
  // Returns FAILED_PRECONDITION if the volume has guests or retention, or lacks its record or its
  // quota.
  absl::Status Delete(const std::string& id);

  // Returns the volume's directory, or NOT_FOUND. It needs no record, so that an administrator can
  // offer an existing directory as a volume.
  absl::StatusOr<FileStatus> Find(const std::string& id);
  // Returns the rights and the owner of the volume's guests, unless attributes override them.
  // Where no record says otherwise, they are `write` and the owner of the directory.
  absl::StatusOr<v1::Export> DefaultAccess(const std::string& id);

 private:
  absl::StatusOr<InodeId> MakeDirectories(const std::string& path);
  absl::StatusOr<std::optional<ParameterMap>> ReadRecord(const std::string& id);
  absl::Status EnsureRecord(const std::string& id, const ParameterMap& parameters);
  absl::Status RemoveEmptyVolume(const std::string& id);

  Client& client_;
  const cli::MasterAdminClient& admin_;
};

}  // namespace appendfs::csi
