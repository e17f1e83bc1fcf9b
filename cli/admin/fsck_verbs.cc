#include <CLI/CLI.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "cli/admin/fsck_report.h"
#include "cli/admin/verbs.h"
#include "cli/support/chunkserver_admin_client.h"
#include "cli/support/master_paths.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/status.h"
#include "proto/fsck.pb.h"

namespace appendfs::cli {
namespace {

// Makes chunkservers read replicas from disk and verify their checksums. All servers work in
// parallel, on two replicas at a time each. Not thread-safe.
class ReplicaReader {
 public:
  explicit ReplicaReader(CallOptions options);

  // Verifies every available replica in `page` and records the outcome there. On ACCESS_DENIED, the
  // contents of `page` must not be used.
  absl::Status Read(v1::CheckTreeResponse& page);
  uint64_t bytes() const { return bytes_; }

 private:
  const CallOptions options_;
  // The chunkserver clients, keyed by server ID.
  std::map<uint64_t, std::unique_ptr<ChunkserverAdminClient>> servers_;
  std::atomic<uint64_t> bytes_{0};
};

// Concurrent reads per chunkserver; matches the number of verification threads on a chunkserver.
constexpr size_t kReadsPerServer = 2;
// The shortest RPC timeout; enough to read a 64 MiB chunk from a busy disk.
constexpr std::chrono::seconds kMinTimeout{60};

struct Work {
  uint64_t handle;
  v1::ReplicaInfo* replica;
  absl::Status answer = absl::OkStatus();
};

void RecordResult(const absl::Status& status, v1::ReplicaInfo& replica) {
  if (HasReason(status, v1::UNKNOWN_CHUNK))
    replica.set_missing(true);
  else if (HasReason(status, v1::CHECKSUM_MISMATCH) || HasReason(status, v1::REPLICA_DAMAGED) ||
           HasReason(status, v1::INPUT_OUTPUT))
    replica.set_damaged(true);
  else if (!status.ok())
    replica.set_reachable(false);
}

CallOptions WithLongTimeout(CallOptions options) {
  options.timeout = std::max<std::chrono::milliseconds>(options.timeout, kMinTimeout);
  return options;
}

ReplicaReader::ReplicaReader(CallOptions options) : options_(WithLongTimeout(std::move(options))) {}

absl::Status ReplicaReader::Read(v1::CheckTreeResponse& page) {
  std::map<uint64_t, std::vector<Work>> work;  // the replicas to verify, keyed by server ID
  for (v1::TreeFile& file : *page.mutable_files())
    for (v1::ChunkInfo& info : *file.mutable_chunks())
      for (v1::ReplicaInfo& replica : *info.mutable_replicas())
        if (replica.reachable() && !replica.damaged() && !replica.missing())
          work[replica.server_id()].push_back({info.chunk().handle(), &replica});
  std::vector<std::thread> threads;
  for (auto& [id, list] : work) {
    std::unique_ptr<ChunkserverAdminClient>& server = servers_[id];
    if (!server)
      server =
          std::make_unique<ChunkserverAdminClient>(id, list.front().replica->address(), options_);
    auto next = std::make_shared<std::atomic<size_t>>(0);
    for (size_t i = 0; i < std::min(kReadsPerServer, list.size()); ++i)
      threads.emplace_back([this, &list = list, &client = *server, next] {
        for (size_t at = (*next)++; at < list.size(); at = (*next)++) {
          v1::VerifyChunkRequest request;
          request.set_handle(list[at].handle);
          const auto read = client.Call(request);
          if (read.ok()) bytes_ += read->bytes();
          list[at].answer = read.status();
        }
      });
  }
  for (std::thread& thread : threads) thread.join();
  for (const auto& [id, list] : work)
    for (const Work& one : list) {
      if (HasReason(one.answer, v1::ACCESS_DENIED)) return one.answer;
      RecordResult(one.answer, *one.replica);
    }
  return absl::OkStatus();
}

struct FsckOptions {
  std::string path = "/";
  bool read = false;
};

absl::StatusOr<ExitCode> RunFsck(const FsckOptions& options, const MasterAdminClient& master,
                                 const Context& context, Output& output) {
  v1::CheckTreeRequest request;
  APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(), MasterPaths(context).Find(options.path));
  FsckReport report(output);
  ReplicaReader reader(master.options());
  for (bool more = true; more;) {
    absl::StatusOr<v1::CheckTreeResponse> page = master.Call(request);
    if (!page.ok()) return WithPath(options.path, page.status());
    if (options.read) APPENDFS_RETURN_IF_ERROR(reader.Read(*page));
    report.Add(*page);
    more = page->has_next();
    *request.mutable_after() = page->next();
  }
  report.Finish(options.read ? std::optional(reader.bytes()) : std::nullopt);
  return report.healthy() ? ExitCode::kDone : ExitCode::kUnhealthy;
}

}  // namespace

void AddFsckVerbs(CLI::App& admin, Context& context) {
  auto options = std::make_shared<FsckOptions>();
  CLI::App* fsck =
      AddVerb(admin, context, "fsck", "Check the replicas of every file", [&context, options] {
        return RunAdminCommand(context, [&](const MasterAdminClient& master, Output& output) {
          return RunFsck(*options, master, context, output);
        });
      });
  context.ReadsPath(
      fsck->add_option("PATH", options->path, "Directory or file to check (default: /)"));
  fsck->add_flag("--read", options->read,
                 "Also read every replica from disk and verify its checksums");
}

}  // namespace appendfs::cli
