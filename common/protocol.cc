#include "common/protocol.h"

#include <algorithm>
#include <cstdio>

#include "common/version.h"

namespace appendfs {

v1::ProtocolVersion OurProtocol() {
  v1::ProtocolVersion version;
  version.set_lowest(protocol_emulator ? protocol_emulator->lowest : kLowestProtocol);
  version.set_current(protocol_emulator ? protocol_emulator->current : kCurrentProtocol);
  return version;
}

absl::Status CheckProtocol(const v1::ProtocolVersion& theirs, std::string_view peer) {
  const v1::ProtocolVersion ours = OurProtocol();
  if (theirs.lowest() <= ours.current() && theirs.current() >= ours.lowest())
    return absl::OkStatus();
  const uint32_t wire = theirs.current();
  const std::string_view release = wire > ours.current() ? "a much newer release"
                                   : wire == 13          ? "AppendFS 0.4.0 or 0.5.0"
                                   : wire == 12          ? "AppendFS 0.3.0"
                                                         : "AppendFS 0.2.0 or older";
  return MakeError(
      v1::VERSION_MISMATCH,
      StrCat(
          peer, " runs ", release, " (protocol ", wire, "), which does not work with AppendFS ",
          ProgramVersion(), " (protocol ", ours.current(),
          "): upgrade the older one, one release at a time, and the cluster before its clients"));
}

absl::Status ExplainVersionRefusal(const std::string& message) {
  v1::ProtocolVersion theirs;
  uint32_t current = 0;
  const size_t range = std::min(message.find("this side speaks"), message.size());
  if (std::sscanf(message.c_str() + range, "this side speaks %*u-%u", &current) != 1 ||
      current >= kLowestProtocol)
    return MakeError(v1::VERSION_MISMATCH, message);
  theirs.set_current(current);
  return CheckProtocol(theirs, "the server");
}

}  // namespace appendfs
