#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace appendfs {

// Addresses (host:port) in the order in which they are tried.
using AddressList = std::vector<std::string>;

inline AddressList SplitAddressList(const std::string& comma_separated) {
  AddressList list;
  for (const auto part : absl::StrSplit(comma_separated, ',', absl::SkipWhitespace()))
    list.emplace_back(absl::StripAsciiWhitespace(part));
  return list;
}

// Returns `first`, followed by the addresses of `second` that it lacks.
inline AddressList MergeAddresses(AddressList first, const AddressList& second) {
  for (const std::string& address : second)
    if (std::ranges::count(first, address) == 0) first.push_back(address);
  return first;
}

// Ignores the final dots of host names, which addresses saved by release 0.4.0 lack.
inline bool IsSameAddress(const std::string& one, const std::string& other) {
  return absl::StrReplaceAll(one, {{".:", ":"}}) == absl::StrReplaceAll(other, {{".:", ":"}});
}

inline bool HaveCommonAddress(const AddressList& some, const AddressList& others) {
  return std::ranges::find_first_of(some, others, IsSameAddress) != some.end();
}

// Returns true if only this machine can reach HOST:PORT. For a list, the first address decides.
inline bool IsLoopbackAddress(std::string_view address) {
  return address.starts_with("127.") || address.starts_with("localhost:") ||
         address.starts_with("[::1]:");
}

}  // namespace appendfs
