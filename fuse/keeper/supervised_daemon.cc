#include "fuse/keeper/supervised_daemon.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <cerrno>
#include <utility>

#include "common/str_cat.h"
#include "fuse/files/handle_journal.h"
#include "fuse/keeper/keeper.h"

namespace appendfs::fuse {
namespace {

// The positions of the strings in a start message.
enum StartString { kFlags = 1, kSource, kMasters, kSubdirectory, kMountpoint, kFirstOption };

}  // namespace

absl::StatusOr<std::unique_ptr<SupervisedDaemon>> SupervisedDaemon::Start(int socket) {
  fcntl(socket, F_SETFD, FD_CLOEXEC);
  std::unique_ptr<SupervisedDaemon> daemon(new SupervisedDaemon(socket));
  std::optional<KeeperChannel::Message> start = daemon->channel_.Receive();
  if (!start || start->strings.size() < kFirstOption ||
      start->strings[0] != KeeperChannel::kStart || start->descriptors.empty())
    return MakeError(v1::INVALID, StrCat(kDaemonFlag,
                                         " is only for the process that a keeper "
                                         "starts"));
  const auto has_flag = [&flags = start->strings[kFlags]](char flag) {
    return flags.find(flag) != std::string::npos;
  };
  APPENDFS_RETURN_IF_ERROR(daemon->ReadOptions(start->strings));
  daemon->options_.foreground = has_flag(KeeperChannel::kForeground);
  daemon->upgrade_failed_ = has_flag(KeeperChannel::kUpgradeFailed);
  APPENDFS_RETURN_IF_ERROR(daemon->OpenJournal(start->descriptors[0].get()));
  if (start->descriptors.size() == 1) return daemon;
  daemon->device_ = start->descriptors[1].Release();
  if (start->descriptors.size() > 2)
    daemon->options_.spool_descriptor = start->descriptors[2].Release();
  APPENDFS_RETURN_IF_ERROR(daemon->TakeOver(has_flag(KeeperChannel::kFailRequests)));
  return daemon;
}

// The options come from the keeper, because a configuration file or a saved cluster may have
// changed since the mount started.
absl::Status SupervisedDaemon::ReadOptions(const std::vector<std::string>& start) {
  options_.source = start[kSource];
  options_.master = start[kMasters];
  options_.subdirectory = start[kSubdirectory];
  options_.mountpoint = start[kMountpoint];
  options_.sloppy = true;  // the keeper has checked them
  for (size_t i = kFirstOption; i < start.size(); ++i) {
    const std::string_view option = start[i];
    const size_t equals = option.find('=');
    std::optional<std::string_view> value;
    if (equals != std::string_view::npos) value = option.substr(equals + 1);
    APPENDFS_RETURN_IF_ERROR(ApplyOption(option.substr(0, equals), value, options_));
  }
  return absl::OkStatus();
}

absl::Status SupervisedDaemon::OpenJournal(int memory) {
  struct stat status = {};
  if (fstat(memory, &status) != 0) return ErrnoError("stat", "the shared memory", errno);
  const auto size = static_cast<size_t>(status.st_size);
  void* const bytes = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, memory, 0);
  if (bytes == MAP_FAILED)
    return ErrnoError("map", "the keeper's shared memory (see ulimit -v)", errno);
  // A core dump would allocate every page of the sparse memory.
  (void)madvise(bytes, size, MADV_DONTDUMP);
  APPENDFS_ASSIGN_OR_RETURN(records_, SharedRecords::Open({static_cast<char*>(bytes), size}));
  journal_ = std::make_unique<RestartJournal>(*records_);
  requests_ = std::make_unique<PendingRequests>(*journal_);
  return absl::OkStatus();
}

absl::Status SupervisedDaemon::TakeOver(bool fails_requests) {
  const auto mount = records_->Get({RecordKind::kMount});
  if (!mount || !requests_->InitRequest())
    return MakeError(v1::INVALID, "the shared memory describes no mount: unmount and mount again");
  inherited_mount_ = {InodeId(mount->number(0)), mount->number(1) != 0, mount->bytes};

  requests_->Recover([this](uint64_t id) { return PendingRequests::IsWaiting(device_, id); });
  HandleJournal::EraseUnused(*journal_);
  if (fails_requests) requests_->FailRecovered(device_);
  return absl::OkStatus();
}

void SupervisedDaemon::SaveMount(const Mount& mount) {
  records_->Put({RecordKind::kMount}, {mount.root.value(), uint64_t{mount.reads_only_for_now}},
                mount.device_number);
}

void SupervisedDaemon::ReportReady(int device, int spool) const {
  std::vector<int> descriptors = {device};
  if (spool >= 0) descriptors.push_back(spool);
  const absl::Status sent = channel_.Send({KeeperChannel::kReady}, descriptors);
  // Without this message, the process that has started the mount would wait forever.
  LOG_IF(FATAL, !sent.ok()) << sent.message();
}

void SupervisedDaemon::ReportEnding() const {
  if (invalidator_ != nullptr) invalidator_->Stop();
  channel_.Send({KeeperChannel::kEnding}).IgnoreError();
}

bool SupervisedDaemon::TakeDiscardRequest() const {
  bool discards = false;
  while (const std::optional<KeeperChannel::Message> message = channel_.Receive())
    discards |= message->strings[0] == KeeperChannel::kDiscard;
  return discards;
}

}  // namespace appendfs::fuse
