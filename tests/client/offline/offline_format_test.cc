#include "client/offline/offline_format.h"

#include <gtest/gtest.h>

#include "client/spool/provisional_inode.h"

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
  EXPECT_TRUE(HasReason(offline_format::DecodePending("appendfs pending 2\nend 0\n").status(),
                        v1::VERSION_MISMATCH));
}

}  // namespace
}  // namespace appendfs
