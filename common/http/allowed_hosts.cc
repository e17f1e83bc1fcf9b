#include "common/http/allowed_hosts.h"

#include <arpa/inet.h>
#include <unistd.h>

#include "common/util/address.h"

namespace appendfs {
namespace {

// Returns the normalized host without the port and a final dot, or "" if `address` is invalid.
std::string HostOf(std::string_view address) {
  const absl::StatusOr<std::string> parsed = ParseAddress(address, kMasterPort);
  return parsed.ok() ? parsed->substr(0, parsed->find_last_not_of('.', parsed->rfind(':') - 1) + 1)
                     : "";
}

bool IsAddress(const std::string& host) {
  in_addr ignored;
  return host.starts_with('[') || inet_pton(AF_INET, host.c_str(), &ignored) == 1;
}

}  // namespace

AllowedHosts::AllowedHosts(const std::vector<std::string>& addresses) : names_{"localhost"} {
  char machine[256] = {};
  if (gethostname(machine, sizeof machine - 1) == 0) names_.insert(HostOf(machine));
  // Drop the port of each address, because it may be 0, which HostOf rejects.
  for (const std::string& address : addresses)
    names_.insert(HostOf(address.substr(0, address.rfind(':'))));
  names_.erase("");
}

bool AllowedHosts::Contains(std::string_view host) const {
  const std::string name = HostOf(host);
  return IsAddress(name) || names_.contains(name);
}

}  // namespace appendfs
