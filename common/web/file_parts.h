#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/ids.h"
#include "common/status.h"
#include "common/web/html.h"

namespace appendfs {

// The parts of a file's page that both the master and `appendfs console` render.

// Returns a link to the page of an absolute path.
Html PathLink(const std::string& path, const Html& text);
// Renders an absolute path as a heading, with a link for each component.
Html Breadcrumbs(const std::string& path);

// The last committed bytes of a file.
struct FileEnd {
  static constexpr uint32_t kMaxBytes = 64 << 10;

  // Returns the offset from which to read for a browser that has the bytes before `after`. `end`
  // must be set.
  uint64_t FirstOffsetToShow(uint64_t after) const;
  // If bytes between `after` and `begin` were skipped, removes the first line, which is probably
  // incomplete. Keeps it if it is the only one.
  void DropPartialLine(uint64_t after);

  uint64_t begin = 0;  // file offset at which `bytes` starts
  uint64_t end = 0;    // the file's length
  std::string bytes;
  InodeId inode;
  // Only `appendfs console` sets these, which follows the name across rotations.
  std::string cursor, note;
  std::optional<uint64_t> skipped;  // bytes since the browser's cursor that are not shown
};

// The tail of a file, or the reason why it cannot be shown.
struct TextView {
  std::string path;
  absl::StatusOr<FileEnd> end;
  bool is_update = false;  // the browser already shows this file as text
};
// Renders the tail section of a file's page, which page.js keeps up to date.
Html TextPart(const TextView& view);
// Renders a placeholder that page.js replaces with the tail section.
Html DeferredTextPart(const std::string& path);

}  // namespace appendfs
