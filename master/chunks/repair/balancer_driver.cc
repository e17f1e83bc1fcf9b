#include "master/chunks/repair/balancer_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace appendfs {
namespace {

constexpr Duration kRoundInterval = std::chrono::seconds(5);
constexpr Duration kBalancerIdleInterval = std::chrono::seconds(30);
// After a pass over all chunks that found nothing to do, the balancer pauses for this long per
// chunk, so that an idle master spends the same share of its time on passes at any size.
constexpr Duration kIdlePausePerChunk = std::chrono::microseconds(50);

}  // namespace

void BalancerDriver::Set(bool on, uint32_t threshold_percent) {
  on_ = on;
  threshold_percent_ = threshold_percent != 0 ? threshold_percent : Balancer::kDefaultThreshold;
  if (!on) repair_.ForgetMoves(cluster_.Now());
}

void BalancerDriver::OnCopysetsChanged(Duration now) {
  // The delay lets several servers that join together finish joining.
  next_ = now + kRoundInterval;
  pass_had_work_ = true;
}

void BalancerDriver::OnTick(Duration now) {
  if (cluster_.safe_mode || !on_) return;
  if (repair_.moves() > 0 || repair_.endangered()) next_ = now + kRoundInterval;
  if (now < next_) return;
  const std::vector<Balancer::Move> moves = balancer_.PlanRound(threshold_percent_, now);
  if (moves.empty()) {
    if (!balancer_.all_seen()) return;
    const auto chunks = static_cast<Duration::rep>(cluster_.chunks.sealed_count());
    const Duration pause =
        std::exchange(pass_had_work_, false) ? Duration() : kIdlePausePerChunk * chunks;
    next_ = now + std::max(kBalancerIdleInterval, pause);
    return;
  }
  pass_had_work_ = true;
  next_ = now + kRoundInterval;
  LOG(INFO) << "balancing: chunks=" << moves.size() << " difference=" << DifferencePercent() << "%";
  for (const Balancer::Move& move : moves)
    repair_.Move(move.handle, move.from, move.to, now, move.then);
}

}  // namespace appendfs
