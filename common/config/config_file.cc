#include "common/config/config_file.h"

#include <cstdlib>
#include <string_view>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/config/config_syntax.h"
#include "common/config/program.h"
#include "common/os/small_input.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "common/util/suggest.h"

namespace appendfs {
namespace {

// Returns true for a list such as [A, B], but not for addresses such as [::1]:9400,m2:9400.
bool BeginsList(std::string_view text) {
  // A join token and a mount's source have a slash after their addresses.
  const std::string_view first = text.substr(0, text.find_first_of(",/"));
  return text.starts_with('[') && !ParseAddress(first, kMasterPort, AddressUse::kListen).ok();
}

std::vector<std::string> Values(std::string_view text) {
  std::vector<std::string> values;
  const bool list = BeginsList(text);
  if (list) {
    text.remove_prefix(1);
    if (text.ends_with(']')) text.remove_suffix(1);
  }
  if (!list && !text.starts_with('"') && !text.starts_with('\'')) return {std::string(text)};
  while (!StripSpace(text).empty()) {
    if (std::string value = TakeConfigValue(text, ","); !value.empty()) values.push_back(value);
    if (text.starts_with(',')) text.remove_prefix(1);
  }
  return values;
}

bool SetByEnvironment(const std::string& name) {
  const char* const value = std::getenv(Program::EnvironmentName(name).c_str());
  return value != nullptr && *value != '\0';
}

std::vector<std::string> OptionNames(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::Option* option : app.get_options())
    if (option->get_configurable())
      for (const std::string& name : option->get_lnames()) names.push_back(name);
  return names;
}

// Returns the subcommand selected by a [section] or by a "subcommand.option" prefix, or `app` if
// there is neither. Returns null if there is no such subcommand.
const CLI::App* Owner(const CLI::App& app, const std::vector<std::string>& parents) {
  const CLI::App* owner = &app;
  for (const std::string& parent : parents) {
    const auto verbs = owner->get_subcommands(
        [&parent](const CLI::App* verb) { return verb->get_name() == parent; });
    if (verbs.empty()) return nullptr;
    owner = verbs.front();
  }
  return owner;
}

}  // namespace

std::string ConfigFile::FormatLocation(int line) const {
  return StrCat(app_.get_config_ptr()->as<std::string>(), ":", line);
}

std::string ConfigFile::LocationOf(const std::string& option) const {
  const auto found = lines_.find(option);
  return found == lines_.end() ? "" : FormatLocation(found->second);
}

std::vector<CLI::ConfigItem> ConfigFile::from_config(std::istream& input) const {
  const auto content = ReadInput(input, app_.get_config_ptr()->as<std::string>());
  if (!content.ok()) throw CLI::ConfigError(std::string(content.status().message()));
  const std::vector<std::string> lines = absl::StrSplit(*content, '\n');
  std::vector<CLI::ConfigItem> items;
  std::vector<std::string> section;
  for (size_t i = 0; i < lines.size(); ++i) {
    const int number = static_cast<int>(i) + 1;
    auto refuse = [&](std::string_view why) {
      throw CLI::ConfigError(StrCat(FormatLocation(number), ": ", why));
    };
    const std::string text(ConfigLineText(lines[i]));
    if (text.empty()) continue;
    const size_t equals = text.find('=');
    if (text.starts_with('[') && text.ends_with(']') && equals == std::string::npos) {
      const std::string name(StripSpace(std::string_view(text).substr(1, text.size() - 2)));
      section.clear();
      if (name != "default" && name != app_.get_name()) section = absl::StrSplit(name, '.');
      continue;
    }

    std::vector<std::string> parents = absl::StrSplit(text.substr(0, equals), '.');
    const std::string name(StripSpace(parents.back()));
    parents.pop_back();
    parents.insert(parents.begin(), section.begin(), section.end());
    const CLI::App* const owner = Owner(app_, parents);
    if (owner == nullptr)
      refuse(StrCat("unknown section [", absl::StrJoin(parents, "."),
                    "]: write lines as NAME = VALUE"));
    const CLI::Option* const option = owner->get_option_no_throw(StrCat("--", name));
    if (option == nullptr || !option->get_configurable()) {
      const std::string word = text.substr(0, text.find(' '));
      if (equals == std::string::npos && owner->get_option_no_throw(StrCat("--", word)))
        refuse(StrCat("'", text, "' has no equals sign: write ", word, " = VALUE"));
      const std::string suggestion = SuggestName(name, OptionNames(*owner));
      refuse(StrCat("'", name, "' is not an option of ", app_.get_name(),
                    suggestion.empty() ? "" : StrCat("; did you mean '", suggestion, "'?")));
    }
    const bool flag = option->get_expected_min() == 0;
    if (equals == std::string::npos && !flag)
      refuse(StrCat("'", name, "' needs a value: write ", name, " = VALUE"));

    std::string value =
        equals == std::string::npos ? "true" : std::string(StripSpace(text.substr(equals + 1)));
    while (BeginsList(value) && !value.ends_with(']') && i + 1 < lines.size())
      value += StrCat(" ", ConfigLineText(lines[++i]));
    // Taken literally, "/a /b" would start a server in a new, empty directory.
    if (value.starts_with('/')) absl::StrReplaceAll({{", /", ",/"}}, &value);
    if (HasTypography(value) || (value.starts_with('/') && value.contains(" /")))
      refuse(StrCat("the value of '", name,
                    "' has a space between paths, a no-break space or a "
                    "typographic quote: write one value as \"A\", and several as [A, B]"));
    std::vector<std::string> values = Values(value);
    std::erase(values, "");
    if (values.empty() || (parents.empty() && SetByEnvironment(name))) continue;
    lines_[name] = number;
    const bool again =
        !items.empty() && items.back().name == name && items.back().parents == parents;
    if (again)
      items.back().inputs.insert(items.back().inputs.end(), values.begin(), values.end());
    else
      items.push_back({parents, name, values});
  }
  return items;
}

}  // namespace appendfs
