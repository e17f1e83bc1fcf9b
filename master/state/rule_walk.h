#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Visits the regular files to which a directory's rule applies, in small steps and in no particular
// order. Subdirectories with a rule of their own are skipped, and so are the rotated files of a
// directory with a log index. The subdirectories of a pattern are its matches. Not thread-safe.
class RuleWalk {
 public:
  // `pattern` is the one that the directory matches, unless the walk began there; otherwise empty.
  using HasOwnRule = std::function<absl::StatusOr<bool>(const v1::InodeRecord& directory,
                                                        const v1::QuotaRecord& pattern)>;
  using OnIndexed = std::function<absl::Status(const v1::InodeRecord& directory)>;
  using VisitFile = absl::FunctionRef<absl::Status(const v1::InodeRecord& directory,
                                                   const std::string& name, InodeId inode)>;

  // `tables` must outlive the walk. If `top` is unset, the walk visits nothing. `on_indexed` gets
  // each directory whose rotated files are skipped, and may be null.
  RuleWalk(const KeyValueReader& tables, InodeId top, OnIndexed on_indexed,
           HasOwnRule has_own_rule);

  // Examines a few hundred entries. Returns true when the walk is complete.
  absl::StatusOr<bool> Step(VisitFile visit);

 private:
  struct PendingDirectory {
    InodeId inode;
    std::string after;  // the last name examined
  };

  absl::Status VisitSubdirectory(const v1::InodeRecord& directory, InodeId pattern);
  absl::Status VisitMatchIn(const v1::InodeRecord& pattern, InodeId host);

  const KeyValueReader& tables_;
  const OnIndexed on_indexed_;
  const HasOwnRule has_own_rule_;
  std::vector<PendingDirectory> pending_;
};

}  // namespace appendfs
