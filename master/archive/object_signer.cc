#include "master/archive/object_signer.h"

#include "absl/strings/escaping.h"
#include "common/os/file_system.h"
#include "common/os/small_input.h"
#include "common/s3/signer.h"
#include "common/str_cat.h"
#include "master/archive/archive_keys.h"
#include "master/state/chunk_objects.h"
#include "master/tables/records.h"

namespace appendfs {

absl::Status NoArchiveFileError() {
  return MakeError(v1::INVALID,
                   "the leader has no archive: start every master with --archive FILE");
}

void ObjectSigner::BeginUpload(const v1::TransferRequest::Upload& upload) {
  absl::MutexLock lock(&mutex_);
  uploads_[upload.object().id()] = ObjectKey(cluster_, upload.chunk().inode(), upload.object());
}

void ObjectSigner::EndUpload(const v1::TransferRequest::Upload& upload) {
  absl::MutexLock lock(&mutex_);
  uploads_.erase(upload.object().id());
}

absl::StatusOr<ObjectSigner::Keys> ObjectSigner::LoadKeys() const {
  if (file_.empty()) return NoArchiveFileError();
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  absl::StatusOr<BucketConfig> config = LoadBucketConfig(*files, file_);
  if (config.ok()) APPENDFS_RETURN_IF_ERROR(credentials_.FillKeys(*config));
  absl::StatusOr<std::string> ca_pem = std::string();
  if (config.ok() && !config->ca_file.empty()) ca_pem = ReadInputFile(*files, config->ca_file);
  if (config.ok() && ca_pem.ok()) return Keys{*std::move(config), *std::move(ca_pem)};
  // The caller would take NO_ENTRY for a missing object.
  return MakeError(v1::INVALID,
                   FromAbsl((config.ok() ? ca_pem.status() : config.status()).message()));
}

absl::StatusOr<v1::SignUploadResponse> ObjectSigner::SignUpload(
    const v1::SignUploadRequest& request) {
  constexpr size_t kMd5Bytes = 16;
  std::string md5, key;
  if (!absl::Base64Unescape(request.content_md5(), &md5) || md5.size() != kMd5Bytes)
    return MakeError(v1::INVALID, "the upload's checksum is not an MD5 in base64");
  {
    absl::MutexLock lock(&mutex_);
    auto upload = uploads_.extract(request.id());
    if (upload.empty())
      return MakeError(v1::STALE_COMMAND, "the leader is not waiting for this upload");
    key = std::move(upload.mapped());
  }
  APPENDFS_ASSIGN_OR_RETURN(Keys keys, LoadKeys());
  v1::SignUploadResponse response;
  response.set_url(PresignUpload(keys.config, key, absl::Base64Escape(md5), clock_.WallNanos()));
  response.set_ca_pem(std::move(keys.ca_pem));
  response.set_proxy(keys.config.proxy);
  for (const auto& [name, value] : keys.config.DataUploadHeaders())
    (*response.mutable_headers())[name] = value;
  return response;
}

absl::StatusOr<v1::LocateChunkResponse> ObjectSigner::LocateChunk(
    const v1::LocateChunkRequest& request, const KeyValueReader& tables, const ChunkTiers& tiers) {
  constexpr int kReadAheadChunks = 2;
  const ServerId reader(request.reader_id());
  APPENDFS_ASSIGN_OR_RETURN(auto record, FindChunk(tables, ChunkHandle(request.handle())));
  if (record && !reader && !record->objects().empty()) SealAtArchivedLength(*record);
  if (!record || record->chunk().tier() == v1::TIER_LOCAL ||
      (reader && !tiers.IsBucketReader(record->chunk(), reader)))
    return MakeError(v1::UNKNOWN_CHUNK, StrCat("chunk=", request.handle(),
                                               " is not read from the archive by this server"));
  APPENDFS_ASSIGN_OR_RETURN(Keys keys, LoadKeys());
  const v1::Chunk& chunk = record->chunk();
  v1::LocateChunkResponse response;
  *response.mutable_chunk() = chunk;
  *response.mutable_objects() = record->objects();
  response.set_sha256(record->sha256());
  response.set_proxy(keys.config.proxy);
  response.set_ca_pem(std::move(keys.ca_pem));
  for (const v1::ArchiveObject& object : record->objects())
    response.add_urls(PresignDownload(keys.config, ObjectKey(cluster_, chunk.inode(), object),
                                      object.version(), clock_.WallNanos()));
  if (!reader) return response;
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables, InodeId(chunk.inode()), chunk.index() + 1,
                                        [&](const v1::ChunkRecord& next) {
                                          if (!tiers.IsBucketReader(next.chunk(), reader))
                                            return false;
                                          response.add_next_handles(next.chunk().handle());
                                          return response.next_handles_size() < kReadAheadChunks;
                                        }));
  return response;
}

}  // namespace appendfs
