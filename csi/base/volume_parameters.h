#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "proto/security.pb.h"

namespace appendfs::csi {

using ParameterMap = std::map<std::string, std::string>;

// The parameters of a StorageClass, as appendfs-csi(8) describes them. A limit of 0 is not set.
struct VolumeParameters {
  v1::Rights rights = v1::RIGHTS_UNSPECIFIED;
  std::optional<v1::Export::Owner> owner;  // absent for "none"
  uint64_t max_files = 0;
  uint64_t rotate_every_seconds = 0, rotate_above_bytes = 0;
  std::vector<std::string> rotate_match;  // empty for the default
  uint64_t expire_after_seconds = 0;
  uint64_t expire_above_bytes = 0, expire_above_percent = 0;  // at most one is set
  uint64_t retain_seconds = 0, seal_after_seconds = 0;
  std::optional<bool> archive;  // if absent, the rule of the parent directory applies
  uint64_t cold_after_seconds = 0;

  // Returns the size limit of the expiry rule for a volume of this capacity.
  uint64_t ExpireAboveBytes(uint64_t capacity_bytes) const;
};

// Returns INVALID_ARGUMENT for an unknown name or a bad value, so that a typing error cannot create
// a volume without the intended protection.
absl::StatusOr<VolumeParameters> ParseParameters(const ParameterMap& parameters);

// Returns `access` with the rights and the owner replaced by those among the `volumeAttributes` of
// a PersistentVolume. Returns INVALID_ARGUMENT for any other attribute.
absl::StatusOr<v1::Export> ApplyAttributes(v1::Export access, const ParameterMap& attributes);

// Return the values of the parameters `rights` and `owner`.
std::string RightsText(const v1::Export& access);
std::string OwnerText(const v1::Export& access);

}  // namespace appendfs::csi
