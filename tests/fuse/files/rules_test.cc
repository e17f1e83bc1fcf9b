#include <gtest/gtest.h>

#include <string>

#include "fuse/files/line_rules.h"
#include "fuse/files/size_rules.h"

namespace appendfs::fuse {
namespace {

TEST(SizeRulesTest, ChooseSize_CountsEachPendingByteAtMostOnce) {
  const struct {
    const char* situation;
    FileStatus status;
    PendingBytes pending;
    uint64_t size;
  } rows[] = {
      {"nothing is pending", {.size = 100}, {}, 100},
      {"nothing was sent", {.size = 100}, {.bytes = 10}, 110},
      {"the status lacks acknowledged bytes", {.size = 0}, {10, 10, {0, 100}}, 110},
      {"the status may have the sent bytes", {.size = 106}, {10, 6, {0, 100}}, 110},
      {"another host has appended", {.size = 500}, {10, 6, {0, 100}}, 504},
      {"a successor is not empty", {.size = 0, .log_offset = 100}, {10, 10, {0, 100}}, 10},
      {"a successor has its own end", {.size = 0, .log_offset = 100}, {10, 10, {100, 7}}, 17},
      {"a rotated file gets nothing", {.size = 100, .rotated = true}, {10, 0, {0, 100}}, 100},
  };
  for (const auto& row : rows)
    EXPECT_EQ(ChooseSize(row.status, row.pending), row.size) << row.situation;
}

TEST(SizeRulesTest, OnlyAppendersWithTimelyRecords_NeedNoWait) {
  const PendingBytes timely{.bytes = 10, .follows = {0, 100}, .is_timely = true};
  EXPECT_TRUE(MayCountPending({.has_appender = true}, timely));
  EXPECT_FALSE(MayCountPending({}, timely));
  EXPECT_FALSE(MayCountPending({.has_appender = true, .has_reader = true}, timely));
  EXPECT_FALSE(MayCountPending({.has_appender = true, .is_locked = true}, timely));
  EXPECT_FALSE(MayCountPending({.has_appender = true}, {.bytes = 10}));
  EXPECT_TRUE(EndsBefore({.size = 100}, timely));
  EXPECT_FALSE(EndsBefore({.size = 101}, timely));
  EXPECT_FALSE(EndsBefore({.size = 0, .log_offset = 100}, timely));
}

TEST(LineRulesTest, MustQueue_Table) {
  using enum HeldLine::Writer;
  // One column for each occasion: look, own look, offset open, stream, file and reader sync.
  const struct {
    HeldLine line;
    const char* queued;
  } rows[] = {
      {{.writer = kCaller}, "xxxxxx"},
      {{.writer = kOther}, "--x---"},
      {{.writer = kOther, .is_callers_handle = true}, "--xxxx"},
      {{.writer = kUnknown}, "-xx--x"},
      {{.writer = kCaller, .is_stream = true}, "----xx"},
      {{.writer = kOther, .is_stream = true}, "------"},
      {{.writer = kUnknown, .is_stream = true}, "-----x"},
      {{.writer = kCaller, .is_stream = true, .is_synced = true}, "xxx-xx"},
      {{.writer = kOther, .is_stream = true, .is_synced = true}, "--x---"},
      {{.writer = kUnknown, .is_stream = true, .is_synced = true}, "--x--x"},
  };
  for (const auto& row : rows) {
    std::string queued;
    for (int occasion = 0; occasion <= static_cast<int>(LineOccasion::kReaderSync); ++occasion)
      queued += MustQueue(static_cast<LineOccasion>(occasion), row.line) ? 'x' : '-';
    EXPECT_EQ(queued, row.queued) << "row " << &row - rows;
  }
}

}  // namespace
}  // namespace appendfs::fuse
