#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/appendfs.h"
#include "client/read/time_range.h"
#include "client/search/file_sifter.h"
#include "client/search/search_lines.h"
#include "client/search/search_load.h"
#include "client/search/search_patterns.h"
#include "proto/search.pb.h"

namespace appendfs {

class LineJoiner;
class PartJoiner;
class Decompressor;

enum class FileFormat {
  kText,
  kEncoded,  // it needs a Decompressor
  kBinary,   // in no known format, and searched like text
};
// Return the format that the first bytes of a file of `size` bytes show.
absl::StatusOr<FileFormat> FindFormat(File& file, uint64_t size);
absl::StatusOr<bool> IsEncoded(File& file, uint64_t size);

// Finds matching lines in files. Chunkservers search their own chunks, and lines that cross chunk
// boundaries are joined and searched by the client. The client reads and searches a file itself if
// it is compressed, or if SearchRequest cannot express the search. An interruption ends
// the search promptly, even if a server is unresponsive. Thread-safe.
class FileSearch {
 public:
  // Compiles the search's patterns. The client searches a range of up to `max_read_bytes` itself.
  // Errors: those of CompilePatterns.
  static absl::StatusOr<std::unique_ptr<FileSearch>> Create(Client& client, LineSearch search,
                                                            uint64_t max_read_bytes = 0);

  // Searches the first `size` bytes of a file, whatever their times, and returns the number of
  // lines found. The listener is called on this thread. The offsets in a compressed file count its
  // text.
  absl::StatusOr<uint64_t> Run(File& file, uint64_t size, LineListener& listener);

  // Like Run, for a range of whole lines of plain text.
  absl::StatusOr<uint64_t> RunLines(File& file, ByteRange range, LineListener& listener) {
    return RunRange(file, range, Buffer(), /*decompressor=*/nullptr, listener);
  }
  // Like RunLines, for a text that spans several files. `joiner` carries the count, the context and
  // an incomplete line from one range to the next, and the caller finishes it.
  absl::Status Continue(File& file, ByteRange range, LineJoiner& joiner);
  // Returns true if the search selects a line, which is given without its newline.
  bool Selects(std::string_view line) const { return matcher().Matches(line) != search_.invert; }

  // Returns the request, without chunks, whose results a PlannedFile needs for this search.
  v1::ScanRequest MakeScanRequest(bool with_times, bool as_text) const;
  // Returns nullopt unless some string must be in every line that the search selects.
  std::optional<FileFilter> MakeFileFilter(UserCredentials user, bool prunes) const;

  // Returns this search with another start of its time range. It avoids the same chunkservers.
  std::unique_ptr<FileSearch> WithSince(uint64_t since_ns, bool counts_seconds = false) const;
  const std::shared_ptr<SearchLoad>& load() const { return load_; }

  const LineSearch& options() const { return search_; }
  const LineMatcher& matcher() const { return *patterns_.matcher; }
  const std::string& warning() const { return patterns_.warning; }

 private:
  FileSearch(Client& client, LineSearch search, CompiledPatterns patterns, uint64_t max_read_bytes);

  absl::StatusOr<uint64_t> RunRange(File& file, ByteRange range, Buffer begin,
                                    Decompressor* decompressor, LineListener& listener);
  bool UsesServers(const File& file, ByteRange range) const;
  // Reads and searches the range on the client. `begin` has its first bytes, or none. If a
  // compressed file cannot be read to its end, sets `damage` and returns OK.
  absl::Status SearchHere(File& file, ByteRange range, Buffer begin, Decompressor* decompressor,
                          LineJoiner& joiner, absl::Status& damage) const;
  absl::Status SearchChunks(File& file, ByteRange range, LineJoiner& joiner);
  // Like SearchChunks, for a search with context.
  absl::Status SearchAround(File& file, ByteRange range, LineJoiner& joiner);
  // Searches the start of the range, as far as one page of the chunk list reaches. Returns the
  // offset at which the search continues.
  absl::StatusOr<uint64_t> SearchPage(File& file, ByteRange range, PartJoiner& parts,
                                      LineJoiner& joiner);

  Client& client_;
  const LineSearch search_;
  const CompiledPatterns patterns_;
  const std::optional<ServerFilter> filter_;  // unset if servers cannot search
  const uint64_t max_read_bytes_;
  std::shared_ptr<SearchLoad> load_ = std::make_shared<SearchLoad>();
};

}  // namespace appendfs
