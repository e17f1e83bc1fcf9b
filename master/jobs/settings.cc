#include "master/jobs/settings.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "master/chunks/fleet_control.h"
#include "master/state/ops/trash_table.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

using Home = SettingSpec::Home;

std::optional<uint64_t> UnlessDefault(const SettingSpec& spec, uint64_t number) {
  return number != spec.default_value ? std::optional(number) : std::nullopt;
}

// Returns the setting's value in `fleet`, or nullopt if it is the default. 0 in the record means
// the default.
std::optional<uint64_t> FindIn(const v1::FleetSettings& fleet, const SettingSpec& spec) {
  if (spec.name == "balance") return UnlessDefault(spec, !fleet.balancing_off());
  const uint64_t number = spec.name == "scatter-width"       ? fleet.scatter_width()
                          : spec.name == "balance-threshold" ? fleet.threshold_percent()
                                                             : fleet.copy_bytes_per_second();
  return UnlessDefault(spec, number ? number : spec.default_value);
}

// Returns the value that an operator has set, or nullopt if there is none.
absl::StatusOr<std::optional<uint64_t>> FindSet(const KeyValueReader& tables,
                                                const SettingSpec& spec) {
  if (spec.home == Home::kFleet) {
    APPENDFS_ASSIGN_OR_RETURN(
        const std::optional<v1::FleetSettings> fleet,
        GetRecord<v1::FleetSettings>(tables, Table::kMeta, layout::kFleetSettingsKey));
    return fleet ? FindIn(*fleet, spec) : std::nullopt;
  }
  if (spec.home == Home::kTrash) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t seconds, TrashKeepSeconds(tables));
    return UnlessDefault(spec, seconds * 1000);
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> bytes,
                            tables.Get(Table::kMeta, StrCat(layout::kSettingPrefix, spec.name)));
  return bytes ? layout::DecodeNumber(*bytes) : std::nullopt;
}

}  // namespace

Settings::Settings(MetaLog& log, ChunkManager& chunks, Trash& trash, ClusterEvents& events,
                   std::map<std::string_view, MasterSetting> master)
    : log_(log), chunks_(chunks), trash_(trash), events_(events), master_(std::move(master)) {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  for (const SettingSpec& spec : AllSettings()) {
    if (spec.home == Home::kFleet || spec.home == Home::kTrash) continue;
    const absl::StatusOr<std::optional<uint64_t>> set = FindSet(*tables, spec);
    if (!set.ok()) LOG(ERROR) << "setting " << spec.name << ": " << set.status().message();
    if (set.ok()) Use(spec, *set);
  }
}

void Settings::Use(const SettingSpec& spec, std::optional<uint64_t> value) {
  if (const auto own = master_.find(spec.name); own != master_.end())
    own->second.use(value.value_or(own->second.started_with));
  if (!spec.for_servers()) return;
  absl::MutexLock lock(&mutex_);
  if (value)
    for_servers_[spec.name] = *value;
  else
    for_servers_.erase(spec.name);
}

void Settings::OnHeartbeat(const v1::HeartbeatRequest& request, v1::HeartbeatResponse& response) {
  absl::MutexLock lock(&mutex_);
  auto& used = used_[request.server_id()];
  for (const v1::ServerSetting& setting : request.settings())
    used[setting.name()] = setting.value();
  for (const auto& [name, value] : for_servers_) {
    v1::ServerSetting& setting = *response.add_settings();
    setting.set_name(std::string(name));
    setting.set_value(value);
  }
}

absl::StatusOr<v1::Setting> Settings::Describe(const KeyValueReader& tables,
                                               const SettingSpec& spec,
                                               const v1::ListServersResponse& servers) const {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<uint64_t> set, FindSet(tables, spec));
  std::vector<std::pair<std::string, uint64_t>> uses;  // the value that each process uses
  if (const auto own = master_.find(spec.name); own != master_.end())
    uses.emplace_back("master", set.value_or(own->second.started_with));
  if (spec.for_servers()) {
    absl::MutexLock lock(&mutex_);
    for (const v1::ServerInfo& server : servers.servers()) {
      const auto used = used_.find(server.server_id());
      if (!server.alive() || used == used_.end()) continue;
      const auto value = used->second.find(std::string(spec.name));
      if (value != used->second.end())
        uses.emplace_back(StrCat("chunkserver ", server.server_id(), " (", server.address(), ")"),
                          value->second);
    }
  }
  // If the setting is not set and all processes were started with the same value, report that
  // value.
  uint64_t value = set.value_or(spec.default_value);
  const bool agree =
      std::ranges::all_of(uses, [&](const auto& use) { return use.second == uses.front().second; });
  if (!set && !uses.empty() && agree) value = uses.front().second;

  v1::Setting setting;
  setting.set_name(std::string(spec.name));
  setting.set_kind(spec.kind);
  setting.set_value(value);
  setting.set_origin(set                           ? v1::Setting::SET
                     : value != spec.default_value ? v1::Setting::FLAG
                                                   : v1::Setting::DEFAULT);
  setting.set_default_value(spec.default_value);
  setting.set_least(spec.min_value);
  setting.set_most(spec.max_value);
  for (std::string_view word : spec.words) setting.add_words(std::string(word));
  setting.set_help(std::string(spec.help));
  for (const auto& [process, used] : uses) {
    if (used == value) continue;
    v1::Setting::Exception& exception = *setting.add_exceptions();
    exception.set_who(process);
    exception.set_value(used);
  }
  return setting;
}

absl::StatusOr<v1::ListSettingsResponse> Settings::List() const {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const v1::ListServersResponse servers = chunks_.ListServers();
  v1::ListSettingsResponse response;
  for (const SettingSpec& spec : AllSettings()) {
    APPENDFS_ASSIGN_OR_RETURN(*response.add_settings(), Describe(*tables, spec, servers));
  }
  return response;
}

void Settings::Log(const SettingSpec& spec, std::optional<uint64_t> value, std::string host,
                   Logged done) {
  const auto then = [&done] {
    return
        [done = std::move(done)](const auto& answer) mutable { std::move(done)(answer.status()); };
  };
  const uint64_t number = value.value_or(spec.default_value);
  if (spec.name == "repair-rate") {
    v1::RepairRequest request;
    request.set_bytes_per_second(number);
    return chunks_.fleet().Repair(request, std::move(host), then());
  }
  if (spec.home == Home::kFleet) {
    v1::BalanceRequest request;
    if (spec.name == "balance")
      request.set_balancing(number ? v1::BalanceRequest::ON : v1::BalanceRequest::OFF);
    else if (spec.name == "scatter-width")
      request.set_scatter_width(static_cast<uint32_t>(number));
    else
      request.set_threshold_percent(static_cast<uint32_t>(number));
    return chunks_.fleet().Balance(request, std::move(host), then());
  }
  if (spec.home == Home::kTrash) {
    v1::SetTrashRequest request;
    request.set_keep_seconds((number + 999) / 1000);
    return trash_.Set(request, then());
  }
  v1::MetaOp op;
  op.mutable_change_setting()->set_name(std::string(spec.name));
  if (value) op.mutable_change_setting()->set_value(*value);
  log_.Propose(std::move(op),
               [done = std::move(done)](const absl::StatusOr<v1::MetaResult>& result) mutable {
                 std::move(done)(result.ok() && result->has_error() ? FromProto(result->error())
                                                                    : result.status());
               });
}

void Settings::Change(const v1::ChangeSettingRequest& request, std::string host, Done done) {
  const absl::StatusOr<const SettingSpec*> found = FindSetting(request.name());
  if (!found.ok()) return std::move(done)(found.status());
  const SettingSpec& spec = **found;
  if (!request.reset() && (request.value() < spec.min_value || request.value() > spec.max_value))
    return std::move(done)(MakeError(
        v1::INVALID, StrCat(spec.name, " cannot be ", FormatSetting(spec, request.value()),
                            ": the allowed range is ", FormatSetting(spec, spec.min_value), " to ",
                            FormatSetting(spec, spec.max_value))));
  const auto value = request.reset() ? std::nullopt : std::optional(request.value());
  Log(spec, value, host,
      [this, &spec, value, host, done = std::move(done)](absl::Status logged) mutable {
        if (!logged.ok()) return std::move(done)(logged);
        Use(spec, value);
        events_.Emit(SettingChanged(spec, value, host));
        v1::ChangeSettingResponse response;
        absl::StatusOr<v1::Setting> setting =
            Describe(*log_.Snapshot(), spec, v1::ListServersResponse());
        if (!setting.ok()) return std::move(done)(setting.status());
        *response.mutable_setting() = *std::move(setting);
        std::move(done)(std::move(response));
      });
}

}  // namespace appendfs
