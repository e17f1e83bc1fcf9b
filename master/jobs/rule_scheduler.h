#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "common/ids.h"
#include "master/jobs/leader_job.h"
#include "master/jobs/policy_feed.h"

namespace appendfs {

// The work of one rule, in passes: a scan of one snapshot, and the changes that follow from it. It
// lives until the rule is changed or lifted, so it can keep state from one pass to the next.
class RuleTask {
 public:
  // Whether the rule's size limit is exceeded, as far as is known without a scan.
  enum class Excess { kNone, kPossible, kLikely };

  virtual ~RuleTask() = default;
  // Receives the directory's policy at first, and whenever it has changed.
  virtual void OnPolicy(const v1::QuotaRecord&) {}
  // For the rule of a pattern, to which nothing is charged: receives the usage of its top.
  virtual void OnUsage(uint64_t /*bytes*/) {}
  virtual Excess excess() const = 0;
  // Returns the monotonic time at which the next pass must start at the latest.
  virtual Duration deadline() const { return Duration::max(); }

  // Begins a pass, unless the rule is paused. `policy` is from `tables`.
  virtual absl::Status BeginPass(std::shared_ptr<const KeyValueReader> tables,
                                 const v1::QuotaRecord& policy) = 0;
  virtual bool has_pass() const = 0;
  // Continues the pass, or ends it. The step's wait does not delay the passes of other lanes.
  virtual absl::StatusOr<JobStep> Step() = 0;
  virtual void OnResult(const v1::MetaResult&) {}
  virtual void DropPass() = 0;
};

// The job that decides when each rule of one kind has a pass (docs/design/metadata.md).
//
// A pass holds a snapshot and its candidates, so only a few can run at once, and those must not all
// be long. So rules are sorted into lanes by the length of their last pass, and by whether a size
// limit may be exceeded. Each lane runs one pass at a time, and the lanes take turns step by step.
class RuleScheduler : public LeaderJob {
 public:
  struct Source {
    const Clock& clock;
    PolicyFeed& policies;
    std::function<std::shared_ptr<const KeyValueReader>()> snapshot;
    std::function<void(InodeId directory)> on_lifted = [](InodeId) {};
  };
  static constexpr size_t kLengthClasses = 6, kLanes = 2 * kLengthClasses;

  absl::StatusOr<JobStep> Step() override;
  void OnResult(const v1::MetaResult& result) override;
  absl::Status Suspend() override;

 protected:
  struct Pacing {
    int rest_factor;        // the job rests this many times as long as it has worked
    Duration max_interval;  // between two passes of a rule
  };
  RuleScheduler(Source source, Pacing pacing) : source_(std::move(source)), pacing_(pacing) {}

  // Returns the id of the policy's rule, or 0 if it has none.
  virtual uint64_t RuleId(const v1::QuotaRecord& policy) const = 0;
  virtual std::unique_ptr<RuleTask> MakeTask(const v1::QuotaRecord& policy) = 0;
  bool has_rules() const { return !rules_.empty(); }

  const Source source_;

 private:
  // A rule is either the active one of its lane, or in that lane's queue.
  struct Rule {
    uint64_t quota = 0, id = 0;
    InodeId directory;
    std::unique_ptr<RuleTask> task;
    uint64_t steps = 0;  // this and the next are of the current or else the last pass
    Duration work{};
    std::optional<Duration> ended_at;  // unset if the rule is due at once
    size_t lane = 0;
    Duration due{};
  };
  struct Lane {
    std::set<std::pair<Duration, uint64_t>> queue;  // by Rule::due, with Rule::quota
    Rule* active = nullptr;
    Duration rests_until{};
  };

  void OnPolicy(uint64_t quota, const v1::QuotaRecord& policy);
  Duration IntervalOf(const Rule& rule) const;
  void LeaveLane(Rule& rule);
  // Ends the rule's pass, if any, and queues the next.
  void Enqueue(Rule& rule, Duration not_before = {});
  // Returns OK without a pass if the rule is paused or not durable yet.
  absl::Status BeginPass(Rule& rule, std::shared_ptr<const KeyValueReader> tables);
  JobStep TakeTurn(Lane& lane, std::shared_ptr<const KeyValueReader> tables);
  // Makes the lane rest, and frees it if the pass has ended or has become too long for it.
  void EndTurn(Rule& rule, Duration min_rest);

  const Pacing pacing_;
  std::map<uint64_t, Rule> rules_;  // by quota id
  std::array<Lane, kLanes> lanes_;  // the odd ones are for size limits
  size_t turn_ = 0;                 // the lane that had the last turn
  Duration turn_began_{};
};

}  // namespace appendfs
