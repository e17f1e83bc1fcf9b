#include "chunkserver/engine/server_settings.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs {
namespace {

std::string WithUnit(uint64_t value, ServerSettings::Unit unit) {
  if (unit == ServerSettings::Unit::kMilliseconds) return DurationToString(value);
  if (unit == ServerSettings::Unit::kBytesPerSecond) return StrCat(BytesToString(value), "/s");
  if (unit == ServerSettings::Unit::kBytes) return BytesToString(value);
  return StrCat(value);
}

}  // namespace

void ServerSettings::Add(std::string name, Unit unit, uint64_t initial_value,
                         std::function<void(uint64_t)> apply) {
  settings_.push_back({std::move(name), unit, initial_value, initial_value, false,
                       [apply = std::move(apply)](uint64_t value, bool, bool has_changed) {
                         if (has_changed) apply(value);
                       }});
}

void ServerSettings::AddWithOrigin(std::string name, Unit unit, uint64_t initial_value,
                                   std::function<void(uint64_t, bool)> apply) {
  settings_.push_back(
      {std::move(name), unit, initial_value, initial_value, false,
       [apply = std::move(apply)](uint64_t value, bool is_set, bool) { apply(value, is_set); }});
}

void ServerSettings::OnHeartbeat(const v1::HeartbeatResponse& response) {
  for (Setting& setting : settings_) {
    const auto set = std::ranges::find(response.settings(), setting.name, &v1::ServerSetting::name);
    const bool is_set = set != response.settings().end();
    const uint64_t value = is_set ? set->value() : setting.initial_value;
    const bool has_changed = std::exchange(setting.value, value) != value;
    if (std::exchange(setting.is_set, is_set) == is_set && !has_changed) continue;
    LOG_IF(INFO, has_changed) << "setting " << setting.name << "=" << WithUnit(value, setting.unit);
    setting.apply(value, is_set, has_changed);
  }
}

void ServerSettings::FillHeartbeat(v1::HeartbeatRequest& request) const {
  for (const Setting& setting : settings_) {
    v1::ServerSetting& reported = *request.add_settings();
    reported.set_name(setting.name);
    reported.set_value(setting.value);
  }
}

}  // namespace appendfs
