#pragma once

#include <optional>
#include <string>

#include "client/spool/spool_side_files.h"
#include "common/status.h"
#include "common/util/address_list.h"

namespace appendfs {

// How a spool's cluster was last reached. With it, a mount finds the cluster after the masters in
// its fstab line have been replaced. Stored as text in the spool's file `masters`:
//
//   cluster UUID
//   configured m1:9400
//   masters m4:9400,m5:9400,m6:9400
//   authenticated 1
//   crc32c 1234567       of the lines before it
struct SpoolMasters {
  std::string cluster_uuid;
  AddressList configured;  // as the mount named the cluster
  AddressList masters;
  bool is_authenticated = false;

  // Returns nullopt if the file is missing or damaged.
  static std::optional<SpoolMasters> Load(const SpoolSideFiles& spool);
  absl::Status Save(SpoolSideFiles& spool) const;

  friend bool operator==(const SpoolMasters&, const SpoolMasters&) = default;
};

}  // namespace appendfs
