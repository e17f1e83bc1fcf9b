#include "master/server/leader_jobs.h"

namespace appendfs {
namespace {

RuleScheduler::Source RuleSource(const RotationContext& leader, PolicyFeed& policies,
                                 auto& monitor) {
  return {leader.clock, policies, [&log = leader.log] { return log.Snapshot(); },
          [&monitor](InodeId directory) { monitor.OnLifted(directory); }};
}

JobRunner::Context RunnerContext(const LeaderJobs::Context& context, RotationDriver& rotation) {
  const RotationContext& leader = context.leader;
  return {leader.log,
          leader.chunks,
          context.open_inodes,
          leader.clock,
          [leader](const std::vector<InodeId>& changed) { leader.invalidate(changed, [] {}); },
          std::bind_front(&RotationDriver::RotateOrWarn, &rotation)};
}

}  // namespace

LeaderJobs::LeaderJobs(const Context& context)
    : rotation_driver_(context.leader, context.open_inodes, context.events, context.tail_lengths),
      expiry_monitor_({context.leader.log, context.leader.clock, context.events,
                       context.is_archive_failing, context.tail_lengths}),
      cluster_version_(context.leader.log, context.masters, context.leader.chunks, context.events),
      trash_(context.arrival_log, context.leader.chunks, context.leader.clock,
             context.policies.trash, context.events),
      quotas_(context.leader.log),
      retention_(context.leader.log, context.policies.retention, context.leader.clock),
      rotation_(RuleSource(context.leader, context.policies.rotation, rotation_driver_),
                {.scan_options = [this] { return rotation_driver_.ScanOptions(); },
                 .on_report = [this](const auto& report) { rotation_driver_.Publish(report); }}),
      size_limit_rotation_({context.leader.clock, context.policies.size_limit_rotation,
                            [&log = context.leader.log] { return log.Snapshot(); }},
                           {.scan_options = [this] { return rotation_driver_.ScanOptions(); },
                            .is_for_size_limits = true}),
      expiry_(RuleSource(context.leader, context.policies.expiry, expiry_monitor_),
              {.open_inodes = context.open_inodes,
               .on_report = [this](const auto& report) { expiry_monitor_.Publish(report); },
               .on_removed = [this](const auto& file) { expiry_monitor_.OnRemoved(file); },
               .on_idle = [this] { expiry_monitor_.LogRemovals(); }}),
      runner_(RunnerContext(context, rotation_driver_),
              {{"the cluster version", cluster_version_, JobGate::kLeading},
               {"the trash", trash_, JobGate::kLeading},
               {"the quota count", quotas_, JobGate::kLeading},
               {"dedup trimming", trimmer_, JobGate::kLeading},
               {"the retention clock", retention_, JobGate::kLeading},
               {"expiry", expiry_, JobGate::kMayRemove}},
              context.make_executor("jobs")),
      blocking_runner_(RunnerContext(context, rotation_driver_),
                       {{"rotation", rotation_, JobGate::kMayRotate},
                        {"rotation under size limits", size_limit_rotation_, JobGate::kMayRotate}},
                       context.make_executor("rotation")) {}

}  // namespace appendfs
