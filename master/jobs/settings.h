#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "master/base/events.h"
#include "master/chunks/chunk_manager.h"
#include "master/jobs/catalogue.h"
#include "master/jobs/trash.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// Manages the runtime settings: the values that operators have set, and the values that each
// process uses. A change is logged first, by the component that stores the setting. Chunkservers
// get their settings in heartbeat responses, and report the values that they use in each heartbeat.
//
// Owned by `LeaderState`. The log must be stopped before this is destroyed. Thread-safe.
class Settings {
 public:
  // A setting that the master applies itself: its value at startup, and the function that changes
  // it.
  struct MasterSetting {
    uint64_t started_with = 0;
    std::function<void(uint64_t)> use;
  };
  // Applies all stored settings immediately. A setting that is not stored goes back to the master's
  // startup value, because an earlier term may have left another value in use.
  Settings(MetaLog& log, ChunkManager& chunks, Trash& trash, ClusterEvents& events,
           std::map<std::string_view, MasterSetting> master);

  // Returns all settings, or INPUT_OUTPUT if the metadata cannot be read.
  absl::StatusOr<v1::ListSettingsResponse> List() const;

  using Done = absl::AnyInvocable<void(absl::StatusOr<v1::ChangeSettingResponse>) &&>;
  // Changes or resets a setting. `host` names the requester in the event. Fails with NO_ENTRY for
  // an unknown setting, INVALID for a value out of range, or an error of the log.
  void Change(const v1::ChangeSettingRequest& request, std::string host, Done done);

  void OnHeartbeat(const v1::HeartbeatRequest& request, v1::HeartbeatResponse& response);

 private:
  using Logged = absl::AnyInvocable<void(absl::Status) &&>;
  void Log(const SettingSpec& spec, std::optional<uint64_t> value, std::string host, Logged done);
  void Use(const SettingSpec& spec, std::optional<uint64_t> value);
  absl::StatusOr<v1::Setting> Describe(const KeyValueReader& tables, const SettingSpec& spec,
                                       const v1::ListServersResponse& servers) const;

  MetaLog& log_;
  ChunkManager& chunks_;
  Trash& trash_;
  ClusterEvents& events_;
  const std::map<std::string_view, MasterSetting> master_;

  mutable absl::Mutex mutex_;
  // The chunkserver settings that operators have set.
  std::map<std::string_view, uint64_t> for_servers_ ABSL_GUARDED_BY(mutex_);
  // The values that each chunkserver reports, by server id.
  std::map<uint64_t, std::map<std::string, uint64_t>> used_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
