#include "common/util/address.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr int kHighestPort = 65535;

// Returns true for an IPv6 address, which may have a zone, as in fe80::1%eth0.
bool IsV6(std::string_view host) {
  // inet_pton sees neither the interface nor what follows a zero byte. These characters would break
  // the lists, lines and join tokens that the address is written into.
  const auto is_separator = [](unsigned char c) {
    return c <= ' ' || c == 0x7f || c == ',' || c == '/' || c == '[' || c == ']';
  };
  if (std::ranges::any_of(host, is_separator)) return false;
  in6_addr ignored;
  return inet_pton(AF_INET6, std::string(host.substr(0, host.find('%'))).c_str(), &ignored) == 1;
}

bool IsHostCharacter(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return absl::ascii_isalnum(byte) || c == '-' || c == '_' || c == '.' || byte >= 0x80;
}

std::optional<int> Port(std::string_view digits) {
  int port = -1;
  const char* const end = digits.data() + digits.size();
  const auto [last, error] = std::from_chars(digits.data(), end, port);
  if (error != std::errc() || last != end || port < 0 || port > kHighestPort) return std::nullopt;
  return port;
}

}  // namespace

absl::StatusOr<std::string> ParseAddress(std::string_view text, int default_port, AddressUse use) {
  const std::string_view trimmed = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text)));
  auto wrong = [&](std::string_view why) {
    return MakeError(v1::INVALID, StrCat("'", trimmed, "' is not a valid address: ", why));
  };
  const std::string example = StrCat("write HOST:PORT, like logs.example:", default_port);
  if (trimmed.empty()) return wrong(example);
  if (trimmed.find("://") != std::string_view::npos) return wrong(StrCat("it is a URL; ", example));
  if (std::all_of(trimmed.begin(), trimmed.end(), absl::ascii_isdigit))
    return wrong(StrCat("it is a number without a host; ", example));

  std::string_view host = trimmed, port;
  bool has_port = false;
  if (!IsV6(trimmed)) {
    const size_t bracket = trimmed.rfind(']');
    const size_t colon = trimmed.find(':', bracket == std::string_view::npos ? 0 : bracket);
    has_port = colon != std::string_view::npos;
    host = trimmed.substr(0, colon);
    if (has_port) port = trimmed.substr(colon + 1);
  }
  const std::optional<int> number = has_port ? Port(port) : default_port;
  if (!number) return wrong(StrCat("'", port, "' is not a port number; ", example));
  const bool listens = use == AddressUse::kListen;
  if (*number == 0 && !listens) return wrong("cannot connect to port 0");

  const bool brackets = host.starts_with('[') && host.ends_with(']');
  if (brackets) host = host.substr(1, host.size() - 2);
  if (IsV6(host)) return JoinHostAndPort(host, *number);
  if (brackets) return wrong(StrCat("'", host, "' is not an IPv6 address"));
  if (host.empty() || host == "*") {
    if (listens) return StrCat(host, ":", *number);
    return wrong(StrCat("it has no host; ", example));
  }
  const std::string name = absl::AsciiStrToLower(ToAbsl(host));
  if (host.ends_with("..") || !std::all_of(name.begin(), name.end(), IsHostCharacter))
    return wrong(StrCat("'", host, "' is not a host name; ", example));
  return StrCat(name, ":", *number);
}

std::string JoinHostAndPort(std::string_view host, int port) {
  return IsV6(host) ? StrCat("[", host, "]:", port) : StrCat(host, ":", port);
}

std::pair<std::string, std::string> SplitAddress(const std::string& address) {
  const size_t colon = address.rfind(':');
  std::string host = address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return {host, colon == std::string::npos ? "" : address.substr(colon + 1)};
}

absl::StatusOr<std::string> ParseAddresses(std::string_view text, int default_port) {
  std::string all;
  for (const absl::string_view one : absl::StrSplit(ToAbsl(text), ',')) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string address, ParseAddress(FromAbsl(one), default_port));
    all += StrCat(all.empty() ? "" : ",", address);
  }
  return all;
}

}  // namespace appendfs
