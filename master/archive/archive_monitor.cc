#include "master/archive/archive_monitor.h"

#include <algorithm>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/archive/archive_scan.h"

namespace appendfs {
namespace {

constexpr int kPeriodsUntilBehind = 3;

std::string ArchiveProblem(std::string_view what, const absl::Status& why) {
  return why.ok() ? "" : StrCat(what, ": ", FromAbsl(why.message()));
}

std::string DescribeDoubt(const v1::ArchiveDamageRecord& damage, const v1::ArchiveStatus& status) {
  constexpr std::string_view kMeanwhile = ". Until then, nothing is deleted or made cold";
  if (status.lost_chunks() > 0)
    return StrCat("the archive cannot find or read the objects of ",
                  Counted(status.lost_chunks(), "chunk"),
                  " without a replica; 'appendfs archive verify' lists the files. Check that ",
                  status.location(),
                  " is the right bucket, and undo any change in it, or run "
                  "'appendfs archive accept-loss'",
                  kMeanwhile);
  if (!damage.catalogues().empty())
    return StrCat("the archive cannot read ", Counted(damage.catalogues().size(), "catalogue"),
                  ": undo any change in the bucket and run 'appendfs archive verify', or run "
                  "'appendfs archive accept-loss'",
                  kMeanwhile);
  return damage.marks() == 0
             ? ""
             : StrCat("the bucket has lost or damaged objects, which are uploaded again",
                      kMeanwhile);
}

void AddLifecycleReport(const LifecycleReport& report, v1::ArchiveStatus& status) {
  status.mutable_warnings()->Assign(report.warnings.begin(), report.warnings.end());
  if (report.problem.empty()) return;
  // Without file data the rule affects only catalogues, and the leader replaces a lost one.
  if (status.rules() == 0 && status.usage().objects() == 0)
    return status.add_warnings(report.problem);
  std::string problem = StrCat(report.problem, ". Until then, no data becomes cold");
  if (const uint64_t bytes = status.usage().cold_bytes() + status.usage().recalling_bytes())
    problem += StrCat(". The bucket has the only copy of ", BytesToString(bytes),
                      ", which 'appendfs archive DIR --cold-after off' recalls");
  status.set_lifecycle_problem(problem);
  if (status.problem().empty()) status.set_problem(problem);
}

}  // namespace

ArchiveMonitor::ArchiveMonitor(const ArchiveContext& context, LeaderCluster& cluster)
    : context_(context),
      cluster_(cluster),
      lifecycle_(context.cluster, context.events),
      completed_at_(context.clock.Monotonic()) {
  state_.mutable_status()->set_state("starting");
}

void ArchiveMonitor::SetLocation(const std::string& location) {
  absl::MutexLock lock(&mutex_);
  state_.mutable_status()->set_location(location);
}

bool ArchiveMonitor::HasColdData() const {
  absl::MutexLock lock(&mutex_);
  return state_.status().usage().cold_bytes() != 0;
}

void ArchiveMonitor::CountUsage() {
  absl::MutexLock counting(&count_mutex_);
  if (!MayHaveArchivedData(*cluster_.Snapshot()).value_or(false)) return;
  const absl::StatusOr<v1::ArchiveUsage> usage =
      CountArchiveUsage(cluster_, context_.clock.WallNanos());
  if (!usage.ok()) return;
  absl::MutexLock lock(&mutex_);
  *state_.mutable_status()->mutable_usage() = *usage;
  state_.mutable_status()->set_lost_chunks(usage->lost_chunks());
}

bool ArchiveMonitor::OnListed(const std::vector<Catalogue>& listed, Duration keep) {
  const auto has = [](const std::vector<Catalogue>& all, const Catalogue& one) {
    const auto found = std::ranges::lower_bound(all, one.key, {}, &Catalogue::key);
    return found != all.end() && found->key == one.key && found->bytes == one.bytes;
  };
  absl::MutexLock lock(&mutex_);
  if (catalogues_.empty()) return false;
  const bool has_newest = has(listed, catalogues_.back());
  // A round that has failed may have deleted these.
  const std::vector<Catalogue> obsolete =
      ObsoleteCatalogues(catalogues_, context_.clock.WallNanos(), keep);
  std::erase_if(catalogues_,
                [&](const Catalogue& one) { return has(obsolete, one) && !has(listed, one); });
  const size_t lost =
      std::erase_if(catalogues_, [&](const Catalogue& one) { return !has(listed, one); });
  if (lost > 0)
    context_.events.Emit({"archive-catalogue-lost", ClusterEvent::Level::kWarning,
                          StrCat(Counted(lost, "catalogue was", "catalogues were"),
                                 " deleted from the bucket, or changed in it. Check the bucket's "
                                 "lifecycle rules")});
  if (!has_newest) {
    state_.mutable_status()->clear_restorable_ns();
    state_.mutable_status()->clear_data_ns();
  }
  return has_newest;
}

void ArchiveMonitor::ForgetCatalogue(const std::string& key) {
  absl::MutexLock lock(&mutex_);
  if (!catalogues_.empty() && catalogues_.back().key == key) {
    state_.mutable_status()->clear_restorable_ns();
    state_.mutable_status()->clear_data_ns();
  }
  std::erase_if(catalogues_, [&key](const Catalogue& one) { return one.key == key; });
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
  CountUsage();
  absl::MutexLock lock(&mutex_);
  if (!round.ok())
    return SetState(HasReason(round.status(), v1::WRONG_CLUSTER) ? "contested"
                    : HasReason(round.status(), v1::READ_ONLY)   ? "read-only"
                                                                 : "failing",
                    ArchiveProblem("the cluster is not being archived", round.status()));
  SetState(round->problem.ok() ? "ok" : "failing",
           ArchiveProblem("some file data is not being archived", round->problem));
  if (round->is_complete) completed_at_ = context_.clock.Monotonic();
  v1::ArchiveStatus& status = *state_.mutable_status();
  status.set_data_ns(round->data_ns);
  status.set_restorable_ns(round->catalogue.restorable_ns);
  catalogues_ = round->catalogue.catalogues;
}

void ArchiveMonitor::OnTiering(const absl::StatusOr<TieringJob::Result>& tiering) {
  absl::MutexLock lock(&mutex_);
  tiering_problem_ = ArchiveProblem("the archive cannot recall chunks or make them cold",
                                    tiering.ok() ? tiering->problem : tiering.status());
}

void ArchiveMonitor::OnCompared() {
  CountUsage();
  absl::MutexLock lock(&mutex_);
  state_.mutable_status()->set_compared_ns(context_.clock.WallNanos());
}

void ArchiveMonitor::OnSuspectsRead(const absl::Status& status) {
  CountUsage();
  absl::MutexLock lock(&mutex_);
  read_problem_ = ArchiveProblem("cold data cannot be read from the archive", status);
}

void ArchiveMonitor::OnSweep(const absl::Status& status) {
  absl::MutexLock lock(&mutex_);
  sweep_problem_ =
      ArchiveProblem("the archive cannot check the bucket and delete unused objects", status);
}

absl::StatusOr<v1::GetArchiveResponse> ArchiveMonitor::Get(Duration period) const {
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord record, GetArchiveRecord(*tables));
  v1::GetArchiveResponse response;
  if (context_.file.empty() && record.marks().empty()) return response;
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveDamageRecord damage, GetArchiveDamage(*tables));
  {
    absl::MutexLock lock(&mutex_);
    response = state_;
    v1::ArchiveStatus& status = *response.mutable_status();
    status.set_behind(status.state() != "read-only" &&
                      context_.clock.Monotonic() - completed_at_ > period * kPeriodsUntilBehind);
    const std::string doubt = DescribeDoubt(damage, status);
    if (status.lost_chunks() > 0 && status.state() != "contested") status.set_problem(doubt);
    for (const std::string& problem : {doubt, read_problem_, tiering_problem_, sweep_problem_})
      if (status.problem().empty()) status.set_problem(problem);
    if (!doubt.empty() && (status.state() == "ok" || status.state() == "starting"))
      status.set_state("damaged");
    for (const Catalogue& catalogue : catalogues_) {
      v1::CatalogueInfo& info = *response.add_catalogues();
      info.set_key(catalogue.key);
      info.set_made_ns(catalogue.made_ns);
      info.set_bytes(catalogue.bytes);
      status.set_catalogue_bytes(status.catalogue_bytes() + catalogue.bytes);
    }
    status.set_catalogues(catalogues_.size());
    if (!catalogues_.empty() &&
        std::ranges::count(damage.catalogues(), catalogues_.back().key) != 0) {
      status.clear_restorable_ns();
      status.clear_data_ns();
    }
  }
  v1::ArchiveStatus& status = *response.mutable_status();
  status.set_period_ms(static_cast<uint64_t>(period / std::chrono::milliseconds(1)));
  status.set_damaged_catalogues(damage.catalogues().size());
  cluster_.traffic().Fill(status);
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
  AddLifecycleReport(lifecycle_.report(), status);
  return response;
}

}  // namespace appendfs
