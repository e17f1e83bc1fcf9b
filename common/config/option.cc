#include "common/config/option.h"

#include <CLI/CLI.hpp>
#include <utility>

#include "common/config/option_values.h"

namespace appendfs {

Option Option::Required(bool is_required) const { return Option(option_->required(is_required)); }

Option Option::Hidden() const { return Option(option_->group("")); }

Option Option::NotInConfigFile() const { return Option(option_->configurable(false)); }

Option Option::TypeName(const std::string& name) const { return Option(option_->type_name(name)); }

Option Option::Variable(const std::string& name) const { return Option(option_->envname(name)); }

Option Option::Needs(Option other) const { return Option(option_->needs(other.option_)); }

Option Option::Excludes(Option other) const { return Option(option_->excludes(other.option_)); }

Option Option::Repeated() const {
  return Option(option_->allow_extra_args(false)->default_str(""));
}

Option Option::CommaSeparated() const { return Option(option_->delimiter(',')).Repeated(); }

Option Option::Time(std::chrono::milliseconds unit) const {
  return Option(option_->transform(TimeIn(unit)));
}

Option Option::Bytes(uint64_t unit) const { return Option(option_->transform(BytesIn(unit))); }

Option Option::Address(int default_port, AddressUse use) const {
  return Option(option_->transform(AddressWith(default_port, use)));
}

Option Option::Addresses(int default_port, bool (*is_exempt)(const std::string&)) const {
  const CLI::Validator addresses = AddressesWith(default_port);
  if (is_exempt == nullptr) return Option(option_->transform(addresses));
  const auto convert = [=](std::string& text) { return is_exempt(text) ? "" : addresses(text); };
  return Option(option_->transform(CLI::Validator(convert, "")));
}

Option Option::Range(uint64_t lowest, uint64_t highest) const {
  return Option(option_->check(CLI::Range(lowest, highest)));
}

Option Option::OneOf(std::vector<std::string> values) const {
  return Option(option_->check(CLI::IsMember(std::move(values))));
}

Option Option::Check(Validator validator) const {
  return Option(option_->check(std::move(validator)));
}

bool Option::is_set() const { return option_ != nullptr && option_->count() > 0; }

}  // namespace appendfs
