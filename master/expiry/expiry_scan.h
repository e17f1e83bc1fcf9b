#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/tail_lengths.h"
#include "master/expiry/rotated_by_age.h"
#include "master/state/expiry_rules.h"
#include "master/state/host_directories.h"
#include "master/state/rule_walk.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// A directory entry that expiry may remove.
struct ExpiryCandidate {
  InodeId parent, inode;
  std::string name;
  uint64_t bytes = 0;
  uint64_t order_ns = 0;  // see LastWrittenNs
  bool by_size = false;
  bool is_first_link = true;
  // If set, this is a current log. It is rotated under that rule, and the next scan removes the
  // rotated file.
  uint64_t rotation_rule_id = 0;
  bool awaits_rest = false;  // it can be removed once its last chunk is parked
};

// The result of a scan. A file with several links counts once in the totals.
struct ExpiryPlan {
  struct Total {
    uint64_t files = 0, bytes = 0;
  };
  // A directory with a size limit, or a share of one, to itself.
  struct FullDirectory {
    InodeId inode;
    uint64_t bytes = 0;  // its `counted_bytes`
    Total open, retained;
    bool is_blocked = false;
  };
  // The last chunk of a file in `left`, of which only the chunkservers know the length.
  struct GrowingChunk {
    ChunkHandle handle;
    uint64_t counted_bytes = 0;  // its share of `left`
  };
  std::vector<GrowingChunk> growing;
  std::vector<FullDirectory> full;      // those near the limit: the blocked ones, then the largest
  std::vector<ExpiryCandidate> due;     // by age, then by size; the oldest first
  std::vector<EmptyDirectory> emptied;  // of retired hosts, each before its parent
  Total by_age, by_size;                // `by_age` includes files that did not fit into `due`
  Total left;                           // the files that stay
  Total open, retained;                 // those among them that cannot be removed
  Total not_uploaded;  // files that are due, and wait for the archive; they are not in `left`
  // The bytes that count towards the size limit, before its removals: those that it can remove.
  uint64_t counted_bytes = 0;
  uint64_t open_log_bytes = 0;  // those of `open`, up to MaxOpenFileBytes for each file
  uint64_t open_and_due = 0;    // files that are due by age, and stay only while they are open
  Total not_rotated;            // current logs that are due by age, but cannot be rotated
  bool more_by_age = false, more_by_size = false;  // another scan will find more
  bool has_unknown_lengths = false;                // `Options::tail_lengths` has left some out
  bool is_blocked = false;  // `open` and `retained` alone exceed the size limit
};

// A tree below a scan's that needs a scan of its own, and which limits of the rule apply to it.
struct ExpiryPart {
  InodeId directory;
  bool has_age = true, has_size = true;
};

// Finds the files that are due in one tree, in small steps. It reads a single snapshot, because
// a file that is renamed between two snapshots could be counted twice, and the excess would be
// deleted. Below a nearer rule, it applies only the limits that that rule inherits. Of the rotated
// files, it reads only the oldest, and takes the totals of the others from the log index. Not
// thread-safe.
class ExpiryScan {
 public:
  struct Options {
    uint64_t time_ns = 0;  // the rule's clock
    std::function<bool(InodeId)> is_open;
    // Returns true if a client may append to the log. Not called for its rotated files. Optional.
    std::function<bool(InodeId log)> is_open_to_append;
    // If set, files that wait for the archive or for a rotation are listed like the others.
    bool is_preview = false;
    size_t max_candidates = 200'000;  // bounds the memory, at about 100 bytes each
    // For previews: a directory whose own rule is ignored, and a source for the lengths of growing
    // chunks. With the latter, a file that is closed but not yet at rest can be due by size.
    InodeId lifted;
    TailLengths tail_lengths;
    bool is_part = false;          // the tree is one of another scan's parts()
    bool separates_hosts = false;  // the directories of hosts become parts()
  };
  ExpiryScan(std::shared_ptr<const KeyValueReader> tables, DirectoryExpiry rule, Options options);

  // Examines a few hundred entries. Returns true when the scan is complete.
  absl::StatusOr<bool> Step();
  // Call once, when the scan is complete.
  absl::StatusOr<ExpiryPlan> Finish();

  // Returns the trees that the scan has skipped, because their size does not count with its own.
  const std::vector<ExpiryPart>& parts() const { return parts_; }
  uint64_t visited() const { return visited_; }  // files and directories

 private:
  struct GrowingFile {
    ExpiryCandidate file;
    v1::Chunk tail;
    bool is_removable = false;
  };

  absl::Status AddIndexedDirectory(const v1::InodeRecord& directory);
  // Returns true if the directory belongs to another scan.
  absl::StatusOr<bool> VisitDirectory(const v1::InodeRecord& directory,
                                      const v1::QuotaRecord& pattern);
  absl::Status AddIfEmptied(const v1::InodeRecord& directory);
  absl::Status VisitFile(const v1::InodeRecord& directory, const std::string& name, InodeId inode);
  // Visits some of the oldest rotated files. Returns true if the others cannot be due.
  absl::StatusOr<bool> StepThroughRotated();
  // Returns true if the size limit may need a file with the order `order_ns` or later.
  bool NeedsCandidatesFrom(uint64_t order_ns) const;
  // Returns true if the file waits for the archive, and counts it then.
  absl::StatusOr<bool> WaitsForUpload(const ExpiryCandidate& file);
  void AddGrowingFiles();
  void AddCandidateBySize(ExpiryCandidate file);
  // Adds `file` to a heap that keeps the oldest candidates. Returns false if one was dropped.
  bool KeepOldest(std::vector<ExpiryCandidate>& heap, ExpiryCandidate file) const;

  const std::shared_ptr<const KeyValueReader> tables_;
  const DirectoryExpiry rule_;
  const Options options_;
  RotatedByAge rotated_;
  RuleWalk walk_;
  // The totals of `rotated_` cannot be used, because they may include retained files, or another
  // name of a file that was counted.
  bool must_visit_all_ = false;
  // The directories that the age limit does not reach: they have their own, or were just moved.
  absl::flat_hash_set<InodeId> ageless_;
  absl::flat_hash_set<InodeId> linked_;  // the files with several links that were counted
  std::vector<ExpiryCandidate> oldest_;  // removable files that are not due by age
  bool has_all_oldest_ = true;
  std::vector<GrowingFile> growing_;
  std::vector<ExpiryPart> parts_;
  uint64_t visited_ = 0;
  ExpiryPlan plan_;
};

}  // namespace appendfs
