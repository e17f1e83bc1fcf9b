#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "client/offline/path_resolver.h"

namespace appendfs {

// A cluster's namespace in memory. Its root is world-writable.
class FakeNamespace final : public ResolverNamespace {
 public:
  absl::StatusOr<KnownNode> Resolve(const std::string& path) override {
    if (path != "/") return MakeError(v1::NO_ENTRY, "no such directory");
    return KnownNode{kRootInode, v1::DIRECTORY, 0777};
  }
  absl::StatusOr<KnownNode> Find(InodeId inode) override {
    for (const auto& [name, node] : names)
      if (node.inode == inode) return node;
    return MakeError(v1::NO_ENTRY, "no such inode");
  }
  absl::StatusOr<KnownNode> Lookup(InodeId parent, const std::string& name) override {
    const auto found = names.find({parent, name});
    if (found == names.end()) return MakeError(v1::NO_ENTRY, "no such name");
    return found->second;
  }
  absl::StatusOr<KnownNode> Create(InodeId parent, const std::string& name,
                                   const KnownNode& node) override {
    if (!create_error.ok()) return create_error;
    const auto [at, is_new] = names.emplace(std::pair(parent, name), node);
    if (!is_new) return MakeError(v1::ENTRY_EXISTS, "exists");
    at->second.inode = InodeId(++last_inode_);
    return at->second;
  }
  absl::StatusOr<KnownNode> SetAttributes(InodeId inode, const AttributeChange& change) override {
    for (auto& [name, node] : names) {
      if (node.inode != inode) continue;
      node.mode = change.mode.value_or(node.mode);
      node.uid = change.uid.value_or(node.uid);
      node.gid = change.gid.value_or(node.gid);
      return node;
    }
    return MakeError(v1::NO_ENTRY, "no such inode");
  }
  std::optional<GuestOwner> guest_owner() const override { return std::nullopt; }

  std::map<std::pair<InodeId, std::string>, KnownNode> names;
  absl::Status create_error;

 private:
  uint64_t last_inode_ = 1;
};

}  // namespace appendfs
