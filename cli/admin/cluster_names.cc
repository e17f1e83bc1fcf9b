#include "cli/admin/cluster_names.h"

#include <filesystem>
#include <vector>

#include "cli/copy/local_target.h"
#include "common/str_cat.h"
#include "common/util/address.h"

namespace appendfs::cli {
namespace {

namespace fs = std::filesystem;

// Replaces the file atomically. If `path` is a symlink, its target is replaced.
absl::Status WriteLines(const std::string& path, const std::vector<ClusterFile::Line>& lines) {
  std::error_code error;
  fs::create_directories(fs::path(path).parent_path(), error);
  const fs::path real = fs::weakly_canonical(path, error);
  std::string text;
  for (const ClusterFile::Line& line : lines) text += StrCat(line.text, "\n");
  APPENDFS_ASSIGN_OR_RETURN(LocalTarget file, LocalTarget::Create(error ? path : real.string()));
  APPENDFS_RETURN_IF_ERROR(file.Write(text));
  APPENDFS_RETURN_IF_ERROR(file.Sync());
  return file.Commit();
}

}  // namespace

absl::StatusOr<std::string> ClusterNames::FileFor(bool for_all) const {
  if (for_all) return saved_.shared();
  if (!saved_.user_file().empty()) return saved_.user_file();
  return MakeError(v1::INVALID,
                   "cannot save the alias, because this user has no home directory: set "
                   "XDG_CONFIG_HOME, or use --all-users");
}

absl::StatusOr<SavedCluster> ClusterNames::Add(const std::string& name, std::string_view master,
                                               bool for_all) {
  APPENDFS_RETURN_IF_ERROR(CheckClusterName(name));
  APPENDFS_ASSIGN_OR_RETURN(const std::string addresses, ParseAddresses(master, kMasterPort));
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, FileFor(for_all));
  APPENDFS_ASSIGN_OR_RETURN(ClusterFile file, ReadClusterFile(path));
  SavedCluster added{name, addresses, path};
  if (const auto old = file.clusters.find(name); old != file.clusters.end()) {
    if (old->second.master == addresses) return added;
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat("'", name, "' already refers to the cluster at ", old->second.master,
                            ": run 'appendfs cluster-name remove ", name,
                            for_all ? " --all-users'" : "'", " first, or choose another name"));
  }
  file.lines.push_back({StrCat(name, " = ", addresses), name});
  APPENDFS_RETURN_IF_ERROR(WriteLines(path, file.lines));
  return added;
}

absl::StatusOr<SavedCluster> ClusterNames::Remove(std::string_view name, bool for_all) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, FileFor(for_all));
  APPENDFS_ASSIGN_OR_RETURN(ClusterFile file, ReadClusterFile(path));
  const auto found = file.clusters.find(std::string(name));
  if (found == file.clusters.end()) {
    APPENDFS_ASSIGN_OR_RETURN(const SavedCluster other, saved_.Find(name));
    return MakeError(v1::NO_ENTRY, StrCat("'", name, "' is saved in ", other.file, ": 'appendfs ",
                                          "cluster-name remove ", name,
                                          for_all ? "'" : " --all-users'", " removes it there"));
  }
  std::erase_if(file.lines, [name](const ClusterFile::Line& line) { return line.name == name; });
  APPENDFS_RETURN_IF_ERROR(WriteLines(path, file.lines));
  return found->second;
}

}  // namespace appendfs::cli
