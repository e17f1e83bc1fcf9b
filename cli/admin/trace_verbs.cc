// `appendfs admin trace`: shows a latency breakdown of individual appends.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <set>

#include "cli/admin/trace_report.h"
#include "cli/admin/verbs.h"
#include "cli/support/chunkserver_admin_client.h"
#include "cli/support/master_paths.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// Timeout for fetching the trace of one chunkserver.
constexpr std::chrono::milliseconds kServerTimeout{3000};
// Only a file's last chunks are queried, because the traces do not reach further back.
constexpr int kChunks = 4;

struct TraceOptions {
  std::string path;
  uint64_t client = 0, sequence = 0;
  uint32_t count = 1;
};

absl::StatusOr<ExitCode> RunTrace(const TraceOptions& options, const MasterAdminClient& master,
                                  const Context& context, Output& output) {
  if (options.path.empty() && (options.client == 0 || options.sequence == 0))
    return MakeError(v1::INVALID, "give a file, or select a batch with --client and --sequence");
  v1::TraceAppendsRequest request;
  request.set_client_id(options.client);
  request.set_sequence(options.sequence);
  request.set_limit(options.count);
  std::set<uint64_t> members;  // IDs of the chunkservers to query; empty means all
  if (!options.path.empty()) {
    v1::GetFileRequest about;
    APPENDFS_ASSIGN_OR_RETURN(*about.mutable_path(), MasterPaths(context).Find(options.path));
    about.mutable_page()->set_at_end(true);
    about.mutable_page()->set_limit(kChunks);
    absl::StatusOr<v1::GetFileResponse> found = master.Call(about);
    if (!found.ok()) return WithPath(options.path, found.status());
    const v1::GetFileResponse& file = *found;
    const int first = std::max(file.chunks_size() - kChunks, 0);
    for (int i = first; i < file.chunks_size(); ++i) {
      request.add_handles(file.chunks(i).chunk().handle());
      for (const v1::ReplicaInfo& replica : file.chunks(i).replicas())
        members.insert(replica.server_id());
    }
    if (request.handles().empty())
      return MakeError(v1::NO_ENTRY, StrCat(options.path, ": nothing was ever appended to it"));
  }

  APPENDFS_ASSIGN_OR_RETURN(const v1::ListServersResponse servers,
                            master.Call(v1::ListServersRequest()));
  CallOptions call_options = master.options();
  call_options.timeout = std::min(call_options.timeout, kServerTimeout);
  ServerTraces traces;
  std::vector<absl::Status> errors;
  for (const v1::ServerInfo& server : servers.servers()) {
    if (!server.alive() || (!members.empty() && !members.contains(server.server_id()))) continue;
    const ChunkserverAdminClient client(server.server_id(), server.address(), call_options);
    auto trace = client.Call(request);
    if (trace.ok())
      traces.emplace_back(server.server_id(), *std::move(trace));
    else
      errors.push_back(trace.status());
  }
  const std::vector<AppendTimeline> timelines = BuildTimelines(traces, options.count);
  if (timelines.empty() && !errors.empty()) return errors.front();
  if (timelines.empty())
    return MakeError(v1::NO_ENTRY,
                     "no trace of such an append: chunkservers keep only the last few thousand "
                     "steps, and lose them on restart");
  if (output.json) {
    Json json = Json::array();
    for (const AppendTimeline& timeline : timelines) json.push_back(ToJson(timeline));
    output.out << ToPrettyText(json) << "\n";
    return ExitCode::kDone;
  }
  for (const AppendTimeline& timeline : timelines)
    output.out << (&timeline == &timelines.front() ? "" : "\n") << ToTable(timeline);
  for (const absl::Status& status : errors)
    output.out << "no response: " << status.message() << "\n";
  return ExitCode::kDone;
}

}  // namespace

void AddTraceVerbs(CLI::App& admin, Context& context) {
  auto options = std::make_shared<TraceOptions>();
  CLI::App* trace = AddVerb(
      admin, context, "trace", "Show a latency breakdown of the most recent appends to a file",
      [&context, options] {
        return RunAdminCommand(context, [&](const MasterAdminClient& master, Output& output) {
          return RunTrace(*options, master, context, output);
        });
      });
  context.ReadsPath(trace->add_option("PATH", options->path, "File to trace"));
  trace->add_option("--client", options->client, "Show only batches of this client ID");
  trace->add_option("--sequence", options->sequence,
                    "Show only the batch with this sequence number");
  trace
      ->add_option("-n,--count", options->count,
                   "Number of most recent appends to show (default: 1)")
      ->check(CLI::Range(1, 1000));
}

}  // namespace appendfs::cli
