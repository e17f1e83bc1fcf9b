#include "master/archive/restore_report.h"

#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/archive/archive_keys.h"
#include "master/state/archive_rules.h"
#include "master/state/paths.h"

namespace appendfs {

absl::Status PrintRestoredData(const KeyValueReader& tables, bool servers_lost, std::ostream& out) {
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data, MayHaveArchivedData(tables));
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord record, GetArchiveRecord(tables));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t data_ns, ValidDataTime(tables, record.data_ns()));
  if (!has_data)
    out << "no directory had an archive rule, so the bucket has no file data\n";
  else if (!servers_lost)
    out << "the files need their chunkservers; if those are gone, empty the directory and restore "
           "again with --servers-lost\n";
  else if (data_ns == 0)
    out << "the upload of some archived files was not complete\n";
  else
    out << "archived files have all appends up to " << CatalogueTime({.made_ns = data_ns}) << "\n";
  return absl::OkStatus();
}

absl::Status ReportCutFiles(const KeyValueReader& tables, std::span<const CutFile> cut_files,
                            FileSystem& files, const std::string& path, std::ostream& out) {
  constexpr size_t kMaxPrintedFiles = 20;
  if (cut_files.empty()) return absl::OkStatus();
  absl::flat_hash_set<InodeId> inodes;
  for (const CutFile& file : cut_files) inodes.insert(file.inode);
  APPENDFS_ASSIGN_OR_RETURN(const auto paths, FindPaths(tables, inodes));
  out << Counted(cut_files.size(), "file was", "files were") << " cut to the bytes in the bucket; "
      << path << " lists all:\n";
  std::string list;
  for (size_t i = 0; i < cut_files.size(); ++i) {
    const CutFile& file = cut_files[i];
    const auto name = paths.find(file.inode);
    const std::string line =
        StrCat(name == paths.end() ? StrCat("inode ", file.inode, " (removed)")
                                   : EscapeControls(name->second),
               ": ", file.bytes, " of ",
               file.known_bytes > file.bytes ? StrCat("at least ", file.known_bytes)
                                             : "an unknown number of",
               " bytes\n");
    if (i < kMaxPrintedFiles) out << "  " << line;
    list += line;
  }
  return ReplacePrivateFile(files, path, list);
}

}  // namespace appendfs
