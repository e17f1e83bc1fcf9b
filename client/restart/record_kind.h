#pragma once

#include <cstdint>

namespace appendfs {

// The records in a mount's shared memory (SharedRecords). Each comment gives the key, the numbers
// and, after a semicolon, the bytes.
//
// An upgrade passes these records to a newer program, and back to the older one if the newer one
// fails to start. A release may therefore add kinds, and numbers at the end of a record, only if
// the other release may ignore them. Any other change needs a new SharedRecords::kVersion.
enum class RecordKind : uint64_t {
  kCounter = 1,  // (Counter): the last value that was used
  kSession = 2,  // (): ; v1::OpenSessionResponse, with the incarnation that has the client's locks
  // The file is registered at the master.
  kOpenFile = 3,  // (inode): is final, final size, log id, log offset, is rotated; path

  kQueuedRecord = 4,  // (log id, entry): request, handle, has offset, offset, time; the record
  kBatch = 5,         // (log id, first entry): last entry, sequence, client, is done, reason; error
  kWriteError = 6,    // (handle): reason; error. A record failed after its write had returned.

  kHeldFlock = 7,       // (inode, owner): client, pid, range count, (first, last, mode)..., handles
  kHeldRecordLock = 8,  // the same for fcntl(2) locks
  kUnlock = 9,          // (call number): inode, is flock, owner, first, last
  kLostLocks = 10,      // (handle)

  // Notes on a request, which are erased when it has been answered.
  kWriteOutcome = 11,   // (request): reason; error. Reason 0 means queued or stored.
  kMutation = 12,       // (request): client, sequence
  kLockCall = 13,       // (request): call number
  kParkedRequest = 14,  // (request): ; the kernel's message

  kMount = 15,            // (): root inode, is read-only for now; device number
  kInitRequest = 16,      // (): ; the kernel's FUSE_INIT message
  kRequestBuffer = 17,    // (buffer number): ; the last message that was read into the buffer
  kFileHandle = 18,       // (handle, inode): see HandleJournal::Opened
  kWritePosition = 19,    // (handle): request, position before it, position after it
  kLockOwners = 20,       // (handle): (is flock, owner)...
  kDirectoryHandle = 21,  // (handle, inode): request, with status, parent; marks, each with a '/'
  kFollower = 22,         // (handle): the file's size at the first poll
  kKernelName = 23,       // (inode): directory, type, is a sealed node; name. Only with `inotify`.

  // Only with the option `offline`.
  kOfflineRoot = 24,    // (): the mount's first provisional inode; offline_format::Names
  kLastBatch = 25,      // (provisional inode): the newest batch that the spool has taken
  kPathOutcome = 26,    // (provisional inode): the real inode, or 0 if the path was refused
  kOfflineCreate = 27,  // (request): the provisional inode that it has created. This is a note.

  kAppendGuard = 28,  // (inode): the session whose lock covers the file's records, is waived
  // Only with the option `offline`.
  kMissingName = 29,  // (directory, hash of the name): ; a name that was guessed to be missing
  kKnownSize = 30,    // (inode): the last reported size of a file that the host remembers

  kRootStatus = 31,  // (): inode, mode, links, uid, gid, size, mtime of the mount's root

  kHiddenError = 32,   // (handle): reason; error. A short count may have hidden it.
  kReportedEnd = 33,   // (handle): the size that lseek(2) with SEEK_END has last returned
  kRequestBegun = 34,  // (request): when it was first read, in monotonic nanoseconds. A note.

  // Only with the option `lines`. QueueJournal::RemainderField lists further numbers.
  kLineRemainder =
      35,  // (handle): request, size before it, owner before, owner after; both remainders

  // For the nodes of files that were opened or belong to a rotated log.
  kNode = 36,        // (node): see InodeMap::Save
  kKernelSize = 37,  // (node): largest, current, last write; see FileEnds

  // Only with the option `offline`.
  kNameChange = 38,  // (process, version): see PathJournal::SaveNameChange

  // Only with the option `local_lock`.
  kLocalFlock = 40,  // like kHeldFlock
  kLocalRecordLock = 41,
};

enum class Counter : uint64_t { kProcesses = 1, kMutations = 2, kLockCalls = 3 };

}  // namespace appendfs
