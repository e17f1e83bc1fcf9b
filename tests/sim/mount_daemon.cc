#include "tests/sim/mount_daemon.h"

#include <optional>
#include <string>
#include <utility>

#include "client/meta/file_status.h"
#include "client/offline/path_mover.h"
#include "common/log_chain.h"
#include "fuse/files/file_handle.h"

namespace appendfs::sim {
namespace {

using fuse::FileHandle;
using fuse::HandleJournal;
using fuse::WriteAccess;
using Request = LogProgram::Request;

KnownNode RootNode() { return {kRootInode, v1::DIRECTORY, 0755}; }

// A file of the cluster that can only be appended to. A logging program must need nothing else.
class AppendOnlyFile final : public QueuedFile {
 public:
  AppendOnlyFile(InodeId inode, std::shared_ptr<Appender> appender, uint64_t max_record_bytes)
      : inode_(inode), appender_(std::move(appender)), max_record_bytes_(max_record_bytes) {}

  InodeId inode() const override { return inode_; }
  InodeId log() const override { return appender_->inode(); }
  void Queue(std::string_view record, std::optional<FileOffset> expected,
             const WriteContext& context, Appended done) override {
    if (expected) return std::move(done)(Refusal());
    appender_->Append(record, std::nullopt, std::move(done), context);
  }
  void FlushAsync(absl::AnyInvocable<void() &&> done) override {
    appender_->Flush(std::move(done));
  }
  void SyncAsync(Synced done) override { appender_->Sync(false, std::move(done)); }
  void SyncToSpoolAsync(Synced done) override { appender_->Sync(true, std::move(done)); }
  uint64_t spooled_bytes() const override { return appender_->spooled_bytes(); }
  uint64_t max_record_bytes() const override { return max_record_bytes_; }
  uint64_t queued_bytes() const override { return appender_->queued_bytes(); }
  uint64_t SecuredRoom() const override { return appender_->SecuredRoom(); }
  bool in_doubt() const override { return appender_->in_doubt(); }
  absl::Status AwaitRoom(uint64_t bytes) override { return appender_->AwaitRoom(bytes); }

  absl::StatusOr<FileOffset> Append(std::string_view) override { return Refusal(); }
  absl::Status Flush() override { return Refusal(); }
  absl::StatusOr<Buffer> Read(FileOffset, uint64_t) override { return Refusal(); }
  absl::StatusOr<uint64_t> Size() override { return Refusal(); }
  absl::StatusOr<FileStatus> Stat() override { return Refusal(); }

 private:
  static absl::Status Refusal() {
    return MakeError(v1::NOT_PERMITTED, "its write depends on the file's size in the cluster");
  }

  const InodeId inode_;
  const std::shared_ptr<Appender> appender_;
  const uint64_t max_record_bytes_;
};

// The daemon's client: opens files by name, in the cluster or as pending paths.
class MountClient final : AppendComponents, PathMover::Cluster {
 public:
  explicit MountClient(const MountDaemon::Dependencies& deps) : deps_(deps) {
    for (const InodeId log : deps.journal.queue.QueuedFiles())
      if (!IsProvisional(log)) deps.appender_of(log)->Restore();
    if (deps.shared.spool != nullptr) BeginOffline();
  }

  // Starts the background work.
  void Start() {
    if (!local_) return;
    kernel_.StartFiber(deps_.host, [this] { ResolveLoop(); });
    kernel_.StartFiber(deps_.host, [this] { SaveLoop(); });
  }
  absl::StatusOr<std::shared_ptr<File>> OpenByName(const std::string& name);
  std::shared_ptr<File> Reopen(const HandleJournal::Opened& opened) {
    if (!IsProvisional(opened.file)) return OpenToWrite(opened.file);
    return local_
        ->Reopen(opened.file, opened.inode, [this](InodeId inode) { return Open(inode)->file; })
        .value();
  }
  // The size lacks the open chunk, as it may during an outage.
  absl::StatusOr<FileStatus> Stat(InodeId inode) {
    v1::GetAttributesRequest request;
    request.set_inode(inode.value());
    return Call(request);
  }

 private:
  // Implementation of AppendComponents.
  const ClientOptions& options() const override { return options_; }
  const Clock& clock() const override { return deps_.shared.clock; }
  RestartJournal* journal() const override { return &deps_.journal; }
  const AppenderRegistry& appender_registry() const override { return deps_.appenders; }
  uint64_t max_record_bytes() const override { return deps_.shared.options.batch_bytes; }
  Session& session() override { return deps_.shared.session; }
  InodeId first_provisional_inode() const override { return deps_.first_provisional_inode; }
  uint64_t RandomPathId() override { return kernel_.Random(UINT64_MAX); }
  std::shared_ptr<Appender> ProvisionalAppender(InodeId inode, std::string) override {
    if (!deps_.appenders.Find(inode)) deps_.appender_of(inode)->BeginSpooled(Sequence(), 0);
    return deps_.appender_of(inode);
  }

  // Implementation of PathMover::Cluster. The workload's files always exist.
  absl::StatusOr<KnownNode> Resolve(const std::string&) override { return RootNode(); }
  absl::StatusOr<KnownNode> Find(InodeId) override { return Unexpected(); }
  absl::StatusOr<KnownNode> Create(InodeId, const std::string&, const KnownNode&) override {
    return Unexpected();
  }
  absl::StatusOr<KnownNode> SetAttributes(InodeId, const AttributeChange&) override {
    return Unexpected();
  }
  absl::StatusOr<KnownNode> Lookup(InodeId, const std::string& name) override {
    // Such an error holds up one entry, while the mover goes on to the next.
    if (kernel_.Chance(0.3)) return MakeError(v1::QUOTA_EXCEEDED, "the quota is used up");
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, LookupInCluster(name));
    return ToKnownNode(status);
  }
  absl::StatusOr<Opened> Open(InodeId inode) override {
    const std::shared_ptr<Appender> appender = deps_.appender_of(deps_.mount.logs.at(inode));
    return Opened{std::make_shared<AppendOnlyFile>(inode, appender, max_record_bytes()), appender};
  }
  absl::StatusOr<Sequence> Claim(const PendingPath& entry, Sequence through) override;
  bool is_offline() const override { return is_offline_; }
  std::optional<GuestOwner> guest_owner() const override { return std::nullopt; }
  void OnGuess() override {}

  absl::Status Unexpected() {
    kernel_.Fail("the path of a log cannot be resolved by a lookup");
    return MakeError(v1::INVALID, "not simulated");
  }
  Duration Deadline() const { return clock().Monotonic() + milliseconds(300); }
  template <class MasterRequest>
  absl::StatusOr<FileStatus> Call(const MasterRequest& request) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, session().Call(request, Deadline()));
    deps_.mount.logs[InodeId(entry.attributes().inode())] = LogIdOf(entry.attributes());
    return ToFileStatus(entry, std::nullopt);
  }
  absl::StatusOr<FileStatus> LookupInCluster(const std::string& name);
  absl::StatusOr<FileStatus> LookupOrGuess(const std::string& name);
  std::shared_ptr<File> OpenToWrite(InodeId inode);
  void BeginOffline();
  void ResolveLoop();
  void SaveLoop();

  const MountDaemon::Dependencies& deps_;
  Kernel& kernel_ = deps_.world.kernel;
  const ClientOptions options_;
  std::optional<OfflineNamespace> local_;
  std::optional<PathMover> mover_;
  bool is_offline_ = false;
};

void MountClient::BeginOffline() {
  auto disk = std::make_unique<SpoolSideFiles>("/spool", deps_.disk);
  absl::StatusOr<std::string> pending;
  while (!(pending = disk->Read(offline_format::kPendingFile)).ok() &&
         !HasReason(pending.status(), v1::NO_ENTRY))
    kernel_.Sleep(milliseconds(50));
  offline_format::Names names =
      offline_format::DecodeNames(disk->Read(offline_format::kNamesFile).value_or(""))
          .value_or(offline_format::Names{.base = "/", .root = RootNode()});
  if (!deps_.mount.is_mounted) deps_.mount.first_number = deps_.first_provisional_inode;
  local_.emplace(
      static_cast<AppendComponents&>(*this), std::move(disk), std::move(names),
      pending.ok() ? offline_format::DecodePending(*pending).value() : std::vector<PendingPath>(),
      deps_.mount.first_number);
  mover_.emplace(static_cast<Cluster&>(*this), *local_, *deps_.shared.spool, deps_.appenders);
}

void MountClient::ResolveLoop() {
  while (true) {
    kernel_.Sleep(kernel_.Between(milliseconds(10), milliseconds(300)));
    if (is_offline_ && Stat(kRootInode).ok()) is_offline_ = false;
    mover_->ResolveAll();
  }
}

void MountClient::SaveLoop() {
  while (true) {
    kernel_.Sleep(kernel_.Between(milliseconds(1), milliseconds(100)));
    local_->Trim();
    local_->SavePending().IgnoreError();
    local_->SaveNames(/*with_sizes=*/false).IgnoreError();
  }
}

// The simulated leader answers a claim without recording it, because no spool has a copy.
absl::StatusOr<Sequence> MountClient::Claim(const PendingPath& entry, Sequence through) {
  APPENDFS_ASSIGN_OR_RETURN(const Sequence taken,
                            deps_.shared.spool_session->ClaimPath(entry.id, through, Deadline()));
  kernel_.counts["pending paths claimed"]++;
  kernel_.Trace(deps_.host.name, " claims inode=", entry.number);
  deps_.mount.on_claim();
  return taken;
}

absl::StatusOr<FileStatus> MountClient::LookupInCluster(const std::string& name) {
  v1::LookupRequest request;
  request.set_parent(kRootInode.value());
  request.set_name(name);
  absl::StatusOr<FileStatus> status = Call(request);
  if (local_) local_->OnLookup(kRootInode, name, status);
  return status;
}

absl::StatusOr<FileStatus> MountClient::LookupOrGuess(const std::string& name) {
  // One slow response is enough to begin an outage, so there are many more than network faults.
  if (kernel_.Chance(0.2)) is_offline_ = true;
  if (!is_offline_ && !local_->LookupPending(kRootInode, name)) {
    if (absl::StatusOr<FileStatus> status = LookupInCluster(name); status.ok()) return status;
    is_offline_ = true;
  }
  if (auto pending = local_->LookupPending(kRootInode, name)) return *std::move(pending);
  return local_->LookupKnown(kRootInode, name);
}

std::shared_ptr<File> MountClient::OpenToWrite(InodeId inode) {
  std::shared_ptr<File> file = Open(inode)->file;
  if (local_) local_->OnOpenedToWrite(file);
  return file;
}

absl::StatusOr<std::shared_ptr<File>> MountClient::OpenByName(const std::string& name) {
  const OfflineAccess::Caller root{.credentials = [] { return UserCredentials{0, 0, {}}; }};
  absl::StatusOr<FileStatus> status = local_ ? LookupOrGuess(name) : LookupInCluster(name);
  if (local_ && HasReason(status.status(), v1::NO_ENTRY)) {
    APPENDFS_ASSIGN_OR_RETURN(const Client::Made made,
                              local_->MakePending(kRootInode, name, {.mode = 0644}, root));
    status = made.status;
  }
  APPENDFS_RETURN_IF_ERROR(status.status());
  if (!local_) return OpenToWrite(status->inode);
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file,
                            local_->OpenLocally(status->inode, root, is_offline_));
  if (file != nullptr) return file;
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_->RealInode(status->inode));
  return OpenToWrite(inode);
}

class ServingDaemon final : public MountDaemon {
 public:
  explicit ServingDaemon(Dependencies dependencies);

 private:
  struct OpenFile {
    std::shared_ptr<fuse::InodeWriteState> write_state;
    std::shared_ptr<FileHandle> handle;
  };
  void AddHandle(const HandleJournal::Opened& opened, std::shared_ptr<File> file);
  void ServeLoop(LogProgram& program);
  void Serve(LogProgram& program, Request request);
  absl::StatusOr<uint64_t> Open(LogProgram& program, const Request& request);
  absl::StatusOr<uint64_t> Stat(const OpenFile& file, bool seeks);
  void Release(uint64_t id);

  const Dependencies deps_;
  RestartJournal& journal_ = deps_.journal;
  MountClient client_{deps_};
  const std::shared_ptr<fuse::EarlyAckPolicy::LastResponse> last_response_ =
      std::make_shared<fuse::EarlyAckPolicy::LastResponse>(fuse::EarlyAckPolicy::kNever);
  uint64_t next_handle_ = journal_.first_unused_number();
  std::map<uint64_t, OpenFile> files_;
};

ServingDaemon::ServingDaemon(Dependencies dependencies) : deps_(std::move(dependencies)) {
  for (const HandleJournal::Opened& opened : HandleJournal::LoadAll(journal_))
    AddHandle(opened, client_.Reopen(opened));
  for (const auto& [id, file] : files_)
    if (const absl::Status error = journal_.queue.GetWriteError(id); !error.ok())
      file.handle->OnLost(error);
  journal_.queue.SetFailureListener([this](uint64_t id, const absl::Status& error) {
    if (files_.contains(id)) files_.at(id).handle->OnLost(error);
  });
  deps_.mount.is_mounted = true;
  client_.Start();
  for (LogProgram& program : deps_.mount.programs)
    deps_.world.kernel.StartFiber(deps_.host, [this, &program] { ServeLoop(program); });
}

void ServingDaemon::AddHandle(const HandleJournal::Opened& opened, std::shared_ptr<File> file) {
  const auto state = std::make_shared<fuse::InodeWriteState>(last_response_, &deps_.shared.clock);
  files_[opened.id] = {
      state, std::make_shared<FileHandle>(std::move(file), static_cast<WriteAccess>(opened.access),
                                          state, HandleJournal(journal_, opened.id))};
}

void ServingDaemon::ServeLoop(LogProgram& program) {
  Kernel& kernel = deps_.world.kernel;
  if (program.pending()) kernel.counts["requests served again"]++;
  while (deps_.is_writing || !program.is_closed()) {
    if (!program.pending())
      program.Continue(++deps_.mount.last_request, deps_.shared.options.batch_bytes,
                       !deps_.is_writing);
    Serve(program, *program.pending());
    kernel.Wait([&program] { return !program.pending(); }, Duration::max());
    kernel.Sleep(kernel.Between(microseconds(50), milliseconds(kernel.Chance(0.5) ? 2 : 60)));
  }
}

void ServingDaemon::Serve(LogProgram& program, Request request) {
  journal_.requests.Begin(request.id);
  const auto reply = [this, &program, id = request.id](const absl::StatusOr<uint64_t>& result) {
    program.OnReply(result);
    journal_.requests.End(id);
  };
  const auto done = [reply](const absl::Status& status) { status.ok() ? reply(0) : reply(status); };
  if (request.kind == Request::kOpen) return reply(Open(program, request));
  if (request.kind == Request::kRelease) {
    Release(request.handle);
    return reply(0);
  }
  const OpenFile& file = files_.at(request.handle);
  const bool has_spool = deps_.shared.spool != nullptr;
  const auto durability =
      has_spool ? fuse::DurabilityLevel::kInSpool : fuse::DurabilityLevel::kOnServers;
  switch (request.kind) {
    case Request::kWrite:
      return file.handle->Write(
          request.offset, request.bytes,
          {.append = request.appends,
           .durable = request.is_synchronous,
           .spooled = has_spool,
           .durability = durability,
           .max_held_bytes = request.is_synchronous ? 0 : UINT64_MAX,
           .observer = request.appends ? std::nullopt : std::optional<pid_t>(1)},
          reply, {.request = request.id});
    case Request::kSync: return file.handle->Sync(done, durability);
    case Request::kClose:
      file.handle->QueueRemainder();
      return file.handle->Close(done, durability);
    default: return reply(Stat(file, request.kind == Request::kSeekToEnd));
  }
}

// A program without O_APPEND starts at offset 0, as if it had opened the file before all others.
absl::StatusOr<uint64_t> ServingDaemon::Open(LogProgram& program, const Request& request) {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file,
                            client_.OpenByName(StrCat("file", program.file())));
  const auto* const offline = dynamic_cast<const OfflineFile*>(file.get());
  const HandleJournal::Opened opened{
      .id = next_handle_++,
      .inode = file->inode(),
      .file = offline != nullptr ? offline->appender().inode() : file->inode(),
      .request = request.id,
      .access =
          static_cast<uint64_t>(request.appends ? WriteAccess::kAppend : WriteAccess::kFromEmpty)};
  AddHandle(opened, file);
  HandleJournal(journal_, opened.id).SaveOpened(opened);
  program.SetQueue(opened.file);
  return opened.id;
}

absl::StatusOr<uint64_t> ServingDaemon::Stat(const OpenFile& file, bool seeks) {
  if (seeks) file.handle->QueueRemainder();
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, client_.Stat(file.handle->inode()));
  if (status.rotated) file.write_state->rotated_size = status.size;
  file.write_state->RaiseKernelSize(status.size);
  return seeks ? file.handle->SeekToEnd(status, deps_.shared.spool != nullptr) : status.size;
}

void ServingDaemon::Release(uint64_t id) {
  if (const auto file = files_.extract(id)) {
    file.mapped().handle->QueueRemainder();
    file.mapped().handle->journal()->Erase();
  }
}

}  // namespace

void MountDaemon::Recover(const MountHost& mount, RestartJournal& journal) {
  for (const LogProgram& program : mount.programs)
    if (program.pending()) journal.requests.Begin(program.pending()->id);
  journal.requests.AdoptNotes();
  HandleJournal::EraseUnused(journal);
  journal.queue.Recover();
}

std::unique_ptr<MountDaemon> MountDaemon::Start(Dependencies dependencies) {
  return std::make_unique<ServingDaemon>(std::move(dependencies));
}

}  // namespace appendfs::sim
