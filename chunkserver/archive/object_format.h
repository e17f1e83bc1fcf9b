// An object in the archive has the format of a compressed chunk file (chunkserver/store/layout.h),
// with one more skippable frame. `zstd -d` turns it into the bytes of the file.
//
//   data frames | time frame | word table | seek table
//
//   time frame:  u32 0x184D2A51 | u32 length of the rest | u32 crc32c of the index | time index
//
// If the bytes have stamps, the seek table's entry for the time frame covers one more frame:
//
//   u32 0x184D2A52 | u32 length of the rest | u32 crc32c of the next string |
//   string: the protobuf message StoredStamps | the file of stamps
//
// Offsets in the time index count from the object's first byte. The word table has the checksum of
// each data frame, and combined these must give the checksum in the master's metadata.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "chunkserver/core/time_index.h"
#include "common/buffer.h"
#include "common/status.h"

namespace appendfs {

struct EncodedObject {
  std::string bytes;
  uint32_t crc32c = 0;  // of the uncompressed bytes
};

// Encodes the bytes [begin, end) of a chunk. `read` returns at least one byte, and at most the
// requested number. `times` is the time index of the whole chunk.
using ReadChunkBytes = absl::FunctionRef<absl::StatusOr<Buffer>(uint64_t offset, uint32_t length)>;
absl::StatusOr<EncodedObject> EncodeObject(uint64_t begin, uint64_t end, const TimeIndex& times,
                                           ReadChunkBytes read);

// Returns CHECKSUM_MISMATCH unless `frame` is the intact time frame of an object of that length.
// Damaged stamps are only lost.
absl::StatusOr<TimeIndex> DecodeTimeFrame(std::string_view frame, uint64_t length);

inline constexpr uint64_t kSkippableHeaderBytes = 8;

}  // namespace appendfs
