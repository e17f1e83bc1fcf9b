#include "master/archive/restore_report.h"

#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/archive/archive_keys.h"
#include "master/state/paths.h"

namespace appendfs {
namespace {

constexpr size_t kMaxPrintedFiles = 20;

std::string PathOrInode(std::string_view path, uint64_t inode) {
  return path.empty() ? StrCat("inode ", inode, " (removed)") : EscapeControls(path);
}

void PrintDataTime(const RestoredData& data, std::ostream& out) {
  if (data.data_ns != 0) {
    out << (data.damaged_files.empty() ? "archived files have" : "the other archived files have")
        << " all appends up to " << FormatTimestamp(data.data_ns) << "\n";
    return;
  }
  out << "the upload of some archived files was not complete";
  if (data.last_complete_ns != 0)
    out << "; --at '" << FormatTimestamp(data.last_complete_ns)
        << "' restores the last moment at which it was";
  out << "\n";
}

}  // namespace

absl::StatusOr<bool> ReportRestoredData(const RestoredData& data, bool servers_lost,
                                        FileSystem& files, const std::string& path,
                                        std::ostream& out) {
  if (!data.has_rules) {
    out << "no directory had an archive rule, so the bucket has no file data\n";
    return true;
  }
  if (!data.comparison.ok()) {
    out << "it is UNKNOWN whether the bucket has the file data: " << data.comparison.message()
        << "\n";
    return false;
  }
  bool is_intact = true;
  if (data.damaged_files.empty()) {
    out << "the bucket lists " << Counted(data.objects, "object")
        << " with the right size, and lacks none; 'appendfs archive verify --read 100' reads "
           "them\n";
  } else {
    out << Counted(data.damaged_files.size(), "file is", "files are") << " DAMAGED in the bucket; "
        << path << " lists all:\n";
    std::string list;
    for (size_t i = 0; i < data.damaged_files.size(); ++i) {
      const v1::DamagedFile& file = data.damaged_files[i];
      const std::string line =
          StrCat(PathOrInode(file.path(), file.inode()), ": ", file.summary(), "\n");
      if (i < kMaxPrintedFiles) out << "  " << line;
      list += line;
      is_intact &= file.state() == v1::DamagedFile::ACCEPTED;
    }
    APPENDFS_RETURN_IF_ERROR(ReplacePrivateFile(files, path, list));
  }
  if (servers_lost)
    PrintDataTime(data, out);
  else
    out << "the files need their chunkservers; if those are gone, empty the directory and restore "
           "again with --servers-lost\n";
  return is_intact;
}

absl::Status ReportCutFiles(const KeyValueReader& tables, std::span<const CutFile> cut_files,
                            FileSystem& files, const std::string& path, std::ostream& out) {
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
        StrCat(PathOrInode(name == paths.end() ? "" : name->second, file.inode.value()), ": ",
               file.bytes, " of ",
               file.known_bytes > file.bytes ? StrCat("at least ", file.known_bytes)
                                             : "an unknown number of",
               " bytes\n");
    if (i < kMaxPrintedFiles) out << "  " << line;
    list += line;
  }
  return ReplacePrivateFile(files, path, list);
}

}  // namespace appendfs
