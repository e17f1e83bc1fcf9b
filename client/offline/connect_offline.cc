#include "client/offline/connect_offline.h"

#include <glog/logging.h>

#include <optional>
#include <utility>
#include <vector>

#include "client/impl/journaled_client.h"
#include "client/impl/start_client.h"
#include "client/offline/offline_client.h"
#include "client/offline/offline_format.h"
#include "client/offline/path_journal.h"
#include "client/spool/spool_side_files.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// The names are only a cache, so a damaged file is treated like a missing one.
std::optional<offline_format::Names> LoadNames(const SpoolSideFiles& disk,
                                               const std::string& base) {
  const absl::StatusOr<std::string> text = disk.Read(offline_format::kNamesFile);
  if (HasReason(text.status(), v1::NO_ENTRY)) return std::nullopt;
  absl::StatusOr<offline_format::Names> names =
      text.ok() ? offline_format::DecodeNames(*text) : text.status();
  LOG_IF(WARNING, !names.ok()) << "ignoring " << disk.PathOf(offline_format::kNamesFile) << ": "
                               << names.status().message();
  if (!names.ok() || names->base != base) return std::nullopt;
  return *std::move(names);
}

absl::StatusOr<std::vector<PendingPath>> LoadPending(const SpoolSideFiles& disk) {
  const absl::StatusOr<std::string> text = disk.Read(offline_format::kPendingFile);
  if (HasReason(text.status(), v1::NO_ENTRY)) return std::vector<PendingPath>();
  APPENDFS_RETURN_IF_ERROR(text.status());
  absl::StatusOr<std::vector<PendingPath>> pending = offline_format::DecodePending(*text);
  if (pending.ok()) return pending;
  return MakeError(
      ReasonOf(pending.status()),
      StrCat(disk.PathOf(offline_format::kPendingFile), ": ", FromAbsl(pending.status().message()),
             "; if you remove this file, the records that need it go to refused/"));
}

// Replaces the remembered root of the mount with the cluster's, if the cluster responds.
absl::Status RefreshRoot(Client& client, const std::string& base,
                         std::optional<offline_format::Names>& names) {
  // The Reconciler takes a host's names along to its new directory.
  if (names && base == "/" && names->root.inode != client.root() &&
      !names->facts.root_path.empty() && !client.root_path().empty())
    return absl::OkStatus();
  const absl::StatusOr<FileStatus> root = client.Resolve(base);
  if (root.ok() && root->type == v1::DIRECTORY) {
    if (!names || names->root.inode != root->inode) names = {.base = base};
    names->root = ToKnownNode(*root);
  } else if (!names || !IsTransient(root.status())) {
    return MakeError(
        root.ok() ? v1::NOT_DIRECTORY : ReasonOf(root.status()),
        StrCat("cannot mount ", base, ": ",
               root.ok() ? "it is not a directory" : FromAbsl(root.status().message())));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<Client>> ConnectOffline(
    ClientOptions options, const std::string& base, RestartJournal* journal,
    std::vector<std::shared_ptr<File>>* open_files) {
  APPENDFS_ASSIGN_OR_RETURN(
      auto disk, SpoolSideFiles::Open(options.spool_directory, options.spool_descriptor));
  const bool is_successor = journal != nullptr && journal->restarts > 0;
  const std::optional<PathJournal::Root> first = PathJournal(journal).LoadRoot();
  // The first daemon has found the spool unavailable.
  if (is_successor && !first) return ConnectWithJournal(std::move(options), *journal, *open_files);
  std::optional<offline_format::Names> names = LoadNames(*disk, base);
  if (first && (!names || names->root.inode != first->names.root.inode)) names = first->names;
  // A successor must fail before it has a client, whose destructor would close the session. No
  // other process is writing the file then.
  if (is_successor) APPENDFS_RETURN_IF_ERROR(LoadPending(*disk).status());

  APPENDFS_ASSIGN_OR_RETURN(
      StartedClient started,
      StartClient(std::move(options), names ? std::optional(names->facts) : std::nullopt, journal));
  if (open_files != nullptr) *open_files = started.components->TakeRestoredFiles();
  if (!started.client->Spool().active()) return std::move(started.client);
  // Read this only now, with the spool's lock, because an earlier client may have just changed it.
  APPENDFS_ASSIGN_OR_RETURN(std::vector<PendingPath> pending, LoadPending(*disk));
  if (started.connected && !is_successor)
    APPENDFS_RETURN_IF_ERROR(RefreshRoot(*started.client, base, names));
  CHECK(names.has_value());  // a client starts without the cluster only from these names
  const InodeId first_number =
      first ? first->first_number : started.components->spool()->first_provisional_inode();
  PathJournal(journal).SaveRoot({{started.facts, base, names->root, {}}, first_number});
  auto local = std::make_unique<OfflineNamespace>(
      *started.components, std::move(disk), *std::move(names), std::move(pending), first_number);
  // A full disk must not prevent the mount, which is the only way to drain the spool.
  const absl::Status saved = local->SaveNames(/*with_sizes=*/true);
  LOG_IF(WARNING, !saved.ok()) << "cannot save the names for the next outage: " << saved.message();
  return std::make_unique<OfflineClient>(std::move(started), std::move(local));
}

}  // namespace appendfs
