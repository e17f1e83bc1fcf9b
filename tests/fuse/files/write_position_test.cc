#include "fuse/files/write_position.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

namespace appendfs::fuse {
namespace {

using WriteKind = WritePosition::WriteKind;

TEST(WritePosition, FromEmpty_WritesOnWithoutAskingForTheEnd) {
  WritePosition position(/*from_empty=*/true);
  EXPECT_EQ(position.Classify(0, {}), WriteKind::kAppend);
  position.OnQueued(WriteKind::kAppend, 0, 5);
  EXPECT_EQ(position.Classify(5, {.largest = 5}), WriteKind::kAppend);
  EXPECT_EQ(position.Classify(4, {.largest = 5}), WriteKind::kRefused);
}

TEST(WritePosition, ExistingFile_BeginsWhereItReallyEnds) {
  const WritePosition position(/*from_empty=*/false);
  EXPECT_EQ(position.Classify(0, {}), WriteKind::kQueryEnd);
  EXPECT_EQ(position.Classify(0, {.queried = 7}), WriteKind::kRefused);
  EXPECT_EQ(position.Classify(7, {.queried = 7}), WriteKind::kAppend);
  EXPECT_EQ(position.Classify(8, {.queried = 7}), WriteKind::kRefused);
  EXPECT_EQ(position.Classify(0, {.queried = 0}), WriteKind::kAppend);
}

TEST(WritePosition, AtTheEndThatWasShown_IsAnAppend) {
  const WritePosition position(/*from_empty=*/false);
  EXPECT_EQ(position.Classify(7, {.largest = 7}), WriteKind::kAppend);
  // A program that writes at offset 0 may intend to overwrite the file.
  EXPECT_EQ(position.Classify(0, {.largest = 0}), WriteKind::kQueryEnd);
}

TEST(WritePosition, AfterAGap_OffsetsMustBeExact) {
  WritePosition position(/*from_empty=*/true);
  EXPECT_EQ(position.Classify(10, {}), WriteKind::kQueryEnd);
  EXPECT_EQ(position.Classify(10, {.queried = 0}), WriteKind::kGap);
  EXPECT_EQ(position.GapBegin(), 0u);
  position.OnQueued(WriteKind::kGap, 10, 5);
  EXPECT_EQ(position.Classify(15, {.largest = 15}), WriteKind::kAppendAt);
  EXPECT_EQ(position.Classify(20, {.largest = 15}), WriteKind::kGap);
  EXPECT_EQ(position.GapBegin(), 15u);
}

TEST(WritePosition, RecordLost_NothingTakesItsPlace) {
  WritePosition position(/*from_empty=*/true);
  position.OnQueued(WriteKind::kAppend, 0, 5);
  position.OnLost();
  EXPECT_EQ(position.Classify(5, {.largest = 5, .queried = 0}), WriteKind::kRefused);
  EXPECT_EQ(position.Classify(0, {.largest = 5, .queried = 0}), WriteKind::kAppendAt);
}

TEST(WritePosition, WriteFailed_MayBeTriedAgainAtItsPlace) {
  WritePosition position(/*from_empty=*/true);
  position.OnQueued(WriteKind::kAppend, 0, 5);
  position.OnQueued(WriteKind::kAppend, 5, 2);
  position.OnRefused(5, 2);
  EXPECT_EQ(position.Classify(5, {.largest = 5}), WriteKind::kAppend);
}

TEST(WritePosition, AppendFlagTakenAway_WritesOn) {
  WritePosition position(/*from_empty=*/false);
  position.OnAppended(7, 3);
  EXPECT_EQ(position.Classify(10, {}), WriteKind::kAppend);
  EXPECT_EQ(position.Classify(7, {}), WriteKind::kRefused);
}

TEST(WritePosition, Encoded_HasTheFlagThatRelease060Needs) {
  EXPECT_EQ(WritePosition(/*from_empty=*/false).Encode().flags, 16u);
}

}  // namespace
}  // namespace appendfs::fuse
