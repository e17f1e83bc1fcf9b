#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/append_types.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// The bytes of a spool's journal. Numbers are little-endian.
//
//   DIR/
//     lock                     held by the client that uses the spool
//     spool                    whose it is (spool_identity.h)
//     journal-0000000000000001 segments; the highest number is written to
//     paths                    of the files that have batches here (spooled_paths.h)
//     refused/PATH.inode-17    records that no file took, one after the other
//     room                     given up for these when the disk is full
//
// A segment is a header and records, each of which begins where the one before it ends:
//
//   header   0 "AFSSPOOL"   8 format   12 CRC32C of the 12 bytes before   16 records
//
//   record   0 CRC32C of the 60 bytes that follow
//            4 kind: 1 a batch, 2 a mark      8 bytes that follow the record's 64
//           12 their CRC32C                  16 inode
//           24 sequence                      32 offset at which the file must end, or ~0
//           40 records in the batch          48 when it was written, ns since the epoch
//           56 zero                          64 the batch's bytes
//
// A mark says that nothing of the inode's up to the sequence is to be sent any more. A batch that
// was shipped while the disk was full is made one where it stands, and keeps its bytes.
//
// A mark of no inode begins each write, which is synced before the next. So what does not check in
// the last write of all was under way when the power failed, and ends the journal. Elsewhere it is
// damage, and the next write is searched for. In place of a sequence these marks have a number that
// is drawn for each segment: nobody can log bytes that are taken for a write. Earlier releases have
// written none.
namespace spool_format {

inline constexpr uint32_t kVersion = 1;
inline constexpr uint64_t kSegmentHeaderBytes = 16;
inline constexpr uint64_t kRecordHeaderBytes = 64;

struct Record {
  InodeId inode;
  Sequence sequence;
  bool mark = false;
  std::optional<FileOffset> expected;
  uint32_t bytes = 0;
  uint32_t crc32c = 0;  // of the bytes
  uint32_t records = 0;
  uint64_t written_ns = 0;
};

std::string SegmentHeader();
// OK: the segment can be read. NOT_READY: its header was never written whole. VERSION_MISMATCH: a
// later release has written it.
absl::Status CheckSegmentHeader(std::string_view bytes, const std::string& path);

inline bool BeginsWrite(const Record& record) { return record.mark && !record.inode; }

std::string Encode(const Record& record);
// `header`: kRecordHeaderBytes of them. None: no record begins so.
std::optional<Record> Decode(std::string_view header);

std::string SegmentName(uint64_t number);
std::optional<uint64_t> SegmentNumber(std::string_view name);

}  // namespace spool_format
}  // namespace appendfs
