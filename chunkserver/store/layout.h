#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/ids.h"

namespace appendfs::layout {

// The layout of a chunkserver's data directory and its file formats. All integers are
// little-endian, and all checksums are CRC32C. docs/design/storage-format.md explains why the data
// is consistent after a crash.
//
//   DIR/
//     identity                     text: format, journal id, cluster uuid, server id
//     identity.pem                 in a closed cluster: the server's key and certificate
//                                  (common/security/identity_file.h)
//     lock                         held by the process that uses the directory
//     checkpoint                   where journal replay starts, and the deleted handles
//     scrub                        progress of the scrubber; may be missing
//     position                     last known position of the master's log; may be missing
//     manifest                     how new the sidecars of unsealed replicas are; may be missing
//     journal/0001.seg ...         segments: preallocated, zero-filled, reused
//     index/1 ...                  the word index (index_segment.h); may be deleted
//     chunks/00 ... chunks/ff/     by the lowest byte of the handle
//       00000000000002a7.data      the chunk's bytes, raw, or
//       00000000000002a7.zst       compressed: "zstd -d" gives the same bytes
//       00000000000002a7.meta      its sidecar
//       00000000000002a7.times     its older stamps, if it has more than 4,096
//       ….tmp, ….import            unfinished; removed at start
//
// identity (one line each, in this order; each crc32c covers all bytes before it)
//
//   appendfs-chunkserver
//   format 1                       2 in a closed cluster. Releases up to 0.6.0 wrote 3 and 4
//                                  instead, once there were compressed chunks
//   journal 9f3c…                  16 hex digits, chosen at random when the directory is created
//   cluster 2b1e…                  uuid, or "-" before the first registration
//   server 3                       0 before the first registration
//   crc32c 89abcdef
//   masters 2 01234567             highest master generation seen, and crc32c; 0 if missing
//
// Journal segment: groups one after the other, each on a 512-byte boundary, so
// that no later write touches a sector that is durable already.
//
//   |<- group ->|<- group ->| zeros, or stale data from an earlier use |
//
//   group   | header 64 | record | record | … | payload | payload | … | 0 to 512 |
//
//   header   0 u64 magic "AFSGRP01"
//            8 u64 journal id         as in the identity file; detects foreign data
//           16 u64 sequence           increases with each group, never reused
//           24 u64 previous           sequence of the previous group; detects gaps
//           32 u64 durable            groups up to this sequence were already synced
//           40 u32 records            count; 0 for a mark, which only records `durable`
//           44 u32 record bytes
//           48 u64 payload bytes
//           56 u32 crc32c of the records
//           60 u32 crc32c of bytes 0…59
//
//   record   0 u8  type (1 create, 2 append, 3 fence, 4 conform, 5 delete, 6 damaged,
//                                   7 append in place)
//            1 u8  flags (bit 0: seal; bit 1: stamps)
//            2 u16 0
//            4 u32 bytes that follow the handle
//            8 u64 handle
//           16 … per type:
//
//     1 create           inode, base offset, capacity, epoch, mtime: u64 each |
//                        dedup memory
//     2 append           u64 epoch | u64 offset | u32 length | u32 crc32c | u64 client |
//                        u64 sequence | u64 mtime | u64 committed length |
//                        with the flag: stamps (common/stamps.h), a string
//                        (client 0: catch-up data; with sequence 1, mtime is its exact second)
//     3 fence            u64 epoch
//     4 conform          epoch, length, mtime: u64 each | u32 crc32c of what remains of
//                        the last block | dedup memory
//     5 delete
//     6 damaged          the reason, a string
//     7 append in place  as an append | u32 crc32c of each part of the bytes between
//                        64 KiB boundaries of the chunk
//
//   (strings and dedup memories: u32 length, bytes; the latter is the protobuf
//   message DedupMemory)
//
// A payload has no header. Its length and checksum are in its append record, so a corrupt payload
// damages one replica and not the whole group. The payload of an in-place append is in the chunk
// file.
//
// Sidecar
//
//   "AFSMETA1" | u32 format | cluster uuid | handle, inode, base offset,
//   capacity, epoch: u64 each | u8 flags (1 sealed, 2 damaged) | damage |
//   u64 length | u64 committed | u64 mtime | u64 sequence | u32 block bytes |
//   u32 blocks | u32 crc32c per block | dedup memory (protobuf) |
//   format 2: u64 bytes of the compressed chunk file |
//   u32 crc32c of everything before
//
//   (strings: u32 length, bytes). The sidecar includes the journal groups up to `sequence`, and
//   later groups are replayed on top of it. Format 1 means that the chunk file is uncompressed.
//
//   The dedup memory may have a field 100 with the time index (time_index.h). For each span:
//
//   varint bytes | varint 2 × (second − second of the previous span, or 0) + (1 if inexact)
//
//   Its field 101 is the protobuf message StoredStamps.
//
// File of stamps: the blocks that the sidecar lists, one after the other. It is synced before the
// sidecar. If it is damaged or missing, the replica only lacks those stamps.
//
//   block   u32 bytes of all lengths | u32 bytes of all steps | zstd frame of the lengths |
//           zstd frame of the steps
//
//   (a stamp's length and step are its two varints)
//
// Compressed chunk file: the seekable format of zstd, which any zstd reads. Only
// sealed replicas have one. The sidecar's checksums cover the uncompressed data.
//
//   | frame | frame | … | words | table |
//
//   frame   at most 4 MiB of the chunk, compressed independently
//   words   u32 0x184D2A50 | u32 bytes that follow | the word table (word_table.h)
//   table   u32 0x184D2A5E | u32 bytes that follow | for each frame, and for the
//           words: u32 stored bytes, u32 plain bytes (0) | u32 count | u8 0 |
//           u32 0x8F92EAB1
//
// checkpoint
//
//   "AFSCKPT1" | u32 format | u64 first live group | u64 highest handle |
//   u64 deleted below | u32 count | count × (u64 deleted handle) |
//   u32 crc32c of everything before
//
// scrub
//
//   "AFSSCRB1" | u32 format | pass begun (0: none), urgent, position, end,
//   bytes done, damaged; last whole pass: begun, ended, damaged: u64 each |
//   u32 crc32c of everything before
//
//   (see scrub_progress.h for the fields; times are nanoseconds since the Unix epoch)
//
// manifest
//
//   "AFSMNFT1" | u64 journal id | u32 count | count × (u64 handle, u64 sequence of its sidecar) |
//   u32 crc32c of everything before
//
// position: overwritten in place, which a disk does atomically for so few bytes
//
//   "AFSPOSN1" | u64 journal id | generation, incarnation, started, index: u64 each |
//   u32 crc32c of everything before
//
//   (see proto/position.proto for the fields)

inline constexpr uint32_t kFormat = 1;
// Added to the format number of the `identity` file in a closed cluster.
inline constexpr uint32_t kFormatIfClosed = 1;
inline constexpr uint32_t kHighestIdentityFormat = 4;
inline constexpr uint32_t kCompressedFormat = 2;  // sidecar format of a compressed replica
inline constexpr uint64_t kBlockBytes = 64 << 10;
inline constexpr uint64_t kMaxFrameBytes = 4 << 20;
inline constexpr uint64_t kGroupAlignment = 512;

inline std::string IdentityPath(const std::string& dir) { return dir + "/identity"; }
inline std::string CredentialsPath(const std::string& dir) { return dir + "/identity.pem"; }
inline std::string LockPath(const std::string& dir) { return dir + "/lock"; }
inline std::string CheckpointPath(const std::string& dir) { return dir + "/checkpoint"; }
inline std::string ScrubPath(const std::string& dir) { return dir + "/scrub"; }
inline std::string PositionPath(const std::string& dir) { return dir + "/position"; }
inline std::string ManifestPath(const std::string& dir) { return dir + "/manifest"; }
inline std::string JournalDirectory(const std::string& dir) { return dir + "/journal"; }
inline std::string ChunksDirectory(const std::string& dir) { return dir + "/chunks"; }

inline std::string IndexDirectory(const std::string& dir) { return dir + "/index"; }
inline constexpr uint32_t kFanOut = 256;
std::string FanOutDirectory(const std::string& dir, uint32_t index);
inline uint32_t FanOutOf(ChunkHandle handle) {
  return static_cast<uint32_t>(handle.value() % kFanOut);
}
// The null-terminated name of a file in a fan-out directory, which needs no allocation.
using FileName = std::array<char, 24>;
FileName DataName(ChunkHandle handle);
FileName CompressedName(ChunkHandle handle);
FileName SidecarName(ChunkHandle handle);
std::string DataPath(const std::string& dir, ChunkHandle handle);
std::string CompressedPath(const std::string& dir, ChunkHandle handle);
std::string SidecarPath(const std::string& dir, ChunkHandle handle);
std::string StampsPath(const std::string& dir, ChunkHandle handle);
std::string SegmentName(uint32_t number);

// The parsed name of a file in a fan-out directory.
struct ChunkFileName {
  enum class Kind { kData, kCompressed, kSidecar, kStamps, kUnfinished };
  ChunkHandle handle;
  Kind kind;
};
std::optional<ChunkFileName> ParseChunkFileName(std::string_view name);
std::optional<uint32_t> ParseSegmentName(std::string_view name);

}  // namespace appendfs::layout
