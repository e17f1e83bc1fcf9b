#include "chunkserver/chunkserver_main.h"

#include <glog/logging.h>
#include <signal.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iostream>
#include <string>
#include <vector>

#include "chunkserver/chunkserver_process.h"
#include "chunkserver/store/scrub/check_directory.h"
#include "chunkserver/store/scrub/explain_directory.h"
#include "common/config/program.h"
#include "common/os/listen_sockets.h"
#include "common/str_cat.h"
#include "common/util/failure_domain.h"

namespace appendfs {
namespace {

constexpr int kGood = 0, kDamaged = 1, kUnchecked = 3;

// Checks one directory and returns its exit code. Sets `identity` to the cluster and server that
// the directory belongs to.
int CheckAndPrint(FileSystem& fs, const std::string& program, const std::string& directory,
                  StoreIdentity& identity) {
  absl::StatusOr<DirectoryCheck> check = CheckDirectory(fs, directory);
  absl::StatusOr<std::vector<FileExplanation>> files;
  if (check.ok()) files = ExplainDirectory(fs, directory);
  if (!check.ok() || !files.ok()) {
    const absl::Status why = check.ok() ? files.status() : check.status();
    PrintError(program, std::string(why.message()));
    return kUnchecked;
  }
  identity = check->identity;
  bool good = check->problems.empty() && check->damaged_replicas == 0;
  for (const FileExplanation& file : *files) {
    std::cout << file.path << ": " << file.what << "\n";
    good = good && file.good;
  }
  for (const std::string& problem : check->problems) std::cout << "PROBLEM " << problem << "\n";
  std::cout << StrCat(directory, ": server ", check->identity.server, ", ", check->replicas,
                      " replicas (", check->damaged_replicas, " damaged), ", check->bytes,
                      " bytes verified, ", check->journal_groups, " journal groups to replay",
                      check->torn_tail ? ", the last one torn and never acknowledged" : "", ": ",
                      good ? "ok" : "DAMAGED")
            << "\n";
  return good ? kGood : kDamaged;
}

// Implements `appendfs-chunkserver --check DIR...`. Verifies data directories that are not in use
// by a server, and prints on standard output what each file is and what is wrong with it. Returns
// the exit code: 0 if there are no problems, 1 if something is damaged, 3 if a directory cannot be
// checked (the reason goes to standard error).
int CheckProgram(const std::string& program, const std::vector<std::string>& directories) {
  // Unblock all signals. Unlike a server, a check has nothing to finish, so it may be interrupted
  // at any time.
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);
  const std::unique_ptr<FileSystem> fs = MakePosixFileSystem();
  int worst = kGood;
  StoreIdentity first;
  for (const std::string& directory : directories) {
    StoreIdentity identity;
    worst = std::max(worst, CheckAndPrint(*fs, program, directory, identity));
    if (!identity.server) continue;
    if (!first.server) first = identity;
    if (identity.server == first.server && identity.cluster_uuid == first.cluster_uuid) continue;
    std::cout << "PROBLEM " << directory
              << " belongs to a different server or cluster than the first directory\n";
    worst = std::max(worst, kDamaged);
  }
  return worst;
}

}  // namespace

int ChunkserverMain(int argc, char** argv) {
  constexpr char kName[] = "appendfs-chunkserver";
  ChunkserverOptions options;
  options.listen = LoopbackAddress(kChunkserverPort);
  Program program(kName, "Stores chunk replicas and orders appends to them.");
  std::vector<std::string> check;
  program
      .Add("--data-dir", options.data_dirs,
           "Directory for chunk replicas, one per disk; for several, repeat the flag or separate "
           "them with commas")
      .CommaSeparated()
      .TypeName("DIR");
  program.AddArgument("--check", check, "Verify data directories that are not in use, then exit")
      .TypeName("DIR");
  program.Add("--listen", options.listen, "HOST:PORT to serve on")
      .Address(kChunkserverPort, AddressUse::kListen);
  program
      .Add("--advertise", options.advertise,
           "HOST:PORT that clients and other servers use to reach this chunkserver (default: the "
           "--listen address, with a wildcard host such as 0.0.0.0 replaced by this machine's host "
           "name)")
      .Address(kChunkserverPort, AddressUse::kConnect);
  program.Add("--http", options.http,
              "HOST:PORT for /metrics, /healthz and /readyz, or 'none' to disable HTTP (default: "
              "the --listen port plus one)");
  program
      .Add("--master", options.master,
           "HOST:PORT of the master, or a comma-separated list of masters (default: the masters "
           "through which this server joined, otherwise 127.0.0.1:9400)")
      .Addresses(kMasterPort);
  program.Add("--join", options.join,
              "Invitation (join token) for a closed (mutual TLS) cluster, as printed by 'appendfs "
              "admin invite server', or the absolute PATH of a file that contains it; ignored "
              "while this server has a valid identity");
  program.Add("--identity", options.identity,
              "PEM file with this server's private key and certificate for a closed cluster "
              "(default: identity.pem in each data directory)");
  program.Add("--domain", options.domain,
              "Failure domain of this server, from widest to narrowest level, such as "
              "rack=r1,host=h7 (default: host= followed by this machine's host name)");
  const Option park_after = program
                                .Add("--park-after", options.park_after,
                                     "Seconds without an append after which a chunk is parked")
                                .Time(std::chrono::seconds(1));
  const Option park_slow_after =
      program
          .Add("--park-slow-after", options.park_slow_after,
               "Seconds without an append after which the chunk of a slow log is parked; a log is "
               "slow if a shorter pause has already caused it to be parked. The default does not "
               "apply if park-after is set")
          .Time(std::chrono::seconds(1));
  program
      .Add("--scrub-period", options.scrub_period,
           "Days in which the scrub reads and verifies all stored data once; with 0, it runs only "
           "on 'appendfs admin scrub --now'")
      .Time(std::chrono::hours(24));
  program
      .Add("--scrub-rate", options.scrub_rate,
           "Maximum scrub rate for each disk, in MiB per second")
      .Bytes(1 << 20)
      .Range(1, 1 << 20);
  if (int code = program.Parse(argc, argv); code >= 0) return code;
  if (!check.empty()) return CheckProgram(kName, check);
  if (options.data_dirs.empty()) {
    PrintError(kName, "--data-dir is required (see appendfs-chunkserver --help)");
    return 2;
  }

  options.park_after_is_set = park_after.is_set();
  options.park_slow_after_is_set = park_slow_after.is_set();
  if (options.domain.empty()) options.domain = HostDomain();
  if (auto parts = ParseDomain(options.domain); !parts.ok()) {
    PrintError(kName, std::string(parts.status().message()));
    return 2;
  }

  program.ExitOnSignals();
  std::atomic<bool> refused{false};
  auto process = ChunkserverProcess::Start(options, [&](absl::Status why) {
    PrintError(kName, std::string(why.message()));
    refused = true;
    program.Stop();
  });
  if (!process.ok()) {
    PrintError(kName, std::string(process.status().message()));
    return 1;
  }
  LOG(INFO) << "serving " << options.data_dirs.size() << " data directories at "
            << (*process)->address();
  program.WaitForStop();
  LOG(INFO) << "stopping";
  process->reset();
  return refused ? 1 : 0;
}

}  // namespace appendfs
