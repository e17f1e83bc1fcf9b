#include "common/config/connection_values.h"

#include "common/util/units.h"

namespace appendfs {
namespace {

constexpr uint64_t kMinBytes = 1ull << 20, kMaxBytes = 1ull << 40;

}  // namespace

absl::Status ForEachOption(
    std::string_view list,
    absl::FunctionRef<absl::Status(std::string_view name, std::optional<std::string_view> value)>
        apply) {
  while (!list.empty()) {
    size_t comma = list.find(',');
    // As in mount(8), a value in quotes may have commas.
    if (const size_t quote = list.find("=\""); quote < comma)
      comma = list.find(',', list.find('"', quote + 2));
    const std::string_view option = list.substr(0, comma);
    list.remove_prefix(comma == std::string_view::npos ? list.size() : comma + 1);
    if (option.empty()) continue;
    const size_t equals = option.find('=');
    std::optional<std::string_view> value;
    if (equals != std::string_view::npos) value = option.substr(equals + 1);
    APPENDFS_RETURN_IF_ERROR(apply(option.substr(0, equals), value));
  }
  return absl::OkStatus();
}

std::optional<std::chrono::milliseconds> ReadTimeLimit(std::string_view text) {
  const absl::StatusOr<std::chrono::milliseconds> time = ParseDuration(text);
  if (!time.ok() || *time < std::chrono::milliseconds(1) || *time > std::chrono::hours(24))
    return std::nullopt;
  return *time;
}

std::optional<uint64_t> ReadSize(std::string_view text) {
  const absl::StatusOr<uint64_t> bytes = ParseBytes(text);
  if (!bytes.ok() || *bytes < kMinBytes || *bytes > kMaxBytes) return std::nullopt;
  return *bytes;
}

}  // namespace appendfs
