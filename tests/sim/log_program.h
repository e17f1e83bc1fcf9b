#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/history.h"
#include "tests/sim/world.h"

namespace appendfs::sim {

// A program that writes one log through a mount, as its daemon sees it: a series of requests. It
// writes blocks that end inside lines, syncs, seeks and reopens its file, and records in the
// History what a successful fsync or close has promised. It outlives the daemons, and is started
// again after a reboot.
class LogProgram {
 public:
  struct Request {
    enum Kind { kOpen, kWrite, kStat, kSeekToEnd, kSync, kClose, kRelease };
    Kind kind = kOpen;
    uint64_t id = 0, handle = 0;
    bool appends = true;  // the descriptor has O_APPEND
    bool is_synchronous = false;
    uint64_t offset = 0;
    std::string bytes;
  };

  // With `has_spool`, the program's lines keep their order through errors and reboots.
  LogProgram(World& world, uint32_t file, bool has_spool);

  uint32_t file() const { return next_line_.file; }
  bool is_closed() const { return !pending_ && handle_ == 0; }
  // The request without a reply, which the next daemon gets again.
  const std::optional<Request>& pending() const { return pending_; }
  // Makes the next request. With `is_stopping`, the program works towards closing its file.
  void Continue(uint64_t request_id, uint64_t max_record_bytes, bool is_stopping);
  // `result` is the handle, the count or the size, if the request has one.
  void OnReply(const absl::StatusOr<uint64_t>& result);
  // Forgets the descriptor and the lines that are not promised yet.
  void Restart();

  // For the trace: names the inode, possibly provisional, under which the lines are queued.
  void SetQueue(InodeId number) { queue_ = number; }

 private:
  Request::Kind ChooseKind(bool is_stopping);
  void AddLine(bool has_newline);

  World& world_;
  const bool has_spool_;
  History::RecordId next_line_;
  std::optional<Request> pending_;
  uint64_t handle_ = 0, offset_ = 0;
  bool appends_ = true;
  double close_chance_ = 0;
  std::string buffer_;
  std::optional<Request::Kind> after_buffer_;  // the call for which the buffer is being emptied
  std::vector<History::RecordId> unsynced_;
  InodeId queue_;
};

}  // namespace appendfs::sim
