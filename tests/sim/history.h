#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "tests/sim/world.h"

namespace appendfs::sim {

// Records the appends, their results and what readers saw, and checks the guarantees made to users
// (docs/design/testing.md). Independent of the product's code. A violation fails the run through
// Kernel::Fail.
//
// A record is one line that identifies its writer: the process, the file, and a number that
// increases for each such pair, followed by letters derived from these.
class History {
 public:
  explicit History(World& world) : world_(world) {}

  struct RecordId {
    uint32_t process = 0, file = 0, number = 0;
    auto operator<=>(const RecordId&) const = default;
  };
  static std::string Bytes(const RecordId& id, size_t padding);
  // A record that stands for an unfinished line ends with a dot.
  static constexpr char kRecordEnds[] = "\n.";

  void Began(const RecordId& id, std::string bytes);
  void Answered(const RecordId& id, const absl::StatusOr<FileOffset>& outcome);
  // Records that a spool has this record on disk, with all earlier records of the same writer and
  // file. They must eventually be in the file, whatever happens to the client.
  void Spooled(const RecordId& id);
  // Records that a mount has confirmed an fsync or close after this record, with the same effect.
  void Synced(const RecordId& id);
  // Returns the end of the last promised record that is committed.
  uint64_t PromisedEnd(uint32_t file) const;

  // Records that a leader has granted the lock on the first file. The records that the process
  // begins from now on belong to this grant.
  void Granted(uint32_t process, uint64_t incarnation);

  // Returns the highest end offset of the file that has been acknowledged to any client.
  uint64_t acknowledged(uint32_t file) { return files_[file].acknowledged; }
  uint64_t acknowledgements() const { return acknowledgements_; }
  // Returns the highest committed size that has been reported to a reader.
  uint64_t fresh(uint32_t file) { return files_[file].fresh; }
  void SawSize(uint32_t file, uint64_t size, uint64_t at_least, const std::string& reader);
  // Checks bytes that a reader received.
  void Saw(uint32_t file, uint64_t offset, std::string_view bytes, const std::string& reader);
  uint64_t seen(uint32_t file) { return files_[file].seen.size(); }
  const std::string& Content(uint32_t file) { return files_[file].seen; }

  // Records that `bytes`, which consist of whole records, are committed at `offset`.
  void Committed(InodeId inode, uint64_t offset, std::string_view bytes);
  // Checks the complete `content` of a file at the end of the run.
  void CheckFile(uint32_t file, const std::string& content);
  // Checks the sealed replicas at the end of the run. Returns what has not been repaired yet, or an
  // empty string.
  std::string FindUnrepaired();

  void SetInode(uint32_t file, InodeId inode) {
    files_[file].inode = inode;
    numbers_[inode] = file;
  }
  InodeId inode(uint32_t file) { return files_[file].inode; }

 private:
  struct Record {
    std::string bytes;
    std::optional<absl::StatusOr<FileOffset>> outcome;
    std::optional<uint64_t> committed;  // its offset, once committed
    bool spooled = false;
    size_t grant = 0;  // counts from 1; 0 if the record was written without a lock
    bool in_doubt() const { return outcome && ReasonOf(outcome->status()) == v1::IN_DOUBT; }
    // Returns true if the writer got an error which guarantees that the record is not in the file
    // and never will be.
    bool refused() const {
      return outcome && !outcome->ok() && ReasonOf(outcome->status()) != v1::IN_DOUBT &&
             ReasonOf(outcome->status()) != v1::SPOOLED &&
             ReasonOf(outcome->status()) != v1::LOCK_LOST;
    }
  };
  struct File {
    InodeId inode;
    std::map<uint64_t, RecordId> at;  // acknowledged, by offset
    uint64_t acknowledged = 0;
    uint64_t fresh = 0;
    std::string seen;
  };
  std::string Name(const RecordId& id) const;
  bool AnyCorrupted() const;
  void CheckCommitted(uint32_t number, uint64_t offset, std::string_view bytes,
                      const std::string& reader);
  // Returns the record that `bytes` starts with, or records_.end() if there is none.
  std::map<RecordId, Record>::iterator Parse(std::string_view bytes);
  void CheckOrder(const RecordId& id, uint64_t offset);
  void CheckLockOrder(const RecordId& id, uint64_t offset);
  void CheckDurable(const RecordId& id, uint64_t offset);

  World& world_;
  std::map<RecordId, Record> records_;
  std::map<uint32_t, File> files_;
  std::map<InodeId, uint32_t> numbers_;
  uint64_t acknowledgements_ = 0;
  struct Grant {
    uint64_t incarnation = 0;
    Duration time{};
    uint64_t first_offset = UINT64_MAX;  // of the records that were committed under it
  };
  std::vector<Grant> grants_;
  std::map<uint32_t, size_t> last_grant_;  // by process
};

}  // namespace appendfs::sim
