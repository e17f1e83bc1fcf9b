#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "cli/support/context.h"
#include "cli/support/format.h"
#include "cli/support/master_admin_client.h"
#include "common/escape.h"
#include "common/str_cat.h"

namespace appendfs::cli {

// Only the nearest rule applies to a file, so a directory's first rule ends every limit that the
// directory has inherited. `expire` and `rotate` warn of those that the command does not mention.

// Returns the rule that applies to `path`, unless it is the directory's own or there is none. An
// error is left to the request that changes the rule.
template <class ListRequest>
auto FindInheritedRule(const MasterAdminClient& master, const std::string& path) {
  ListRequest request;
  request.set_path(path);
  const auto rules = master.Call(request);
  std::optional<std::decay_t<decltype(rules->directories(0))>> rule;
  if (rules.ok() && !rules->directories().empty() && rules->directories(0).path() != path)
    rule = rules->directories(0);
  return rule;
}

// Returns `text` as one argument for a shell.
inline std::string ShellArgument(const std::string& text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+@:";
  if (text.find_first_not_of(kPlain) == text.npos) return text;
  if (EscapeControls(text) == text)
    return StrCat("'", absl::StrReplaceAll(text, {{"'", "'\\''"}}), "'");
  return StrCat("$'", EscapeControls(absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"'", "\\'"}})),
                "'");
}

// Formats a size exactly, in the syntax of ParseBytes.
inline std::string SizeArgument(uint64_t bytes) {
  std::string_view units = "BKMGT";
  for (; units.size() > 1 && bytes % 1024 == 0; bytes /= 1024) units.remove_prefix(1);
  return StrCat(bytes, units.substr(0, 1));
}

// `options` are those of `verb` that would keep the limits of the rule of `ancestor`. The printed
// command repeats the `given` ones that have a value, because this one may not have been applied.
inline void WarnOfHiddenLimits(const Context& context, std::string_view verb,
                               const std::string& path, const std::string& ancestor,
                               const std::vector<std::string>& options,
                               const std::vector<std::pair<std::string, std::string>>& given) {
  if (options.empty()) return;
  const std::string all = absl::StrJoin(options, " ");
  std::string command = StrCat("appendfs ", verb, " ", ShellArgument(path));
  for (const auto& [option, value] : given)
    if (!value.empty()) command += StrCat(" ", option, " ", ShellArgument(value));
  context.Warn(StrCat("a rule for ", PrintableName(path), " replaces the whole rule of ",
                      PrintableName(ancestor), " there, including ", all,
                      "; to keep that, run: ", command, " ", all));
}

}  // namespace appendfs::cli
