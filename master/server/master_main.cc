#include "master/server/master_main.h"

#include <glog/logging.h>
#include <sys/stat.h>

#include <atomic>
#include <iostream>

#include "common/config/program.h"
#include "common/s3/bucket_config.h"
#include "common/str_cat.h"
#include "master/server/command_line.h"
#include "master/server/master_process.h"
#include "master/server/offline.h"

namespace appendfs {
namespace {

constexpr char kName[] = "appendfs-master";

// Prints the error of an offline operation, if any, and returns the exit code.
int ToExitCode(const absl::StatusOr<bool>& succeeded) {
  std::cout.flush();
  if (!succeeded.ok()) PrintError(kName, std::string(succeeded.status().message()));
  return succeeded.ok() && *succeeded ? 0 : 1;
}

}  // namespace

int MasterMain(int argc, char** argv) {
  CommandLine line;
  Program program(kName,
                  "The AppendFS master: stores the metadata and coordinates the chunkservers.");
  AddOptions(program, line);
  if (int code = program.Parse(argc, argv); code >= 0) return code;
  // The tables hold the CA key of a closed cluster, and RocksDB would make them world-readable.
  umask(umask(0) | S_IRWXO);
  MasterOptions& options = line.options;
  options.must_be_closed = options.closed && line.closed.is_set();
  if (!line.restore_at.empty() && !line.restore_archive && line.extract.empty()) {
    PrintError(kName, "--at requires --restore-archive or --extract");
    return 2;
  }
  if (line.alone)
    return ToExitCode(ForceStandalone(options.data_dir, line.yes_lose_names, std::cout));
  if (line.forget_unknown) return ToExitCode(ForgetUnknownChunks(options.data_dir, std::cout));
  program.ExitOnSignals();
  if (line.check) return ToExitCode(CheckDataDirectory(options.data_dir, std::cout));
  if (!line.backup.empty()) return ToExitCode(RestoreDataDirectory(line, std::cout));
  if (line.restore_archive) return ToExitCode(RestoreDataDirectoryFromArchive(line, std::cout));
  if (!line.extract.empty()) return ToExitCode(ExtractFiles(line, std::cout));

  // A follower would otherwise not notice a broken file until it leads. The master still starts,
  // because the cluster's availability must not depend on its backups.
  if (!options.archive_file.empty())
    if (const auto config = LoadBucketConfig(*MakePosixFileSystem(), options.archive_file);
        !config.ok())
      LOG(ERROR) << "the archive file cannot be used: " << config.status().message();

  if (const absl::Status read = ResolveJoinOption(line); !read.ok()) {
    PrintError(kName, std::string(read.message()));
    return 2;
  }

  // A master that cannot write must exit, because its replies would not be durable.
  std::atomic<bool> failed{false};
  options.on_failure = [&](const absl::Status& why) {
    const bool expelled = HasReason(why, v1::WRONG_SERVER) || HasReason(why, v1::STALE_COMMAND);
    PrintError(kName, StrCat(expelled ? "" : "the metadata log has failed, stopping: ",
                             FromAbsl(why.message())));
    failed = true;
    program.Stop();
  };
  auto master = MasterProcess::Start(options);
  if (!master.ok()) {
    PrintError(kName, std::string(master.status().message()));
    return 1;
  }
  LOG(INFO) << "serving on " << options.listen << " port=" << (*master)->port()
            << " cluster=" << (*master)->cluster_uuid()
            << " incarnation=" << (*master)->incarnation() << " data=" << options.data_dir;
  int signal = program.WaitForStop();
  LOG(INFO) << "stopping on signal " << signal;
  master->reset();
  return failed ? 1 : 0;
}

}  // namespace appendfs
