#pragma once

#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"
#include "proto/security.pb.h"

namespace appendfs {

// Tracks in the metadata which directories are exported, that is, are the root directory of a
// guest. Renames and hard links across their boundary are refused
// (master/state/directory_policy.h).

// Returns NOT_READY if the directory that was prepared for a new guest has been released in the
// meantime.
absl::Status CheckExported(const KeyValueReader& tables, const v1::Export& guest_export);
// Call after a guest or its invitation was removed. Releases the exported directory if no other
// guest or invitation uses it.
absl::Status ReleaseExport(KeyValueTransaction& tables, const v1::Export& guest_export);
// Releases all exported directories that have no guest and no invitation. They arise because a
// backup contains the directories but not the guests, and because an invitation can fail after its
// directory was prepared.
absl::Status ReleaseExports(KeyValueTransaction& tables);

// Returns NOT_PERMITTED if the directory is the root of a guest. The guest's identity refers to the
// inode, so removing it would lock the guest out even if the path were created again.
absl::Status CheckNoGuests(const KeyValueReader& tables, const v1::InodeRecord& directory);

// Returns INVALID if `read_as` is combined with a right to change files, or with an owner.
inline absl::Status CheckReadAs(const v1::Export& guest) {
  if (!guest.has_read_as() || (guest.rights() == v1::RIGHTS_READ && !guest.has_owner()))
    return absl::OkStatus();
  return MakeError(v1::INVALID,
                   "--read-as needs --rights read, and excludes --owner: to give a reader other "
                   "terms, revoke it and invite it again");
}

}  // namespace appendfs
