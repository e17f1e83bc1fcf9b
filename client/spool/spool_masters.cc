#include "client/spool/spool_masters.h"

#include <map>
#include <sstream>

#include "absl/strings/str_join.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr char kMastersFile[] = "masters";

std::string WithChecksumLine(const std::string& lines) {
  return StrCat(lines, "crc32c ", Crc32c(lines), "\n");
}

}  // namespace

std::optional<SpoolMasters> SpoolMasters::Load(const SpoolSideFiles& spool) {
  const std::string text = spool.Read(kMastersFile).value_or("");
  if (text != WithChecksumLine(text.substr(0, text.rfind("crc32c ")))) return std::nullopt;
  std::map<std::string, std::string> fields;
  std::istringstream words(text);
  for (std::string name, value; words >> name >> value;) fields[name] = value;
  return SpoolMasters{fields["cluster"], SplitAddressList(fields["configured"]),
                      SplitAddressList(fields["masters"]), fields["authenticated"] == "1"};
}

absl::Status SpoolMasters::Save(SpoolSideFiles& spool) const {
  return spool.Write(
      kMastersFile,
      WithChecksumLine(StrCat(
          "cluster ", cluster_uuid, "\nconfigured ", absl::StrJoin(configured, ","), "\nmasters ",
          absl::StrJoin(masters, ","), "\nauthenticated ", is_authenticated ? 1 : 0, "\n")));
}

}  // namespace appendfs
