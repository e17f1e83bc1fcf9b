#pragma once

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "proto/admin.pb.h"
#include "proto/sessions.pb.h"

// Descriptions of spools that the command line and the master share.
namespace appendfs {

// Returns "web1 (3.9 KiB), web2, web3 and 997 more". `hosts` are those of the first of `total`
// spools.
inline std::string SpoolHostsText(
    const google::protobuf::RepeatedPtrField<v1::SpoolStatus::Host>& hosts, uint64_t total) {
  const int named = std::min(hosts.size(), 3);
  std::string text;
  for (int i = 0; i < named; ++i) {
    text += StrCat(i == 0 ? "" : ", ", EscapeControls(hosts[i].name()));
    if (hosts[i].bytes() != 0) text += StrCat(" (", BytesToString(hosts[i].bytes()), ")");
  }
  const uint64_t others = total - static_cast<uint64_t>(named);
  return others == 0 ? text : StrCat(text, " and ", others, " more");
}

// Returns a word such as "stuck". Scripts rely on these words.
inline std::string SpoolStateText(v1::SessionInfo::Delivery delivery) {
  if (delivery == v1::SessionInfo::DELIVERY_UNSPECIFIED) return "unknown";
  return absl::AsciiStrToLower(v1::SessionInfo::Delivery_Name(delivery));
}

}  // namespace appendfs
