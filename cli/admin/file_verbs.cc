#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "cli/admin/verbs.h"
#include "cli/admin/whole_file.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/master_paths.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/chunk_state.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

std::string_view StateName(const v1::ReplicaInfo& replica) {
  if (!replica.reachable()) return "unreachable";
  if (replica.damaged()) return "damaged";
  if (replica.differs()) return "not what was sealed";
  if (replica.missing()) return "missing";
  if (replica.sealed()) return "sealed";
  if (replica.lagging()) return "behind";
  return replica.primary() ? "primary" : "open";
}

// Returns the chunk's final length if it is sealed or parked, and otherwise the length of its
// longest reachable, undamaged replica.
uint64_t LengthOf(const v1::ChunkInfo& info) {
  if (info.chunk().state() == v1::SEALED || info.chunk().state() == v1::PARKED)
    return info.chunk().length();
  uint64_t longest = 0;
  for (const v1::ReplicaInfo& replica : info.replicas())
    if (replica.reachable() && !replica.damaged()) longest = std::max(longest, replica.length());
  return longest;
}

uint64_t SizeOf(const v1::GetFileResponse& file) {
  uint64_t size = file.attributes().sealed_bytes();
  for (const v1::ChunkInfo& info : file.chunks())
    if (info.chunk().state() != v1::SEALED) size += LengthOf(info);
  return size;
}

Json ToJson(const v1::ReplicaInfo& replica) {
  return {{"server_id", replica.server_id()},
          {"address", replica.address()},
          {"state", StateName(replica)},
          {"epoch", replica.epoch()},
          {"length", replica.length()},
          {"sealed", replica.sealed()},
          {"damaged", replica.damaged()},
          {"differs", replica.differs()},
          {"reachable", replica.reachable()},
          {"primary", replica.primary()},
          {"stored_bytes", replica.stored_bytes()}};
}

Json ToJson(const v1::ChunkInfo& info) {
  const v1::Chunk& chunk = info.chunk();
  Json json{{"index", chunk.index()},        {"handle", chunk.handle()},
            {"epoch", chunk.epoch()},        {"state", NameOf(chunk.state())},
            {"offset", chunk.base_offset()}, {"length", LengthOf(info)},
            {"capacity", chunk.capacity()},  {"primary_id", chunk.primary_id()}};
  if (chunk.state() == v1::SEALED) json["crc32c"] = absl::StrFormat("%08x", chunk.crc32c());
  if (!info.sha256().empty()) json["sha256"] = absl::BytesToHexString(ToAbsl(info.sha256()));
  json["tier"] = chunk.tier() == v1::TIER_LOCAL  ? "local"
                 : chunk.tier() == v1::TIER_COLD ? "cold"
                                                 : "archived";
  json["replicas"] = Json::array();
  for (const v1::ReplicaInfo& replica : info.replicas())
    json["replicas"].push_back(ToJson(replica));
  return json;
}

// Returns why retention prevents the file's removal, or an empty string if it does not.
std::string RetentionReason(const v1::FileRetention& retention) {
  if (retention.left_seconds() == 0) return "";
  const std::string time = DurationToString(retention.left_seconds() * 1000);
  return retention.open() ? StrCat("cannot be removed until ", time, " after its last append")
                          : StrCat("cannot be removed for ", time);
}

bool IsCompressed(const v1::GetFileResponse& file) {
  return std::ranges::any_of(file.chunks(), [](const v1::ChunkInfo& info) {
    return std::ranges::any_of(info.replicas(), &v1::ReplicaInfo::stored_bytes);
  });
}

absl::StatusOr<v1::FileRetention> RetentionOf(const MasterAdminClient& master,
                                              const std::string& path) {
  v1::GetRetentionRequest request;
  request.set_path(path);
  absl::StatusOr<v1::GetRetentionResponse> retention = master.Call(std::move(request));
  if (!retention.ok()) return retention.status();
  return std::move(*retention->mutable_file());
}

// Rejects a numeric argument that is also the name of a file in the root directory. The user may
// mean that file, and force-sealing the wrong chunk loses data permanently. A leading "+" makes the
// argument a chunk handle.
absl::Status CheckNotAFileName(const MasterAdminClient& master, const std::string& handle) {
  v1::GetFileRequest request;
  request.set_path(StrCat("/", handle));
  request.mutable_page()->set_limit(1);
  const absl::StatusOr<v1::GetFileResponse> found = master.Call(std::move(request));
  if (HasReason(found.status(), v1::NO_ENTRY)) return absl::OkStatus();
  if (!found.ok()) return found.status();
  if (found->attributes().type() != v1::REGULAR) return absl::OkStatus();
  return MakeError(v1::INVALID, StrCat(handle, ": is also a file name: write /", handle,
                                       " for the file, or +", handle, " for the chunk"));
}

}  // namespace

void PrintFile(const std::string& path, const v1::GetFileResponse& file,
               const v1::FileRetention& retention, Output& output) {
  const v1::Attributes& attributes = file.attributes();
  if (output.json) {
    Json json;
    AddBytes(json, "path", path);
    json["inode"] = attributes.inode();
    json["type"] = TypeName(attributes.type());
    json["size"] = SizeOf(file);
    json["sealed_bytes"] = attributes.sealed_bytes();
    json["sealed"] = retention.sealed();
    json["kept_seconds"] = retention.left_seconds();
    json["rotated"] = attributes.rotated();
    json["openers_complete"] = !file.openers_incomplete();
    json["openers"] = Json::array();
    for (const v1::FileOpener& opener : file.openers())
      json["openers"].push_back({{"client_id", opener.client_id()},
                                 {"description", ToValidUtf8(opener.description())},
                                 {"appends", opener.appends()}});
    json["chunks"] = Json::array();
    for (const v1::ChunkInfo& info : file.chunks()) json["chunks"].push_back(ToJson(info));
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  output.out << PrintableName(path) << ": inode " << attributes.inode() << ", "
             << TypeName(attributes.type());
  if (attributes.type() == v1::REGULAR)
    output.out << ", " << SizeOf(file) << " bytes, " << Counted(file.chunks_size(), "chunk")
               << (attributes.rotated() ? ", rotated" : "")
               << (retention.sealed() ? ", sealed" : "");
  output.out << "\n";
  if (const std::string why = RetentionReason(retention); !why.empty()) output.out << why << "\n";
  for (const v1::FileOpener& opener : file.openers())
    output.out << "open for " << (opener.appends() ? "appending" : "reading") << " by client "
               << opener.client_id() << ", " << EscapeControls(opener.description()) << "\n";
  if (file.openers_incomplete())
    output.out << "more clients may have it open: some have not reported to the new leader yet\n";
  const bool is_compressed = IsCompressed(file);
  Table table("rrrlrrllrr");
  table.Add({"CHUNK", "HANDLE", "EPOCH", "STATE", "OFFSET", "LENGTH", "REPLICA", "STATE", "LENGTH",
             is_compressed ? "STORED" : ""});
  for (const v1::ChunkInfo& info : file.chunks()) {
    const v1::Chunk& chunk = info.chunk();
    std::vector<std::string> row{StrCat(chunk.index()),       StrCat(chunk.handle()),
                                 StrCat(chunk.epoch()),       std::string(NameOf(chunk.state())),
                                 StrCat(chunk.base_offset()), StrCat(LengthOf(info))};
    for (const v1::ReplicaInfo& replica : info.replicas()) {
      row.insert(row.end(), {StrCat(replica.server_id(), " ", replica.address()),
                             std::string(StateName(replica)), StrCat(replica.length()),
                             replica.stored_bytes() > 0 ? StrCat(replica.stored_bytes()) : ""});
      table.Add(std::move(row));
      row.assign(6, "");
    }
    if (info.replicas().empty()) {
      const bool is_local = chunk.tier() == v1::TIER_LOCAL;
      row.insert(row.end(), {is_local ? "none" : "the bucket", is_local ? "" : "cold", ""});
      table.Add(std::move(row));
    }
  }
  if (file.chunks_size() > 0) output.out << table.Render();
}

void PrintForcedSeal(const v1::ForceSealResponse& seal, Output& output) {
  if (output.json) {
    auto ids = [](const auto& servers) {
      Json list = Json::array();
      for (const v1::ServerAddress& server : servers) list.push_back(server.server_id());
      return list;
    };
    Json json{{"handle", seal.handle()},        {"inode", seal.inode()},
              {"offset", seal.base_offset()},   {"sealed", seal.sealed()},
              {"length", seal.length()},        {"answering", ids(seal.answering())},
              {"missing", ids(seal.missing())}, {"warning", seal.warning()}};
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  output.out << "WARNING: " << seal.warning() << "\n";
  if (seal.sealed())
    output.out << "chunk " << seal.handle() << " is sealed at " << seal.length() << " bytes\n";
  else
    output.out << "nothing was changed; to seal the chunk anyway, add --yes-lose-data\n";
}

void AddFileVerbs(CLI::App& admin, Context& context) {
  auto path = std::make_shared<std::string>();
  CLI::App* file =
      AddVerb(admin, context, "file", "Show a file's chunks and replicas", [&context, path] {
        return RunAdminCommand(
            context,
            [&](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::GetFileRequest request;
              APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(), MasterPaths(context).Find(*path));
              absl::StatusOr<v1::GetFileResponse> found = GetWholeFile(master, request);
              if (!found.ok()) return WithPath(*path, found.status());
              APPENDFS_ASSIGN_OR_RETURN(const v1::FileRetention retention,
                                        RetentionOf(master, request.path()));
              PrintFile(request.path(), *found, retention, output);
              return ExitCode::kDone;
            });
      });
  context.ReadsPath(file->add_option("PATH", *path, "File to inspect"))->required();

  struct Force {
    std::string what;
    bool lose_data = false;
  };
  auto force = std::make_shared<Force>();
  CLI::App* seal = AddVerb(
      admin, context, "force-seal",
      "Seal a chunk after the permanent loss of its servers; may lose data", [&context, force] {
        return RunMutatingCommand(
            context,
            [&](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::ForceSealRequest request;
              uint64_t handle = 0;
              if (absl::SimpleAtoi(force->what, &handle)) {
                APPENDFS_RETURN_IF_ERROR(CheckNotAFileName(master, force->what));
                request.set_handle(handle);
              } else {
                APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(),
                                          MasterPaths(context).Find(force->what));
              }
              request.set_lose_data(force->lose_data);
              absl::StatusOr<v1::ForceSealResponse> answer = master.Call(std::move(request));
              if (!answer.ok()) return WithPath(force->what, answer.status());
              PrintForcedSeal(*answer, output);
              return answer->sealed() ? ExitCode::kDone : ExitCode::kUnhealthy;
            });
      });
  context
      .ChangesPath(seal->add_option("PATH|HANDLE", force->what,
                                    "A file (selects its last chunk), or a chunk handle"))
      ->required();
  seal->add_flag("--yes-lose-data", force->lose_data,
                 "Accept the data loss; without this flag, only show what may be lost");
}

}  // namespace appendfs::cli
