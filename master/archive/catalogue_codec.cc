#include "master/archive/catalogue_codec.h"

#include <glog/logging.h>
#include <zstd.h>

#include <memory>

#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "common/util/units.h"
#include "master/tables/table_names.h"

namespace appendfs {

absl::StatusOr<std::string> CompressToFrame(
    const std::function<absl::Status(const ByteSink&)>& write,
    const std::function<bool()>& is_cancelled) {
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                     ZSTD_freeCCtx);
  CHECK(context != nullptr);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, 1);
  std::string encoded, buffer(ZSTD_CStreamOutSize(), '\0');
  const auto compress = [&](std::string_view bytes, ZSTD_EndDirective directive) -> absl::Status {
    if (is_cancelled()) return MakeError(v1::INTERRUPTED, "the catalogue was cancelled");
    ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
    while (true) {
      ZSTD_outBuffer out{buffer.data(), buffer.size(), 0};
      const size_t left = ZSTD_compressStream2(context.get(), &out, &in, directive);
      if (ZSTD_isError(left))
        return MakeError(v1::INPUT_OUTPUT, StrCat("zstd failed: ", ZSTD_getErrorName(left)));
      encoded.append(buffer, 0, out.pos);
      if (directive == ZSTD_e_end ? left == 0 : in.pos == in.size) return absl::OkStatus();
    }
  };
  APPENDFS_RETURN_IF_ERROR(
      write([&](std::string_view bytes) { return compress(bytes, ZSTD_e_continue); }));
  APPENDFS_RETURN_IF_ERROR(compress("", ZSTD_e_end));
  return encoded;
}

absl::StatusOr<std::string> EncodeCatalogue(const KeyValueReader& tables, uint64_t now_ns,
                                            const std::function<bool()>& is_cancelled) {
  return CompressToFrame(
      [&](const ByteSink& sink) { return WriteBackup(tables, now_ns, sink).status(); },
      is_cancelled);
}

absl::StatusOr<v1::BackupHead> DecodeCatalogue(const std::string& name, std::string_view bytes,
                                               const BackupParser::Visit& visit) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                     ZSTD_freeDCtx);
  CHECK(context != nullptr);
  BackupParser parser(name, visit);
  std::string buffer(ZSTD_DStreamOutSize(), '\0');
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  for (size_t left = 1; left != 0;) {
    ZSTD_outBuffer out{buffer.data(), buffer.size(), 0};
    left = ZSTD_decompressStream(context.get(), &out, &in);
    const bool is_truncated = left != 0 && in.pos == in.size && out.pos < out.size;
    if (ZSTD_isError(left) || is_truncated)
      return MakeError(v1::INPUT_OUTPUT,
                       StrCat(name, " is damaged: ",
                              ZSTD_isError(left) ? ZSTD_getErrorName(left) : "it is truncated"));
    APPENDFS_RETURN_IF_ERROR(parser.Add(std::string_view(buffer).substr(0, out.pos)));
  }
  return parser.Finish();
}

absl::Status ReadCatalogue(const Catalogue& catalogue, std::string_view cluster,
                           std::string_view bytes, const BackupParser::Visit& visit) {
  const std::string name = StrCat("the catalogue from ", FormatTimestamp(catalogue.made_ns));
  APPENDFS_ASSIGN_OR_RETURN(const v1::BackupHead head, DecodeCatalogue(name, bytes, visit));
  if (head.cluster_uuid() != cluster)
    return MakeError(v1::WRONG_CLUSTER, StrCat(name, " belongs to another cluster"));
  if (head.applied_index() != catalogue.index)
    return MakeError(v1::INPUT_OUTPUT, StrCat(name, " has the contents of another catalogue"));
  return absl::OkStatus();
}

absl::Status ForEachChunkIn(const v1::BackupFrame& frame,
                            const std::function<absl::Status(const v1::ChunkRecord&)>& visit) {
  if (frame.table() != kTableNames[static_cast<size_t>(Table::kChunks)]) return absl::OkStatus();
  v1::ChunkRecord record;
  for (const std::string& value : frame.values()) {
    if (!record.ParseFromString(value))
      return MakeError(v1::INPUT_OUTPUT, "a catalogue has a chunk that does not parse");
    APPENDFS_RETURN_IF_ERROR(visit(record));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> DecodeObject(const v1::ArchiveObject& object, std::string_view stored) {
  std::string bytes(object.length(), '\0');
  const size_t length = ZSTD_decompress(bytes.data(), bytes.size(), stored.data(), stored.size());
  if (length != bytes.size() || Crc32c(bytes) != object.crc32c())
    return MakeError(v1::CHECKSUM_MISMATCH, "the object does not match its checksum");
  return bytes;
}

}  // namespace appendfs
