#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "common/status.h"

namespace appendfs {

// Decompresses a gzip, zstd, xz, bzip2 or lz4 file, including several concatenated streams, and
// converts UTF-16 with a byte order mark to UTF-8. A file is decoded only once: decompressed data
// that is not plain text fails with NOT_SUPPORTED. Not thread-safe.
class Decompressor {
 public:
  static constexpr size_t kMagicBytes = 256;  // bytes needed to detect the format
  // Detects the format from the first bytes of the file. Returns null for plain text. For a
  // format that it cannot read, the result fails with NOT_SUPPORTED.
  static std::unique_ptr<Decompressor> For(std::string_view first_bytes);
  virtual ~Decompressor() = default;

  using Sink = absl::FunctionRef<absl::Status(std::string_view text)>;
  // Decompresses the next bytes into `sink`. Returns the sink's error, or INPUT_OUTPUT for
  // corrupt data. The sink has then received all text before the damage.
  virtual absl::Status Decompress(std::string_view compressed, Sink sink) = 0;
  // Called at the end of the file. Returns an error if the data is truncated.
  virtual absl::Status Finish() = 0;
};

}  // namespace appendfs
