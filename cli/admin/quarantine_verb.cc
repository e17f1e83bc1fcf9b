// `appendfs admin quarantine`: lists and saves the replicas that the metadata does not know.
#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "cli/admin/chunk_rescue.h"
#include "cli/admin/verbs.h"
#include "cli/support/chunkserver_admin_client.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/run_command.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr size_t kInspectedPerRequest = 1000;

struct Quarantined {
  v1::QuarantinedReplica replica;
  uint64_t inode = 0, offset = 0;  // where the bytes were appended; the inode is 0 if unknown
  std::string saved_as;
  absl::Status error;  // why the replica could not be inspected or saved
};

// The master knows only the handles. The chunkserver knows which file each replica belonged to.
void InspectQuarantined(std::span<Quarantined*> of_server, const CallOptions& options) {
  const v1::ServerAddress& server = of_server.front()->replica.server();
  const ChunkserverAdminClient client(server.server_id(), server.address(), options);
  absl::Status failure;
  while (!of_server.empty()) {
    const auto page = of_server.first(std::min(of_server.size(), kInspectedPerRequest));
    of_server = of_server.subspan(page.size());
    v1::InspectRequest request;
    for (const Quarantined* one : page) request.add_handles(one->replica.handle());
    const absl::StatusOr<v1::InspectResponse> states =
        failure.ok() ? client.Call(request) : failure;
    failure = states.status();
    for (int i = 0; i < request.handles_size(); ++i) {
      Quarantined& one = *page[static_cast<size_t>(i)];
      one.error = failure;
      if (!states.ok() || i >= states->items_size()) continue;
      const v1::InspectResponse::Item& state = states->items(i);
      if (state.has_error()) one.error = FromProto(state.error());
      if (state.damaged()) one.error = MakeError(v1::REPLICA_DAMAGED, "the replica is damaged");
      one.inode = state.inode();
      one.offset = state.base_offset();
    }
  }
}

absl::StatusOr<std::vector<Quarantined>> ListQuarantined(const MasterAdminClient& master) {
  std::vector<Quarantined> all;
  for (v1::ListQuarantineRequest request;;) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::ListQuarantineResponse page, master.Call(request));
    if (page.replicas().empty()) break;
    for (const v1::QuarantinedReplica& replica : page.replicas()) all.push_back({replica});
    request.set_after(all.back().replica.handle());
  }
  std::map<uint64_t, std::vector<Quarantined*>> by_server;
  for (Quarantined& one : all) by_server[one.replica.server().server_id()].push_back(&one);
  for (auto& [id, of_server] : by_server) InspectQuarantined(of_server, master.options());
  return all;
}

absl::Status SaveQuarantined(ChunkRescue& rescue, const std::string& directory, Quarantined& one) {
  const std::string path =
      StrCat(directory, "/inode-", one.inode, ".offset-", one.offset, ".chunk-",
             one.replica.handle(), ".server-", one.replica.server().server_id());
  const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.get() < 0) return ErrnoError("create", path, errno);
  one.saved_as = path;
  v1::UnknownChunk chunk;
  chunk.set_handle(one.replica.handle());
  chunk.set_length(one.replica.length());
  *chunk.add_replicas() = one.replica.server();
  APPENDFS_ASSIGN_OR_RETURN(const ChunkRescue::Rescued rescued,
                            rescue.Read(chunk, [&](std::string_view bytes) {
                              return WriteAll(file.get(), bytes, path);
                            }));
  if (::fsync(file.get()) != 0) return ErrnoError("sync", path, errno);
  return rescued.error;
}

void PrintQuarantined(const std::vector<Quarantined>& all, bool all_reported, Output& output) {
  if (output.json) {
    Json list = Json::array();
    for (const Quarantined& one : all) {
      list.push_back({{"handle", one.replica.handle()},
                      {"server_id", one.replica.server().server_id()},
                      {"address", one.replica.server().address()},
                      {"length", one.replica.length()},
                      {"inode", one.inode != 0 ? Json(one.inode) : Json()},
                      {"offset", one.inode != 0 ? Json(one.offset) : Json()},
                      {"deleted_in_ms", one.replica.left_ms()},
                      {"error", one.error.ok() ? Json() : Json(std::string(one.error.message()))}});
      if (!one.saved_as.empty()) AddBytes(list.back(), "saved_as", one.saved_as);
    }
    output.out << ToPrettyText(Json{{"replicas", list}, {"all_servers_reported", all_reported}})
               << "\n";
    return;
  }
  if (!all_reported)
    output.out
        << "the list may be incomplete, because chunkservers are down or have yet to report: "
           "see 'appendfs admin status'\n";
  if (all.empty()) {
    if (all_reported) output.out << "no replicas are in quarantine\n";
    return;
  }
  Table table("rrrrrrl");
  table.Add({"CHUNK", "SERVER", "BYTES", "INODE", "OFFSET", "DELETED IN", ""});
  for (const Quarantined& one : all)
    table.Add({StrCat(one.replica.handle()), StrCat(one.replica.server().server_id()),
               StrCat(one.replica.length()), one.inode != 0 ? StrCat(one.inode) : "?",
               one.inode != 0 ? StrCat(one.offset) : "?",
               DurationToString(one.replica.left_ms() / 1000 * 1000),
               PrintableName(one.error.ok() ? one.saved_as : std::string(one.error.message()))});
  output.out << table.Render();
}

absl::StatusOr<ExitCode> ShowQuarantine(const MasterAdminClient& master,
                                        const std::string& directory, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetStatusResponse status,
                            master.Call(v1::GetStatusRequest()));
  // The leader learns of quarantined replicas only from the reports of their servers.
  const bool all_reported = !status.safe_mode() && status.servers_alive() == status.servers_known();
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Quarantined> all, ListQuarantined(master));
  if (!directory.empty() && !all.empty()) {
    APPENDFS_RETURN_IF_ERROR(MakeNewDirectory(directory));
    ChunkRescue rescue(status.cluster_uuid(), master.options());
    for (Quarantined& one : all)
      if (one.error.ok() && one.replica.length() > 0)
        one.error = SaveQuarantined(rescue, directory, one);
  }
  PrintQuarantined(all, all_reported, output);
  const bool is_complete = std::ranges::all_of(all, [](const auto& one) { return one.error.ok(); });
  return all_reported && is_complete ? ExitCode::kDone : ExitCode::kUnhealthy;
}

}  // namespace

void AddQuarantineVerb(CLI::App& admin, Context& context) {
  auto directory = std::make_shared<std::string>();
  CLI::App* verb = AddVerb(
      admin, context, "quarantine",
      "List or save data that belongs to no file, before it is deleted", [&context, directory] {
        // Saving requires operator rights, because the data may belong to any user.
        const absl::Status allowed = directory->empty() ? absl::OkStatus() : MayOperate(context);
        if (!allowed.ok()) return context.Report(allowed);
        return RunAdminCommand(context, [&](const MasterAdminClient& master, Output& output) {
          return ShowQuarantine(master, *directory, output);
        });
      });
  verb->add_option("--save-to", *directory, "Copy each replica into this new local directory");
}

}  // namespace appendfs::cli
