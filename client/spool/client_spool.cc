#include "client/spool/client_spool.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/stat.h>

#include <algorithm>
#include <bit>
#include <fstream>
#include <future>
#include <utility>

#include "absl/strings/str_join.h"
#include "client/spool/dead_letter_files.h"
#include "client/spool/provisional_inode.h"
#include "client/spool/run_in_parallel.h"
#include "client/spool/spool_file_system.h"
#include "client/spool/spool_identity.h"
#include "common/escape.h"
#include "common/interruption.h"
#include "common/os/file_system.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kReportRetryInterval = std::chrono::seconds(15);
// How often to look for changes in the spool that must be reported to the master.
constexpr Duration kPollInterval = std::chrono::seconds(5);

// Returns the fill level: empty, in use, or 80% full. A change is reported to the master promptly,
// for operators to see.
int LevelOf(const v1::SpoolFill& fill) {
  return fill.bytes() == 0 ? 0 : fill.bytes() < fill.room_bytes() / 5 * 4 ? 1 : 2;
}

// A report stands for up to a minute, in which the leader would see these records grow old. An age
// of 0 is unknown.
v1::SpoolFill WithoutPassingRecords(v1::SpoolFill fill) {
  if (fill.oldest_ms() == 0 || std::chrono::milliseconds(fill.oldest_ms()) >= kBacklogAge)
    return fill;
  fill.set_bytes(0);
  fill.set_oldest_ms(0);
  return fill;
}

constexpr Duration kEraseTimeout = std::chrono::minutes(2);
constexpr Duration kDropReportTimeout = std::chrono::seconds(1);
constexpr Duration kLastWrite = std::chrono::seconds(10);
constexpr Duration kLastVerification = std::chrono::seconds(2);

// Returns the value for SpoolSession::Owner::location. A copy of the directory has another inode,
// and a machine that was started from a disk image has another boot id.
std::string LocationOfSpool(const ClientSpool::Options& options) {
  std::string boot_id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot_id;
  struct statx lock = {};
  const bool is_held = options.descriptor >= 0;
  const std::string path = is_held ? "lock" : options.directory + "/lock";
  if (boot_id.empty() || statx(is_held ? options.descriptor : AT_FDCWD, path.c_str(), 0,
                               STATX_INO | STATX_BTIME, &lock) != 0)
    return "";
  return StrCat(boot_id, "/", lock.stx_dev_major, ":", lock.stx_dev_minor, "/",
                uint64_t{lock.stx_ino}, "/", int64_t{lock.stx_btime.tv_sec}, ".",
                lock.stx_btime.tv_nsec);
}

BacklogDropped TotalOf(const std::vector<SpoolBacklog>& logs) {
  BacklogDropped total;
  for (const SpoolBacklog& log : logs) {
    total.records += log.records;
    total.bytes += log.bytes;
    total.refused_bytes += log.refused_bytes;
  }
  return total;
}

}  // namespace

ClientSpool::ClientSpool(const Clock& clock, Options options)
    : clock_(clock), options_(std::move(options)) {}

ClientSpool::~ClientSpool() {
  verifier_thread_.reset();
  thread_.reset();
}

absl::StatusOr<std::unique_ptr<ClientSpool>> ClientSpool::Open(MasterClient& master,
                                                               const Clock& clock, Options options,
                                                               Duration deadline) {
  std::unique_ptr<ClientSpool> self(new ClientSpool(clock, std::move(options)));
  const Options& config = self->options_;
  APPENDFS_ASSIGN_OR_RETURN(self->disk_, OpenSpoolFileSystem(config.directory, config.descriptor));
  APPENDFS_ASSIGN_OR_RETURN(self->identity_, SpoolIdentity::Take(*self->disk_, config.directory,
                                                                 config.cluster_uuid, clock));
  self->first_provisional_inode_ = FirstProvisionalInode(self->identity_->generation());
  DeadLetterFiles(*self->disk_, config.directory).ReserveSpace();
  self->drops_ = std::make_unique<DropReports>(*self->disk_, config.directory);
  self->thread_ = MakeThreadExecutor("afs-spool");
  SpoolOptions spool;
  spool.limit_bytes = config.limit_bytes;
  spool.recovers_lines = !config.adopts;
  APPENDFS_ASSIGN_OR_RETURN(
      self->spool_, Spool::Open(*self->disk_, clock, *self->thread_, config.directory, spool));
  self->lines_ = std::make_unique<UnfinishedLines>(
      *self->disk_, config.directory,
      UnfinishedLines::Read(*self->disk_, config.directory).value_or(UnfinishedLines::ByLog()));
  if (self->identity_->has_lost_session())
    self->CountPossibleDuplicates(self->spool_->records_in_doubt());
  self->session_ = std::make_unique<SpoolSession>(
      master, clock, *self->identity_, config.cluster_uuid, config.description,
      SpoolSession::Owner{config.owner.value(), LocationOfSpool(config), config.root});
  self->verifier_thread_ = MakeThreadExecutor("afs-verify");
  self->verifier_ = std::make_unique<DeliveryVerifier>(
      master, clock, *self->verifier_thread_, *self->spool_, *self->session_,
      [spool = self.get()] { spool->OnExpired(); }, kMaxParallelFiles);
  if (config.adopts) {
    self->session_->Adopt();
    if (!self->session_->id() && config.may_defer)
      APPENDFS_RETURN_IF_ERROR(self->session_->Defer());
    if (!self->session_->id())
      self->unavailable_ = MakeError(v1::NOT_READY, "the mount was started without its spool");
    return self;
  }
  if (config.deferred) {
    APPENDFS_RETURN_IF_ERROR(self->session_->Defer());
    return self;
  }
  const absl::StatusOr<bool> renewed =
      self->session_->Check(self->Fill(), deadline, self->spool_->GetContents().held);
  if (renewed.ok() && *renewed) self->CountPossibleDuplicates(self->spool_->records_in_doubt());
  if (!self->session_->id() && config.may_defer && IsTransient(renewed.status()))
    APPENDFS_RETURN_IF_ERROR(self->session_->Defer());
  if (!self->session_->id()) {
    self->unavailable_ = renewed.status();
    LOG(WARNING) << "no spool in " << config.directory << ": " << renewed.status().message();
  }
  return self;
}

Sequence ClientSpool::first_sequence() const { return identity_->first_sequence(); }

void ClientSpool::KeepAlive(Executor& background, std::function<void(ClientId)> checked) {
  checked_ = std::move(checked);
  {
    absl::MutexLock lock(&mutex_);
    background_ = &background;
  }
  CheckLater();
}

void ClientSpool::StopKeepingAlive() {
  absl::MutexLock lock(&mutex_);
  background_ = nullptr;
}

void ClientSpool::CheckLater() {
  absl::MutexLock lock(&mutex_);
  if (background_ == nullptr) return;
  background_->PostAfter(std::min(kPollInterval, session_->report_interval() / 2), [this] {
    spool_->Recount();
    ReportDrops();
    if (IsCheckDue()) Check();
    CheckLater();
  });
}

bool ClientSpool::IsCheckDue() const {
  const v1::SpoolFill fill = WithoutPassingRecords(Fill());
  if (clock_.Monotonic() >= next_check_ || LevelOf(fill) != LevelOf(reported_) ||
      fill.refused_records() != reported_.refused_records())
    return true;
  // Each attempt during an outage blocks the background thread.
  if (session_->report_failed() || session_->id() == SpoolSession::kNoSessionYet) return false;
  // A changed size costs the master a commit, so it is urgent only if it passes a power of two.
  return std::bit_width(fill.bytes()) != std::bit_width(reported_.bytes()) ||
         fill.refused_bytes() != reported_.refused_bytes() ||
         (!drain_unreported_ && session_->HasDrainedEarlier(spool_->GetContents().held));
}

v1::SpoolFill ClientSpool::Fill() const {
  v1::SpoolFill fill;
  const SpoolContents contents = spool_->GetContents();
  fill.set_bytes(contents.bytes);
  fill.set_refused_records(contents.refused_records);
  fill.set_refused_bytes(contents.refused_bytes);
  const uint64_t now_ns = clock_.WallNanos();
  const bool has_age = contents.oldest_ns != 0 && contents.oldest_ns < now_ns;
  fill.set_oldest_ms(has_age ? (now_ns - contents.oldest_ns) / 1'000'000 + 1 : 0);
  // The master takes 0 for unknown.
  fill.set_room_bytes(std::max<uint64_t>(contents.room_bytes, 1));
  return fill;
}

absl::StatusOr<BacklogDropped> ClientSpool::Drop(const BacklogToDrop& request) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<SpoolBacklog> logs, spool_->FindBacklogs(request.file));
  if (logs.empty())
    return MakeError(
        v1::NO_ENTRY,
        StrCat("'", request.file, "' has no records in the spool; `appendfs spool ls ",
               options_.directory,
               "` lists the files that do, under the paths with which they were opened"));
  // All but one of them have been renamed since, or differ only in the start of a very long path.
  std::vector<uint64_t> waiting;
  for (const SpoolBacklog& log : logs)
    if (log.records != 0 && !IsProvisional(log.inode)) waiting.push_back(log.inode.value());
  if (waiting.size() > 1)
    return MakeError(v1::INVALID,
                     StrCat("several files in the spool were opened as '", request.file,
                            "': name one by its inode (", absl::StrJoin(waiting, ", "),
                            "); `appendfs spool cat` shows their records"));
  BacklogDropped total = TotalOf(logs);
  if (request.is_dry_run) return total;

  v1::DroppedBacklog report;
  report.set_inode(logs.back().inode.value());
  report.set_path(request.file.starts_with('/') ? request.file : logs.back().path);
  report.set_bytes(total.bytes + total.refused_bytes);
  report.set_user(request.user);
  report.set_time_ns(clock_.WallNanos());
  // The report comes first, so that a crash cannot hide a drop. A disk that is too full for the
  // report must not prevent the drop that frees it.
  const auto add_report = [this, &report] {
    drops_->Add(report);
    return ReportDrops();
  };
  APPENDFS_ASSIGN_OR_RETURN(total.is_audited, RunInBackground(add_report));
  LOG(WARNING) << EscapeControls(request.user) << " drops " << report.bytes() << " bytes of '"
               << EscapeControls(report.path()) << "' from the spool: inode=" << report.inode();
  absl::Status erased = spool_->Drop(logs, kEraseTimeout);
  // A saved line may be the start of a dropped record. One that is still unfinished is saved again.
  std::map<InodeId, Sequence> lines = lines_->Sequences();
  for (const SpoolBacklog& log : logs)
    if (lines.contains(log.inode))
      erased.Update(lines_->Apply({{log.inode, lines[log.inode], {}}}));
  BacklogDropped dropped = TotalOf(logs);
  dropped.is_audited = total.is_audited;
  if (dropped.bytes > total.bytes) {  // the program has written more during the first report
    report.set_bytes(dropped.bytes - total.bytes);
    report.set_time_ns(clock_.WallNanos());
    APPENDFS_ASSIGN_OR_RETURN(dropped.is_audited, RunInBackground(add_report));
  }
  APPENDFS_RETURN_IF_ERROR(erased);
  return dropped;
}

absl::Status ClientSpool::ReportNow() {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_acknowledged, RunInBackground([this] {
                              Check();
                              return session_->id() != SpoolSession::kNoSessionYet &&
                                     !session_->report_failed();
                            }));
  if (!is_acknowledged) return MakeError(v1::UNREACHABLE, "no master accepts the spool's report");
  session_->ExpectLeader();
  return absl::OkStatus();
}

absl::StatusOr<bool> ClientSpool::RunInBackground(std::function<bool()> task) {
  const auto result = std::make_shared<PendingAnswer<bool>>();
  {
    absl::MutexLock lock(&mutex_);
    if (background_ == nullptr) return MakeError(v1::SHUTTING_DOWN, "the spool is closed");
    background_->Post([task = std::move(task), result] { result->Set(task()); });
  }
  return result->Take();
}

bool ClientSpool::ReportDrops() {
  while (!drops_->empty() &&
         session_->ReportDrop(drops_->oldest(), clock_.Monotonic() + kDropReportTimeout))
    drops_->RemoveOldest();
  drops_->Save();
  return drops_->empty();
}

void ClientSpool::OnExpired() {
  absl::MutexLock lock(&mutex_);
  if (background_ == nullptr || checking_.exchange(true)) return;
  background_->Post([this] {
    checking_ = false;  // an OnExpired during this check must schedule another check
    Check();
  });
}

void ClientSpool::Check() {
  const ClientId before = session_->id();
  reported_ = WithoutPassingRecords(Fill());
  const SpoolContents contents = spool_->GetContents();
  const SequenceRange held = contents.held;
  const absl::StatusOr<bool> renewed =
      session_->Check(reported_, clock_.Monotonic() + MasterClient::kAttempt, held);
  drain_unreported_ = session_->HasDrainedEarlier(held);
  Duration pause = session_->report_interval();
  if (session_->report_failed()) pause = std::min(pause, kReportRetryInterval);
  if (session_->id() != before) pause = {};  // the master has no report for a new session yet
  next_check_ = clock_.Monotonic() + pause;
  // An appender may already have delivered its batches under the new session.
  if (renewed.ok() && *renewed)
    CountPossibleDuplicates(
        std::max(contents.loaded_records, spool_->GetContents().loaded_records));
  checked_(session_->id());
}

void ClientSpool::CountPossibleDuplicates(uint64_t records) {
  spool_->NoteDuplicates(records);
  identity_->OnDuplicatesReported();
  perhaps_twice_ += records;
}

void ClientSpool::Close() {
  verifier_->Stop();
  verifier_thread_.reset();
  verifier_->VerifyPending(clock_.Monotonic() + kLastVerification);
  spool_->Recount();  // an operator may have just emptied refused/
  if (spool_->AwaitDurable(kLastWrite)) {
    // Once the session is closed, no primary would recognise an outdated line.
    lines_->Clear().IgnoreError();
    // The spool counts as empty only after its thread has written the last marks.
    const auto idle = std::make_shared<std::promise<void>>();
    const std::future<void> reached = idle->get_future();
    thread_->Post([idle] { idle->set_value(); });
    reached.wait_for(kLastWrite);
  } else {
    LOG(ERROR) << "the disk of " << options_.directory
               << " has not stored all spooled records: " << spool_->GetContents().error.message();
  }
  const bool unused = spool_->empty();
  spool_->Stop();
  thread_.reset();
  // While the session exists, the master names this host as one with undelivered records.
  if (const v1::SpoolFill fill = Fill(); unused && fill.refused_bytes() == 0)
    session_->Close(spool_->was_used());
  else
    session_->Leave(fill);
}

}  // namespace appendfs
