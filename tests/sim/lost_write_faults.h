#pragma once

#include <memory>

#include "tests/sim/fault_targets.h"

namespace appendfs::sim {

// Makes a chunkserver lose writes that it had synced, at the worst moment: one replica of a chunk
// is behind, and the only other one with those writes is down. Always the same server of a run
// loses writes, and only ones that the master has heard of, which is what AppendFS promises to
// survive.
class LostWriteFaults {
 public:
  explicit LostWriteFaults(FaultTargets& targets) : targets_(targets), kernel_(targets.kernel) {}

  void LoseWrites();

 private:
  struct Plan {
    ServerNode* intact = nullptr;
    std::shared_ptr<SimFileSystem> old_disk;
    bool crashes_master = false;
    Duration give_up_at{};
  };

  void CrashOnceReported(const Plan& plan);
  // Returns the position of the faulty disk in the leader's memory, or in the metadata.
  uint64_t KnownPosition(bool in_metadata);

  FaultTargets& targets_;
  Kernel& kernel_;
  ServerNode* faulty_ = nullptr;
};

}  // namespace appendfs::sim
