#include "master/expiry/rotated_by_age.h"

#include <optional>
#include <string_view>
#include <utility>

#include "common/str_cat.h"
#include "master/state/log_index.h"
#include "master/state/quotas.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::Status DamagedIndexError(InodeId directory) {
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat("the log index of directory ", directory,
                          " or of another under its rule differs from the entries: restore a new "
                          "backup of the metadata, which rebuilds the indexes"));
}

}  // namespace

absl::Status RotatedByAge::AddDirectory(const v1::InodeRecord& directory) {
  if (directory.log_index().rotated_files() == 0) return absl::OkStatus();
  files_ += directory.log_index().rotated_files();
  bytes_ += directory.log_index().rotated_bytes();
  return QueueFrom(InodeId(directory.attributes().inode()), "");
}

absl::Status RotatedByAge::VisitNext(RuleWalk::VisitFile visit) {
  const auto [second, parent, name] = std::move(next_.extract(next_.begin()).value());
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables_, parent));
  APPENDFS_ASSIGN_OR_RETURN(const auto entry, FindDentry(tables_, parent, name));
  if (!entry) return DamagedIndexError(parent);
  const InodeId inode(entry->inode());
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(tables_, inode));
  if (files_ == 0 || bytes_ < BytesCharged(file)) return DamagedIndexError(parent);
  --files_;
  bytes_ -= BytesCharged(file);
  APPENDFS_RETURN_IF_ERROR(QueueFrom(parent, layout::EncodeNumber(second) + name + '\0'));
  return visit(directory, name, inode);
}

absl::Status RotatedByAge::QueueFrom(InodeId directory, const std::string& from) {
  const std::string prefix = IndexedAgesPrefix(directory);
  APPENDFS_RETURN_IF_ERROR(tables_.Scan(
      Table::kMeta, prefix, prefix + from, [&](std::string_view key, std::string_view) {
        key.remove_prefix(prefix.size());
        const std::optional<uint64_t> second =
            layout::DecodeNumber(key.substr(0, sizeof(uint64_t)));
        if (second) next_.emplace(*second, directory, key.substr(sizeof(uint64_t)));
        return false;
      }));
  // A size limit would delete real files for bytes that do not exist.
  const bool has_excess = next_.empty() && (files_ != 0 || bytes_ != 0);
  return has_excess ? DamagedIndexError(directory) : absl::OkStatus();
}

}  // namespace appendfs
