#include "client/offline/offline_format.h"

#include <gtest/gtest.h>

#include "client/spool/provisional_inode.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

std::string OnePendingPath(const std::string& name) {
  const InodeId number = FirstProvisionalInode(1);
  return offline_format::Encode(std::vector<PendingPath>{
      {.number = number, .node = number, .path = {"/", {{name, 0644, 1, 2}}}}});
}

TEST(OfflineFormat, NameWithAnyBytes_IsPreserved) {
  const std::string name = "a b\nend 1\n%41\xff%";
  EXPECT_EQ(offline_format::DecodePending(OnePendingPath(name)).value().at(0).path.steps.at(0).name,
            name);
}

TEST(OfflineFormat, TruncatedOrChanged_IsRejected) {
  const std::string text = OnePendingPath("app.log");
  for (size_t i = 0; i < text.size(); ++i) {
    EXPECT_FALSE(offline_format::DecodePending(text.substr(0, i)).ok()) << i;
    std::string changed = text;
    changed[i] ^= 1;
    EXPECT_FALSE(offline_format::DecodePending(changed).ok()) << i;
  }
}

TEST(OfflineFormat, NewerFormat_IsReportedAsSuch) {
  EXPECT_TRUE(HasReason(offline_format::DecodePending("appendfs pending 3\nend 0\n").status(),
                        v1::VERSION_MISMATCH));
}

TEST(OfflineFormat, Updates_ReplaceAndRemoveEntriesUnlessTheyAreTorn) {
  const std::string first = OnePendingPath("a.log");
  PendingPath entry = offline_format::DecodePending(first).value().at(0);
  entry.resolved = InodeId(7);
  const std::string resolved = offline_format::EncodeUpdate({entry});
  const std::string removed = offline_format::EncodeUpdate({PendingPath{.number = entry.number}});
  for (size_t size = 0; size < removed.size(); ++size) {
    const auto entries = offline_format::DecodePending(first + resolved + removed.substr(0, size));
    EXPECT_EQ(entries.value().at(0).resolved, InodeId(7)) << size;
  }
  EXPECT_TRUE(offline_format::DecodePending(first + resolved + removed).value().empty());
  EXPECT_TRUE(HasReason(offline_format::DecodePending(first + "1" + resolved + removed).status(),
                        v1::CHECKSUM_MISMATCH));
}

TEST(OfflineFormat, FirstFormat_IsReadButNotWritten) {
  const InodeId number = FirstProvisionalInode(1);
  const std::string body =
      StrCat("appendfs pending 1\n", number, " 9 ", number, " 0 1 5 0 0 1 4 =/ 1 =a 420 0 0\n");
  const PendingPath entry =
      offline_format::DecodePending(StrCat(body, "end ", Crc32c(body), "\n")).value().at(0);
  EXPECT_EQ(entry.path.ToString(), "/a");
  EXPECT_EQ(entry.user.capabilities, UserCredentials::kAllCapabilities);
  EXPECT_TRUE(offline_format::Encode(std::vector<PendingPath>()).starts_with("appendfs pending 2"));
}

}  // namespace
}  // namespace appendfs
