#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "common/status.h"

namespace appendfs {

inline constexpr int kMasterPort = 9400;
inline constexpr int kChunkserverPort = 9410;

// Whether an address is for connecting or for listening. A listen address may be a wildcard
// ("*:9400", ":9400") and may have port 0, which picks a free port.
enum class AddressUse { kConnect, kListen };

// Normalizes an address. "Logs.Example" and " logs.example:9400 " become logs.example:9400; "::1"
// and "[::1]" become [::1]:9400. A missing port becomes `default_port`. A name keeps its final dot,
// which turns off the resolver's search domains. The INVALID error explains the expected format.
absl::StatusOr<std::string> ParseAddress(std::string_view text, int default_port,
                                         AddressUse use = AddressUse::kConnect);

// Returns an address in ParseAddress's format: "10.0.0.7:9400" or "[::1]:9400".
std::string JoinHostAndPort(std::string_view host, int port);
// Splits a normalized address into its host, without brackets, and its port, which is empty if
// there is none.
std::pair<std::string, std::string> SplitAddress(const std::string& address);

// Normalizes a comma-separated list of addresses to connect to.
absl::StatusOr<std::string> ParseAddresses(std::string_view text, int default_port);

}  // namespace appendfs
