#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "common/web/file_parts.h"
#include "common/web/html.h"
#include "proto/admin.pb.h"
#include "proto/master.pb.h"

namespace appendfs {

// One page of a directory listing.
struct DirectoryView {
  std::string path;                 // absolute path of the directory
  std::string after;                // the page starts after this name
  v1::ReadDirectoryResponse names;  // the page's entries, including their attributes
  uint64_t now_ns = 0;
  // By inode: the lengths of the open last chunks, which only chunkservers know. 0 if unknown.
  std::map<uint64_t, uint64_t> tail_lengths = {};
};
Html DirectoryPage(const DirectoryView& view);

// A file and one page of its chunks, with the replica states that the chunkservers report.
struct FileView {
  std::string path;
  v1::Attributes attributes;
  uint64_t chunks = 0;           // total number of chunks in the file
  bool has_more_chunks = false;  // the count stopped at `chunks`
  std::vector<v1::ChunkInfo> page_chunks;
  uint64_t next = 0;             // index of the first chunk of the next page; 0 if none
  std::optional<TextView> text;  // the file's tail; set only on the first page
  bool defers_text = false;      // instead of `text`, page.js requests the tail
  uint64_t now_ns = 0;
};
Html FilePage(const FileView& view);

// Renders the error page for a path.
Html MissingPage(const std::string& path, const absl::Status& why);

}  // namespace appendfs
