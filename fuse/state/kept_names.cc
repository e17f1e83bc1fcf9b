#include "fuse/state/kept_names.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/log_chain.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

// Python's TimedRotatingFileHandler before 3.12 takes any name with a date between two dots for its
// own backup, and would stop at the attempt to remove the kept file.
std::string KeptName(std::string_view name, uint64_t stamp) {
  const std::string_view last = name.substr(name.rfind('.') + 1);
  const bool ends_in_date = last.size() >= 10 && last[4] == '-' && absl::ascii_isdigit(last[0]);
  return WithRotationStamp(StrCat(name, ends_in_date ? "_" : ""), stamp);
}

}  // namespace

bool KeptNames::Keeps(std::string_view name) const {
  return client_.is_append_only() && !HasRotationStamp(name);
}

absl::Status KeptNames::Unlink(InodeId parent, std::string_view name) {
  if (!Keeps(name)) {
    // A mount that has started in an outage learns its rights during this call.
    absl::Status removed = client_.Unlink(parent, name);
    if (!HasReason(removed, v1::NOT_PERMITTED) || !Keeps(name)) return removed;
  }
  return Keep(parent, name).status();
}

absl::Status KeptNames::Rename(InodeId parent, std::string_view name, InodeId new_parent,
                               std::string_view new_name, Client::RenameFlags flags) {
  absl::Status refused = client_.Rename(parent, name, new_parent, new_name, flags);
  if (!HasReason(refused, v1::NOT_PERMITTED) || flags.no_replace || flags.exchange ||
      !Keeps(new_name))
    return refused;
  const absl::StatusOr<FileStatus> replaced = client_.Lookup(new_parent, new_name);
  if (!replaced.ok() || replaced->type == v1::DIRECTORY) return refused;
  APPENDFS_ASSIGN_OR_RETURN(const std::string kept, Keep(new_parent, new_name));
  absl::Status renamed = client_.Rename(parent, name, new_parent, new_name, flags);
  // If this fails too, the file is still there under its rotated name.
  if (!renamed.ok())
    client_.Rename(new_parent, kept, new_parent, new_name, {.no_replace = true}).IgnoreError();
  return renamed;
}

absl::StatusOr<std::string> KeptNames::Keep(InodeId parent, std::string_view name) {
  while (true) {
    std::string kept = KeptName(name, NextStamp(parent, name));
    absl::Status renamed = client_.Rename(parent, name, parent, kept, {.no_replace = true});
    if (renamed.ok()) return kept;
    if (HasReason(renamed, v1::NAME_TOO_LONG))
      return MakeError(v1::NOT_PERMITTED,
                       StrCat("'", name,
                              "' is too long for a time stamp, so it cannot be removed "
                              "on a host that may only append: rename it first"));
    if (!HasReason(renamed, v1::ENTRY_EXISTS)) return renamed;
  }
}

uint64_t KeptNames::NextStamp(InodeId parent, std::string_view name) {
  const uint64_t now = clock_.WallNanos() / 1'000'000'000;
  absl::MutexLock lock(&mutex_);
  std::erase_if(stamps_, [now](const auto& stamp) { return stamp.second < now; });
  uint64_t& stamp = stamps_[{parent, std::string(name)}];
  return stamp = std::max(now, stamp + 1);
}

}  // namespace appendfs::fuse
