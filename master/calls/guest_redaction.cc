#include "master/calls/guest_redaction.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "common/open_file_refusal.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/path_prefix.h"
#include "master/state/paths.h"
#include "master/state/quota_left.h"
#include "master/state/quotas.h"

namespace appendfs {
namespace {

// Returns `path` as a guest with this root sees it, or nullopt if it is outside the root.
std::optional<std::string> GuestPath(const std::string& path, const std::string& root) {
  if (!path.starts_with('/')) return path;  // relative to a directory that the guest has named
  return PathInRoot(path, root);
}

// Returns `error` with its paths relative to `root`, or nullopt if it contains a path that the
// guest must not see.
std::optional<v1::Error> WithGuestPaths(const v1::Error& error, const std::string& root,
                                        bool may_mention_ancestors) {
  v1::Error shown = error;
  shown.clear_paths();
  std::vector<std::pair<std::string, std::string>> replacements, removals;
  for (const std::string& path : error.paths()) {
    const std::string quoted = StrCat("'", path, "'");
    removals.emplace_back(quoted, "");
    if (const std::optional<std::string> inside = GuestPath(path, root)) {
      replacements.emplace_back(quoted, StrCat("'", *inside, "'"));
      shown.add_paths(*inside);
    } else if (may_mention_ancestors && (path == "/" || root.starts_with(path + "/"))) {
      replacements.emplace_back(quoted, "a directory above the guest's root");
    } else {
      return std::nullopt;
    }
  }
  // A file name has no slash, so any other slash belongs to a path that the error does not list.
  if (absl::StrReplaceAll(error.message(), removals).find('/') != std::string::npos)
    return std::nullopt;
  shown.set_message(absl::StrReplaceAll(error.message(), replacements));
  return shown;
}

std::string MessageWithoutPaths(const v1::Error& error) {
  if (error.reason() == v1::QUOTA_EXCEEDED)
    return "a quota that includes the guest's directory is used up: remove files, or ask an "
           "operator to raise it";
  if (IsOpenFileRefusal(FromProto(error)))
    return StrCat("the file ", kOpenFileRefusal, ": retry when it is closed");
  return "retention or the directory of another guest forbids this change: ask an operator";
}

// Returns the limit and the usage to show for a quota above the guest's root. `own` is the guest's
// share of `used`.
std::pair<uint64_t, uint64_t> WithoutOthersUse(uint64_t max, uint64_t used, uint64_t own) {
  if (max == 0) return {0, own};
  const uint64_t left = max - std::min(max, used);
  const uint64_t shown = std::max<uint64_t>(own + left, 1);  // a limit of 0 would mean no limit
  return {shown, shown - left};
}

}  // namespace

void RedactError(const KeyValueReader& tables, InodeId root, v1::Error& error) {
  const bool is_quota = error.reason() == v1::QUOTA_EXCEEDED;
  // Only directory rules name paths. Other errors may echo the guest's own text, and rewriting
  // that would tell the guest whether it has guessed a path.
  if (root == kRootInode || (!is_quota && error.reason() != v1::NOT_PERMITTED)) return;
  const absl::StatusOr<std::string> path = PathOfDirectory(tables, root);
  std::optional<v1::Error> shown;
  if (path.ok()) shown = WithGuestPaths(error, ToValidUtf8(*path), !is_quota);
  if (shown) {
    error = *std::move(shown);
    return;
  }
  error.set_message(MessageWithoutPaths(error));
  error.clear_paths();
}

absl::StatusOr<v1::QuotaInfo> QuotaForGuest(const KeyValueReader& tables, InodeId root,
                                            InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Quota> quotas, QuotasOf(tables, inode));
  const auto own = std::ranges::find_if(quotas, [root](const Quota& one) {
    return one.record.directory() == root.value() && !one.record.removed();
  });
  // A guest root without a quota record is "/", so there are no outer quotas to hide.
  if (own == quotas.end()) return TightestLimits(quotas);
  for (auto above = own + 1; above != quotas.end(); ++above) {
    v1::QuotaRecord& record = above->record;
    const auto [max_bytes, used_bytes] =
        WithoutOthersUse(record.max_bytes(), record.used_bytes(), own->record.used_bytes());
    const auto [max_files, used_files] =
        WithoutOthersUse(record.max_files(), record.used_files(), own->record.used_files());
    record.set_max_bytes(max_bytes);
    record.set_used_bytes(used_bytes);
    record.set_max_files(max_files);
    record.set_used_files(used_files);
  }
  return TightestLimits(quotas);
}

}  // namespace appendfs
