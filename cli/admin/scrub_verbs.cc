#include <CLI/CLI.hpp>
#include <algorithm>
#include <thread>

#include "absl/strings/numbers.h"
#include "cli/admin/disk_json.h"
#include "cli/admin/verbs.h"
#include "cli/support/chunkserver_admin_client.h"
#include "cli/support/format.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/address_list.h"

namespace appendfs::cli {
namespace {

constexpr std::chrono::milliseconds kScrubPollInterval{200};

struct ScrubOptions {
  std::vector<std::string> servers;  // chunkserver IDs or addresses; empty means all
  bool now = false;
  bool wait = false;
};

// One chunkserver and its latest scrub status.
struct ScrubTarget {
  v1::ServerInfo server;
  std::unique_ptr<ChunkserverAdminClient> chunkserver;
  absl::StatusOr<v1::GetScrubResponse> answer = v1::GetScrubResponse();
  uint64_t since_ns = 0;  // server time after which the requested scrub pass must start
  std::chrono::steady_clock::time_point answered = std::chrono::steady_clock::now();

  // Polls the server. It may be restarting, so its last response stays in effect until it has been
  // unreachable for `timeout`.
  void Poll(std::chrono::milliseconds timeout) {
    const auto now = std::chrono::steady_clock::now();
    absl::StatusOr<v1::GetScrubResponse> next = chunkserver->Call(v1::GetScrubRequest());
    if (next.ok()) answered = std::chrono::steady_clock::now();
    if (next.ok() || now - answered > timeout) answer = std::move(next);
  }
  bool Done() const {
    if (!answer.ok()) return true;
    return std::all_of(answer->disks().begin(), answer->disks().end(),
                       [this](const v1::DiskInfo& disk) {
                         const v1::ScrubInfo& scrub = disk.scrub();
                         return !disk.failure().empty() ||
                                (scrub.pass_ns() == 0 && scrub.checked_ns() >= since_ns);
                       });
  }
  bool IsHealthy() const {
    if (!answer.ok()) return false;
    return std::all_of(
        answer->disks().begin(), answer->disks().end(), [](const v1::DiskInfo& disk) {
          const v1::ScrubInfo& scrub = disk.scrub();
          return disk.failure().empty() && scrub.damaged() == 0 && scrub.last_damaged() == 0;
        });
  }
};

absl::StatusOr<std::vector<ScrubTarget>> Choose(const v1::ListServersResponse& known,
                                                const std::vector<std::string>& selected,
                                                const CallOptions& options) {
  for (const std::string& name : selected)
    if (std::none_of(known.servers().begin(), known.servers().end(), [&](const auto& server) {
          return IsSameAddress(name, server.address()) || name == StrCat(server.server_id());
        }))
      return MakeError(v1::NO_ENTRY,
                       StrCat("'", name, "' is not the ID or address of a chunkserver; ",
                              "'appendfs admin servers' lists them"));
  std::vector<ScrubTarget> chosen;
  for (const v1::ServerInfo& server : known.servers()) {
    const bool named = std::any_of(selected.begin(), selected.end(), [&](const std::string& name) {
      return IsSameAddress(name, server.address()) || name == StrCat(server.server_id());
    });
    if (!selected.empty() && !named) continue;
    ScrubTarget& target = chosen.emplace_back();
    target.server = server;
    target.chunkserver =
        std::make_unique<ChunkserverAdminClient>(server.server_id(), server.address(), options);
  }
  return chosen;
}

void PrintProgress(const std::vector<ScrubTarget>& all, Output& output) {
  if (output.json) {
    Json list = Json::array();
    for (const ScrubTarget& target : all) {
      Json& server = list.emplace_back(Json{{"server_id", target.server.server_id()},
                                            {"address", target.server.address()},
                                            {"answers", target.answer.ok()},
                                            {"disks", Json::array()}});
      if (!target.answer.ok()) {
        server["error"] = std::string(target.answer.status().message());
        continue;
      }
      for (const v1::DiskInfo& disk : target.answer->disks())
        server["disks"].push_back(cli::ToJson(disk));
    }
    output.out << ToPrettyText(list) << "\n";
    return;
  }
  Table table("rlllrrr");
  table.Add({"ID", "DIRECTORY", "VERIFIED SINCE", "STATE", "READ", "LEFT", "DAMAGED"});
  for (const ScrubTarget& target : all) {
    const std::string id = StrCat(target.server.server_id());
    if (!target.answer.ok()) {
      table.Add({id, target.server.address(), "", "no response", "", "", ""});
      continue;
    }
    for (const v1::DiskInfo& disk : target.answer->disks()) {
      const v1::ScrubInfo& scrub = disk.scrub();
      const bool reads = scrub.pass_ns() != 0;
      table.Add({id, PrintableName(disk.directory()),
                 scrub.checked_ns() == 0 ? "never" : LocalTime(scrub.checked_ns()),
                 !disk.failure().empty() ? "failed"
                 : reads                 ? "reading"
                                         : "done",
                 HumanBytes(scrub.done_bytes()), HumanBytes(scrub.left_bytes()),
                 StrCat(reads ? scrub.damaged() : scrub.last_damaged())});
    }
  }
  output.out << table.Render();
}

absl::StatusOr<ExitCode> RunScrub(const ScrubOptions& options, const MasterAdminClient& master,
                                  Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const auto known, master.Call(v1::ListServersRequest()));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<ScrubTarget> all,
                            Choose(known, options.servers, master.options()));
  for (ScrubTarget& target : all) {
    target.answer = options.now ? target.chunkserver->Call(v1::StartScrubRequest())
                                : target.chunkserver->Call(v1::GetScrubRequest());
    if (HasReason(target.answer.status(), v1::ACCESS_DENIED)) return target.answer.status();
    if (options.now && target.answer.ok()) target.since_ns = target.answer->now_ns();
  }
  while (options.wait && !std::all_of(all.begin(), all.end(), std::mem_fn(&ScrubTarget::Done))) {
    std::this_thread::sleep_for(kScrubPollInterval);
    for (ScrubTarget& target : all)
      if (!target.Done()) target.Poll(master.options().timeout);
  }
  PrintProgress(all, output);
  return std::all_of(all.begin(), all.end(), std::mem_fn(&ScrubTarget::IsHealthy))
             ? ExitCode::kDone
             : ExitCode::kUnhealthy;
}

}  // namespace

void AddScrubVerbs(CLI::App& admin, Context& context) {
  auto options = std::make_shared<ScrubOptions>();
  CLI::App* scrub =
      AddVerb(admin, context, "scrub",
              "Show or start the scrub, which verifies the checksums of all data on disk",
              [&context, options] {
                return RunMutatingCommand(
                    context,
                    [options](const MasterAdminClient& master, Output& output) {
                      return RunScrub(*options, master, output);
                    },
                    options->now);
              });
  scrub->add_option("SERVER", options->servers, "IDs or addresses of chunkservers (default: all)");
  scrub->add_flag("--now", options->now, "Start a full pass now");
  scrub->add_flag("--wait", options->wait, "Wait until the pass has finished");
}

}  // namespace appendfs::cli
