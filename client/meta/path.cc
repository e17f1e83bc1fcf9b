#include "client/meta/path.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

class EntryWalker final : public PathWalker<v1::Entry> {
 public:
  EntryWalker(PathNodes& nodes, std::string_view path) : nodes_(nodes), path_(path) {}

  absl::StatusOr<ResolvedPath> Resolve(bool follow_last) {
    APPENDFS_ASSIGN_OR_RETURN(v1::Entry root, nodes_.Root());
    const absl::Status walked =
        WalkFrom(std::move(root), PathComponents(path_), follow_last, path_.ends_with('/'));
    const Step& last = steps().back();
    if (missing_name_)
      return ResolvedPath{std::nullopt, InodeOf(last.node), *missing_name_, requires_directory()};
    APPENDFS_RETURN_IF_ERROR(walked);
    return ResolvedPath{last.node, InodeOf(ParentNode()), ends_in_name() ? last.name : ""};
  }

 private:
  static InodeId InodeOf(const v1::Entry& entry) { return InodeId(entry.attributes().inode()); }

  v1::FileType TypeOf(const v1::Entry& entry) const override { return entry.attributes().type(); }
  absl::StatusOr<v1::Entry> Lookup(const v1::Entry& directory, const std::string& name,
                                   size_t left) override {
    absl::StatusOr<v1::Entry> entry = nodes_.LookupEntry(InodeOf(directory), name);
    if (left == 0 && HasReason(entry.status(), v1::NO_ENTRY)) missing_name_ = name;
    return entry;
  }
  absl::StatusOr<std::string> ReadSymlink(const v1::Entry& symlink) override {
    return nodes_.ReadSymlink(InodeOf(symlink));
  }
  absl::Status NotDirectoryError(const std::string& name) const override {
    return MakeError(v1::NOT_DIRECTORY, StrCat("'", path_, "': ", name, " is not a directory"));
  }
  absl::Status SymlinkLoopError() const override { return TooManySymlinks(path_); }

  PathNodes& nodes_;
  const std::string_view path_;
  std::optional<std::string> missing_name_;  // the last component, if only that one is missing
};

}  // namespace

std::deque<std::string> PathComponents(std::string_view path) {
  std::deque<std::string> names;
  while (!path.empty()) {
    const std::string_view name = path.substr(0, path.find('/'));
    if (!name.empty()) names.emplace_back(name);
    path.remove_prefix(std::min(path.size(), name.size() + 1));
  }
  return names;
}

std::string_view LastComponent(std::string_view path) {
  while (path.ends_with('/')) path.remove_suffix(1);
  return path.substr(path.rfind('/') + 1);  // without a slash, npos + 1 wraps to 0
}

bool EndsInDots(std::string_view path) {
  const std::string_view last = LastComponent(path);
  return last == "." || last == "..";
}

bool RequiresDirectory(std::string_view path) { return path.ends_with('/') || EndsInDots(path); }

bool HasDotDot(std::string_view path) {
  return StrCat("/", path, "/").find("/../") != std::string::npos;
}

absl::Status TooManySymlinks(std::string_view path) {
  return MakeError(v1::SYMLINK_LOOP,
                   StrCat("'", path, "' traverses more than ", kMaxSymlinks, " symlinks"));
}

absl::StatusOr<ResolvedPath> ResolvePath(PathNodes& nodes, std::string_view path,
                                         bool follow_last) {
  if (path.empty() || path.front() != '/')
    return MakeError(v1::INVALID, StrCat("'", path, "' is not an absolute path"));
  return EntryWalker(nodes, path).Resolve(follow_last);
}

}  // namespace appendfs
