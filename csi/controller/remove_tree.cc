#include "csi/controller/remove_tree.h"

#include <algorithm>
#include <vector>

#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "csi/base/names.h"
#include "csi/controller/admin_connection.h"

namespace appendfs::csi {
namespace {

using EntryVisitor =
    absl::FunctionRef<absl::Status(InodeId parent, const DirectoryEntry&, const std::string& path)>;

// Visits all entries below `root`, each directory after its contents. It does not recurse, because
// pods control the depth of the tree.
absl::Status WalkTree(Client& client, InodeId root, std::string path, EntryVisitor visit) {
  constexpr uint32_t kPageEntries = 256;
  struct Level {
    InodeId inode;
    DirectoryPage page;
    size_t next = 0;
  };
  std::vector<Level> stack = {{.inode = root}};
  while (true) {
    Level& level = stack.back();
    if (level.next < level.page.entries.size()) {
      const DirectoryEntry& entry = level.page.entries[level.next];
      path += "/" + entry.name;
      if (entry.type == v1::DIRECTORY) {
        stack.push_back({.inode = entry.inode});
        continue;
      }
    } else if (!level.page.end) {
      const std::string after = level.page.entries.empty() ? "" : level.page.entries.back().name;
      APPENDFS_ASSIGN_OR_RETURN(level.page, client.ReadDirectory(level.inode, after, kPageEntries,
                                                                 /*with_status=*/false));
      level.next = 0;
      continue;
    } else {
      stack.pop_back();
      if (stack.empty()) return absl::OkStatus();
    }
    // An expiry rule may have removed the entry in the meantime.
    Level& parent = stack.back();
    APPENDFS_RETURN_IF_ERROR(
        IgnoreMissing(visit(parent.inode, parent.page.entries[parent.next++], path)));
    path.resize(path.rfind('/'));
  }
}

absl::Status CheckNotRetained(const cli::MasterAdminClient& admin, const std::string& path) {
  v1::GetRetentionRequest request;
  request.set_path(path);
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetRetentionResponse retention, admin.Call(request));
  if (retention.file().left_seconds() == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      StrCat(EscapeControls(path), " is retained for another ",
             DurationToString(retention.file().left_seconds() * 1000),
             ": the volume can be deleted when none of its files is retained"));
}

}  // namespace

absl::Status RemoveContents(Client& client, const cli::MasterAdminClient& admin, InodeId directory,
                            const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const auto rules, admin.Call(v1::GetRetentionRequest()));
  const auto applies = [&](const v1::RetentionInfo& rule) {
    return rule.keep_seconds() != 0 &&
           (IsAtOrBelow(path, rule.path()) || IsAtOrBelow(rule.path(), path));
  };
  const auto check = [&](InodeId, const DirectoryEntry& entry, const std::string& file) {
    return entry.type == v1::REGULAR ? CheckNotRetained(admin, file) : absl::OkStatus();
  };
  if (std::any_of(rules.directories().begin(), rules.directories().end(), applies))
    APPENDFS_RETURN_IF_ERROR(WalkTree(client, directory, path, check));

  const auto remove = [&](InodeId parent, const DirectoryEntry& entry, const std::string&) {
    return entry.type == v1::DIRECTORY ? client.RemoveDirectory(parent, entry.name)
                                       : client.Unlink(parent, entry.name);
  };
  return WalkTree(client, directory, path, remove);
}

}  // namespace appendfs::csi
