#include "fuse/state/spool_logger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace appendfs::fuse {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class SpoolLoggerTest : public testing::Test {
 protected:
  std::vector<std::string> Report(uint64_t bytes) {
    now_.bytes = bytes;
    std::vector<std::string> messages;
    for (const SpoolLogger::Line& line : logger_.OnReport(now_))
      messages.push_back((line.is_warning ? "W " : "I ") + line.text);
    return messages;
  }

  SpoolReport now_{.directory = "/spool", .limit_bytes = 1000, .oldest = std::chrono::seconds(1)};
  SpoolLogger logger_;
};

TEST_F(SpoolLoggerTest, NothingHappens_NothingIsLogged) { EXPECT_THAT(Report(0), IsEmpty()); }

TEST_F(SpoolLoggerTest, RecordsThatOnlyPassThrough_AreNotLogged) {
  now_.oldest = std::chrono::milliseconds(100);
  EXPECT_THAT(Report(1), IsEmpty());
  EXPECT_THAT(Report(0), IsEmpty());
}

TEST_F(SpoolLoggerTest, UsedFullAndEmpty_AreLoggedOnceEach) {
  EXPECT_THAT(Report(1), ElementsAre(HasSubstr("W spool /spool is in use")));
  EXPECT_THAT(Report(799), IsEmpty());
  EXPECT_THAT(Report(800), ElementsAre(HasSubstr("80 % full")));
  EXPECT_THAT(Report(790), IsEmpty());
  EXPECT_THAT(Report(810), IsEmpty()) << "it was never much less";
  EXPECT_THAT(Report(0), ElementsAre(HasSubstr("I spool /spool is empty")));
  EXPECT_THAT(Report(0), IsEmpty());
}

TEST_F(SpoolLoggerTest, Problems_AreLoggedWhenTheyChange) {
  now_.trouble = "disk full";
  EXPECT_THAT(Report(0), ElementsAre(HasSubstr("disk full")));
  EXPECT_THAT(Report(0), IsEmpty());
  now_.trouble = "";
  now_.refused_records = 3;
  EXPECT_THAT(Report(0), ElementsAre(HasSubstr("/spool/refused")));
  now_.perhaps_twice = 2;
  EXPECT_THAT(Report(0), ElementsAre(HasSubstr("2 records may be duplicated")));
}

TEST_F(SpoolLoggerTest, SpoolUnavailable_LogsTheCause) {
  now_ = {.unavailable = "master a is older"};
  EXPECT_THAT(Report(0), ElementsAre(HasSubstr("master a is older")));
  EXPECT_THAT(Report(0), IsEmpty());
}

TEST_F(SpoolLoggerTest, EmptyWithRefusedRecords_DoesNotClaimThatAllIsInTheFiles) {
  Report(1);
  now_.refused_files = 1;
  EXPECT_THAT(Report(0), ElementsAre(HasSubstr("W spool /spool is empty, but")));
}

}  // namespace
}  // namespace appendfs::fuse
