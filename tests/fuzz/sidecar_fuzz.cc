// A replica's sidecar, and the other small files of a chunkserver's data directory.

#include <glog/logging.h>

#include "absl/strings/str_format.h"
#include "chunkserver/core/time_selection.h"
#include "chunkserver/store/compressed/stamp_blocks.h"
#include "chunkserver/store/directory_files.h"
#include "chunkserver/store/journal/read_plan.h"
#include "chunkserver/store/layout.h"
#include "chunkserver/store/manifest.h"
#include "chunkserver/store/position_file.h"
#include "chunkserver/store/sidecar.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"
#include "tests/fuzz/fake_file_system.h"
#include "tests/fuzz/fuzz_target.h"

namespace appendfs {
namespace {

constexpr ChunkHandle kSidecarChunk{0x2a7};
constexpr uint64_t kSeedDiskId = 0x9f3c;

void RepairTrailingCrc(std::string& bytes) {
  if (bytes.size() >= 4)
    StoreU32(bytes, bytes.size() - 4, Crc32cOfRange(bytes, 0, bytes.size() - 4));
}

bool FuzzSidecar(std::string_view bytes) {
  const absl::StatusOr<Sidecar> sidecar = DecodeSidecar(bytes, "sidecar", kSidecarChunk);
  if (!sidecar.ok()) {
    CHECK(HasReason(sidecar.status(), v1::REPLICA_DAMAGED)) << sidecar.status();
    return false;
  }
  const std::string encoded = EncodeSidecar(*sidecar);
  CHECK(EncodeSidecar(DecodeSidecar(encoded, "sidecar", kSidecarChunk).value()) == encoded);
  // Reads index the block checksums without a bounds check.
  CHECK_LE(sidecar->length, sidecar->block_crc32c.size() * layout::kBlockBytes);
  const StoredReplica replica(*sidecar);
  if (replica.length() > 0) CHECK(ReadPlan(replica, replica.length() - 1, 1).needs_file());
  CHECK(DecodeSidecar(EncodeSidecar(replica.ToSidecar("")), "sidecar", kSidecarChunk).ok());
  return true;
}

std::vector<std::string> SidecarSeeds() {
  const Sidecar empty{.identity = {.handle = kSidecarChunk}, .damaged = true, .damage = "why"};
  Sidecar raw{.cluster_uuid = "2b1e",
              .identity = {kSidecarChunk, InodeId(5), 100, kDefaultChunkBytes},
              .epoch = Epoch(2),
              .length = layout::kBlockBytes + 1,
              .committed_length = 9,
              .block_crc32c = {1, 2}};
  v1::ClientMemory& client = *raw.dedup_table.add_clients();
  client.set_client_id(3);
  client.add_outcomes()->set_crc32c(4);
  raw.time_index.Extend(5, 100, /*exact=*/false);
  raw.time_index.Extend(9, 300, /*exact=*/true, /*written_ms=*/250'000);
  raw.time_index.Extend(raw.length, 300, /*exact=*/true);
  Sidecar compressed = raw;
  compressed.sealed = true;
  compressed.stored_bytes = 900;
  return {EncodeSidecar(empty), EncodeSidecar(raw), EncodeSidecar(compressed)};
}

// The input is a string with a StoredStamps message, and then the file of stamps. It also serves as
// the stamps of a batch.
bool FuzzStamps(std::string_view bytes) {
  constexpr uint64_t kLength = 20'000;
  TimeIndex index;
  index.AddBatch(0, kLength, 300, ChangeStamps(bytes, kLength, [](uint64_t ms) { return ms; }));
  CHECK_EQ(index.length(), kLength);
  ByteReader reader(bytes);
  v1::StoredStamps stored;
  if (!stored.ParseFromString(std::string(reader.String()))) return false;
  const std::string file(reader.Bytes(reader.left()));
  const auto read = [&file](uint64_t position, size_t length) {
    return file.substr(std::min<uint64_t>(position, file.size()), length);
  };
  uint64_t position = 0;
  for (v1::StoredStamps::Block& block : *stored.mutable_blocks()) {
    block.set_crc32c(Crc32c(read(position, block.stored_bytes())));
    position += block.stored_bytes();
  }
  index.SetStamps(stored);
  AttachStampFile(index.stamps(), read);
  v1::TimeQuery query;
  query.set_since_ms(251'000);
  query.set_until_ms(253'000);
  const v1::TimeSelection selection = SelectByTime(index, 0, kLength, query);
  CHECK(std::ranges::is_sorted(selection.ends()) && selection.end() <= kLength);
  index.TruncateTo(kLength / 8);
  CHECK(PackStampBlocks(index.stamps()).ok());
  return TimeCursor(index).At(0).written_ms > kLostStamp;
}

std::vector<std::string> StampsSeeds() {
  TimeIndex index;
  for (uint64_t i = 1; i <= StampIndex::kBlockStamps + 5; ++i)
    index.Extend(i, 300, /*exact=*/true, 250'000 + i);
  const PackedStamps blocks = PackStampBlocks(index.stamps()).value();
  std::string bytes;
  ByteWriter(bytes).String(index.EncodeStamps().SerializeAsString());
  return {bytes + blocks.bytes};
}

bool FuzzStoreIdentity(std::string_view bytes) {
  const absl::StatusOr<IdentityFile> file = DecodeIdentity(bytes, "identity");
  if (!file.ok()) return false;
  const std::string encoded = EncodeIdentity(*file);
  CHECK_EQ(EncodeIdentity(DecodeIdentity(encoded, "identity").value()), encoded);
  return true;
}

void RepairStoreIdentity(std::string& text) {
  const auto store = [&text](size_t at, size_t summed) {
    text.replace(at, 8, absl::StrFormat("%08x", Crc32cOfRange(text, 0, summed)));
  };
  const size_t crc = text.rfind("crc32c ");
  if (crc == std::string::npos) return;
  store(crc + 7, crc);
  if (text.find("\nmasters ", crc) == std::string::npos) return;
  const size_t last = text.rfind(' ') + 1;
  store(last, last);
}

std::vector<std::string> StoreIdentitySeeds() {
  return {EncodeIdentity({.journal_id = kSeedDiskId}),
          EncodeIdentity({kSeedDiskId, {"2b1e", ServerId(3), 2, true}})};
}

bool FuzzCheckpoint(std::string_view bytes) {
  const absl::StatusOr<CheckpointFile> file = DecodeCheckpoint(bytes, "checkpoint");
  if (!file.ok()) return false;
  const std::string encoded = EncodeCheckpoint(*file);
  CHECK_LE(encoded.size(), bytes.size()) << "a truncated file was accepted";
  CHECK(EncodeCheckpoint(DecodeCheckpoint(encoded, "checkpoint").value()) == encoded);
  return true;
}

std::vector<std::string> CheckpointSeeds() {
  CheckpointFile file{.first_live_group = 12, .highest_handle = 40};
  file.deleted.RaiseTo(ChunkHandle(5));
  for (const uint64_t handle : {7, 30}) file.deleted.Add(ChunkHandle(handle));
  return {EncodeCheckpoint({}), EncodeCheckpoint(file)};
}

bool FuzzScrub(std::string_view bytes) {
  const absl::StatusOr<ScrubProgress> progress = DecodeScrub(bytes, "scrub");
  if (!progress.ok()) return false;
  const std::string encoded = EncodeScrub(*progress);
  CHECK_LE(encoded.size(), bytes.size()) << "a truncated file was accepted";
  CHECK(EncodeScrub(DecodeScrub(encoded, "scrub").value()) == encoded);
  return true;
}

std::vector<std::string> ScrubSeeds() { return {EncodeScrub({.pass_ns = 7})}; }

std::string PositionFileOf(const v1::MetadataPosition& position) {
  FakeFileSystem fs;
  fs.Put(layout::IdentityPath("/d"), EncodeIdentity({.journal_id = kSeedDiskId}));
  CHECK(WritePositionFile(fs, "/d", kSeedDiskId, position, false).ok());
  return ReadWholeFile(fs, layout::PositionPath("/d")).value();
}

bool FuzzPosition(std::string_view bytes) {
  FakeFileSystem fs;
  fs.Put(layout::PositionPath("/d"), bytes);
  const absl::StatusOr<v1::MetadataPosition> position = ReadPositionFile(fs, "/d", kSeedDiskId);
  if (position.ok()) CHECK(bytes.starts_with(PositionFileOf(*position)));
  return position.ok();
}

std::vector<std::string> PositionSeeds() {
  v1::MetadataPosition position;
  position.set_incarnation(2);
  position.set_index(900);
  return {PositionFileOf(position)};
}

bool FuzzManifest(std::string_view bytes) {
  const absl::StatusOr<Manifest> manifest = DecodeManifest(bytes, kSeedDiskId, "manifest");
  if (manifest.ok()) CHECK(EncodeManifest(kSeedDiskId, *manifest) == bytes);
  return manifest.ok();
}

std::vector<std::string> ManifestSeeds() {
  return {EncodeManifest(kSeedDiskId, {{kSidecarChunk, 12}, {ChunkHandle(900), 7}})};
}

bool FuzzFileName(std::string_view name) {
  const std::optional<layout::ChunkFileName> chunk = layout::ParseChunkFileName(name);
  const std::optional<uint32_t> segment = layout::ParseSegmentName(name);
  if (chunk) CHECK(chunk->handle && !segment);
  if (segment) CHECK(layout::ParseSegmentName(layout::SegmentName(*segment)) == segment);
  return chunk || segment;
}

std::vector<std::string> FileNameSeeds() {
  const std::string path = layout::SidecarPath("/d", kSidecarChunk);
  return {path.substr(path.rfind('/') + 1), layout::SegmentName(12)};
}

}  // namespace

FuzzTarget SidecarTarget() {
  return {"sidecar",
          {{"sidecar", SidecarSeeds, FuzzSidecar, RepairTrailingCrc},
           {"identity", StoreIdentitySeeds, FuzzStoreIdentity, RepairStoreIdentity},
           {"checkpoint", CheckpointSeeds, FuzzCheckpoint, RepairTrailingCrc},
           {"scrub", ScrubSeeds, FuzzScrub, RepairTrailingCrc},
           {"position", PositionSeeds, FuzzPosition, RepairTrailingCrc},
           {"file-name", FileNameSeeds, FuzzFileName},
           {"manifest", ManifestSeeds, FuzzManifest, RepairTrailingCrc},
           {"stamps", StampsSeeds, FuzzStamps}}};
}

}  // namespace appendfs
