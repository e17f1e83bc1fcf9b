#include "fuse/kernel/caller.h"

#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include <string>

#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

Caller CallerIn(long number, std::string_view arguments) {
  return Caller(/*process=*/7,
                SystemCall::Parse(StrCat(number, " ", arguments, " 0x7ffc 0x401\n")));
}

TEST(CallerTest, UnknownCaller_MayBeInAnyCallButIsInNone) {
  Caller unknown(0);
  EXPECT_EQ(unknown.process(), 0);
  EXPECT_TRUE(unknown.MayBeInStat() && unknown.MayBeCopying());
  EXPECT_FALSE(unknown.OpensToAppend() || unknown.OpensPath() || unknown.IsInFstat() ||
               unknown.WritesExactly(0));
  EXPECT_EQ(unknown.Appends(/*has_append_flag=*/true), std::nullopt);
  EXPECT_EQ(unknown.descriptor(), Caller::Descriptor::kNone);
}

TEST(CallerTest, Open_AppendsOnlyWithoutReadAccess) {
  EXPECT_TRUE(CallerIn(SYS_openat, "0xffffff9c 0x1 0x441 0x1b6 0x0 0x0").CreatesOrAppends());
  EXPECT_FALSE(CallerIn(SYS_openat, "0xffffff9c 0x1 0x401 0x0 0x0 0x0").CreatesOrAppends());
  EXPECT_TRUE(CallerIn(SYS_openat, "0xffffff9c 0x1 0x401 0x0 0x0 0x0").OpensToAppend());
  EXPECT_FALSE(CallerIn(SYS_openat, "0xffffff9c 0x1 0x442 0x0 0x0 0x0").OpensToAppend());
}

TEST(CallerTest, Statx_IsAnFstatOnlyWithAnEmptyPath) {
  EXPECT_TRUE(CallerIn(SYS_statx, "0x3 0x1 0x1000 0x0 0x0 0x0").IsInFstat());
  EXPECT_FALSE(CallerIn(SYS_statx, "0x3 0x1 0x0 0x0 0x0 0x0").IsInFstat());
  EXPECT_FALSE(CallerIn(SYS_fchmod, "0x3 0x1 0x0 0x0 0x0 0x0").MayBeInStat());
}

TEST(CallerTest, Pwritev2_OverridesTheDescriptorsFlag) {
  EXPECT_EQ(CallerIn(SYS_pwritev2, "0x3 0x1 0x1 0x0 0x0 0x10").Appends(false), true);
  EXPECT_EQ(CallerIn(SYS_pwritev2, "0x3 0x1 0x1 0x0 0x0 0x20").Appends(true), false);
  EXPECT_EQ(CallerIn(SYS_write, "0x3 0x1 0x5 0x0 0x0 0x20").Appends(true), true);
  EXPECT_TRUE(CallerIn(SYS_write, "0x3 0x1 0x5 0x0 0x0 0x0").WritesExactly(5));
}

TEST(CallerTest, FaultsOfAMapping_AreNoCopy) {
  EXPECT_FALSE(Caller(7, SystemCall::Parse("-1 0x7ffc 0x401\n")).MayBeCopying());
  EXPECT_FALSE(CallerIn(SYS_mmap, "0x0 0x1 0x1 0x8002 0x3 0x0").MayBeCopying());
  EXPECT_TRUE(CallerIn(SYS_readahead, "0x3 0x0 0x1000 0x0 0x0 0x0").MayBeCopying());
  EXPECT_TRUE(CallerIn(SYS_splice, "0x3 0x0 0x4 0x0 0x1 0x0").MayBeCopying());
}

}  // namespace
}  // namespace appendfs::fuse
