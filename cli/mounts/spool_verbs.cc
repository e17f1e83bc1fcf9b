#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "cli/mounts/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "client/spool/provisional_inode.h"
#include "client/spool/spool_reader.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

struct SpoolArguments {
  std::string directory;
  std::vector<std::string> files;
};

absl::Status CheckSpoolIntact(const SpoolReader& spool, const std::string& directory) {
  if (spool.damaged_bytes() == 0) return absl::OkStatus();
  return MakeError(v1::CHECKSUM_MISMATCH,
                   StrCat(directory, ": ", BytesWithUnit(spool.damaged_bytes()),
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

// Returns the inodes that the arguments name. After a rotation, a path can name several.
absl::StatusOr<std::vector<InodeId>> SelectSpooledFiles(const SpoolReader& spool,
                                                        const SpoolArguments& arguments) {
  std::vector<InodeId> inodes;
  if (arguments.files.empty())
    for (const SpoolReader::PendingFile& file : spool.files()) inodes.push_back(file.inode);
  for (const std::string& wanted : arguments.files) {
    const size_t before = inodes.size();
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

}  // namespace

void AddSpoolVerbs(CLI::App& app, Context& context) {
  CLI::App* spool = app.add_subcommand("spool", "Read a local spool directory, without a cluster");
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
}

}  // namespace appendfs::cli
