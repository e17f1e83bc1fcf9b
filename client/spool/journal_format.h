#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/append_types.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// The on-disk format of a spool's journal. Numbers are little-endian.
//
//   DIR/
//     lock                     held by the client that uses the spool
//     spool                    the spool's identity (spool_identity.h)
//     journal-0000000000000001 segments; the highest number is being written
//     extent                   how much of the journal has been synced
//     paths                    of the files that have batches here (spooled_paths.h)
//     names, pending           only with the option `offline` (client/offline/offline_format.h)
//     refused/PATH.inode-17    records that could not be appended, concatenated
//     unfinished               lines that still lack their newline (unfinished_lines.h)
//     dropped                  drops that the master has not audited yet (drop_reports.h)
//     masters                  where the cluster was last reached (spool_masters.h)
//     room                     reserved space, freed for refused/ when the disk is full
//
// A segment is a header followed by records, without gaps:
//
//   header   0 "AFSSPOOL"   8 format   12 CRC32C of the 12 bytes before   16 records
//
//   record   0 CRC32C of the 60 bytes that follow
//            4 kind: 1 batch, 2 mark, 3 move  8 payload length
//           12 payload CRC32C                16 inode
//           24 sequence                      32 offset at which the file must end, or ~0
//           40 records in the batch          44 ms from its first to its last record; 0: unknown
//           48 time of its last record, ns since the epoch
//           56 a move's target, or zero      64 payload: the batch's bytes
//
// A mark means that the inode's batches up to its sequence must not be sent again. A batch that was
// delivered while the disk was full is turned into a mark in place, and keeps its payload.
//
// A batch's stamps (common/stamps.h) are the payload of a mark with the sequence 0 right after it.
// Without that mark, or if it is damaged, the whole batch has the time of its last record.
//
// A move gives all batches of a provisional inode (provisional_inode.h) to a real one, and adds its
// own sequence to theirs. If its offset field is set, the batches up to that number are in
// refused/ and are not moved. It follows those batches, so it is deleted no earlier than they are.
// Segments are written in format 2. Format 1 is the same without moves and provisional inodes.
//
// Each write begins with a mark without an inode, and is synced before the next write. So a bad
// checksum in the very last write is a torn write from a power failure, and ends the journal.
// Anywhere else it is corruption, and recovery searches for the start of the next write. Instead of
// a sequence, these marks carry a random tag chosen per segment, so that no payload can be mistaken
// for the start of a write. Journals of earlier releases have no such marks.
//
//   extent   0 CRC32C of the 16 bytes that follow   4 first segment   8 last segment
//           12 total size of the records in these segments
//
// The extent distinguishes a torn write from synced records that the disk has lost. It never claims
// too much: it grows after a write is synced, and shrinks durably before a segment is deleted. Its
// growth is not synced, which would double the cost of an fsync.
namespace spool_format {

inline constexpr uint32_t kVersion = 2;
inline constexpr uint64_t kSegmentHeaderBytes = 16;
inline constexpr uint64_t kRecordHeaderBytes = 64;

struct Record {
  InodeId inode;
  Sequence sequence;
  bool mark = false;
  std::optional<FileOffset> expected;
  uint32_t bytes = 0;
  uint32_t crc32c = 0;  // checksum of the payload
  uint32_t records = 0;
  uint64_t written_ns = 0;
  InodeId moved_to;  // set only in a move
  uint32_t span_ms = 0;
};

struct Extent {
  uint32_t first = 0, last = 0;
  uint64_t bytes = 0;
  friend bool operator==(const Extent&, const Extent&) = default;
};
inline constexpr char kExtentName[] = "extent";
std::string EncodeExtent(const Extent& extent);
// Returns an empty extent if `bytes` are not valid.
Extent DecodeExtent(std::string_view bytes);

std::string SegmentHeader();
// Returns OK if the segment can be read, NOT_READY if its header was never completely written, and
// VERSION_MISMATCH if a newer release wrote it.
absl::Status CheckSegmentHeader(std::string_view bytes, const std::string& path);

inline bool BeginsWrite(const Record& record) { return record.mark && !record.inode; }

std::string Encode(const Record& record);
// Decodes a header of kRecordHeaderBytes. Returns nullopt if it is not a valid record header.
std::optional<Record> Decode(std::string_view header);

std::string SegmentName(uint64_t number);
std::optional<uint64_t> SegmentNumber(std::string_view name);

}  // namespace spool_format
}  // namespace appendfs
