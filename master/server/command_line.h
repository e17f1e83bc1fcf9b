#pragma once

#include <string>

#include "common/config/program.h"
#include "common/status.h"
#include "master/server/master_options.h"

namespace appendfs {

// The parsed command line of appendfs-master: the server options, or an offline operation on the
// data directory.
struct CommandLine {
  MasterOptions options;
  std::string join;  // the raw value of --join; see ResolveJoinOption()
  Option closed;

  bool check = false, forget_unknown = false, alone = false, yes_lose_names = false;
  std::string backup;  // path of the backup to restore
  bool restore_archive = false, read_only = false, servers_lost = false;
  std::string restore_at;           // the raw value of --at
  std::string extract, extract_to;  // a path in the cluster, and a local one
};

// Registers the options with `program`. `line` must outlive Program::Parse(), which fills it.
void AddOptions(Program& program, CommandLine& line);

// Resolves --join into `line.options`. If the value is the path of a file with a join token, reads
// the file.
absl::Status ResolveJoinOption(CommandLine& line);

}  // namespace appendfs
