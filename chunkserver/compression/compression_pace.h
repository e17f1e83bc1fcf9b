#pragma once

#include <cstddef>
#include <cstdint>

#include "common/clock.h"

namespace appendfs {

// How long the compressor rests after each step of its work. A low priority is not enough: beside
// three servers that compress on two cores without a rest, a program's appends with fsync are a
// third as many, also with SCHED_IDLE. Knows no threads and no clock; one thread at a time.
class CompressionPace {
 public:
  static constexpr unsigned kPercentOfMachine = 2;  // while others use the disks
  static constexpr size_t kManyReplicas = 16;
  static constexpr uint64_t kRoomGivenUp = 1 << 30;  // bytes, before it hurries
  static constexpr Duration kLongestRest = std::chrono::seconds(1);

  explicit CompressionPace(unsigned processors);

  struct Step {
    Duration took{};
    bool beside_others = false;  // somebody has used the disks since the step before
    size_t waiting = 0;          // replicas
    uint64_t available_bytes = 0, total_bytes = 0;  // of the disks
  };
  Duration RestAfter(const Step& step);

 private:
  // Whether the disks would be full before it is done.
  bool MustHurry(const Step& step);

  const unsigned percent_;       // of the time that it works
  uint64_t most_available_ = 0;  // since many wait
};

}  // namespace appendfs
