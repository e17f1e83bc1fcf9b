#include "cli/support/read_source.h"

#include <utility>

#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "client/follow/log_files.h"
#include "client/log_queries.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// A log's current file may have grown before it vanished. Its successor shows where it has ended,
// or else the master's record of its removal.
absl::Status FindEndOfGap(Client& client, std::string_view path, LogGap& gap) {
  const absl::StatusOr<Resolved> target = FollowWithoutSize(client, path);
  APPENDFS_ASSIGN_OR_RETURN(
      const ParentEntry at,
      ResolveParent(client, target.ok() ? std::string_view(target->path) : path));
  NameCache names(client, {});
  APPENDFS_ASSIGN_OR_RETURN(
      const std::vector<LogFiles> logs,
      ListLogFiles(names, at.parent, {{.log = gap.log, .from_offset = gap.begin}}));
  if (!logs.front().files.empty()) {
    gap.end = logs.front().files.front().status->log_offset;
    gap.may_be_longer = false;
    return absl::OkStatus();
  }
  auto* const master = dynamic_cast<LogQueries*>(&client);
  v1::ListLostNamesRequest request;
  request.set_inode(at.parent.value());
  for (bool has_more = master != nullptr; has_more;) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::ListLostNamesResponse page, master->ListLostNames(request));
    for (const v1::LostName& lost : page.names()) {
      if (lost.log_id() != gap.log.value()) continue;
      gap.end = lost.log_end();
      gap.may_be_longer = lost.may_be_longer() || lost.kind() == v1::LostName::RENAMED ||
                          lost.kind() == v1::LostName::MOVED;
    }
    has_more = page.has_more();
    request.set_from_sequence(page.next_sequence());
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ReadSource> MakeReadSource(std::string path, std::shared_ptr<File> file) {
  const absl::StatusOr<uint64_t> size = file->Size();
  if (size.ok()) return ReadSource{std::move(path), std::move(file), *size, absl::OkStatus()};
  absl::Status why = WithPath(path, size.status());
  if (!HasReason(why, v1::TIMED_OUT)) return why;
  const absl::StatusOr<uint64_t> certain = file->SizeAtLeast();
  if (!certain.ok() || *certain == 0) return why;
  return ReadSource{
      std::move(path), std::move(file), *certain,
      MakeError(v1::TIMED_OUT, StrCat(FromAbsl(why.message()), "; its first ", *certain,
                                      " bytes can be read, there may be more"))};
}

absl::StatusOr<ReadSource> OpenReadSource(Client& client, std::string_view path) {
  for (int attempt = 1;; ++attempt) {
    APPENDFS_ASSIGN_OR_RETURN(Resolved found, FollowWithoutSize(client, path));
    if (found.status.type == v1::DIRECTORY)
      return MakeError(v1::IS_DIRECTORY, StrCat(PrintableName(path), ": is a directory"));
    APPENDFS_RETURN_IF_ERROR(MayOpen(found.status, Access::kRead, path));
    absl::StatusOr<std::shared_ptr<File>> file = client.OpenToRead(found.status.inode);
    if (HasReason(file.status(), v1::NO_ENTRY) && attempt < kMaxLookupAttempts) continue;
    if (!file.ok()) return WithPath(path, file.status());
    APPENDFS_ASSIGN_OR_RETURN(ReadSource source,
                              MakeReadSource(std::string(path), *std::move(file)));
    source.path = std::move(found.path);
    return source;
  }
}

absl::StatusOr<std::shared_ptr<File>> OpenListedFile(Client& client, std::string_view path,
                                                     const FileStatus& status) {
  APPENDFS_RETURN_IF_ERROR(MayOpen(status, Access::kRead, path));
  absl::StatusOr<std::shared_ptr<File>> file = client.OpenToRead(status.inode);
  if (HasReason(file.status(), v1::NO_ENTRY)) return VanishedFileError(client, path, status);
  if (!file.ok()) return WithPath(path, file.status());
  return file;
}

absl::Status VanishedFileError(Client& client, std::string_view path, const FileStatus& status) {
  LogGap gap{.log = LogOf(status),
             .begin = status.log_offset,
             .end = status.log_offset + status.size,
             .may_be_longer = !status.rotated};
  if (LogGap found = gap; gap.may_be_longer && FindEndOfGap(client, path, found).ok()) gap = found;
  if (!gap.may_be_longer && gap.begin == gap.end)
    return MakeError(v1::INPUT_OUTPUT, StrCat(PrintableName(path),
                                              ": was removed before it was read, but was empty"));
  return MakeError(v1::INPUT_OUTPUT, StrCat(PrintableName(path), ": ", DescribeGap(gap)));
}

}  // namespace appendfs::cli
