#include "common/protocol.h"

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
  return MakeError(
      v1::VERSION_MISMATCH,
      StrCat(peer, " speaks protocol ", theirs.lowest(), "-", theirs.current(),
             ", this side speaks ", ours.lowest(), "-", ours.current(), ": upgrade the older one"));
}

}  // namespace appendfs
