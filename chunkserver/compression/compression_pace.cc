#include "chunkserver/compression/compression_pace.h"

#include <algorithm>

namespace appendfs {

CompressionPace::CompressionPace(unsigned processors)
    : percent_(std::clamp(kPercentOfMachine * processors, kPercentOfMachine, 100u)) {}

Duration CompressionPace::RestAfter(const Step& step) {
  if (MustHurry(step) || !step.beside_others) return Duration::zero();
  return std::min<Duration>(step.took * (100 - percent_) / percent_, kLongestRest);
}

bool CompressionPace::MustHurry(const Step& step) {
  if (step.waiting < kManyReplicas) {
    most_available_ = 0;
    return false;
  }
  most_available_ = std::max(most_available_, step.available_bytes);
  return most_available_ - step.available_bytes > kRoomGivenUp ||
         step.available_bytes < step.total_bytes / 10;
}

}  // namespace appendfs
