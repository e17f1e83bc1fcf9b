#include "master/state/sealed_paths.h"

#include <string>

#include "absl/strings/str_join.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/state/retention.h"
#include "master/state/tree_walk.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns NOT_PERMITTED if the file is sealed and still retained. `shown` is the path that the
// error message shows.
absl::Status CheckNotSealedAndRetained(const KeyValueReader& tables, const v1::InodeRecord& file,
                                       std::string_view name, std::string_view shown,
                                       const Retention& retention) {
  if (file.attributes().type() != v1::REGULAR || IsPartialUpload(file, name))
    return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::FileRetention file_status,
                            RetentionStatusOf(tables, file, retention));
  if (!file_status.sealed() || file_status.left_seconds() == 0) return absl::OkStatus();
  return WithDetail(
      v1::Error::RETAINED,
      WithPath(shown,
               MakeError(
                   v1::NOT_PERMITTED,
                   StrCat("'", shown, "' is sealed and retained, so it keeps its path for another ",
                          DurationToString(file_status.left_seconds() * 1000),
                          ": link or copy it instead"))));
}

absl::Status CheckNoSealedFileBelow(const KeyValueReader& tables, InodeId directory,
                                    std::string_view name, const Retention& retention) {
  int searched = 0;
  const auto check = [&](const TreeEntry& entry) -> absl::Status {
    if (++searched > kMaxNamesSearchedForSeals)
      return WithDetail(
          v1::Error::RETAINED,
          MakeError(v1::NOT_PERMITTED,
                    StrCat("'", name, "' is under retention and has more than ",
                           kMaxNamesSearchedForSeals,
                           " names below it, too many to check for sealed files: move its "
                           "entries one by one")));
    if (entry.type != v1::REGULAR) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(tables, entry.inode));
    return CheckNotSealedAndRetained(tables, file, entry.names.back(),
                                     StrCat(name, "/", absl::StrJoin(entry.names, "/")), retention);
  };
  absl::Status refusal;
  APPENDFS_RETURN_IF_ERROR(WalkTree(tables, directory, {}, [&](const TreeEntry& entry) {
    refusal = check(entry);
    return refusal.ok();
  }));
  return refusal;
}

}  // namespace

absl::Status CheckNoSealedPathChanges(const KeyValueReader& tables, InodeId inode,
                                      std::string_view name, uint64_t quota) {
  APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables, quota));
  if (retention.keep_seconds == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInode(tables, inode));
  // `retention` applies to the whole subtree: CheckMayMove refuses a subtree with its own
  // retention.
  if (record.attributes().type() == v1::DIRECTORY)
    return CheckNoSealedFileBelow(tables, inode, name, retention);
  return CheckNotSealedAndRetained(tables, record, name, name, retention);
}

}  // namespace appendfs
