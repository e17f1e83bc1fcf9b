#pragma once

#include <cstdint>

#include "fuse/files/line_rules.h"
#include "fuse/state/mount_state.h"

// Queues the unfinished lines that the current request needs, by the rules of line_rules.h.
namespace appendfs::fuse {

// For a read or a seek through this handle.
void ShowRemainder(FileHandle& handle);
void QueueRemainders(MountState& state, InodeId node, LineOccasion occasion);
// For a getattr, which names a handle for lseek(2) but not for fstat(2).
void QueueRemaindersBeforeStat(MountState& state, InodeId node, FileHandle* seeker);
// A write must not overtake a synced line, or what its process has written through another
// descriptor.
void QueueRemaindersBeforeWrite(MountState& state, InodeId log, const FileHandle& handle,
                                uint64_t owner);
// Programs publish what they have synced by a new name, or by releasing a lock or a lock file.
void QueueSyncedLinesOfCaller(MountState& state);
// A truncation cannot remove a held line, whichever process has written it.
absl::Status CheckNoLineIsHeld(MountState& state, InodeId node);

}  // namespace appendfs::fuse
