#pragma once

#include <functional>

#include "tests/sim/member_node.h"
#include "tests/sim/stage.h"

namespace appendfs::sim {

// Faults and orders that make several masters take over from each other, at the moments that one
// of their rules is there for.
class Takeovers {
 public:
  explicit Takeovers(Stage& stage) : stage_(stage), world_(stage.world), kernel_(stage.kernel) {}

  void HangMaster();
  void IsolateMaster();
  void HearByOne();
  void DieBetween();
  void LosePower();
  void LoseVoter();
  void CutCopy();
  void HandOver();
  void ChangeMasters();
  void EchoChanges();

 private:
  // Who leads, and two others in any order; false: nobody leads, or there are no two.
  struct Three {
    MemberNode *leader = nullptr, *one = nullptr, *other = nullptr;
  };
  bool Find(Three& three);
  void RestartPromiser(const Three& three);
  void Disturb(MemberNode& heard, int times);
  // Asks whoever leads again and again, until it is so.
  void Order(const std::function<bool()>& done, const std::function<void(MemberNode&)>& ask,
             const std::function<void()>& then, int tries = 40);

  Stage& stage_;
  World& world_;
  Kernel& kernel_;
};

}  // namespace appendfs::sim
