#include "client/offline/root_move.h"

#include <algorithm>
#include <map>

#include "client/offline/offline_access.h"
#include "client/offline/path_resolver.h"
#include "common/guest_mode.h"

namespace appendfs {
namespace {

absl::StatusOr<FileStatus> MakeAgain(Client& cluster, std::optional<GuestOwner> owner,
                                     InodeId parent, const KnownName& old) {
  const KnownNode& node = old.node;
  // A guest with an owner never sees the real bits of group and others.
  const absl::StatusOr<Client::Made> made =
      cluster.MakeNode(parent, old.name,
                       {.type = node.type,
                        .mode = owner ? node.mode & kOwnersBits : node.mode,
                        .uid = node.uid,
                        .gid = node.gid,
                        .symlink_target = node.symlink_target});
  if (HasReason(made.status(), v1::ENTRY_EXISTS)) return cluster.Lookup(parent, old.name);
  APPENDFS_RETURN_IF_ERROR(made.status());
  return made->status;
}

}  // namespace

absl::StatusOr<RootMove> RebuildDirectories(Client& cluster, std::optional<GuestOwner> owner,
                                            InodeId old_root,
                                            const std::vector<KnownName>& remembered) {
  std::multimap<InodeId, const KnownName*> by_parent;
  for (const KnownName& known : remembered)
    if (known.node.type == v1::DIRECTORY || !known.node.symlink_target.empty())
      by_parent.emplace(known.parent, &known);
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus root, cluster.Stat(cluster.root()));
  RootMove move{ToKnownNode(root), {}, {{old_root, root.inode}}};
  for (size_t next = 0; next < move.directories.size(); ++next) {
    const auto [old_parent, parent] = move.directories[next];
    while (const auto child = by_parent.extract(old_parent)) {
      const KnownName& old = *child.mapped();
      const absl::StatusOr<FileStatus> now = MakeAgain(cluster, owner, parent, old);
      if (IsUndeliverable(now.status())) continue;
      APPENDFS_RETURN_IF_ERROR(now.status());
      move.names.push_back({parent, old.name, ToKnownNode(*now)});
      if (now->type == v1::DIRECTORY && old.node.type == v1::DIRECTORY)
        move.directories.emplace_back(old.node.inode, now->inode);
    }
  }
  std::ranges::reverse(move.names);
  return move;
}

}  // namespace appendfs
