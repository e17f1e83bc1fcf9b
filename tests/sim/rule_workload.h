#pragma once

#include <string>

#include "client/rpc/master_client.h"
#include "client/rpc/session.h"
#include "common/agreed_clock.h"
#include "master/sessions/open_inodes.h"
#include "master/tables/meta_log.h"
#include "tests/sim/world.h"

namespace appendfs::sim {

// Gives the leader's jobs work, until `is_writing` is false. Runs on a client's fiber.
//
//   /              a rotation rule for the workload's logs
//   /aged          an age limit; empty files are created here, and moved to and from the next
//   /aged/exempt   exempt from that limit, and with an auto-seal period for the retention clock
//   /sized         a size limit on hard links to rotated files, whose data thus stays readable
void RunRuleWorkload(World& world, MasterClient& master, Session& session, const Clock& clock,
                     const bool& is_writing);

// Returns a description of work that the jobs have yet to do, or nothing.
std::string FindUnfinishedJob(const World& world);

// Checks the operations of one leader's jobs against those rules, while it applies them.
class JobChecker final : public MetaStateMachine {
 public:
  JobChecker(World& world, MetaStateMachine& machine, const OpenInodes& open_inodes,
             const AgreedClock& clock, bool is_old_copy)
      : world_(world),
        machine_(machine),
        open_inodes_(open_inodes),
        clock_(clock),
        is_old_copy_(is_old_copy),
        retained_until_(clock.Monotonic()) {}
  absl::StatusOr<v1::MetaResult> Apply(const v1::MetaOp& op, KeyValueTransaction& tables) override;

 private:
  void CheckTime(const v1::MetaOp& op);
  void CheckRemovals(const v1::MetaOp& op, const v1::ExpiredFiles& expired,
                     const KeyValueReader& before);
  void Require(bool holds, const char* violation) const {
    if (!holds) world_.kernel.Fail(violation);
  }

  World& world_;
  MetaStateMachine& machine_;
  const OpenInodes& open_inodes_;
  const AgreedClock& clock_;
  const bool is_old_copy_;
  Duration retained_until_;  // this leader's start, plus what it has added to the retention clock
};

}  // namespace appendfs::sim
