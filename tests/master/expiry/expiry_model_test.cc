// Runs the expiry job between random appends, opens, renames, failovers and clock jumps, and checks
// each removal against a model of the files. APPENDFS_EXPIRY_SEEDS sets the number of runs.

#include <cstdlib>
#include <map>
#include <random>
#include <vector>

#include "common/planted.h"
#include "tests/master/expiry/expiry_fixture.h"

namespace appendfs {
namespace {

class ExpiryModelTest : public ExpiryFixture, public testing::WithParamInterface<int> {
 protected:
  static constexpr uint64_t kAfterSeconds = 400, kAboveBytes = 3000;
  struct File {
    uint64_t directory = 0, bytes = 0, growing_chunk = 0;
    Duration appended{}, moved{};
    bool is_open = false;
  };
  using Files = std::map<uint64_t, File>;  // by inode, which is also the file's name

  ExpiryModelTest() : random_(static_cast<unsigned>(GetParam())) {
    if (const char* bug = std::getenv("APPENDFS_PLANT")) Plant(bug);
    Retain(audit_);
    SetRule(exempt_, 0, 0);
    SetRule(web_, kAfterSeconds, kAboveBytes);
    SetTrash(GetParam() % 4 == 0 ? 0 : 1'000'000);
  }

  bool IsUnderRule(const File& file) const {
    return file.directory != exempt_ && file.directory != other_;
  }
  uint64_t RemovableBytes(const Files& files) const {
    uint64_t bytes = 0;
    for (const auto& [inode, file] : files)
      if (IsUnderRule(file) && file.directory != audit_ && !file.is_open && file.growing_chunk == 0)
        bytes += file.bytes;
    return bytes;
  }

  // The tree is so small that a scan takes its snapshot and reports in the same step.
  void OnReport(const ExpiryJob::Report& report) override {
    if (report.directory != InodeId(web_)) return;
    scanned_ = files_;
    report_ = report;
  }

  void OnApplied(const v1::ExpireOp& op, const v1::ExpiredFiles& result) override {
    for (const uint32_t index : result.removed()) {
      const v1::ExpireOp::File& entry = op.files(static_cast<int>(index));
      const File& file = files_.at(entry.inode());
      EXPECT_TRUE(IsUnderRule(file));
      EXPECT_NE(file.directory, audit_) << "the file is retained";
      EXPECT_FALSE(file.is_open);
      EXPECT_EQ(file.growing_chunk, 0u);
      EXPECT_EQ(file.appended, scanned_.at(entry.inode()).appended) << "grown since the scan";
      if (entry.by_size()) {
        EXPECT_GT(RemovableBytes(scanned_), kAboveBytes);
      } else {
        EXPECT_GE(clock_.now - std::max(file.appended, file.moved),
                  std::chrono::seconds(kAfterSeconds * 8 / 10));
      }
      scanned_.erase(entry.inode());
      files_.erase(entry.inode());
      ++removed_;
    }
  }

  uint64_t Pick(uint64_t count) { return random_() % count; }
  uint64_t PickDirectory() {
    const uint64_t directories[] = {web_, web_, sub_, sub_, exempt_, other_};
    return directories[Pick(std::size(directories))];
  }

  void Append(uint64_t inode, File& file) {
    if (file.growing_chunk == 0) file.growing_chunk = StartAppend(inode);
    if (Pick(4) == 0) return;
    const uint64_t bytes = 1 + Pick(file.directory == audit_ ? 20 : 400);
    // Either the leader's clock or the chunkserver's may be wrong.
    const bool server_is_wrong = clock_.error == Duration::zero() && Pick(4) == 0;
    FinishAppend(std::exchange(file.growing_chunk, 0), bytes,
                 server_is_wrong ? 1 : clock_.TrueNanos());
    file.bytes += bytes;
    file.appended = clock_.now;
  }

  void Create() {
    const uint64_t directory = Pick(20) == 0 ? audit_ : PickDirectory();
    const uint64_t inode = Make(directory, "new");
    File& file = files_[inode] = {.directory = directory};
    while (file.bytes == 0) Append(inode, file);
    ASSERT_FALSE(Apply(ns_.RenameOp(directory, "new", directory, StrCat(inode))).has_error());
  }

  void ChangeFile() {
    if (files_.empty()) return;
    auto at = std::next(files_.begin(), static_cast<ptrdiff_t>(Pick(files_.size())));
    // Prefer the files that the job is about to remove.
    if (pending_ && pending_->expire().files_size() > 0)
      if (const auto due = files_.find(pending_->expire().files(0).inode()); due != files_.end())
        at = due;
    const uint64_t inode = at->first, choice = Pick(5), to = PickDirectory();
    File& file = at->second;
    const std::string name = StrCat(inode);
    if (choice <= 1) {
      Append(inode, file);
    } else if (choice == 2) {
      file.is_open = !file.is_open;
      if (file.is_open) {
        EXPECT_TRUE(open_->Open(kClient, InodeId(inode)).ok());
      } else {
        open_->Close(kClient, InodeId(inode));
      }
    } else if (choice == 3) {
      if (Apply(ns_.RenameOp(file.directory, name, to, name)).has_error()) return;
      if (std::exchange(file.directory, to) != to) file.moved = clock_.now;
    } else if (!file.is_open && !Apply(ns_.UnlinkOp(file.directory, name)).has_error()) {
      files_.erase(at);
    }
  }

  void ReportOpenFiles() {
    std::vector<InodeId> open;
    for (const auto& [inode, file] : files_)
      if (file.is_open) open.emplace_back(inode);
    open_->Reclaim(kClient, open);
  }

  void RandomStep() {
    clock_.now += std::chrono::milliseconds(1 + Pick(4000));
    const uint64_t choice = Pick(100);
    if (choice < 55) {
      StepJob();
    } else if (choice < 65) {
      Create();
    } else if (choice < 88) {
      ChangeFile();
    } else if (choice < 98) {
      ReportOpenFiles();
    } else if (choice == 98) {
      BecomeLeader();
      open_->ExpectReclaim(kClient);
    } else {
      const Duration errors[] = {{}, {}, std::chrono::hours(20), -std::chrono::hours(20)};
      clock_.error = errors[Pick(std::size(errors))];
    }
  }

  std::mt19937 random_;
  const uint64_t web_ = Make(kRoot, "web", v1::DIRECTORY),
                 other_ = Make(kRoot, "other", v1::DIRECTORY),
                 sub_ = Make(web_, "sub", v1::DIRECTORY),
                 exempt_ = Make(web_, "exempt", v1::DIRECTORY),
                 audit_ = Make(web_, "audit", v1::DIRECTORY);
  Files files_;
  Files scanned_;  // the files when the current scan began, without those that it has removed
  int removed_ = 0;
};

TEST_P(ExpiryModelTest, RemovesOnlyWhatIsDue_AndAllOfItInTheEnd) {
  for (int step = 0; step < 600 && !HasFailure(); ++step) RandomStep();
  if (HasFailure()) return;

  clock_.error = {};
  ReportOpenFiles();
  // The first run may only finish a pass whose snapshot is outdated.
  for (int run = 0; run < 2; ++run) RunAfter(std::chrono::minutes(1));
  EXPECT_LE(RemovableBytes(files_), kAboveBytes);
  RunAfter(std::chrono::hours(48));
  for (const auto& [inode, file] : files_) {
    EXPECT_EQ(ns_.Find(file.directory, StrCat(inode)), inode);
    EXPECT_TRUE(!IsUnderRule(file) || file.directory == audit_ || file.is_open ||
                file.growing_chunk != 0);
  }
  EXPECT_GT(removed_, 0);
}

// One host floods its directory under a limit for each, and the others stay below that limit.
class HostLimitModelTest : public ExpiryFixture, public testing::WithParamInterface<int> {
 protected:
  static constexpr uint64_t kEachBytes = 3000, kQuietBytes = 10;
  struct Host {
    uint64_t directory = 0, service = 0;
    std::map<uint64_t, uint64_t> files;  // the sizes, by inode and so by age
    uint64_t bytes() const {
      uint64_t sum = 0;
      for (const auto& [inode, size] : files) sum += size;
      return sum;
    }
  };

  HostLimitModelTest() : random_(static_cast<unsigned>(GetParam())) {
    v1::MetaOp op;
    op.mutable_set_expiry()->set_inode(top_);
    op.mutable_set_expiry()->mutable_rule()->set_each_bytes(kEachBytes);
    EXPECT_FALSE(Apply(op).has_error());
    Join();
  }

  void Join() {
    const uint64_t directory = Make(top_, StrCat("web", hosts_.size()), v1::DIRECTORY);
    hosts_.push_back({directory, Make(directory, "shop", v1::DIRECTORY)});
  }
  void Log(Host& host, uint64_t bytes) {
    const uint64_t parent = random_() % 2 == 0 ? host.directory : host.service;
    host.files[Write(parent, StrCat(++names_), bytes)] = bytes;
  }
  void OnApplied(const v1::ExpireOp& op, const v1::ExpiredFiles& result) override {
    for (const uint32_t index : result.removed())
      for (Host& host : hosts_) {
        const uint64_t inode = op.files(static_cast<int>(index)).inode();
        if (!host.files.contains(inode)) continue;
        EXPECT_GT(host.bytes(), kEachBytes) << "a host has lost a file below its limit";
        EXPECT_EQ(inode, host.files.begin()->first) << "the host has an older file";
        host.files.erase(inode);
      }
  }

  std::mt19937 random_;
  const uint64_t top_ = Make(kRoot, "hosts", v1::DIRECTORY);
  std::vector<Host> hosts_;
  int names_ = 0;
};

TEST_P(HostLimitModelTest, EachHostLosesOnlyItsOwnExcess) {
  // This host cannot meet its limit, which must not hold up the removals of the others.
  Retain(hosts_[0].directory);
  Log(hosts_[0], 900);
  for (int step = 0; step < 600 && !HasFailure(); ++step) {
    clock_.now += std::chrono::milliseconds(1 + random_() % 4000);
    const size_t number = random_() % hosts_.size();
    if (const uint64_t choice = random_() % 100; choice < 50)
      StepJob();
    else if (choice < 96)
      Log(hosts_[number], number % 2 == 0 ? 1 + random_() % 900 : kQuietBytes);
    else if (choice < 99)
      Join();
    else
      BecomeLeader();
  }
  for (int flood = 0; flood < 5; ++flood) Log(hosts_[0], 900);
  RunAfter(std::chrono::hours(1));
  RunAfter(std::chrono::hours(1));
  for (size_t number = 1; number < hosts_.size(); ++number)
    EXPECT_LE(hosts_[number].bytes(), kEachBytes) << "web" << number;
  ASSERT_FALSE(report_.full.empty());
  EXPECT_EQ(report_.full[0].inode, InodeId(hosts_[0].directory));
  EXPECT_TRUE(report_.is_blocked);
}

// Hosts share one total. They flood, keep logs open, and have rules for an age of their own.
class SharedLimitModelTest : public ExpiryFixture, public testing::WithParamInterface<int> {
 protected:
  static constexpr uint64_t kTotalBytes = 12'000;
  struct Host {
    uint64_t directory = 0, service = 0;
    std::map<uint64_t, uint64_t> closed, open;  // the sizes, by inode and so by age
    uint64_t bytes() const {
      uint64_t sum = 0;
      for (const auto& [inode, size] : closed) sum += size;
      return sum;
    }
  };

  SharedLimitModelTest() : random_(static_cast<unsigned>(GetParam())) {
    // The rule need not be on the directory that has the hosts.
    SetRule(GetParam() % 2 == 0 ? top_ : kRoot, 1'000'000, kTotalBytes);
    Join();
  }

  void Join() {
    const uint64_t directory = MakeHost(top_, StrCat("web", hosts_.size()));
    hosts_.push_back({directory, Make(directory, "shop", v1::DIRECTORY)});
    if (random_() % 3 != 0) return;
    v1::MetaOp op;
    op.mutable_set_expiry()->set_inode(random_() % 2 == 0 ? directory : hosts_.back().service);
    op.mutable_set_expiry()->mutable_rule()->set_after_seconds(2'000'000);
    op.mutable_set_expiry()->mutable_rule()->set_inherits_size(true);
    EXPECT_FALSE(Apply(op).has_error());
  }
  void Log(Host& host, uint64_t bytes) {
    const uint64_t parent = random_() % 2 == 0 ? host.directory : host.service;
    const uint64_t inode = Write(parent, StrCat(++names_), bytes);
    const bool stays_open = random_() % 8 == 0;
    (stays_open ? host.open : host.closed)[inode] = bytes;
    if (stays_open) {
      EXPECT_TRUE(open_->Open(kClient, InodeId(inode)).ok());
    }
  }
  void CloseLogs(Host& host) {
    for (const auto& [inode, size] : host.open) open_->Close(kClient, InodeId(inode));
    host.closed.merge(host.open);
  }
  uint64_t BytesUpTo(uint64_t share) const {
    uint64_t sum = 0;
    for (const Host& host : hosts_) sum += std::min(host.bytes(), share);
    return sum;
  }

  void OnApplied(const v1::ExpireOp& op, const v1::ExpiredFiles& result) override {
    for (const uint32_t index : result.removed())
      for (Host& host : hosts_) {
        const uint64_t inode = op.files(static_cast<int>(index)).inode();
        EXPECT_FALSE(host.open.contains(inode));
        if (!host.closed.contains(inode)) continue;
        EXPECT_GT(host.bytes(), kTotalBytes / hosts_.size()) << "a host had less than its share";
        host.closed.erase(inode);
      }
  }

  std::mt19937 random_;
  const uint64_t top_ = Make(kRoot, "hosts", v1::DIRECTORY);
  std::vector<Host> hosts_;
  int names_ = 0;
};

TEST_P(SharedLimitModelTest, NoHostLosesALineWhileItHasLessThanItsShare) {
  for (int step = 0; step < 600 && !HasFailure(); ++step) {
    clock_.now += std::chrono::milliseconds(1 + random_() % 4000);
    const size_t number = random_() % hosts_.size();
    if (const uint64_t choice = random_() % 100; choice < 50)
      StepJob();
    else if (choice < 92)
      Log(hosts_[number], 1 + random_() % (number % 2 == 0 ? 900 : 30));
    else if (choice < 97)
      CloseLogs(hosts_[number]);
    else
      Join();
  }
  RunAfter(std::chrono::hours(1));
  for (Host& host : hosts_) CloseLogs(host);
  for (int flood = 0; flood < 20; ++flood)
    hosts_[0].closed[Write(hosts_[0].directory, StrCat(++names_), 900)] = 900;
  // A host may keep what the others leave, and not only an equal part.
  uint64_t share = 0;
  while (BytesUpTo(share + 1) <= kTotalBytes) ++share;
  const std::vector<Host> before = hosts_;
  for (int scan = 0; scan < 3; ++scan) RunAfter(std::chrono::hours(1));
  EXPECT_LE(BytesUpTo(UINT64_MAX), kTotalBytes);
  for (size_t i = 0; i < hosts_.size(); ++i)
    EXPECT_GE(hosts_[i].bytes() + (before[i].bytes() > share ? 900 : 0),
              std::min(before[i].bytes(), share))
        << "web" << i;
}

int ExpirySeeds() {
  const char* seeds = std::getenv("APPENDFS_EXPIRY_SEEDS");
  return seeds ? static_cast<int>(std::strtol(seeds, nullptr, 10)) : 8;
}
INSTANTIATE_TEST_SUITE_P(Seeds, ExpiryModelTest, testing::Range(0, ExpirySeeds()));
INSTANTIATE_TEST_SUITE_P(Seeds, HostLimitModelTest, testing::Range(0, ExpirySeeds()));
INSTANTIATE_TEST_SUITE_P(Seeds, SharedLimitModelTest, testing::Range(0, ExpirySeeds()));

}  // namespace
}  // namespace appendfs
