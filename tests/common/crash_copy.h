#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

namespace appendfs {

// Copies the directory of a running RocksDB as a crash would leave it. A background flush or
// compaction could produce a copy that no crash can, such as a manifest without its new table, so
// this starts over if a file appeared, grew or was removed meanwhile.
inline void CopyAsIfCrashed(const std::string& from, const std::string& to) {
  namespace fs = std::filesystem;
  const auto list_sizes = [&from] {
    std::map<fs::path, uintmax_t> sizes;
    std::error_code no_size;  // a directory, or a file that was just removed
    for (const auto& entry : fs::recursive_directory_iterator(from))
      sizes[entry.path()] = entry.file_size(no_size);
    return sizes;
  };
  std::error_code error;
  for (int attempt = 0; attempt < 100; ++attempt) {
    fs::remove_all(to);
    const auto before = list_sizes();
    fs::copy(from, to, fs::copy_options::recursive, error);
    if (!error && list_sizes() == before) return;
  }
  FAIL() << "cannot copy " << from << ": " << (error ? error.message() : "it keeps changing");
}

}  // namespace appendfs
