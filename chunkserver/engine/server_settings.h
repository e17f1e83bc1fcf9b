#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "proto/registry.pb.h"

namespace appendfs {

// The settings of this server that operators can change at run time. Each heartbeat response lists
// the overrides; all other settings have their startup values. Built before the heartbeat thread
// starts, and then used only by that thread.
class ServerSettings {
 public:
  enum class Unit { kNone, kMilliseconds, kBytesPerSecond, kBytes };

  // Adds a setting. `apply` is called whenever its value changes. The names and units are defined
  // in master/jobs/catalogue.cc.
  void Add(std::string name, Unit unit, uint64_t initial_value,
           std::function<void(uint64_t)> apply);
  // Like Add, but `apply` is also called when an operator sets the initial value or resets it, and
  // `is_set` says whether the value comes from an operator.
  void AddWithOrigin(std::string name, Unit unit, uint64_t initial_value,
                     std::function<void(uint64_t value, bool is_set)> apply);

  void OnHeartbeat(const v1::HeartbeatResponse& response);
  void FillHeartbeat(v1::HeartbeatRequest& request) const;

 private:
  struct Setting {
    std::string name;
    Unit unit = Unit::kNone;
    uint64_t initial_value = 0;
    uint64_t value = 0;
    bool is_set = false;
    std::function<void(uint64_t value, bool is_set, bool has_changed)> apply;
  };
  std::vector<Setting> settings_;
};

}  // namespace appendfs
