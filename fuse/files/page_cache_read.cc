#include "fuse/files/page_cache_read.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/read/no_cache_fill_scope.h"
#include "common/str_cat.h"
#include "fuse/files/file_handle.h"

namespace appendfs::fuse {

absl::StatusOr<Buffer> ReadForPageCache(File& file, uint64_t final_size, uint64_t offset,
                                        uint64_t length) {
  if (offset >= final_size) return Buffer();
  length = std::min(length, final_size - offset);
  const NoCacheFillScope no_cache_fill;
  // A read that fails midway returns the bytes that it has, and the next read returns the error.
  std::string joined;
  while (joined.size() < length) {
    const uint64_t at = offset + joined.size();
    APPENDFS_ASSIGN_OR_RETURN(Buffer part, file.Read(FileOffset(at), length - joined.size()));
    if (part.size() == length) return part;
    if (part.empty())
      return MakeError(v1::INPUT_OUTPUT, StrCat("inode=", file.inode(), ": the data ends at ", at,
                                                ", but the file was sealed at ", final_size));
    joined.append(part.view());
  }
  return Buffer::From(std::move(joined));
}

absl::StatusOr<Buffer> ReadToEndForPageCache(File& file, uint64_t offset, uint64_t length,
                                             bool awaits_queue) {
  std::string joined;
  while (joined.size() < length) {
    const FileOffset at(offset + joined.size());
    const uint64_t rest = length - joined.size();
    APPENDFS_ASSIGN_OR_RETURN(Buffer part,
                              awaits_queue ? ReadAfterQueue(file, at, rest) : file.Read(at, rest));
    if (part.size() == length) return part;
    if (part.empty()) break;
    joined.append(part.view());
  }
  return Buffer::From(std::move(joined));
}

}  // namespace appendfs::fuse
