#pragma once

#ifndef FUSE_USE_VERSION
#define FUSE_USE_VERSION 312
#endif
#include <fuse_lowlevel.h>

#include <cstdint>
#include <optional>
#include <string_view>

#include "fuse/state/mount_state.h"

// Helpers that the callbacks in operations_*.cc use to send replies. No lock is held while a reply
// is sent, except for the KernelLeases lock that protects the leases in it. This header includes
// libfuse, so only the callbacks and the session may include it.
namespace appendfs::fuse {

inline MountState& StateOf(fuse_req_t request) {
  return *static_cast<MountState*>(fuse_req_userdata(request));
}

// Returns the handle of a request on an open file. Hold it until the callback returns, because
// sending the reply can release the handle.
std::shared_ptr<FileHandle> FileOf(fuse_req_t request, const fuse_file_info* info);
// Returns the credentials of the request's caller. It reads /proc.
UserCredentials CredentialsOf(fuse_req_t request);

// Replies with the errno of `status`, or 0 for OK.
void ReplyStatus(fuse_req_t request, const absl::Status& status);
// Like ReplyStatus, for requests on an inode that may have been removed. NO_ENTRY becomes ESTALE,
// which makes the kernel repeat the lookup. A program that opens a file while another file is
// renamed over it then gets the new file.
void ReplyInodeStatus(fuse_req_t request, const absl::Status& status);
// Replies to a read. NO_ENTRY becomes ESTALE: a file can be gone although it is open, because
// expiry ignores the opens of rotated files.
void ReplyRead(fuse_req_t request, const absl::StatusOr<Buffer>& bytes);
// Replies with ESTALE, and pins the lookups of the kernel's retry (LookupPins).
void ReplyStale(fuse_req_t request);

// Replies with a directory entry, and increments the lookup count unless the kernel rejects the
// reply. `cache_version` is the result of Client::DrawTicket from before the status was fetched.
// Pass it only for requests where the kernel checks for newer attributes itself (lookup, getattr).
void ReplyEntry(fuse_req_t request, const FileStatus& status,
                std::optional<uint64_t> cache_version = std::nullopt);
// Replies with attributes. After a mutation, omit `cache_version`, because the current size was not
// fetched. For `seen`, see InodeMap::Observe.
void ReplyAttributes(fuse_req_t request, const FileStatus& status,
                     std::optional<uint64_t> cache_version = std::nullopt, uint64_t seen = 0);
// Replies with a result of InodeMap::Observe that stat(2) must not find in the kernel's cache.
void ReplyUncached(fuse_req_t request, const FileStatus& reported);
// Builds the entry for a reply. `status` must be a result of MountState::ObserveKnown.
fuse_entry_param MakeEntry(const MountState& state, const FileStatus& status);

inline bool IsDots(std::string_view name) { return name == "." || name == ".."; }

// Returns NAME_TOO_LONG if the name exceeds the namespace's limit.
absl::Status CheckName(std::string_view name);

}  // namespace appendfs::fuse
