#include "master/sessions/sessions.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/str_cat.h"
#include "master/base/events.h"
#include "master/sessions/host_name.h"
#include "master/sessions/spool_table.h"
#include "master/state/spool_records.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "proto/master.pb.h"
#include "proto/meta_log.pb.h"

namespace appendfs {
namespace {

// The limit on orphans or sessions in one operation, because an operation is replicated in one
// message.
constexpr size_t kMaxPerOperation = 100;
// The limit on cached results per client, in case it never confirms them.
constexpr size_t kMaxCachedResults = 1000;
constexpr double kNearlyFull = 0.8;

bool IsNearlyFull(const v1::SpoolFill& fill) {
  return fill.room_bytes() > 0 &&
         static_cast<double>(fill.bytes()) >= kNearlyFull * static_cast<double>(fill.room_bytes());
}

std::optional<ClusterEvent> SpoolFillEvent(const v1::SpoolFill& before, const v1::SpoolFill& now) {
  const uint64_t percent =
      std::max<uint64_t>(now.bytes() * 100 / std::max<uint64_t>(now.room_bytes(), 1), 1);
  if (IsNearlyFull(now) && !IsNearlyFull(before))
    return ClusterEvent{
        "spool-full", ClusterEvent::Level::kError,
        StrCat("its spool is ", percent, " % full; writers will block when it is full")};
  if (now.bytes() > 0 && before.bytes() == 0)
    return ClusterEvent{"spool-used", ClusterEvent::Level::kWarning,
                        StrCat("records are waiting in its spool, which is ", percent, " % full")};
  if (now.bytes() == 0 && before.bytes() > 0)
    return ClusterEvent{"spool-empty", ClusterEvent::Level::kInfo,
                        now.refused_records() > 0
                            ? "its spool is empty, except for the records in refused/"
                            : "its spool is empty: all spooled records were delivered"};
  return std::nullopt;
}

// Returns the events for a change of a spool's usage from `before` to `now`: it has started to
// fill, is nearly full, is empty again, or has moved records to refused/. A spool reports its usage
// every minute, so only transitions cause events.
std::vector<ClusterEvent> SpoolEvents(const v1::SpoolFill& before, const v1::SpoolFill& now) {
  std::vector<ClusterEvent> events;
  if (now.refused_records() > before.refused_records())
    events.push_back(
        {"spool-refused", ClusterEvent::Level::kError,
         StrCat(now.refused_records(),
                " spooled records could not be appended and are in refused/ in its spool "
                "directory: append them where they belong, except those that a rotated or restored "
                "file already has")});
  if (std::optional<ClusterEvent> event = SpoolFillEvent(before, now))
    events.push_back(*std::move(event));
  return events;
}

// What the leader keeps in memory about one session. Owned by Sessions, under its mutex.
struct SessionState {
  Duration last_keepalive{};  // monotonic time of the last KeepAlive
  bool has_no_locks = false;  // according to the log, the client has never taken a lock
  bool is_spool = false;      // SpoolTable has the rest of its state
  bool ending = false;        // the end of the session is being logged
  // The client has received the responses to all mutations with lower sequence numbers.
  uint64_t answered_below = 0;
  // Cached results from `answered_below` on; see Sessions::Remember.
  std::map<uint64_t, v1::MetaResult> answers;
  uint64_t identity = 0;  // identity number of the client that owns the session
  std::string version;    // the client's release; empty until it contacts this leader
};

class LoggedSessions final : public Sessions {
 public:
  LoggedSessions(const SessionOptions& options, MetaLog& log, OpenInodes& open_inodes,
                 const Clock& clock)
      : options_(options),
        log_(log),
        open_inodes_(open_inodes),
        clock_(clock),
        spools_(clock, options.timeout),
        last_tick_(clock.Monotonic()) {}

  absl::Status Load() {
    std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
    Duration now = clock_.Monotonic();
    absl::MutexLock lock(&mutex_);
    APPENDFS_RETURN_IF_ERROR(tables->Scan(
        Table::kSessions, "", "",
        [&](std::string_view key, std::string_view value) ABSL_NO_THREAD_SAFETY_ANALYSIS {
          const auto client = layout::DecodeIdKey<ClientId>(key);
          if (!client) return true;
          v1::SessionRecord record;
          const bool is_read = record.ParseFromString(std::string(value));
          Session& session = sessions_[*client];
          session = {.last_keepalive = now,
                     .has_no_locks = is_read && (record.has_no_locks() || record.spool()),
                     .is_spool = record.spool(),
                     .identity = record.identity()};
          if (record.keeps_removed()) open_inodes_.SetKeepsRemoved(*client);
          if (session.is_spool) {
            spools_.Load(*client, record);
          } else {
            regular_.insert(*client);
            open_inodes_.ExpectReclaim(*client);
          }
          return true;
        }));
    return tables->Scan(Table::kOrphans, "", "", [&](std::string_view key, std::string_view) {
      if (auto inode = layout::DecodeIdKey<InodeId>(key)) open_inodes_.AddOrphan(*inode);
      return true;
    });
  }

  void OnEnd(EndListener listener) override { on_end_ = std::move(listener); }
  void Start(GarbageSink garbage, std::unique_ptr<Executor> executor) override {
    garbage_ = std::move(garbage);
    executor_ = std::move(executor);
    executor_->Post([this, &executor = *executor_] { Tick(executor); });
  }

  bool IsLive(ClientId client) const override {
    absl::MutexLock lock(&mutex_);
    auto found = sessions_.find(client);
    return found != sessions_.end() && !found->second.ending;
  }
  size_t count() const override {
    absl::MutexLock lock(&mutex_);
    return regular_.size();
  }

  std::vector<ClientId> clients() const override {
    absl::MutexLock lock(&mutex_);
    return {regular_.begin(), regular_.end()};
  }

  std::vector<ClientId> MayHaveLocks() const override {
    absl::MutexLock lock(&mutex_);
    std::vector<ClientId> clients;
    for (const auto& [client, session] : sessions_)
      if (!session.has_no_locks) clients.push_back(client);
    return clients;
  }

  void RecordLockUse(ClientId client, LockUseCallback done) override {
    if (!HasNoLocks(client)) return std::move(done)(Check(client));
    v1::MetaOp op;
    op.mutable_note_locks()->set_client_id(client.value());
    log_.Propose(std::move(op), [this, client, done = std::move(done)](
                                    absl::StatusOr<v1::MetaResult> result) mutable {
      if (result.ok() && result->has_error()) result = FromProto(result->error());
      if (result.ok()) {
        absl::MutexLock lock(&mutex_);
        if (auto found = sessions_.find(client); found != sessions_.end())
          found->second.has_no_locks = false;
      }
      std::move(done)(result.status());
    });
  }

  Duration IdleTime(ClientId client) const override {
    absl::MutexLock lock(&mutex_);
    if (const SpoolTable::Spool* spool = spools_.Find(client)) return spools_.IdleTime(*spool);
    const auto found = sessions_.find(client);
    return found == sessions_.end() ? Duration::zero()
                                    : clock_.Monotonic() - found->second.last_keepalive;
  }

  void Open(const v1::OpenSessionOp& request, OpenDone done) override {
    DoOpen(request, std::move(done));
  }

  void OpenSpool(v1::OpenSessionOp request, OpenDone done) override {
    if (absl::Status may = CheckSpoolLimits(request); !may.ok()) return std::move(done)(may);
    request.set_spool(true);
    request.set_host(request.host().substr(0, kMaxHostNameBytes));
    DoOpen(request, std::move(done));
  }

  absl::StatusOr<v1::SpoolState> RecordInherited(ClientId spool, const v1::InheritedSpool& report,
                                                 std::string_view host) override {
    v1::SpoolState state;
    v1::NoteSpoolOp changes;
    bool is_open = false;
    {
      absl::MutexLock lock(&mutex_);
      if (const auto found = sessions_.find(spool); found != sessions_.end()) {
        Session& session = found->second;
        if (!session.is_spool) return NoSession(spool);
        // The metadata does not show yet whether the session leaves a tombstone.
        if (session.ending)
          return MakeError(v1::NOT_READY, StrCat("client ", spool, " is closing"));
        is_open = true;
        changes = spools_.OnInherited(spool, report, host);
        state.set_copied_through(spools_.Find(spool)->copied_through);
      }
    }
    if (changes.ByteSizeLong() > 0) LogSpoolChanges(spool, std::move(changes));
    if (is_open) return state;
    APPENDFS_ASSIGN_OR_RETURN(const auto tombstone, FindSpoolTombstone(*log_.Snapshot(), spool));
    if (!tombstone) return NoSession(spool);
    state.set_closed(true);
    return state;
  }

  bool IsSpool(ClientId client) const override {
    absl::MutexLock lock(&mutex_);
    const auto found = sessions_.find(client);
    return found != sessions_.end() && found->second.is_spool;
  }

  bool IsSilentSpool(ClientId client) const override {
    absl::MutexLock lock(&mutex_);
    const SpoolTable::Spool* const spool = spools_.Find(client);
    return spool != nullptr && spool->silent_since_ns != 0;
  }

  uint64_t IdentityOf(ClientId client) const override {
    {
      absl::MutexLock lock(&mutex_);
      if (const auto found = sessions_.find(client); found != sessions_.end())
        return found->second.identity;
    }
    // A clone of a closed spool may still query the outcome of its batches.
    const auto tombstone = FindSpoolTombstone(*log_.Snapshot(), client);
    return tombstone.ok() && *tombstone ? (*tombstone)->identity() : 0;
  }

  void Close(ClientId client, bool delivered, CloseDone done) override {
    {
      absl::MutexLock lock(&mutex_);
      auto found = sessions_.find(client);
      if (found == sessions_.end() || found->second.ending)
        return std::move(done)(absl::OkStatus());
      found->second.ending = true;
    }
    End({client}, delivered, std::move(done));
  }

  using Sessions::KeepAlive;
  absl::Status KeepAlive(ClientId client, uint64_t identity) override {
    v1::NoteSpoolOp changes;
    {
      absl::MutexLock lock(&mutex_);
      auto found = sessions_.find(client);
      if (found == sessions_.end() || found->second.ending) return NoSession(client);
      Session& session = found->second;
      session.last_keepalive = clock_.Monotonic();
      if (!session.is_spool) {
        if (session.identity != 0 && identity != 0) session.identity = identity;
        return absl::OkStatus();
      }
      if (identity != 0) session.identity = identity;
      changes = spools_.OnOwnerAlive(client, identity);
    }
    if (changes.ByteSizeLong() > 0) LogSpoolChanges(client, std::move(changes));
    return absl::OkStatus();
  }

  void RecordFill(ClientId spool, const v1::SpoolFill& fill, std::string_view host) override {
    v1::SpoolFill before;
    v1::NoteSpoolOp changes;
    {
      absl::MutexLock lock(&mutex_);
      const SpoolTable::Spool* const found = spools_.Find(spool);
      if (found == nullptr) return;
      before = found->report.fill();
      changes = spools_.OnFill(spool, fill, host);
    }
    if (changes.ByteSizeLong() > 0) LogSpoolChanges(spool, std::move(changes));
    for (ClusterEvent& event : SpoolEvents(before, fill)) {
      event.text = StrCat(DescriptionOf(spool), ": ", event.text);
      options_.events->Emit(std::move(event));
    }
  }

  SpoolDelivery DeliveryOf(ClientId spool) const override {
    absl::MutexLock lock(&mutex_);
    const SpoolTable::Spool* const found = spools_.Find(spool);
    if (found == nullptr) return {};
    return {spools_.DeliveryOf(*found), found->report};
  }

  v1::SpoolStatus SummarizeSpools() const override {
    absl::MutexLock lock(&mutex_);
    return spools_.Summarize();
  }

  std::vector<ClientId> ListUndelivered(size_t limit) const override {
    absl::MutexLock lock(&mutex_);
    return spools_.ListUndelivered(limit);
  }

  void DismissSpools(const v1::DismissSpoolsRequest& request, DismissDone done) override {
    const std::set<std::string> hosts(request.hosts().begin(), request.hosts().end());
    std::set<std::string> unknown = hosts;
    std::map<std::string, uint64_t> identities;  // by host name
    std::vector<ClientId> selected;
    for (const ClientId client : ListUndelivered(SIZE_MAX)) {
      const SpoolDelivery spool = DeliveryOf(client);
      if (spool.state != v1::SessionInfo::SILENT) continue;
      const std::string &host = spool.report.host(), number = StrCat(client);
      if (request.all() || hosts.contains(host) || hosts.contains(number))
        selected.push_back(client);
      unknown.erase(host);
      unknown.erase(number);
      const uint64_t identity = IdentityOf(client);
      if (hosts.contains(host) && identities.emplace(host, identity).first->second != identity)
        return std::move(done)(MakeError(
            v1::INVALID,
            StrCat("several silent hosts are called '", host,
                   "': give the client numbers from 'appendfs admin sessions --spools'")));
    }
    if (!unknown.empty())
      return std::move(done)(
          MakeError(v1::NO_ENTRY, StrCat("host '", *unknown.begin(),
                                         "' has no silent spool: 'appendfs admin "
                                         "sessions --undelivered' lists the hosts that do")));
    DismissInSteps(std::move(selected), {}, std::move(done));
  }

  void RecordVersion(ClientId client, std::string_view version) override {
    absl::MutexLock lock(&mutex_);
    const auto found = sessions_.find(client);
    if (found != sessions_.end()) found->second.version = version;
  }

  std::string VersionOf(ClientId client) const override {
    absl::MutexLock lock(&mutex_);
    const auto found = sessions_.find(client);
    return found == sessions_.end() ? "" : found->second.version;
  }

  std::map<std::string, uint32_t> CountByVersion() const override {
    std::map<std::string, uint32_t> counts;
    absl::MutexLock lock(&mutex_);
    for (const ClientId client : regular_)
      if (const std::string& version = sessions_.at(client).version; !version.empty())
        ++counts[version];
    return counts;
  }

  absl::Status Reclaim(ClientId client, const std::vector<InodeId>& inodes) override {
    APPENDFS_RETURN_IF_ERROR(KeepAlive(client));
    open_inodes_.Reclaim(client, inodes);
    // If the session ended concurrently, its inodes may have been closed before they were
    // registered above.
    if (!IsLive(client)) {
      open_inodes_.CloseAll(client);
      return NoSession(client);
    }
    PurgeOrphans();
    return absl::OkStatus();
  }

  absl::Status Check(ClientId client) const override {
    return IsLive(client) ? absl::OkStatus() : NoSession(client);
  }

  absl::Status Admit(const v1::MutationId& mutation) override {
    ClientId client(mutation.client_id());
    absl::MutexLock lock(&mutex_);
    auto found = sessions_.find(client);
    if (found == sessions_.end() || found->second.ending) return NoSession(client);
    if (mutation.sequence() == 0 || mutation.answered_below() > mutation.sequence())
      return MakeError(v1::INVALID, StrCat("client ", client, ": mutation ", mutation.sequence(),
                                           " with answers below ", mutation.answered_below()));
    Session& session = found->second;
    if (mutation.sequence() < session.answered_below)
      return MakeError(v1::SEQUENCE_FORGOTTEN, StrCat("client ", client, ": mutation ",
                                                      mutation.sequence(), " was answered before"));
    session.answered_below = std::max(session.answered_below, mutation.answered_below());
    session.answers.erase(session.answers.begin(),
                          session.answers.lower_bound(session.answered_below));
    return absl::OkStatus();
  }

  void Remember(const v1::MutationId& mutation, const v1::MetaResult& answer) override {
    // Do not cache a transient error: the client retries the same mutation.
    if (answer.has_error() && IsTransient(FromProto(answer.error()))) return;
    absl::MutexLock lock(&mutex_);
    const auto found = sessions_.find(ClientId(mutation.client_id()));
    if (found == sessions_.end() || mutation.sequence() < found->second.answered_below) return;
    std::map<uint64_t, v1::MetaResult>& answers = found->second.answers;
    if (answer.kept()) {
      answers.erase(mutation.sequence());
      return;
    }
    answers.emplace(mutation.sequence(), answer);
    if (answers.size() > kMaxCachedResults) answers.erase(answers.begin());
  }

  std::optional<v1::MetaResult> Remembered(const v1::MutationId& mutation) const override {
    absl::MutexLock lock(&mutex_);
    const auto found = sessions_.find(ClientId(mutation.client_id()));
    if (found == sessions_.end()) return std::nullopt;
    const auto answer = found->second.answers.find(mutation.sequence());
    if (answer == found->second.answers.end()) return std::nullopt;
    return answer->second;
  }

  void PurgeOrphans() override {
    std::vector<InodeId> orphans = open_inodes_.TakeOrphans(kMaxPerOperation);
    if (orphans.empty()) return;
    v1::MetaOp op;
    for (InodeId inode : orphans) op.mutable_purge_orphans()->add_inodes(inode.value());
    log_.Propose(std::move(op), [this](absl::StatusOr<v1::MetaResult> result) {
      if (!result.ok()) return;
      std::vector<ChunkHandle> handles;
      for (uint64_t handle : result->garbage()) handles.emplace_back(handle);
      if (!handles.empty() && garbage_) garbage_(std::move(handles));
      PurgeOrphans();  // continue with the next batch of orphans
    });
  }

  Duration timeout() const override { return options_.timeout; }

 private:
  using Session = SessionState;

  std::string DescriptionOf(ClientId client) const {
    const absl::StatusOr<std::optional<v1::SessionRecord>> record =
        GetRecord<v1::SessionRecord>(*log_.Snapshot(), Table::kSessions, layout::IdKey(client));
    return StrCat("client ", client, ", ",
                  record.ok() && *record ? (*record)->description() : std::string());
  }

  void DoOpen(const v1::OpenSessionOp& request, OpenDone done) {
    v1::MetaOp op;
    *op.mutable_open_session() = request;
    log_.Propose(std::move(op), [this, request, done = std::move(done)](
                                    absl::StatusOr<v1::MetaResult> result) mutable {
      if (!result.ok()) return std::move(done)(result.status());
      if (result->has_error()) return std::move(done)(FromProto(result->error()));
      ClientId client(result->id());
      LOG(INFO) << "client=" << client << (request.spool() ? " spool" : " session")
                << (client.value() == request.resume_client_id() ? " resumed: " : " opened: ")
                << request.description();
      {
        absl::MutexLock lock(&mutex_);
        sessions_.try_emplace(client, Session{.last_keepalive = clock_.Monotonic(),
                                              .has_no_locks = true,
                                              .is_spool = request.spool(),
                                              .identity = request.identity()});
        if (request.spool())
          spools_.OnOpened(client, request);
        else
          regular_.insert(client);
      }
      if (request.keeps_removed()) open_inodes_.SetKeepsRemoved(client);
      std::move(done)(client);
    });
  }

  absl::Status CheckSpoolLimits(const v1::OpenSessionOp& request) const {
    absl::MutexLock lock(&mutex_);
    const bool is_full = spools_.size() >= options_.max_spools;
    if (!is_full && (request.identity() == 0 ||
                     spools_.CountOf(request.identity()) < options_.max_spools_per_identity))
      return absl::OkStatus();
    return MakeError(
        v1::NO_SPACE,
        StrCat("the limit of ", is_full ? options_.max_spools : options_.max_spools_per_identity,
               is_full ? " spools" : " spools for one identity",
               " is reached: find those of retired hosts with 'appendfs admin sessions --spools', "
               "and end them"));
  }

  // Proposes one operation at a time, so that other mutations do not wait behind all of them.
  void DismissInSteps(std::vector<ClientId> left, v1::DismissSpoolsResponse total,
                      DismissDone done) {
    if (left.empty()) return std::move(done)(std::move(total));
    const size_t rest = left.size() - std::min(left.size(), kMaxPerOperation);
    v1::MetaOp op;
    for (size_t i = rest; i < left.size(); ++i) {
      v1::NoteSpoolOp& changes = *op.mutable_note_spools()->add_spools();
      changes.set_client_id(left[i].value());
      changes.set_dismissed(true);
    }
    log_.Propose(std::move(op),
                 [this, rest, left = std::move(left), total = std::move(total),
                  done = std::move(done)](absl::StatusOr<v1::MetaResult> result) mutable {
                   if (!result.ok()) return std::move(done)(result.status());
                   if (result->has_error()) return std::move(done)(FromProto(result->error()));
                   for (; left.size() > rest; left.pop_back()) {
                     absl::MutexLock lock(&mutex_);
                     const SpoolTable::Spool* const spool = spools_.Find(left.back());
                     if (spool == nullptr || !spools_.Dismiss(left.back())) continue;
                     total.set_spools(total.spools() + 1);
                     total.set_bytes(total.bytes() + spool->bytes());
                   }
                   DismissInSteps(std::move(left), std::move(total), std::move(done));
                 });
  }

  // Logs changes to a spool session for the next leader. Best effort: if the operation is lost, the
  // next leader finds out the same by itself.
  void LogSpoolChanges(ClientId client, v1::NoteSpoolOp changes) {
    v1::MetaOp op;
    changes.set_client_id(client.value());
    *op.mutable_note_spool() = std::move(changes);
    log_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>&) {});
  }

  bool HasNoLocks(ClientId client) const {
    absl::MutexLock lock(&mutex_);
    const auto found = sessions_.find(client);
    return found != sessions_.end() && found->second.has_no_locks;
  }

  // If this process was paused, extends all sessions by the length of the pause. Their keep-alives
  // may be waiting unread in the sockets.
  void ExtendAfterPause() {
    absl::MutexLock lock(&mutex_);
    const Duration now = clock_.Monotonic(), gap = now - std::exchange(last_tick_, now);
    if (gap <= 2 * options_.tick) return;
    for (const ClientId client : regular_) {
      Duration& last = sessions_.at(client).last_keepalive;
      last = std::min(now, last + gap);
    }
    spools_.Extend(gap);
  }

  void Tick(Executor& executor) {
    ExtendAfterPause();
    std::vector<ClientId> expired = TakeExpired();
    for (ClientId client : expired) LOG(WARNING) << "client=" << client << " session timed out";
    for (size_t i = 0; i < expired.size(); i += kMaxPerOperation) {
      const auto begin = expired.begin() + static_cast<std::ptrdiff_t>(i);
      const size_t count = std::min(expired.size() - i, kMaxPerOperation);
      End(std::vector<ClientId>(begin, begin + static_cast<std::ptrdiff_t>(count)),
          /*delivered=*/false, [](absl::Status) {});
    }
    MarkSilentSpools();
    PurgeOrphans();
    executor.PostAfter(options_.tick, [this, &executor] { Tick(executor); });
  }

  std::vector<ClientId> TakeExpired() {
    absl::MutexLock lock(&mutex_);
    std::vector<ClientId> due = spools_.FindExpired(options_.superseded_timeout), expired;
    const Duration now = clock_.Monotonic();
    for (const ClientId client : regular_)
      if (now - sessions_.at(client).last_keepalive >= options_.timeout) due.push_back(client);
    for (const ClientId client : due)
      if (!std::exchange(sessions_.at(client).ending, true)) expired.push_back(client);
    return expired;
  }

  void MarkSilentSpools() {
    std::vector<v1::NoteSpoolOp> marked;
    {
      absl::MutexLock lock(&mutex_);
      marked = spools_.MarkSilent();
    }
    while (!marked.empty()) {
      v1::MetaOp op;
      for (size_t i = 0; i < kMaxPerOperation && !marked.empty(); ++i, marked.pop_back()) {
        LOG(WARNING) << "client=" << marked.back().client_id() << " spool has stopped responding";
        *op.mutable_note_spools()->add_spools() = std::move(marked.back());
      }
      log_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>&) {});
    }
  }

  // Ends sessions. Their files stay open until the end is durable. Otherwise a restarted master
  // could still have the session, but no longer its files.
  void End(std::vector<ClientId> clients, bool delivered, CloseDone done) {
    v1::MetaOp op;
    op.mutable_end_sessions()->set_delivered(delivered);
    for (ClientId client : clients) op.mutable_end_sessions()->add_client_ids(client.value());
    log_.Propose(std::move(op), [this, clients = std::move(clients), done = std::move(done)](
                                    absl::StatusOr<v1::MetaResult> result) mutable {
      if (!result.ok()) return std::move(done)(result.status());
      {
        absl::MutexLock lock(&mutex_);
        for (ClientId client : clients) {
          sessions_.erase(client);
          regular_.erase(client);
          spools_.Remove(client);
        }
      }
      for (ClientId client : clients) {
        open_inodes_.CloseAll(client);
        if (on_end_) on_end_(client);
      }
      PurgeOrphans();
      std::move(done)(absl::OkStatus());
    });
  }

  const SessionOptions options_;
  MetaLog& log_;
  OpenInodes& open_inodes_;
  const Clock& clock_;
  GarbageSink garbage_;  // receives the chunks of purged files; set by Start
  EndListener on_end_;   // called when a session has ended; set before Start

  mutable absl::Mutex mutex_;
  absl::flat_hash_map<ClientId, Session> sessions_ ABSL_GUARDED_BY(mutex_);
  // Each session is also in one of these two. Periodic work uses them, because `sessions_` grows
  // with every lost host.
  std::set<ClientId> regular_ ABSL_GUARDED_BY(mutex_);
  SpoolTable spools_ ABSL_GUARDED_BY(mutex_);
  Duration last_tick_ ABSL_GUARDED_BY(mutex_);

  // Declared last, so that its thread stops before the other members are destroyed.
  std::unique_ptr<Executor> executor_;
};

}  // namespace

absl::Status NoSession(ClientId client) {
  return MakeError(v1::SESSION_EXPIRED,
                   StrCat("client ", client, " has no session: open a new one"));
}

absl::StatusOr<std::unique_ptr<Sessions>> Sessions::Create(const SessionOptions& options,
                                                           MetaLog& log, OpenInodes& open_inodes,
                                                           const Clock& clock) {
  auto sessions = std::make_unique<LoggedSessions>(options, log, open_inodes, clock);
  APPENDFS_RETURN_IF_ERROR(sessions->Load());
  return sessions;
}

}  // namespace appendfs
