#include "master/chunks/cluster/domains.h"

#include <algorithm>

#include "common/str_cat.h"

namespace appendfs {

Spread SpreadOf(std::span<const Domain> replicas) {
  Spread spread{};
  for (size_t level = 0; level < kDomainLevels; ++level)
    for (size_t i = 0; i < replicas.size(); ++i)
      spread[level] +=
          std::none_of(replicas.begin(), replicas.begin() + static_cast<ptrdiff_t>(i),
                       [&](const Domain& before) { return before[level] == replicas[i][level]; });
  return spread;
}

Spread SpreadWith(std::span<const Domain> replicas, const Domain& another) {
  Spread spread = SpreadOf(replicas);
  for (size_t level = 0; level < kDomainLevels; ++level)
    spread[level] += std::ranges::none_of(
        replicas, [&](const Domain& other) { return other[level] == another[level]; });
  return spread;
}

Domain DomainNumbers::Of(std::string_view text, ServerId server) {
  Domain domain{};
  absl::StatusOr<std::vector<std::string>> parts = ParseDomain(text);
  if (!parts.ok()) parts = {StrCat("server=", server)};
  std::string path;
  for (size_t i = 0; i < parts->size(); ++i) {
    // Host 1 of one rack is not host 1 of another.
    path += StrCat(path.empty() ? "" : ",", (*parts)[i]);
    const auto next = static_cast<uint32_t>(numbers_.size() + 1);
    domain[kDomainLevels - parts->size() + i] = numbers_.try_emplace(path, next).first->second;
  }
  return domain;
}

}  // namespace appendfs
