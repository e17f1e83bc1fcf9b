#include "master/archive/archive_monitor.h"

#include <algorithm>

#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs {
namespace {

constexpr int kPeriodsUntilBehind = 3;

std::string ArchiveProblem(std::string_view what, const absl::Status& why) {
  return why.ok() ? "" : StrCat(what, ": ", FromAbsl(why.message()));
}

}  // namespace

ArchiveMonitor::ArchiveMonitor(const ArchiveContext& context)
    : context_(context), completed_at_(context.clock.Monotonic()) {
  state_.mutable_status()->set_state("starting");
}

void ArchiveMonitor::SetLocation(const std::string& location) {
  absl::MutexLock lock(&mutex_);
  state_.mutable_status()->set_location(location);
}

void ArchiveMonitor::SetUsage(const v1::ArchiveUsage& usage) {
  absl::MutexLock lock(&mutex_);
  *state_.mutable_status()->mutable_usage() = usage;
}

void ArchiveMonitor::OnUploadProgress(uint64_t left, uint64_t uploaded) {
  absl::MutexLock lock(&mutex_);
  v1::ArchiveStatus& status = *state_.mutable_status();
  status.mutable_usage()->set_pending_bytes(left);
  status.set_uploaded_bytes(status.uploaded_bytes() + uploaded);
}

void ArchiveMonitor::OnRecalled(uint64_t bytes) {
  absl::MutexLock lock(&mutex_);
  v1::ArchiveUsage& usage = *state_.mutable_status()->mutable_usage();
  bytes = std::min(bytes, usage.recalling_bytes());
  usage.set_recalling_bytes(usage.recalling_bytes() - bytes);
  usage.set_archived_bytes(usage.archived_bytes() + bytes);
}

void ArchiveMonitor::SetState(const std::string& state, const std::string& problem) {
  v1::ArchiveStatus& status = *state_.mutable_status();
  if (state != status.state() && (state == "failing" || state == "contested"))
    context_.events.Emit({state == "failing" ? "archive-failing" : "archive-contested",
                          ClusterEvent::Level::kWarning, problem});
  if (state != status.state() && state == "ok" && status.state() != "starting")
    context_.events.Emit({"archive-resumed", ClusterEvent::Level::kInfo,
                          StrCat("uploads to ", status.location(), " succeed again")});
  status.set_state(state);
  status.set_problem(problem);
  status.set_failures(status.failures() + (state != "ok"));
}

void ArchiveMonitor::OnRound(const absl::StatusOr<ArchiveRound::Result>& round) {
  if (round.ok() && round->audit) OnAudit(*round->audit);
  absl::MutexLock lock(&mutex_);
  if (!round.ok())
    return SetState(HasReason(round.status(), v1::WRONG_CLUSTER) ? "contested"
                    : HasReason(round.status(), v1::READ_ONLY)   ? "read-only"
                                                                 : "failing",
                    ArchiveProblem("the cluster is not being archived", round.status()));
  SetState(round->uploads.problem.ok() ? "ok" : "failing",
           ArchiveProblem("some file data is not being archived", round->uploads.problem));
  if (round->uploads.is_complete) completed_at_ = context_.clock.Monotonic();
  v1::ArchiveStatus& status = *state_.mutable_status();
  status.set_data_ns(round->data_ns);
  status.set_restorable_ns(round->catalogue.restorable_ns);
  status.set_catalogues(round->catalogue.catalogues.size());
  status.set_catalogue_bytes(0);
  state_.clear_catalogues();
  for (const Catalogue& catalogue : round->catalogue.catalogues) {
    v1::CatalogueInfo& info = *state_.add_catalogues();
    info.set_key(catalogue.key);
    info.set_made_ns(catalogue.made_ns);
    info.set_bytes(catalogue.bytes);
    status.set_catalogue_bytes(status.catalogue_bytes() + catalogue.bytes);
  }
}

void ArchiveMonitor::ReportRepaired(uint64_t chunks) const {
  if (chunks == 0) return;
  context_.events.Emit(
      {"archive-object-replaced", ClusterEvent::Level::kWarning,
       StrCat("the bucket has lost or damaged the objects of ", Counted(chunks, "chunk"),
              "; they are uploaded again. Check the bucket's lifecycle rules")});
}

void ArchiveMonitor::OnTiering(const absl::StatusOr<TieringJob::Result>& tiering) {
  if (tiering.ok()) ReportRepaired(tiering->damaged_chunks);
  absl::MutexLock lock(&mutex_);
  tiering_problem_ = ArchiveProblem("the archive cannot recall chunks or make them cold",
                                    tiering.ok() ? tiering->problem : tiering.status());
}

void ArchiveMonitor::OnAudit(const SweepJob::Audit& audit) {
  ReportRepaired(audit.repaired_chunks);
  absl::MutexLock lock(&mutex_);
  v1::ArchiveStatus& status = *state_.mutable_status();
  loss_problem_ =
      audit.lost_chunks == 0
          ? ""
          : StrCat("the archive cannot find the objects of ", Counted(audit.lost_chunks, "chunk"),
                   " without a replica: check that ", status.location(),
                   " is the right bucket, and undo any deletion in it");
  if (audit.lost_chunks > status.lost_chunks())
    context_.events.Emit({"archive-object-lost", ClusterEvent::Level::kError, loss_problem_,
                          ServerId(), ChunkHandle(audit.first_lost.handle()),
                          InodeId(audit.first_lost.inode())});
  status.set_lost_chunks(audit.lost_chunks);
}

void ArchiveMonitor::OnSweep(const absl::Status& status) {
  absl::MutexLock lock(&mutex_);
  sweep_problem_ = ArchiveProblem("the archive cannot delete unused objects", status);
}

absl::StatusOr<v1::GetArchiveResponse> ArchiveMonitor::Get(Duration period) const {
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord record, GetArchiveRecord(*tables));
  v1::GetArchiveResponse response;
  if (context_.file.empty() && record.marks().empty()) return response;
  {
    absl::MutexLock lock(&mutex_);
    response = state_;
    v1::ArchiveStatus& status = *response.mutable_status();
    status.set_behind(status.state() != "read-only" &&
                      context_.clock.Monotonic() - completed_at_ > period * kPeriodsUntilBehind);
    for (const std::string& problem : {loss_problem_, tiering_problem_, sweep_problem_})
      if (status.problem().empty()) status.set_problem(problem);
  }
  v1::ArchiveStatus& status = *response.mutable_status();
  status.set_period_ms(static_cast<uint64_t>(period / std::chrono::milliseconds(1)));
  // A failover to a master without the option must not end the backups unnoticed.
  if (context_.file.empty()) {
    status.set_state("failing");
    status.set_problem(
        "the cluster is not being archived: the leader runs without --archive; give every master "
        "that option, or run 'appendfs archive forget'");
  }
  APPENDFS_ASSIGN_OR_RETURN(const auto policies, AllArchivePolicies(*tables));
  for (const v1::QuotaRecord& policy : policies)
    status.set_rules(status.rules() + !policy.archive().exempt());
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t data_ns, ValidDataTime(*tables, status.data_ns()));
  status.set_data_ns(status.lost_chunks() == 0 && status.rules() > 0 ? data_ns : 0);
  return response;
}

}  // namespace appendfs
