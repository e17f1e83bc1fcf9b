#include "cli/admin/rescue.h"

#include <algorithm>
#include <climits>
#include <optional>
#include <ostream>
#include <utility>

#include "cli/admin/whole_file.h"
#include "cli/copy/local_target.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/paths.h"
#include "cli/support/progress.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

constexpr size_t kPreviewBytes = 60;  // how many of a rescued file's first bytes are shown
constexpr uint32_t kPrivate = 0600;   // mode for rescued files with unknown owner and mode

void AddGap(SavedFile& saved, uint64_t offset, uint64_t length, const absl::Status& why) {
  if (length > 0) saved.gaps.push_back({offset, length, std::string(why.message())});
}

absl::Status NoReplicaError() {
  return MakeError(v1::UNKNOWN_CHUNK, "no reachable chunkserver has this data");
}

std::string RecoveredPath(const std::string& path, uint64_t handle) {
  const SplitPath split = Split(path);
  const std::string suffix = StrCat(".recovered-", handle);
  return Join(split.parent, split.name.substr(0, NAME_MAX - suffix.size()) + suffix);
}

std::string TextBeforeNewline(const std::string& text) { return text.substr(0, text.find('\n')); }

}  // namespace

bool Rescue::IsBetweenRestores(uint64_t handle) const {
  // Every restore advances the handles by at least twice as much.
  constexpr uint64_t kMaxHandlesSinceBackup = 1ull << 31;
  return handle > unknown_from_ + kMaxHandlesSinceBackup && handle < kept_below_;
}

// Returns the file's length in the backup. Data appended since the restore is in chunks with newer
// handles.
absl::StatusOr<uint64_t> Rescue::LengthInBackup(InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<v1::Chunk> chunks, client_.Chunks(inode));
  for (const v1::Chunk& chunk : chunks) {
    if (chunk.handle() >= kept_below_) return chunk.base_offset();
    if (IsBetweenRestores(chunk.handle())) diverged_.insert(inode.value());
  }
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, client_.Stat(inode));
  return status.size;
}

// The metadata is no evidence, because it still lists the replicas that a merge has deleted.
void Rescue::AddServedRanges(uint64_t inode, const std::string& path) {
  v1::GetFileRequest request;
  request.set_path(path);
  const absl::StatusOr<v1::GetFileResponse> file = GetWholeFile(master_, std::move(request));
  if (!file.ok() || file->attributes().inode() != inode) return;
  for (const v1::ChunkInfo& info : file->chunks()) {
    const v1::Chunk& chunk = info.chunk();
    if (chunk.handle() >= kept_below_) return;
    uint64_t length = chunk.tier() == v1::TIER_COLD ? chunk.length() : 0;
    for (const v1::ReplicaInfo& replica : info.replicas())
      if (!replica.damaged() && !replica.differs()) length = std::max(length, replica.length());
    safe_.emplace(inode, chunk.base_offset(), chunk.base_offset() + length);
  }
}

bool Rescue::HasOtherCopy(const v1::UnknownChunk& chunk) {
  if (!chunk.path().empty() && inspected_.insert(chunk.inode()).second)
    AddServedRanges(chunk.inode(), chunk.path());
  uint64_t at = chunk.offset();
  for (auto range = safe_.lower_bound({chunk.inode(), 0, 0}); range != safe_.end(); ++range) {
    const auto [inode, begin, end] = *range;
    if (inode != chunk.inode() || begin > at) break;
    at = std::max(at, end);
  }
  return at >= chunk.offset() + chunk.length();
}

std::optional<SavedFile> Rescue::Save(LostFile file) {
  SavedFile saved{.path = file.path};
  for (const v1::UnknownChunk& chunk : file.chunks)
    if (IsBetweenRestores(chunk.handle())) diverged_.insert(file.inode);
  uint64_t backup_length = 0;
  if (!file.path.empty()) {
    const absl::StatusOr<uint64_t> end = LengthInBackup(InodeId(file.inode));
    saved.failure = WithPath(file.path, end.status());
    if (end.ok()) {
      backup_length = *end;
      DropRestoredChunks(file, backup_length);
      if (file.chunks.empty()) return std::nullopt;
    }
  }
  // The restored log may have grown since, so the range must not take its name.
  saved.local = file.path.empty()
                    ? StrCat(directory_, "/inode-", file.inode)
                    : StrCat(directory_, RecoveredPath(file.path, file.chunks.front().handle()));
  saved.offset = backup_length;
  if (saved.failure.ok()) saved.failure = Write(file, saved);
  return saved;
}

std::optional<SavedFile> Rescue::SaveIfLeftOut(v1::UnknownChunk chunk) {
  if (chunk.length() == 0 || used_.contains(chunk.handle())) return std::nullopt;
  const bool may_be_unique =
      chunk.replicas_size() == 1 || diverged_.contains(chunk.inode()) || !HasOtherCopy(chunk);
  if (!may_be_unique) return std::nullopt;
  SavedFile saved{.local = StrCat(directory_, "/inode-", chunk.inode(), ".offset-", chunk.offset(),
                                  ".chunk-", chunk.handle()),
                  .is_left_out = true};
  chunk.set_offset(0);
  saved.failure = Write({.inode = chunk.inode(), .chunks = {chunk}}, saved);
  return saved;
}

absl::Status Rescue::Write(const LostFile& lost, SavedFile& saved) {
  // The master has supplied the path, so it must not lead out of the directory.
  const LocalPath local{directory_, saved.local.substr(directory_.size() + 1)};
  APPENDFS_RETURN_IF_ERROR(MakeParents(local));
  uint32_t mode = kPrivate;
  if (!lost.path.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, client_.Stat(InodeId(lost.inode)));
    mode = status.mode & 0777;
  }
  APPENDFS_ASSIGN_OR_RETURN(LocalTarget target, LocalTarget::CreateAt(local, {.mode = mode}));
  Progress progress(saved.local, 0, show_progress_);
  absl::Status written;  // only local write errors are fatal; read errors become gaps
  const auto sink = [&](std::string_view bytes) {
    written = target.Write(bytes);
    if (written.ok()) saved.bytes += bytes.size();
    progress.Advance(bytes.size());
    if (saved.beginning.size() < kPreviewBytes)
      saved.beginning += bytes.substr(0, kPreviewBytes - saved.beginning.size());
    return written;
  };

  uint64_t at = saved.offset;  // in the original file
  for (const v1::UnknownChunk& piece : lost.chunks) {
    if (piece.offset() < at) continue;  // a merged chunk overlaps its parts
    used_.insert(piece.handle());
    AddGap(saved, at, piece.offset() - at, NoReplicaError());
    APPENDFS_ASSIGN_OR_RETURN(const ChunkRescue::Rescued rescued, chunks_.Read(piece, sink));
    if (!saved.is_left_out)
      safe_.emplace(lost.inode, piece.offset(), piece.offset() + rescued.bytes);
    at = piece.offset() + rescued.length;
    AddGap(saved, piece.offset() + rescued.bytes, rescued.length - rescued.bytes, rescued.error);
  }
  APPENDFS_RETURN_IF_ERROR(target.Sync());
  return target.Commit();
}

void PrintSavedFile(const SavedFile& file, Output& output) {
  if (output.json) return;
  output.out << PrintableName(file.local) << ": ";
  if (!file.failure.ok()) {
    output.out << "not saved: " << file.failure.message() << std::endl;
    return;
  }
  output.out << file.bytes << " bytes" << (file.IsWhole() ? ", complete" : "");
  if (!file.path.empty())
    output.out << ", belongs at byte " << file.offset << " of " << PrintableName(file.path);
  else
    output.out << (file.is_left_out ? ", left out of its file" : ", created after the backup")
               << ", begins with: " << PrintableName(TextBeforeNewline(file.beginning));
  output.out << "\n";
  for (const SavedFile::Gap& gap : file.gaps)
    output.out << "  missing: bytes " << gap.offset << " to " << gap.offset + gap.length - 1
               << " of the original file: " << gap.why << "\n";
  output.out.flush();
}

void PrintSaved(const std::string& directory, const std::vector<SavedFile>& files, Output& output) {
  const auto whole = std::ranges::count_if(files, &SavedFile::IsWhole);
  if (output.json) {
    Json json;
    AddBytes(json, "directory", directory);
    json["whole"] = whole;
    json["files"] = Json::array();
    for (const SavedFile& file : files) {
      Json one;
      if (!file.path.empty()) AddBytes(one, "path", file.path);
      AddBytes(one, "local", file.local);
      one["bytes"] = file.bytes;
      one["offset"] = file.offset;
      one["whole"] = file.IsWhole();
      AddBytes(one, "beginning", TextBeforeNewline(file.beginning));
      one["missing"] = Json::array();
      for (const SavedFile::Gap& gap : file.gaps)
        one["missing"].push_back(
            {{"offset", gap.offset}, {"length", gap.length}, {"why", gap.why}});
      if (!file.failure.ok()) one["failure"] = file.failure.message();
      json["files"].push_back(std::move(one));
    }
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  output.out << Counted(files.size(), "file") << " below " << PrintableName(directory) << ", "
             << whole << " of them complete\n";
}

}  // namespace appendfs::cli
