// `appendfs admin restored`: lists and recovers data that is newer than the restored backup.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <memory>
#include <optional>
#include <ostream>
#include <set>
#include <vector>

#include "cli/admin/rescue.h"
#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/progress.h"
#include "cli/support/run_command.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

// The leader lists the archive's bucket.
constexpr std::chrono::minutes kListUnknownTimeout{10};

bool MayHaveOrphanedObjects(const v1::ListUnknownResponse& unknown) {
  return unknown.objects().count() > 0 || !unknown.objects().error().empty();
}

void PrintOrphanedObjects(const v1::ListUnknownResponse& unknown, std::ostream& out) {
  const v1::OrphanedObjects& objects = unknown.objects();
  if (!MayHaveOrphanedObjects(unknown)) return;
  if (objects.error().empty())
    out << "the archive has " << Counted(objects.count(), "orphaned object") << " ("
        << BytesToString(objects.bytes()) << ") of " << Counted(objects.files(), "file");
  else
    out << "the archive may have orphaned objects (" << EscapeControls(objects.error()) << ")";
  out << ". They may be the only copy of cold data, which --save-to does not save and "
         "--forget-unknown deletes. To save a directory, run this on a master (after several "
         "restores, also with the time of each earlier one):\n"
      << "  appendfs-master --archive FILE --at " << IsoTime(unknown.restore().restored_ns())
      << " --extract DIRECTORY --to TARGET\n";
}

}  // namespace

void PrintUnknown(const v1::ListUnknownResponse& unknown, Output& output) {
  const v1::RestoreRecord& restore = unknown.restore();
  const bool kept = restore.kept_below() != 0;
  if (output.json) {
    Json json{{"restored", unknown.has_restore()},
              {"restored_ns", restore.restored_ns()},
              {"backup_made_ns", restore.backup_made_ns()},
              {"kept", kept},
              {"silent", Json::array()},
              {"chunk_count", unknown.chunk_count()},
              {"chunks", Json::array()}};
    if (unknown.has_objects())
      json["objects"] = {{"count", unknown.objects().count()},
                         {"bytes", unknown.objects().bytes()},
                         {"files", unknown.objects().files()},
                         {"error", unknown.objects().error()}};
    for (const v1::ServerAddress& server : unknown.silent())
      json["silent"].push_back({{"server_id", server.server_id()}, {"address", server.address()}});
    for (const v1::UnknownChunk& chunk : unknown.chunks()) {
      Json one{{"handle", chunk.handle()},
               {"inode", chunk.inode()},
               {"offset", chunk.offset()},
               {"length", chunk.length()},
               {"servers", Json::array()}};
      if (!chunk.path().empty()) AddBytes(one, "path", chunk.path());
      for (const v1::ServerAddress& server : chunk.replicas())
        one["servers"].push_back(server.server_id());
      json["chunks"].push_back(std::move(one));
    }
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  if (!unknown.has_restore()) {
    output.out << "the metadata was never restored from a backup\n";
    return;
  }
  output.out << "restored from a backup of " << LocalTime(restore.backup_made_ns()) << "\n";
  if (!kept) {
    output.out << "the chunks that the backup did not contain have been released for deletion\n";
    return;
  }
  for (const v1::ServerAddress& server : unknown.silent())
    output.out << "chunkserver " << server.server_id() << " (" << server.address()
               << ") is not responding and may have more orphaned chunks\n";
  output.out << "files that have left the trash since the backup are in it again, and stay until "
                "--forget-unknown: see 'appendfs trash ls'\n";
  Table table("rrrrll");
  table.Add({"HANDLE", "INODE", "OFFSET", "LENGTH", "SERVERS", "FILE"});
  for (const v1::UnknownChunk& chunk : unknown.chunks()) {
    std::string servers;
    for (const v1::ServerAddress& server : chunk.replicas())
      servers += StrCat(servers.empty() ? "" : ",", server.server_id());
    table.Add({StrCat(chunk.handle()), StrCat(chunk.inode()), StrCat(chunk.offset()),
               StrCat(chunk.length()), servers,
               chunk.path().empty() ? "(created after the backup)"
                                    : StrCat("missing from ", PrintableName(chunk.path()))});
  }
  if (unknown.chunks_size() > 0) output.out << table.Render();
  output.out << Counted(unknown.chunk_count(), "chunk is", "chunks are")
             << " orphaned (in no file) and protected from deletion\n";
  PrintOrphanedObjects(unknown, output.out);
}

namespace {

absl::StatusOr<ExitCode> SaveLostFiles(const Context& context, const std::string& directory,
                                       const MasterAdminClient& master, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListUnknownResponse unknown,
                            ListAllUnknown([&master](const v1::ListUnknownRequest& request) {
                              return master.WithTimeoutOfAtLeast(kListUnknownTimeout).Call(request);
                            }));
  if (unknown.chunks().empty()) {
    PrintUnknown(unknown, output);
    return unknown.silent().empty() && !MayHaveOrphanedObjects(unknown) ? ExitCode::kDone
                                                                        : ExitCode::kUnhealthy;
  }
  APPENDFS_RETURN_IF_ERROR(MakeNewDirectory(directory));
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, context.Connect());
  ChunkRescue chunks(client->cluster_uuid(), master.options());
  Rescue rescue(*client, master, chunks, unknown.restore(), directory,
                Progress::IsTerminal() && !output.json);
  std::vector<SavedFile> files;
  const std::vector<v1::UnknownChunk> lost(unknown.chunks().begin(), unknown.chunks().end());
  std::set<uint64_t> inodes_in_doubt;
  for (const v1::UnknownChunk& chunk : lost) {
    const absl::Status intact = CheckIntactQuorum(chunk);
    if (intact.ok()) continue;
    context.Warn(std::string(intact.message()));
    inodes_in_doubt.insert(chunk.inode());
  }
  const auto add = [&](uint64_t inode, std::optional<SavedFile> saved) {
    if (!saved) return;
    // A chunk whose replicas have all lost their inode may belong to any file.
    saved->is_in_doubt = inodes_in_doubt.contains(inode) || inodes_in_doubt.contains(0);
    PrintSavedFile(*saved, output);
    files.push_back(*std::move(saved));
  };
  for (const LostFile& file : GroupByFile(lost)) add(file.inode, rescue.Save(file));
  for (const v1::UnknownChunk& chunk : lost) add(chunk.inode(), rescue.SaveIfLeftOut(chunk));
  PrintSaved(directory, files, output);
  const bool all = unknown.silent().empty() && lost.size() == unknown.chunk_count() &&
                   !MayHaveOrphanedObjects(unknown) && inodes_in_doubt.empty() &&
                   std::ranges::all_of(files, &SavedFile::IsWhole);
  if (!output.json) {
    for (const v1::ServerAddress& server : unknown.silent())
      output.out << "chunkserver " << server.server_id() << " (" << server.address()
                 << ") is not responding and may have more orphaned chunks\n";
    PrintOrphanedObjects(unknown, output.out);
  } else if (MayHaveOrphanedObjects(unknown)) {
    context.Warn("the archive may have more: see 'appendfs admin restored'");
  }
  return all ? ExitCode::kDone : ExitCode::kUnhealthy;
}

ExitCode SaveLost(const Context& context, const std::string& directory) {
  // Require operator rights, because the saved files may belong to any user.
  if (const absl::Status allowed = MayOperate(context); !allowed.ok())
    return context.Report(allowed);
  return RunAdminCommand(context, [&](const MasterAdminClient& master, Output& output) {
    return SaveLostFiles(context, directory, master, output);
  });
}

}  // namespace

void AddRestoredVerb(CLI::App& admin, Context& context) {
  auto directory = std::make_shared<std::string>();
  CLI::App* restored = AddVerb(
      admin, context, "restored", "After a restore, list the chunks that are newer than the backup",
      [&context, directory] {
        if (!directory->empty()) return SaveLost(context, *directory);
        return RunAdminCommand(
            context,
            [](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              APPENDFS_ASSIGN_OR_RETURN(
                  v1::ListUnknownResponse unknown,
                  master.WithTimeoutOfAtLeast(kListUnknownTimeout).Call(v1::ListUnknownRequest()));
              PrintUnknown(unknown, output);
              const bool open = unknown.restore().kept_below() != 0;
              return open ? ExitCode::kUnhealthy : ExitCode::kDone;
            });
      });
  restored->add_option("--save-to", *directory,
                       "Save the orphaned data as files in this new local directory");
}

}  // namespace appendfs::cli
