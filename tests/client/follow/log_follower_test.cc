#include "client/follow/log_follower.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "tests/cli/fake_client.h"
#include "tests/common/test_seed.h"

namespace appendfs {
namespace {

using Event = FollowEvent;
using Kind = LogFollower::Target::Kind;
using Node = cli::FakeClient::Node;

class LogFollowerTest : public testing::Test {
 protected:
  void Start(const std::string& path = "/app.log", uint64_t offset = 0) {
    options_.outage_timeout = std::chrono::milliseconds(0);
    options_.on_event = [this](const std::string&, Event event) {
      if (event != Event::kStarted) events_.push_back(event);
    };
    options_.find_start = [offset](const std::string&, const FileStatus&,
                                   const std::shared_ptr<File>&) {
      return ByteRange{offset, offset};
    };
    follower_.reset();
    auto created = LogFollower::Create(
        client_, {{path, HasWildcard(path) ? Kind::kPattern : Kind::kPath}}, options_);
    ASSERT_TRUE(created.ok()) << created.status();
    follower_ = *std::move(created);
  }
  void Stop() {
    options_.cursor = follower_->Cursor().value();
    follower_.reset();
  }
  // Returns the next record, or an empty string.
  std::string Next() {
    const auto record = follower_->Next(std::chrono::milliseconds(0));
    EXPECT_TRUE(record.ok()) << record.status();
    return record.ok() && *record ? (*record)->bytes : "";
  }
  std::string Drain() {
    std::string all;
    for (std::string record = Next(); !record.empty(); record = Next()) all += record;
    return all;
  }

  // These change the root directory, and maintain the attributes that FakeClient does not.
  Node& Create(const std::string& name, const std::string& bytes, v1::FileType type = v1::REGULAR) {
    ++client_.nodes.at(1).status.ctime_ns;
    return client_.Add("/" + name, bytes, type);
  }
  void Rename(const std::string& from, const std::string& to) {
    ++client_.nodes.at(1).status.ctime_ns;
    ASSERT_TRUE(client_.Rename(kRootInode, from, kRootInode, to, {}).ok());
  }
  void Remove(const std::string& name) {
    ++client_.nodes.at(1).status.ctime_ns;
    client_.nodes.at(client_.Lookup(kRootInode, name)->inode.value()).status.nlink = 0;
    ASSERT_TRUE(client_.Unlink(kRootInode, name).ok());
  }
  // Rotates as logrotate does, and returns the new file.
  Node& Rotate(const std::string& bytes) {
    for (int i = rotations_++; i > 0; --i) Rename(StrCat("app.log.", i), StrCat("app.log.", i + 1));
    Rename("app.log", "app.log.1");
    return Create("app.log", bytes);
  }

  cli::FakeClient client_;
  FollowOptions options_;
  std::vector<Event> events_;
  std::unique_ptr<LogFollower> follower_;
  int rotations_ = 0;
};

TEST(RotatedName, UsualSchemes_AreRecognized) {
  for (const char* name : {"app.log.1", "app.log-20250301", "app.log.2025-03-01_14", "app.log.old",
                           "app.1.log", "app-2025-03-01T14-05-09.123.log"})
    EXPECT_TRUE(IsRotatedName("app.log", name)) << name;
  for (const char* name : {"app.log", "app.log.1.gz", "app-error.log", "app-2.log", "app.log2",
                           "app2.log", "app.log.", "app.log.pos", "app", "web.log.1"})
    EXPECT_FALSE(IsRotatedName("app.log", name)) << name;
  EXPECT_TRUE(IsRotatedName("syslog", "syslog.1"));
  EXPECT_TRUE(IsRotatedName(".history", ".history.1"));
}

TEST_F(LogFollowerTest, Rotation_ReadsTheRestOfTheOldFileFirst) {
  Node& old = Create("app.log", "skipped\none\n");
  Start("/app.log", 8);
  EXPECT_EQ(Drain(), "one\n");
  old.bytes += "two\n";
  Rotate("three\n");
  EXPECT_EQ(Drain(), "two\nthree\n");
  EXPECT_EQ(follower_->position(), FileOffset(6));
  EXPECT_EQ(events_, std::vector{Event::kReplaced});
}

TEST_F(LogFollowerTest, WriterKeepsTheRenamedFile_ItsLinesStayWholeAndInOrder) {
  Node& old = Create("app.log", "ha");
  Start();
  Node& current = Rotate("new\n");
  EXPECT_EQ(Drain(), "new\n");
  old.bytes += "lf\n";
  current.bytes += "reopened\n";
  EXPECT_EQ(Drain(), "half\nreopened\n");
}

TEST_F(LogFollowerTest, SeveralRotationsBetweenPolls_ReadsEveryFileOldestFirst) {
  Create("app.log", "before the start\n");
  Rotate("0\n");
  Start();
  std::string expected = "0\n";
  for (int i = 1; i <= 12; ++i) expected += Rotate(StrCat(i, "\n")).bytes;
  Create("app.log.13.gz", "compressed\n");
  Create("app-error.log", "another log\n");
  EXPECT_EQ(Drain(), expected);
}

TEST_F(LogFollowerTest, CopyWithARotatedName_IsNotRead) {
  Create("app.log", "one\n");
  Start();
  Create("app.log.20250301", "one\n");
  EXPECT_EQ(Drain(), "one\n");
  Rotate("two\n");
  EXPECT_EQ(Drain(), "two\n");
}

TEST_F(LogFollowerTest, MissingAtTheStart_ReadsLaterFilesFromTheirBeginning) {
  Create("app.log.7", "before the start\n");
  Start("/app.log", 100);
  EXPECT_EQ(Drain(), "");
  Create("app.log", "one\n");
  Rename("app.log", "app.log.1");
  EXPECT_EQ(Drain(), "one\n");
  Create("app.log", "two\n");
  EXPECT_EQ(Drain(), "two\n");
  EXPECT_EQ(events_, (std::vector{Event::kMissing, Event::kAppeared}));
}

TEST_F(LogFollowerTest, DirectoryAppearsLater_IsFollowed) {
  Start("/web/app.log");
  Create("web", "", v1::DIRECTORY);
  client_.Add("/web/app.log", "one\n");
  EXPECT_EQ(Drain(), "one\n");
}

TEST_F(LogFollowerTest, IdleRemovedFile_EndsItsLastLineAndIsClosed) {
  options_.idle_timeout = {};
  Node& old = Create("app.log", "one\nunterminated");
  Start();
  EXPECT_EQ(Drain(), "one\n");
  Remove("app.log");
  EXPECT_EQ(Drain(), "unterminated\n");
  old.bytes += "after the close\n";
  EXPECT_EQ(Drain(), "");
}

TEST_F(LogFollowerTest, IdleRenamedFiles_OnlyTheNewestStayOpen) {
  options_.idle_timeout = {};
  options_.max_idle_files = 1;
  Node& first = Create("app.log", "");
  Start();
  Node& second = Rotate("");
  Rotate("");
  EXPECT_EQ(Drain(), "");
  first.bytes += "closed\n";
  second.bytes += "open\n";
  EXPECT_EQ(Drain(), "open\n");
}

TEST_F(LogFollowerTest, FileGetsThePathAgain_RepeatsNothing) {
  options_.idle_timeout = {};
  options_.max_idle_files = 0;
  Node& log = Create("app.log", "one\n");
  Start();
  Rename("app.log", "elsewhere");
  EXPECT_EQ(Drain(), "one\n");
  log.bytes += "two\n";
  EXPECT_EQ(Drain(), "") << "the file is closed";
  Rename("elsewhere", "app.log");
  EXPECT_EQ(Drain(), "two\n");
}

TEST_F(LogFollowerTest, SymlinkIsRedirected_FollowsItsTargets) {
  Create("app.log.20250301", "one\n");
  Node& link = Create("app.log", "app.log.20250301", v1::SYMLINK);
  Start();
  Create("app.log.20250302", "two\n");
  Create("app.log.20250303", "three\n");
  link.target = "app.log.20250303";
  EXPECT_EQ(Drain(), "one\ntwo\nthree\n");
  Create("other.log.1", "never had the path\n");
  Create("other.log", "four\n");
  link.target = "other.log";
  EXPECT_EQ(Drain(), "four\n");
}

TEST_F(LogFollowerTest, ClusterFailsDuringARotation_ResumesWithoutLoss) {
  bool is_down = false;
  options_.check_access = [&is_down](const FileStatus& file, NameCache::Use) {
    return is_down && file.type == v1::REGULAR ? MakeError(v1::UNREACHABLE, "the master is down")
                                               : absl::OkStatus();
  };
  Create("app.log", "");
  Start();
  Rotate("one\n");
  Rotate("two\n");
  is_down = true;
  EXPECT_TRUE(IsTransient(follower_->Next(std::chrono::milliseconds(0)).status()));
  is_down = false;
  client_.failures_of_reads.push_back(MakeError(v1::TIMED_OUT, "no replica responds"));
  EXPECT_TRUE(IsTransient(follower_->Next(std::chrono::milliseconds(0)).status()));
  EXPECT_EQ(Drain(), "one\ntwo\n");
}

TEST_F(LogFollowerTest, NewFileIsUnreadable_WaitsForPermission) {
  options_.check_access = [](const FileStatus& file, NameCache::Use) {
    return file.type == v1::REGULAR && file.mode == 0 ? MakeError(v1::ACCESS_DENIED, "denied")
                                                      : absl::OkStatus();
  };
  Create("app.log", "");
  Start();
  Node& log = Rotate("secret\n");
  log.status.mode = 0;
  EXPECT_EQ(Drain(), "");
  EXPECT_EQ(Drain(), "");
  log.status.mode = 0644;
  EXPECT_EQ(Drain(), "secret\n");
  EXPECT_EQ(events_, (std::vector{Event::kUnreadable, Event::kAppeared}));
}

TEST_F(LogFollowerTest, OverlongRecord_ComesInPiecesAndIsResumed) {
  options_.max_record_bytes = 300'000;
  const std::string bytes = Create("app.log", std::string(1'000'000, 'x') + "\nnext\n").bytes;
  Start();
  const std::string piece = Next();
  EXPECT_EQ(piece.size(), options_.max_record_bytes);
  Stop();
  Start();
  EXPECT_TRUE(piece + Drain() == bytes);
}

TEST_F(LogFollowerTest, Directory_IsRefusedAtTheStart) {
  Create("web", "", v1::DIRECTORY);
  const auto created = LogFollower::Create(client_, {{"/web"}}, {});
  EXPECT_TRUE(HasReason(created.status(), v1::IS_DIRECTORY)) << created.status();
}

TEST_F(LogFollowerTest, Pattern_FollowsNewMatchesAndReadsRotatedFilesOnce) {
  Create("web.log", "old\nweb 1\n");
  Create("notes", "no match\n");
  Start("/*.log*", 4);
  EXPECT_EQ(Drain(), "web 1\n");
  Create("app.log", "app 1\n");
  EXPECT_EQ(Drain(), "app 1\n");
  Rotate("app 2\n");
  Rotate("app 3\n");
  Create("app.log.3.gz", "a compressed copy\n");
  EXPECT_EQ(Drain(), "app 2\napp 3\n");
}

TEST_F(LogFollowerTest, SeveralLogs_TheLinesOfOneWriteStayTogether) {
  Node& a = Create("a.log", "");
  Node& b = Create("b.log", "");
  Start("/*.log");
  a.bytes += "a 1\na 2\n";
  b.bytes += "b 1\nb 2\n";
  EXPECT_EQ(Next(), "a 1\n");
  a.bytes += "a 3\n";
  EXPECT_EQ(Drain(), "a 2\nb 1\nb 2\na 3\n");
}

TEST_F(LogFollowerTest, Cursor_ResumesAcrossRotationsAndFindsNewLogs) {
  Node& old = Create("app.log", "1\n2\n3");
  Start("/*.log");
  EXPECT_EQ(Next(), "1\n");
  Stop();
  old.bytes += "\n";
  Rotate("4\n");
  Rotate("5\n");
  Create("new.log", "6\n");
  Start("/*.log", 100);
  EXPECT_EQ(Drain(), "2\n3\n4\n5\n6\n");
  Stop();
  Start("/*.log");
  EXPECT_EQ(Drain(), "");
  EXPECT_EQ(std::ranges::count(events_, Event::kSkipped), 0);
}

TEST_F(LogFollowerTest, Cursor_UnreadFileIsGone_ReportsAGap) {
  Create("app.log", "1\n2\n");
  Start();
  EXPECT_EQ(Next(), "1\n");
  Stop();
  const InodeId gone = client_.Resolve("/app.log")->inode;
  Remove("app.log");
  client_.nodes.erase(gone.value());
  Create("app.log", "3\n");
  Start();
  EXPECT_EQ(Drain(), "3\n");
  EXPECT_EQ(std::ranges::count(events_, Event::kSkipped), 1);
}

TEST_F(LogFollowerTest, Cursor_NoRotation_AdoptsNoFileWithARotatedName) {
  Create("app.log", "1\n");
  Start();
  EXPECT_EQ(Drain(), "1\n");
  Stop();
  Create("app.log.1", "1\n");
  Create("app.2.log", "another log\n");
  Start();
  EXPECT_EQ(Drain(), "");
}

TEST_F(LogFollowerTest, Cursor_RotatedFileOfUnknownLengthIsGone_IsAGap) {
  for (const bool is_idle : {true, false}) {
    options_.cursor.clear();
    events_.clear();
    const std::string name = is_idle ? "idle.log" : "busy.log";
    Node& old = Create(name, "1\n");
    Start("/" + name);
    EXPECT_EQ(Drain(), "1\n");
    Stop();
    Rename(name, name + ".1");
    Create(name, "");
    old.bytes += is_idle ? "last words" : "";
    old.status.ctime_ns = is_idle ? 1 : SystemClock().WallNanos();
    Start("/" + name);
    EXPECT_EQ(Drain(), is_idle ? "last words\n" : "");
    Stop();
    Remove(name + ".1");
    Start("/" + name);
    EXPECT_EQ(std::ranges::count(events_, Event::kSkipped), 1);
  }
}

TEST_F(LogFollowerTest, Cursor_FileHasOtherBytes_IsReadAgain) {
  Node& log = Create("app.log", "1\n2\n");
  Start();
  EXPECT_EQ(Drain(), "1\n2\n");
  Stop();
  log.bytes = "1\nafter a restore\n";
  Start();
  EXPECT_EQ(Drain(), log.bytes);
  EXPECT_EQ(events_, std::vector{Event::kRewound});
}

TEST_F(LogFollowerTest, Cursor_DamagedOrForOtherPaths_IsRefused) {
  Create("app.log", "1\n");
  Start();
  Stop();
  const auto resume = [this](const std::string& path, const std::string& cursor) {
    return LogFollower::Create(client_, {{path}}, {.cursor = cursor}).status();
  };
  const std::string& cursor = options_.cursor;
  EXPECT_TRUE(resume("/app.log", cursor).ok());
  EXPECT_TRUE(HasReason(resume("/other.log", cursor), v1::INVALID));
  for (size_t at = 1; at < cursor.size(); ++at) {
    std::string flipped = cursor;
    flipped[at] ^= 1;
    EXPECT_TRUE(HasReason(resume("/app.log", flipped), v1::INVALID)) << flipped;
    EXPECT_TRUE(HasReason(resume("/app.log", cursor.substr(0, at)), v1::INVALID)) << at;
  }
}

TEST_F(LogFollowerTest, RandomRotationsRestartsAndLateWriters_EachWritersLinesComeOnceAndInOrder) {
  std::mt19937 random(TestSeed());
  Node* current = &Create("app.log", "");
  Start();
  constexpr size_t kWriters = 3;
  std::vector<Node*> files(kWriters, current);
  std::vector<std::string> written(kWriters), read(kWriters);
  const auto read_one = [&] {
    const std::string line = Next();
    if (!line.empty()) read.at(line[0] - '0') += line;
    return !line.empty();
  };
  for (int step = 0; step < 600; ++step) {
    const size_t writer = random() % kWriters, action = random() % 20;
    if (action == 0) {
      current = &Rotate("");
    } else if (action < 4) {
      files[writer] = current;
    } else if (action < 12) {
      read_one();
    } else if (action == 12) {
      Stop();
      Start();
    } else {
      const std::string line = StrCat(writer, " ", step, "\n");
      files[writer]->bytes += line;
      written[writer] += line;
    }
  }
  while (read_one()) {
  }
  EXPECT_EQ(read, written);
}

}  // namespace
}  // namespace appendfs
