#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "cli/mounts/mount_client.h"
#include "cli/mounts/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/paths.h"
#include "client/offline/offline_format.h"
#include "client/spool/provisional_inode.h"
#include "client/spool/spool_reader.h"
#include "client/spool/spool_side_files.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

struct SpoolArguments {
  std::string directory;
  std::vector<std::string> files;
};

absl::Status CheckSpoolIntact(const SpoolReader& spool, const std::string& directory) {
  if (spool.damaged_bytes() == 0) return absl::OkStatus();
  return MakeError(v1::CHECKSUM_MISMATCH,
                   StrCat(directory, ": ", BytesToString(spool.damaged_bytes()),
                          " of the spool are corrupt, and the records in them are missing from "
                          "the output; check the disk"));
}

Json SpoolListing(const SpoolReader& spool) {
  Json files = Json::array(), refused = Json::array();
  for (const SpoolReader::PendingFile& file : spool.files()) {
    Json& one = files.emplace_back();
    one["inode"] = file.inode.value();
    one["provisional"] = IsProvisional(file.inode);
    AddBytes(one, "path", file.path);
    one.update({{"records", file.records},
                {"bytes", file.bytes},
                {"oldest", IsoTime(file.oldest_ns)},
                {"newest", IsoTime(file.newest_ns)}});
  }
  for (const SpoolReader::RefusedFile& file : spool.refused()) {
    Json& one = refused.emplace_back();
    AddBytes(one, "name", file.name);
    one["bytes"] = file.bytes;
  }
  return {{"files", files}, {"refused", refused}};
}

void PrintSpoolListing(const SpoolReader& spool, const std::string& directory, std::ostream& out) {
  Table files("rrrll");
  files.Add({"INODE", "RECORDS", "BYTES", "OLDEST", "PATH"});
  for (const SpoolReader::PendingFile& file : spool.files())
    files.Add({IsProvisional(file.inode) ? "(by path)" : StrCat(file.inode), StrCat(file.records),
               HumanBytes(file.bytes), LocalTime(file.oldest_ns),
               file.path.empty() ? "-" : PrintableName(file.path)});
  out << (spool.files().empty() ? "no records are waiting\n" : files.Render());
  if (spool.refused().empty()) return;
  Table refused("rl");
  refused.Add({"BYTES", "REFUSED RECORDS"});
  for (const SpoolReader::RefusedFile& file : spool.refused())
    refused.Add({HumanBytes(file.bytes), PrintableName(StrCat(directory, "/refused/", file.name))});
  out << "\n" << refused.Render();
}

absl::Status ListSpool(const std::string& directory, Output output) {
  APPENDFS_ASSIGN_OR_RETURN(const SpoolReader spool, SpoolReader::Open(directory));
  if (output.json)
    output.out << ToPrettyText(SpoolListing(spool)) << "\n";
  else
    PrintSpoolListing(spool, directory, output.out);
  output.out.flush();
  return CheckSpoolIntact(spool, directory);
}

// Returns the path in the cluster of the host's directory, or "" if the spool does not have it.
std::string RootPathOfSpool(const std::string& directory) {
  const auto files = SpoolSideFiles::Open(directory);
  const auto text = files.ok() ? (*files)->Read(offline_format::kNamesFile) : files.status();
  const auto names = text.ok() ? offline_format::DecodeNames(*text) : text.status();
  return names.ok() ? names->facts.root_path : "";
}

// Returns the inodes that the arguments name. After a rotation, a path can name several.
absl::StatusOr<std::vector<InodeId>> SelectSpooledFiles(const SpoolReader& spool,
                                                        const SpoolArguments& arguments) {
  std::vector<InodeId> inodes;
  if (arguments.files.empty())
    for (const SpoolReader::PendingFile& file : spool.files()) inodes.push_back(file.inode);
  for (std::string wanted : arguments.files) {
    const size_t before = inodes.size();
    if (std::ranges::count(spool.files(), wanted, &SpoolReader::PendingFile::path) == 0)
      wanted = PathInRoot(wanted, RootPathOfSpool(arguments.directory)).value_or(wanted);
    for (const SpoolReader::PendingFile& file : spool.files())
      if (wanted == file.path || wanted == StrCat(file.inode)) inodes.push_back(file.inode);
    if (inodes.size() == before)
      return MakeError(v1::NO_ENTRY,
                       StrCat("'", wanted, "' has no records in ", arguments.directory,
                              "; `appendfs spool ls` lists the files that do"));
  }
  return inodes;
}

absl::Status CatSpool(const SpoolArguments& arguments) {
  APPENDFS_ASSIGN_OR_RETURN(SpoolReader spool, SpoolReader::Open(arguments.directory));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> inodes,
                            SelectSpooledFiles(spool, arguments));
  const auto print = [](std::string_view bytes) {
    return WriteAll(STDOUT_FILENO, bytes, "standard output");
  };
  for (const InodeId inode : inodes) APPENDFS_RETURN_IF_ERROR(spool.Read(inode, print));
  return CheckSpoolIntact(spool, arguments.directory);
}

struct DropArguments {
  std::string mountpoint, file;
  bool is_confirmed = false;
};

// Returns a text such as "anna(0)@web1". Under sudo, the user id alone would always name root.
std::string DescribeLocalUser() {
  char host[256] = "";
  gethostname(host, sizeof host - 1);
  const char* name = std::getenv("SUDO_USER");
  if (name == nullptr) name = std::getenv("LOGNAME");
  return StrCat(name == nullptr ? "uid" : name, "(", getuid(), ")@", host);
}

absl::Status DropBacklog(const DropArguments& arguments, Output output) {
  // Longer than the daemon waits for its journal to be rewritten.
  constexpr std::chrono::minutes kDropTimeout(3);
  APPENDFS_ASSIGN_OR_RETURN(const MountEntry mount, FindMountAt(arguments.mountpoint));
  APPENDFS_RETURN_IF_ERROR(CheckSocketOf(mount));
  MountClient daemon(SocketOf(mount), kDropTimeout);
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetMountStatsResponse stats, daemon.GetStats());
  if (!stats.has_spool() || !stats.spool().unavailable().empty())
    return MakeError(v1::NOT_SUPPORTED, StrCat(mount.mountpoint, " is mounted without a spool"));
  v1::DropBacklogRequest request;
  request.set_file(arguments.file);
  if (arguments.file.find_first_not_of("0123456789") != std::string::npos) {
    APPENDFS_ASSIGN_OR_RETURN(*request.mutable_file(), NormalizePath(arguments.file));
  }
  request.set_user(DescribeLocalUser());
  request.set_sure(arguments.is_confirmed);
  APPENDFS_ASSIGN_OR_RETURN(const v1::DropBacklogResponse dropped, daemon.DropBacklog(request));
  if (output.json) {
    output.out << ToPrettyText({{"records", dropped.records()},
                                {"bytes", dropped.bytes()},
                                {"refused_bytes", dropped.refused_bytes()},
                                {"dropped", arguments.is_confirmed},
                                {"audited", dropped.audited()}})
               << "\n";
    return absl::OkStatus();
  }
  output.out << PrintableName(arguments.file)
             << (arguments.is_confirmed ? ": dropped " : ": would drop ")
             << Counted(dropped.records(), "waiting record") << " ("
             << BytesToString(dropped.bytes()) << ") and " << BytesToString(dropped.refused_bytes())
             << " in refused/\n";
  if (!arguments.is_confirmed)
    output.out << "They cannot be restored. Add --yes to drop them.\n";
  else if (!dropped.audited())
    output.out << "No master has audited this yet. The mount reports it as soon as it can.\n";
  return absl::OkStatus();
}

}  // namespace

void AddSpoolVerbs(CLI::App& app, Context& context) {
  CLI::App* spool =
      app.add_subcommand("spool", "Read a local spool, or drop a log's backlog from it");
  spool->fallthrough();
  spool->require_subcommand(1);
  auto arguments = std::make_shared<SpoolArguments>();

  CLI::App* verb = AddVerb(
      *spool, context, "ls", "List the files that have records in a spool", [&context, arguments] {
        return context.Report(ListSpool(arguments->directory, context.Stdout()));
      });
  verb->add_option("DIR", arguments->directory, "Spool directory")->required();

  verb = AddVerb(*spool, context, "cat", "Print the records that are waiting in a spool",
                 [&context, arguments] { return context.Report(CatSpool(*arguments)); });
  verb->add_option("DIR", arguments->directory, "Spool directory")->required();
  verb->add_option("FILE", arguments->files, "Paths or inodes from 'spool ls' (default: all)");

  auto drop = std::make_shared<DropArguments>();
  verb = AddVerb(*spool, context, "drop", "Delete a log's records from the spool of a mount",
                 [&context, drop] {
                   const absl::Status status = DropBacklog(*drop, context.Stdout());
                   return status.ok() && !drop->is_confirmed ? ExitCode::kUnhealthy
                                                             : context.Report(status);
                 });
  verb->add_option("MOUNT", drop->mountpoint, "Mount point")->required();
  verb->add_option("FILE", drop->file, "Path from 'admin top' or 'spool ls', or inode")->required();
  verb->add_flag("--yes", drop->is_confirmed, "Delete the records; without it, only count them");
}

}  // namespace appendfs::cli
