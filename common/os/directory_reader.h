#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/os/file_system.h"

namespace appendfs {

// A fast path for visiting many small files of one directory, with fewer system calls and path
// lookups than FileSystem::Open needs. It reports no errors: after a nullopt, the caller uses the
// FileSystem, which either succeeds or names the cause. Not thread-safe.
class DirectoryReader {
 public:
  virtual ~DirectoryReader() = default;
  // Returns the result of a single read, which is valid until the next call. That is normally the
  // whole file, but the caller must verify it, for example with a checksum.
  virtual std::optional<std::string_view> ReadSmallFile(const char* name) = 0;
  // Returns the size of a regular file that this process owns and may read.
  virtual std::optional<uint64_t> SizeOf(const char* name) = 0;
};

// The optional FileSystem capability that provides DirectoryReaders.
class DirectoryReaderFactory {
 public:
  virtual ~DirectoryReaderFactory() = default;
  virtual std::unique_ptr<DirectoryReader> OpenDirectoryReader(const std::string& path) = 0;
};

// Returns null if `fs` has no such fast path, or cannot open the directory.
inline std::unique_ptr<DirectoryReader> OpenDirectoryReader(FileSystem& fs,
                                                            const std::string& path) {
  auto* factory = dynamic_cast<DirectoryReaderFactory*>(&fs);
  return factory == nullptr ? nullptr : factory->OpenDirectoryReader(path);
}

}  // namespace appendfs
