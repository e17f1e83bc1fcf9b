#pragma once

#include "tests/sim/fault_targets.h"

namespace appendfs::sim {

// Cuts one link, or all links between one chunkserver and its peers, for a long time, and checks
// liveness meanwhile: no append of any client, and no read of a file's end, may stall for more than
// five seconds. It must be the only fault of its scenario.
class LinkFaults {
 public:
  explicit LinkFaults(FaultTargets& targets) : targets_(targets), kernel_(targets.kernel) {}

  void CutLink();

 private:
  void Cut(Host& one, Host& other, uint64_t directions);
  void CheckLiveness(Duration until);

  FaultTargets& targets_;
  Kernel& kernel_;
};

}  // namespace appendfs::sim
