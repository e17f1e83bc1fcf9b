#include "master/jobs/catalogue.h"

#include <array>

#include "common/config/log_level.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/chunks/repair/balancer.h"
#include "master/chunks/repair_options.h"

namespace appendfs {
namespace {

using v1::Setting;
using Home = SettingSpec::Home;

constexpr uint64_t kOneSecond = 1000, kHour = 3600 * kOneSecond, kDay = 24 * kHour;
constexpr uint64_t kMiB = 1 << 20, kTiB = kMiB << 20;
constexpr std::array<std::string_view, 2> kOffOrOn = {"off", "on"};

constexpr SettingSpec kSettings[] = {
    {"archive-cache", Setting::BYTES, Home::kServers, 64 * kMiB, kTiB, 256 * kMiB,
     "Memory in which each chunkserver caches cold data"},
    {"archive-keep", Setting::MILLISECONDS, Home::kMaster, kDay, 3650 * kDay, 7 * kDay,
     "How long one metadata backup per day is kept in the archive's bucket"},
    {"archive-period", Setting::MILLISECONDS, Home::kMaster, kOneSecond, kDay, 600 * kOneSecond,
     "How often new data and the metadata are copied to the archive's bucket, if there is one"},
    {"archive-rate", Setting::BYTES_PER_SECOND, Home::kServers, kMiB, kTiB, 64 * kMiB,
     "Bandwidth limit for uploads, verifications and recalls, per chunkserver"},
    {"archive-sample", Setting::BYTES, Home::kMaster, 0, kTiB, 1024 * kMiB,
     "How much data is read back from the archive's bucket per day, to check it"},
    {"balance", Setting::WORD, Home::kFleet, 0, 1, 1,
     "Whether replicas move from full chunkservers to empty ones", kOffOrOn},
    {"balance-threshold", Setting::PERCENT, Home::kFleet, 1, 100, Balancer::kDefaultThreshold,
     "Allowed difference in disk usage between two chunkservers"},
    {"compress", Setting::WORD, Home::kMaster, 0, 1, 0,
     "Whether files at rest are compressed, unless their directory has its own setting", kOffOrOn},
    {"keep-merged", Setting::MILLISECONDS, Home::kMaster, 15 * kOneSecond, 366 * kDay, 7 * kDay,
     "How long small chunks stay on disk after a merge, so that older backups can be restored"},
    {"key-period", Setting::MILLISECONDS, Home::kMaster, 5 * kOneSecond, 3650 * kDay, 30 * kDay,
     "How often the key of each identity in a closed cluster is rotated"},
    {"log-level", Setting::WORD, Home::kAll, 0, kLogLevels.size() - 1, kInfoLevel,
     "Lowest severity that masters and chunkservers log", kLogLevels},
    {"park-after", Setting::MILLISECONDS, Home::kServers, kOneSecond, kDay, 60 * kOneSecond,
     "Time without an append after which a chunk is parked (marked idle)"},
    {"quarantine-keep", Setting::MILLISECONDS, Home::kMaster, 0, 366 * kDay, 3 * kDay,
     "How long replicas of chunks unknown to the metadata are kept; 0s: delete immediately"},
    {"repair-after", Setting::MILLISECONDS, Home::kMaster, kOneSecond, kDay, 15 * kOneSecond,
     "How long a chunkserver may be down before its chunks are re-replicated"},
    {"repair-rate", Setting::BYTES_PER_SECOND, Home::kFleet, kMiB, kTiB,
     ReplicationThrottleOptions().bytes_per_second,
     "Bandwidth limit for copying chunks, per chunkserver"},
    {"scatter-width", Setting::NUMBER, Home::kFleet, kMinScatterWidth, kMaxScatterWidth,
     RepairOptions().scatter_width,
     "How many chunkservers share chunks with each one; more heal faster, fewer lose data less "
     "often"},
    {"scrub-period", Setting::MILLISECONDS, Home::kServers, 0, 3650 * kDay, 14 * kDay,
     "How often all data is read to detect corruption; 0s: only on request"},
    {"scrub-rate", Setting::BYTES_PER_SECOND, Home::kServers, kMiB, kTiB, 64 * kMiB,
     "Bandwidth limit for scrubbing, per disk"},
    {"slow-append", Setting::MILLISECONDS, Home::kServers, 0, kHour, kOneSecond,
     "Chunkservers log the timing of each append that takes longer than this; 0s: off"},
    {"trash-keep", Setting::MILLISECONDS, Home::kTrash, 0, 36'500 * kDay, 0,
     "How long removed files stay in the trash; 0s: no trash"},
};

}  // namespace

std::span<const SettingSpec> AllSettings() { return kSettings; }

absl::StatusOr<const SettingSpec*> FindSetting(std::string_view name) {
  std::string names;
  for (const SettingSpec& setting : kSettings) {
    if (setting.name == name) return &setting;
    names += StrCat(names.empty() ? "" : ", ", setting.name);
  }
  return MakeError(v1::NO_ENTRY,
                   StrCat("there is no setting '", name, "'; the settings are: ", names));
}

std::string FormatSetting(const SettingSpec& spec, uint64_t value) {
  if (value < spec.words.size()) return std::string(spec.words[value]);
  if (spec.kind == v1::Setting::MILLISECONDS) return DurationToString(value);
  if (spec.kind == v1::Setting::BYTES) return BytesToString(value);
  if (spec.kind == v1::Setting::BYTES_PER_SECOND) return StrCat(BytesToString(value), "/s");
  return StrCat(value, spec.kind == v1::Setting::PERCENT ? "%" : "");
}

ClusterEvent SettingChanged(const SettingSpec& spec, std::optional<uint64_t> value,
                            std::string_view host) {
  return {
      "setting-changed", ClusterEvent::Level::kInfo,
      StrCat(spec.name, " is ", value ? FormatSetting(spec, *value) : "reset to its initial value",
             ", by ", host)};
}

}  // namespace appendfs
