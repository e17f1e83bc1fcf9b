#include "client/follow/path_pattern.h"

#include <fnmatch.h>

#include <algorithm>
#include <clocale>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr char kWildcards[] = "*?[";

// Matches as a shell does: no wildcard matches a leading dot, and "?" matches a whole UTF-8
// character. The program's own locale may be "C", where it would match one byte.
bool MatchesGlob(const std::string& pattern, const std::string& name) {
  static const locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t before = uselocale(utf8);  // changes nothing if that locale is not installed
  const bool matches = fnmatch(pattern.c_str(), name.c_str(), FNM_PERIOD) == 0;
  uselocale(before);
  return matches;
}

// Returns true if the error shows that a path does not exist.
bool IsAbsent(const absl::Status& status) {
  return HasReason(status, v1::NO_ENTRY) || HasReason(status, v1::NOT_DIRECTORY) ||
         HasReason(status, v1::SYMLINK_LOOP) || HasReason(status, v1::NAME_TOO_LONG);
}

// Returns false if no name that ends in the time stamp of a rotation can match.
bool MayMatchStamp(std::string_view glob) { return glob.find_last_of("*?]Z") == glob.size() - 1; }

class PatternExpansion {
 public:
  PatternExpansion(NameCache& names, bool recurses, std::vector<NameScope>* scopes)
      : names_(names), recurses_(recurses), scopes_(scopes) {}

  // Adds the matches of `done` + `rest`. `done` is literal.
  absl::Status Add(const std::string& done, const std::string& rest) {
    return Skip(done + rest, TryAdd(done, rest));
  }
  // Adds the files below `path`, which ends in a slash.
  absl::Status AddTree(const std::string& path, InodeId directory, bool with_hidden) {
    const absl::StatusOr<const std::vector<DirectoryEntry>*> entries = names_.List(directory);
    if (!entries.ok()) return Skip(path, entries.status());
    AddScope({directory, path, with_hidden ? "" : "*", /*is_glob=*/true});
    for (const DirectoryEntry& entry : **entries) {
      if (entry.name.starts_with('.') && !with_hidden) continue;
      if (entry.type == v1::REGULAR) matches.push_back({path + entry.name, entry, directory});
      if (entry.type == v1::DIRECTORY)
        APPENDFS_RETURN_IF_ERROR(AddTree(StrCat(path, entry.name, "/"), entry.inode, with_hidden));
    }
    return absl::OkStatus();
  }
  // Turns the errors that only concern `path` into success.
  absl::Status Skip(const std::string& path, const absl::Status& status) {
    if (!HasReason(status, v1::ACCESS_DENIED)) return IsAbsent(status) ? absl::OkStatus() : status;
    matches.push_back({path, {}});
    return absl::OkStatus();
  }

  std::vector<PathMatch> matches;

 private:
  absl::Status TryAdd(const std::string& done, const std::string& rest);
  void AddScope(NameScope scope) {
    if (scopes_ != nullptr) scopes_->push_back(std::move(scope));
  }

  NameCache& names_;
  const bool recurses_;
  std::vector<NameScope>* const scopes_;
};

absl::Status PatternExpansion::TryAdd(const std::string& done, const std::string& rest) {
  const size_t wildcard = rest.find_first_of(kWildcards);
  if (wildcard == std::string::npos) {
    APPENDFS_ASSIGN_OR_RETURN(auto found, names_.Resolve(done + rest, /*follow_last=*/false));
    const std::string path = done + rest;
    if (!found.name.empty())
      AddScope({found.directory, path.substr(0, path.rfind('/') + 1), found.name});
    if (found.entry) matches.push_back({path, *std::move(found.entry), found.directory});
    return absl::OkStatus();
  }
  const size_t begin = rest.rfind('/', wildcard) + 1;  // without a slash, npos + 1 wraps to 0
  const size_t end = std::min(rest.find('/', wildcard), rest.size());
  const std::string directory = done + rest.substr(0, begin);
  const std::string pattern = rest.substr(begin, end - begin), after = rest.substr(end);
  APPENDFS_ASSIGN_OR_RETURN(const auto parent, names_.Resolve(directory + "/", true));
  if (!parent.entry) return absl::OkStatus();
  const auto literal = names_.Resolve(directory + pattern, /*follow_last=*/false);
  if (literal.ok() && literal->entry) return Add(directory + pattern, after);
  if (!literal.ok() && !IsAbsent(literal.status())) return literal.status();

  const bool is_deep = recurses_ && pattern == "**";
  if (is_deep && after.empty())
    return AddTree(directory, parent.entry->inode, /*with_hidden=*/false);
  APPENDFS_ASSIGN_OR_RETURN(const auto* const entries,
                            names_.List(parent.entry->inode, /*skips_rotated=*/!after.empty() ||
                                                                 !MayMatchStamp(pattern)));
  if (after.empty()) AddScope({parent.entry->inode, directory, pattern, /*is_glob=*/true});
  if (is_deep) APPENDFS_RETURN_IF_ERROR(Add(directory, after.substr(1)));
  for (const DirectoryEntry& entry : *entries) {
    if (!MatchesGlob(pattern, entry.name)) continue;
    if (after.empty())
      matches.push_back({directory + entry.name, entry, parent.entry->inode});
    else if (is_deep ? entry.type == v1::DIRECTORY : entry.type != v1::REGULAR)
      APPENDFS_RETURN_IF_ERROR(Add(directory + entry.name, is_deep ? "/**" + after : after));
  }
  return absl::OkStatus();
}

}  // namespace

bool NameScope::Selects(const std::string& candidate) const {
  return name.empty() || (is_glob ? MatchesGlob(name, candidate) : name == candidate);
}

bool HasWildcard(std::string_view path) { return path.find_first_of(kWildcards) != path.npos; }

bool HasDoubleStar(std::string_view pattern) {
  return StrCat("/", pattern, "/").find("/**/") != std::string::npos;
}

absl::StatusOr<std::vector<PathMatch>> ExpandPattern(NameCache& names, const std::string& pattern,
                                                     bool recurses,
                                                     std::vector<NameScope>* scopes) {
  PatternExpansion expansion(names, recurses, scopes);
  APPENDFS_RETURN_IF_ERROR(expansion.Add("", pattern));
  return std::move(expansion.matches);
}

absl::StatusOr<std::vector<PathMatch>> ExpandTarget(NameCache& names, const FollowTarget& target,
                                                    std::vector<NameScope>& scopes) {
  using Kind = FollowTarget::Kind;
  APPENDFS_ASSIGN_OR_RETURN(std::vector<PathMatch> matches,
                            ExpandPattern(names, target.path, /*recurses=*/true, &scopes));
  if (target.kind == Kind::kPath || target.kind == Kind::kPattern) return matches;
  PatternExpansion trees(names, /*recurses=*/true, &scopes);
  for (const PathMatch& match : matches) {
    const std::string& path = match.path;
    const absl::StatusOr<NameCache::Found> top = names.Resolve(path, /*follow_last=*/true);
    APPENDFS_RETURN_IF_ERROR(trees.Skip(path, top.status()));
    if (top.ok() && top->entry && top->entry->type == v1::DIRECTORY)
      APPENDFS_RETURN_IF_ERROR(trees.AddTree(path.ends_with('/') ? path : path + "/",
                                             top->entry->inode, /*with_hidden=*/true));
    else if (top.ok() && top->entry)
      trees.matches.push_back({path, match.entry, match.directory});
  }
  return std::move(trees.matches);
}

}  // namespace appendfs
