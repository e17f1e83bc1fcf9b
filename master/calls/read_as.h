#pragma once

#include <cstdint>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/security.pb.h"
#include "proto/types.pb.h"

namespace appendfs {

// The checks of modes for a guest with Export.read_as. Any other guest passes them. `wanted`
// combines kMayRead and kMaySearch.

bool ModeAllows(const v1::Export& guest, const v1::Attributes& node, uint32_t wanted);

// Returns ACCESS_DENIED unless the inode's mode allows `wanted`. Below a directory that may not be
// searched, it returns NO_ENTRY, as outside the guest's root. Requests name inodes, so no earlier
// lookup shows that. An inode that does not exist passes.
absl::Status CheckModes(const v1::Export& guest, const KeyValueReader& tables, InodeId inode,
                        uint32_t wanted);

// Returns the mode that the guest is shown. It has the guest's rights to read and search for every
// class of users, so that the checks of its kernel and its commands agree with the master's.
uint32_t ModeShownToReader(const v1::Export& guest, const v1::Attributes& node);

}  // namespace appendfs
