#pragma once

#include <string>
#include <string_view>

namespace appendfs {

// Returns the name of this host, as hostname(1) prints it.
std::string ThisHostName();

// Returns true if `address` (host:port) refers to this host: by its host name, as localhost, or by
// an address that one of its interfaces had at the first call.
bool IsThisHost(std::string_view address);

}  // namespace appendfs
