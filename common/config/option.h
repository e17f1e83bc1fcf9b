#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/util/address.h"

namespace CLI {
class Option;
}

namespace appendfs {

// Refers to an option of a Program. It keeps CLI11's header, which adds about ten seconds of
// compile time to each unit, out of the daemons.
class Option {
 public:
  // Returns an error message, or "" if the value is valid.
  using Validator = std::function<std::string(const std::string&)>;

  Option() = default;
  explicit Option(CLI::Option* option) : option_(option) {}

  Option Required(bool is_required = true) const;
  Option Hidden() const;
  Option NotInConfigFile() const;
  Option TypeName(const std::string& name) const;
  Option Variable(const std::string& name) const;
  Option Needs(Option other) const;
  Option Excludes(Option other) const;
  // Makes a list take one argument each time that its flag is given.
  Option Repeated() const;
  Option CommaSeparated() const;

  // These convert the value as option_values.h describes.
  Option Time(std::chrono::milliseconds unit) const;
  Option Bytes(uint64_t unit) const;
  Option Address(int default_port, AddressUse use) const;
  Option Addresses(int default_port, bool (*is_exempt)(const std::string&) = nullptr) const;

  Option Range(uint64_t lowest, uint64_t highest) const;
  Option OneOf(std::vector<std::string> values) const;
  Option Check(Validator validator) const;

  // Returns true if the user has set the option. Call it after Program::Parse.
  bool is_set() const;
  bool operator==(const Option&) const = default;

 private:
  CLI::Option* option_ = nullptr;
};

}  // namespace appendfs
