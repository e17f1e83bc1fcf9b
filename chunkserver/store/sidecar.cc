#include "chunkserver/store/sidecar.h"

#include <glog/logging.h>
#include <google/protobuf/unknown_field_set.h>

#include <utility>

#include "chunkserver/store/layout.h"
#include "common/str_cat.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr std::string_view kMagic = "AFSMETA1";
constexpr uint8_t kSealed = 1;
constexpr uint8_t kDamaged = 2;
// The time index is stored as this extra field of the dedup table's protobuf message. Older
// releases skip it, so the index needs no new sidecar format and does not prevent a downgrade.
constexpr int kTimeIndexField = 100, kStampsField = 101;

absl::Status Bad(const std::string& path, std::string_view why) {
  return MakeError(v1::REPLICA_DAMAGED, StrCat(path, ": ", why));
}

std::string EncodeTables(const Sidecar& sidecar) {
  google::protobuf::UnknownFieldSet extra;
  const std::string index = sidecar.time_index.Encode();
  if (!index.empty()) extra.AddLengthDelimited(kTimeIndexField, index);
  const std::string stamps = sidecar.time_index.EncodeStamps().SerializeAsString();
  if (!stamps.empty()) extra.AddLengthDelimited(kStampsField, stamps);
  std::string field;
  (void)extra.SerializeToString(&field);
  return sidecar.dedup_table.SerializeAsString() + field;
}

// Moves the time index from the parsed dedup table to its own member. An index that does not fit
// the replica is dropped, because the data is valid without it.
void TakeTimeIndex(Sidecar& sidecar, SidecarParts parts) {
  google::protobuf::UnknownFieldSet& extra =
      *v1::DedupMemory::GetReflection()->MutableUnknownFields(&sidecar.dedup_table);
  std::string_view arrivals;
  v1::StoredStamps stamps;
  for (int i = 0; i < extra.field_count(); ++i) {
    const google::protobuf::UnknownField& field = extra.field(i);
    if (field.type() != google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED) continue;
    if (field.number() == kTimeIndexField) arrivals = field.length_delimited();
    if (field.number() == kStampsField && !stamps.ParseFromString(field.length_delimited()))
      stamps.Clear();
  }
  sidecar.delay_seconds = stamps.delay_seconds();
  sidecar.keeps_time_index =
      parts == SidecarParts::kResident && sidecar.sealed &&
      (TimeIndex::HasMoreSpans(arrivals, kMaxResidentTimeSpans) || !stamps.blocks().empty() ||
       stamps.recent().size() > 4 * kMaxResidentTimeSpans);
  std::optional<TimeIndex> index =
      sidecar.keeps_time_index ? std::nullopt : TimeIndex::Decode(arrivals);
  if (index && index->length() <= sidecar.length) {
    sidecar.time_index = *std::move(index);
    sidecar.time_index.SetStamps(stamps);
  }
  extra.DeleteByNumber(kTimeIndexField);
  extra.DeleteByNumber(kStampsField);
}

}  // namespace

std::string EncodeSidecar(const Sidecar& sidecar) {
  std::string out;
  ByteWriter writer(out);
  writer.Bytes(kMagic);
  writer.U32(sidecar.stored_bytes > 0 ? layout::kCompressedFormat : layout::kFormat);
  writer.String(sidecar.cluster_uuid);
  writer.U64(sidecar.identity.handle.value());
  writer.U64(sidecar.identity.inode.value());
  writer.U64(sidecar.identity.base_offset);
  writer.U64(sidecar.identity.capacity);
  writer.U64(sidecar.epoch.value());
  writer.U8(
      static_cast<uint8_t>((sidecar.sealed ? kSealed : 0) | (sidecar.damaged ? kDamaged : 0)));
  writer.String(sidecar.damage);
  writer.U64(sidecar.length);
  writer.U64(sidecar.committed_length);
  writer.U64(sidecar.mtime_ns);
  writer.U64(sidecar.sequence);
  writer.U32(layout::kBlockBytes);
  writer.U32(static_cast<uint32_t>(sidecar.block_crc32c.size()));
  for (uint32_t crc : sidecar.block_crc32c) writer.U32(crc);
  writer.String(EncodeTables(sidecar));
  if (sidecar.stored_bytes > 0) writer.U64(sidecar.stored_bytes);
  writer.U32(Crc32c(out));
  return out;
}

absl::StatusOr<Sidecar> DecodeSidecar(std::string_view content, const std::string& path,
                                      ChunkHandle handle, SidecarParts parts) {
  if (content.size() < kMagic.size() + 4) return Bad(path, "sidecar is cut short");
  std::string_view checksummed = content.substr(0, content.size() - 4);
  if (Crc32c(checksummed) != ByteReader(content.substr(checksummed.size())).U32())
    return Bad(path, "sidecar checksum mismatch");
  ByteReader reader(checksummed);
  if (reader.Bytes(kMagic.size()) != kMagic) return Bad(path, "not a sidecar");
  const uint32_t format = reader.U32();
  if (format > layout::kCompressedFormat)
    return Bad(path, StrCat("sidecar format ", format, " is newer than this program's ",
                            layout::kCompressedFormat));
  Sidecar sidecar;
  sidecar.cluster_uuid = std::string(reader.String());
  sidecar.identity.handle = ChunkHandle(reader.U64());
  sidecar.identity.inode = InodeId(reader.U64());
  sidecar.identity.base_offset = reader.U64();
  sidecar.identity.capacity = reader.U64();
  sidecar.epoch = Epoch(reader.U64());
  uint8_t flags = reader.U8();
  sidecar.sealed = flags & kSealed;
  sidecar.damaged = flags & kDamaged;
  sidecar.damage = std::string(reader.String());
  sidecar.length = reader.U64();
  sidecar.committed_length = reader.U64();
  sidecar.mtime_ns = reader.U64();
  sidecar.sequence = reader.U64();
  uint32_t block_bytes = reader.U32();
  uint32_t blocks = reader.U32();
  if (blocks > reader.left() / 4) return Bad(path, "sidecar is malformed");
  sidecar.block_crc32c.reserve(blocks);
  for (uint32_t i = 0; i < blocks; ++i) sidecar.block_crc32c.push_back(reader.U32());
  std::string_view dedup_table = reader.String();
  if (format == layout::kCompressedFormat) sidecar.stored_bytes = reader.U64();
  if (!reader.AtEnd() ||
      !sidecar.dedup_table.ParseFromArray(dedup_table.data(),
                                          static_cast<int>(dedup_table.size())) ||
      block_bytes != layout::kBlockBytes ||
      sidecar.length > blocks * layout::kBlockBytes ||  // guards the rounding below from overflow
      blocks != (sidecar.length + layout::kBlockBytes - 1) / layout::kBlockBytes)
    return Bad(path, "sidecar is malformed");
  if (sidecar.identity.handle != handle)
    return Bad(path, StrCat("sidecar is of chunk ", sidecar.identity.handle));
  TakeTimeIndex(sidecar, parts);
  return sidecar;
}

absl::StatusOr<TimeIndex> ReadSidecarTimeIndex(FileSystem& fs, const std::string& directory,
                                               ChunkHandle handle) {
  const std::string path = layout::SidecarPath(directory, handle);
  const absl::StatusOr<std::string> content = ReadWholeFile(fs, path);
  if (HasReason(content.status(), v1::NOT_READY)) return content.status();
  absl::StatusOr<Sidecar> sidecar =
      content.ok() ? DecodeSidecar(*content, path, handle) : content.status();
  if (sidecar.ok()) return std::move(sidecar->time_index);
  LOG(WARNING) << "chunk=" << handle << " cannot read its time index: " << sidecar.status();
  return TimeIndex();
}

}  // namespace appendfs
