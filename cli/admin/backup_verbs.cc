#include <CLI/CLI.hpp>
#include <memory>

#include "cli/admin/masters_list.h"
#include "cli/admin/verbs.h"
#include "cli/copy/local_target.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/progress.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "common/util/plural.h"

namespace appendfs::cli {

void PrintBackup(const std::string& path, const v1::BackupTotals& backup, Output& output) {
  if (output.json) {
    Json json;
    AddBytes(json, "path", path);
    json["bytes"] = backup.bytes();
    json["cluster_uuid"] = backup.head().cluster_uuid();
    json["made_ns"] = backup.head().made_ns();
    json["index"] = backup.head().applied_index();
    json["inodes"] = backup.inodes();
    json["chunks"] = backup.chunks();
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  output.out << PrintableName(path) << ": " << backup.bytes() << " bytes, "
             << Counted(backup.inodes(), "inode") << " and " << Counted(backup.chunks(), "chunk")
             << " of cluster " << backup.head().cluster_uuid() << "\n";
}

namespace {

// Downloads a backup to `path`. The file appears there, replacing an older one, only after it is
// complete and synced.
absl::StatusOr<v1::BackupTotals> SaveBackup(const std::string& path,
                                            const MasterAdminClient& master, bool show_progress) {
  APPENDFS_ASSIGN_OR_RETURN(LocalTarget target, LocalTarget::Create(path, {.is_secret = true}));
  Progress progress(path, 0, show_progress);
  uint64_t bytes = 0;
  uint32_t crc = 0;
  v1::BackupTotals totals;
  const auto take = [&](const v1::SaveBackupPiece& piece) {
    bytes += piece.data().size();
    crc = ExtendCrc32c(crc, piece.data());
    totals = piece.totals();
    progress.Advance(piece.data().size());
    return target.Write(piece.data());
  };
  APPENDFS_RETURN_IF_ERROR(master.Call(v1::SaveBackupRequest(), take));
  if (totals.bytes() != bytes || totals.crc32c() != crc || bytes == 0)
    return MakeError(v1::CHECKSUM_MISMATCH,
                     StrCat("the backup was corrupted in transfer (received ", bytes, " of ",
                            totals.bytes(), " bytes); run the backup again"));
  // Only a regular file is synced, because a pipe or a device cannot be.
  const bool is_file = !target.in_place();
  if (is_file) APPENDFS_RETURN_IF_ERROR(target.Sync());
  APPENDFS_RETURN_IF_ERROR(target.Commit());
  if (is_file) APPENDFS_RETURN_IF_ERROR(target.SyncName());
  return totals;
}

// Returns a client that tries the followers before the leader, to keep the backup's load off the
// leader. A follower that is lagging returns an error, and the next master is tried. A caller on a
// local socket may have no identity for the other masters, so it stays with its own master.
MasterAdminClient WithFollowersFirst(const MasterAdminClient& master) {
  if (!master.options().credentials) return master.WithNewConnections();
  const absl::StatusOr<v1::ListMastersResponse> list = ListMasters(master);
  const std::string sources = list.ok() ? BackupSources(*list) : "";
  return sources.empty() ? master.WithNewConnections()
                         : MasterAdminClient(sources, master.options());
}

}  // namespace

void AddBackupVerbs(CLI::App& admin, Context& context) {
  auto path = std::make_shared<std::string>();
  CLI::App* backup = AddVerb(
      admin, context, "backup", "Back up the metadata to a file while the cluster is running",
      [&context, path] {
        return RunAdminCommand(
            context,
            [path](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              const bool show_progress = !output.json && Progress::IsTerminal();
              APPENDFS_ASSIGN_OR_RETURN(
                  v1::BackupTotals totals,
                  SaveBackup(*path, WithFollowersFirst(master), show_progress));
              if (!IsStandardOutput(*path)) PrintBackup(*path, totals, output);
              return ExitCode::kDone;
            });
      });
  backup->add_option("FILE", *path, "Output file, or - for standard output")->required();
}

}  // namespace appendfs::cli
