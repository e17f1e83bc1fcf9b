// `appendfs admin config`: shows and changes settings at run time.
#include <CLI/CLI.hpp>
#include <algorithm>

#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/parse.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

struct Unit {
  uint64_t factor;
  const char* name;
};
constexpr Unit kTimes[] = {{86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1000, "s"}};
constexpr Unit kSizes[] = {{1ull << 40, "T"}, {1 << 30, "G"}, {1 << 20, "M"}, {1 << 10, "K"}};

// Formats `value` exactly, in the largest unit that gives a whole number.
template <size_t N>
std::string InUnits(uint64_t value, const Unit (&units)[N], const char* smallest) {
  for (const Unit& unit : units)
    if (value > 0 && value % unit.factor == 0) return StrCat(value / unit.factor, unit.name);
  return StrCat(value, smallest);
}

// Formats a value in the syntax that `config set` accepts.
std::string FormatValue(const v1::Setting& setting, uint64_t value) {
  switch (setting.kind()) {
    case v1::Setting::MILLISECONDS: return value ? InUnits(value, kTimes, "ms") : "0s";
    case v1::Setting::BYTES:
    case v1::Setting::BYTES_PER_SECOND: return InUnits(value, kSizes, "");
    case v1::Setting::WORD:
      if (value < static_cast<uint64_t>(setting.words_size()))
        return setting.words(static_cast<int>(value));
      break;
    default: break;
  }
  return StrCat(value);
}

std::string Values(const v1::Setting& setting) {
  std::string all;
  for (int i = 0; i < setting.words_size(); ++i)
    all += StrCat(i == 0 ? "" : i + 1 == setting.words_size() ? " or " : ", ", setting.words(i));
  return all.empty() ? StrCat(FormatValue(setting, setting.least()), " to ",
                              FormatValue(setting, setting.most()))
                     : all;
}

absl::StatusOr<uint64_t> Parse(const v1::Setting& setting, const std::string& text) {
  absl::StatusOr<uint64_t> value = MakeError(v1::INVALID, "");
  switch (setting.kind()) {
    case v1::Setting::MILLISECONDS: {
      if (!ParseDuration(text).ok()) break;  // the error below lists the valid values
      APPENDFS_ASSIGN_OR_RETURN(const auto time, ParseDurationWithUnit(setting.name(), text));
      value = static_cast<uint64_t>(time.count());
      break;
    }
    case v1::Setting::BYTES:
    case v1::Setting::BYTES_PER_SECOND: value = ParseBytes(text); break;
    case v1::Setting::WORD:
      for (int i = 0; i < setting.words_size(); ++i)
        if (setting.words(i) == text) value = i;
      break;
    default: value = ParseCount(text.ends_with('%') ? text.substr(0, text.size() - 1) : text);
  }
  if (value.ok() && *value >= setting.least() && *value <= setting.most()) return value;
  return MakeError(v1::INVALID, StrCat(setting.name(), " cannot be '", text, "': valid values are ",
                                       Values(setting)));
}

const char* UnitName(const v1::Setting& setting) {
  switch (setting.kind()) {
    case v1::Setting::MILLISECONDS: return "ms";
    case v1::Setting::BYTES_PER_SECOND: return "bytes/s";
    case v1::Setting::BYTES: return "bytes";
    case v1::Setting::PERCENT: return "%";
    default: return "";
  }
}

const char* OriginName(const v1::Setting& setting) {
  if (setting.origin() == v1::Setting::SET) return "set";
  return setting.origin() == v1::Setting::FLAG ? "flag" : "default";
}

Json ToJson(const v1::Setting& setting, uint64_t value) {
  return setting.words().empty() ? Json(value) : Json(FormatValue(setting, value));
}

void Print(const std::vector<v1::Setting>& settings, Output& output) {
  Json list = Json::array();
  Table table("lllll");
  table.Add({"NAME", "VALUE", "UNIT", "FROM", "MEANING"});
  std::string exceptions;
  for (const v1::Setting& setting : settings) {
    Json json{{"name", setting.name()},
              {"value", ToJson(setting, setting.value())},
              {"unit", UnitName(setting)},
              {"from", OriginName(setting)},
              {"kept", setting.origin() == v1::Setting::SET},
              {"default", ToJson(setting, setting.default_value())},
              {"help", setting.help()},
              {"exceptions", Json::array()}};
    // A formatted duration already includes its unit.
    const bool time = setting.kind() == v1::Setting::MILLISECONDS;
    table.Add({setting.name(), FormatValue(setting, setting.value()), time ? "" : UnitName(setting),
               OriginName(setting), setting.help()});
    for (const auto& exception : setting.exceptions()) {
      json["exceptions"].push_back(
          {{"who", exception.who()}, {"value", ToJson(setting, exception.value())}});
      exceptions += StrCat(exception.who(), " uses ", setting.name(), " ",
                           FormatValue(setting, exception.value()), "\n");
    }
    list.push_back(std::move(json));
  }
  if (output.json)
    output.out << ToPrettyText(list) << "\n";
  else
    output.out << table.Render() << exceptions;
}

absl::StatusOr<v1::Setting> Find(const MasterAdminClient& master, const std::string& name) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListSettingsResponse all,
                            master.Call(v1::ListSettingsRequest()));
  std::string names;
  for (const v1::Setting& setting : all.settings()) {
    if (setting.name() == name) return setting;
    names += StrCat(names.empty() ? "" : ", ", setting.name());
  }
  return MakeError(v1::NO_ENTRY,
                   StrCat("there is no setting '", name, "'; valid settings: ", names));
}

absl::StatusOr<ExitCode> Get(const MasterAdminClient& master, const std::string& name,
                             Output& output) {
  if (name.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::ListSettingsResponse all,
                              master.Call(v1::ListSettingsRequest()));
    Print({all.settings().begin(), all.settings().end()}, output);
    return ExitCode::kDone;
  }
  APPENDFS_ASSIGN_OR_RETURN(const v1::Setting setting, Find(master, name));
  Print({setting}, output);
  if (!output.json)
    output.out << "Valid values: " << Values(setting) << "; the default is "
               << FormatValue(setting, setting.default_value()) << ".\n";
  return ExitCode::kDone;
}

// Changes a setting, or resets it if `value` is null.
absl::StatusOr<ExitCode> Change(const MasterAdminClient& master, const std::string& name,
                                const std::string* value, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::Setting setting, Find(master, name));
  v1::ChangeSettingRequest request;
  request.set_name(name);
  request.set_reset(value == nullptr);
  if (value) {
    APPENDFS_ASSIGN_OR_RETURN(uint64_t number, Parse(setting, *value));
    request.set_value(number);
  }
  APPENDFS_ASSIGN_OR_RETURN(const auto answer, master.Call(std::move(request)));
  Print({answer.setting()}, output);
  return ExitCode::kDone;
}

}  // namespace

void AddSettingVerbs(CLI::App& admin, Context& context) {
  CLI::App* config = admin.add_subcommand("config", "Show and change settings at run time");
  config->fallthrough();
  config->require_subcommand(1);
  struct Arguments {
    std::string name, value;
  };
  auto arguments = std::make_shared<Arguments>();
  const auto add = [&](const char* verb, const char* help, auto run) {
    const bool changes = verb != std::string_view("get");
    return AddVerb(*config, context, verb, help, [&context, arguments, run, changes] {
      const auto command = [&](const MasterAdminClient& master, Output& output) {
        return run(master, *arguments, output);
      };
      return RunMutatingCommand(context, command, changes);
    });
  };
  add("get", "Show all settings, or one",
      [](const MasterAdminClient& master, const Arguments& of, Output& output) {
        return Get(master, of.name, output);
      })
      ->add_option("NAME", arguments->name, "Show only this setting");
  CLI::App* set = add("set", "Change a setting; the value persists across restarts",
                      [](const MasterAdminClient& master, const Arguments& of, Output& output) {
                        return Change(master, of.name, &of.value, output);
                      });
  set->add_option("NAME", arguments->name, "Name of the setting, from 'admin config get'")
      ->required();
  set->add_option("VALUE", arguments->value, "New value, such as 50M, 2h, 10%, on or warning")
      ->required();
  add("reset", "Reset a setting to its command-line value or default",
      [](const MasterAdminClient& master, const Arguments& of, Output& output) {
        return Change(master, of.name, nullptr, output);
      })
      ->add_option("NAME", arguments->name, "Name of the setting, from 'admin config get'")
      ->required();
}

}  // namespace appendfs::cli
