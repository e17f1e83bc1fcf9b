#pragma once

#include <optional>
#include <string_view>

namespace appendfs {

// A path such as "/hosts/*/auth", on which an operator can set the rules of a service on all hosts.
struct RulePatternPath {
  std::string_view top;  // with its final slash
  std::string_view name;
};

// Returns nullopt unless the last component but one is the first "*".
inline std::optional<RulePatternPath> ParseRulePattern(std::string_view path) {
  const size_t star = path.find("/*/");
  if (star == path.npos) return std::nullopt;
  const std::string_view name = path.substr(star + 3);
  if (name.empty() || name.find_first_of("/*") != name.npos) return std::nullopt;
  return RulePatternPath{path.substr(0, star + 1), name};
}

}  // namespace appendfs
