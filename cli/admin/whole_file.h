#pragma once

#include "cli/support/context.h"
#include "common/status.h"
#include "proto/admin.pb.h"

namespace appendfs::cli {

// Returns the file with all its chunks, which the master sends in pages.
inline absl::StatusOr<v1::GetFileResponse> GetWholeFile(const MasterAdminClient& master,
                                                        v1::GetFileRequest request) {
  v1::ChunkPage& page = *request.mutable_page();
  v1::GetFileResponse file;
  for (auto& chunks = *file.mutable_chunks();;) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::GetFileResponse part, master.Call(request));
    if (page.offset() > 0 && part.attributes().inode() != file.attributes().inode())
      return MakeError(v1::NOT_READY, "was replaced while its chunks were listed; try again");
    *file.mutable_attributes() = part.attributes();
    *file.mutable_openers() = part.openers();
    file.set_openers_incomplete(part.openers_incomplete());
    // After a merge, the page may start with a chunk that replaces some of the previous page.
    const uint64_t begin = part.chunks().empty() ? 0 : part.chunks(0).chunk().base_offset();
    while (!chunks.empty() && chunks.rbegin()->chunk().base_offset() >= begin) chunks.RemoveLast();
    chunks.MergeFrom(part.chunks());
    if (!part.more() || chunks.empty()) return file;
    page.set_offset(chunks.rbegin()->chunk().base_offset() + chunks.rbegin()->chunk().length());
  }
}

}  // namespace appendfs::cli
