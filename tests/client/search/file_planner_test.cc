#include "client/search/file_planner.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/meta/file_status.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// Each file has one chunk of `text`, on the servers "0", "1" and "2".
class ScannedCluster final : public SearchQueries {
 public:
  absl::StatusOr<v1::PlanSearchResponse> PlanSearch(v1::PlanSearchRequest request) override {
    ++plans;
    APPENDFS_RETURN_IF_ERROR(master);
    v1::PlanSearchResponse response;
    for (const uint64_t inode : request.files()) {
      v1::FilePlan& file = *response.add_files();
      file.mutable_attributes()->set_inode(inode);
      file.mutable_attributes()->set_sealed_bytes(text.size());
      v1::Chunk& chunk = *file.add_chunks();
      chunk.set_handle(inode);
      chunk.set_state(v1::SEALED);
      chunk.set_length(text.size());
      chunk.set_capacity(64 << 20);
      for (uint64_t server = 0; server < 3; ++server) {
        chunk.add_replicas()->set_address(StrCat(server));
        chunk.mutable_replicas()->rbegin()->set_server_id(server);
      }
      change_plan(file);
    }
    return response;
  }
  std::vector<absl::StatusOr<FileStatus>> AddLengths(
      const std::vector<v1::Entry>& entries) override {
    std::vector<absl::StatusOr<FileStatus>> statuses;
    for (const v1::Entry& entry : entries) {
      statuses.emplace_back(StatusAtMaster(entry));
      if (statuses.back()->growing) statuses.back() = MakeError(v1::STALE_EPOCH, "is fenced");
    }
    return statuses;
  }
  void ScanChunks(std::vector<Scan>& scans) override {
    ++rounds;
    for (Scan& scan : scans) {
      ++requests[scan.address];
      if (dead.contains(scan.address) || scan.timeout < delay)
        scan.status = MakeError(v1::TIMED_OUT, "no answer");
      std::string payload;
      for (int i = 0; i < scan.request.items_size() && payload.size() < (2 << 20); ++i) {
        v1::ScanResponse::Item& item = *scan.response.add_items();
        scanned_lengths[scan.request.items(i).handle()] = scan.request.items(i).length();
        item.set_end(text.size());
        item.set_payload_bytes(static_cast<uint32_t>(text.size()));
        item.mutable_found()->set_searched(text.size());
        item.mutable_found()->set_crc32c(Crc32c(text));
        payload += text;
        if (corrupt.contains(scan.address)) payload.back() ^= 1;
      }
      sent_bytes += payload.size();
      scan.payload = Buffer::From(std::move(payload));
    }
  }

  std::string text = "a line\n";
  std::function<void(v1::FilePlan&)> change_plan = [](v1::FilePlan&) {};
  absl::Status master;
  std::chrono::milliseconds delay{0};
  std::set<std::string> dead, corrupt;
  int plans = 0, rounds = 0;
  std::map<std::string, int> requests;
  std::map<uint64_t, uint64_t> scanned_lengths;  // by handle
  uint64_t sent_bytes = 0;
};

// The master knows the length of a chunk only once it is parked or sealed.
void Unseal(v1::FilePlan& file, v1::ChunkState state) {
  file.mutable_attributes()->clear_sealed_bytes();
  file.mutable_chunks(0)->set_state(state);
  if (state != v1::PARKED) file.mutable_chunks(0)->clear_length();
}

class FilePlannerTest : public testing::Test {
 protected:
  void Plan(uint64_t files) {
    std::vector<FilePlanner::Input> inputs;
    for (uint64_t inode = 1; inode <= files; ++inode) inputs.push_back({InodeId(inode)});
    v1::ScanRequest request;
    request.set_as_text(true);
    planner_.emplace(cluster_, load_, request, inputs);
  }
  absl::StatusOr<std::shared_ptr<File>> Take(uint64_t inode) {
    return planner_->Take(InodeId(inode), [] { return MakeError(v1::NO_ENTRY, "was opened"); });
  }
  void ExpectAllRead(uint64_t files) {
    Plan(files);
    for (uint64_t inode = 1; inode <= files; ++inode) {
      const std::shared_ptr<File> file = Take(inode).value();
      ASSERT_NE(file, nullptr) << inode;
      ASSERT_TRUE(file->Read(FileOffset(0), 1 << 20).value().view() == cluster_.text);
    }
  }

  ScannedCluster cluster_;
  const std::shared_ptr<SearchLoad> load_ = std::make_shared<SearchLoad>();
  std::optional<FilePlanner> planner_;
};

TEST_F(FilePlannerTest, TenOrThreeThousandFiles_TakeOnePlanAndOneRound) {
  for (const uint64_t files : {10u, 3000u}) {
    cluster_ = {};
    ExpectAllRead(files);
    EXPECT_EQ(cluster_.plans, 1);
    EXPECT_EQ(cluster_.rounds, 1);
  }
}

TEST_F(FilePlannerTest, ChunksAreBeingParked_TakeOneMorePlan) {
  for (const v1::ChunkState state : {v1::OPEN, v1::RECOVERING}) {
    cluster_ = {};
    cluster_.change_plan = [&](v1::FilePlan& file) {
      Unseal(file, cluster_.plans == 1 ? state : v1::PARKED);
    };
    ExpectAllRead(1000);
    EXPECT_EQ(cluster_.plans, 2);
  }
}

// A replica that has missed the seal would serve the bytes beyond it, which no client was promised.
TEST_F(FilePlannerTest, FileContinuesInANewChunk_OldChunkIsScannedOnlyToItsEnd) {
  const uint64_t length = cluster_.text.size();
  cluster_.change_plan = [&](v1::FilePlan& file) {
    if (cluster_.plans == 1) return Unseal(file, v1::OPEN);
    v1::Chunk next = file.chunks(0);
    next.set_handle(2);
    next.set_base_offset(length);
    *file.add_chunks() = next;
    file.mutable_attributes()->set_sealed_bytes(2 * length);
  };
  Plan(1);
  EXPECT_NE(Take(1).value(), nullptr);
  EXPECT_EQ(cluster_.scanned_lengths, (std::map<uint64_t, uint64_t>{{1, length}, {2, length}}));
}

TEST_F(FilePlannerTest, RecoveryDoesNotEnd_LeavesTheFileToTheCaller) {
  cluster_.change_plan = [](v1::FilePlan& file) { Unseal(file, v1::RECOVERING); };
  Plan(5);
  EXPECT_EQ(Take(1).value(), nullptr);
}

TEST_F(FilePlannerTest, DeadAndCorruptReplicas_AreReplacedByTheThird) {
  cluster_.dead = {"0"};
  cluster_.corrupt = {"1"};
  ExpectAllRead(10'000);
  EXPECT_LE(cluster_.requests["0"], 2);  // of the first round
}

TEST_F(FilePlannerTest, LaterPlanOfTheSearch_AvoidsTheDeadServer) {
  cluster_.dead = {"0"};
  ExpectAllRead(10);
  cluster_.requests.clear();
  ExpectAllRead(10);
  EXPECT_EQ(cluster_.requests["0"], 0);
}

TEST_F(FilePlannerTest, AllServersAreSlow_GetALongerTimeout) {
  cluster_.delay = std::chrono::seconds(5);
  ExpectAllRead(100);
}

TEST_F(FilePlannerTest, NoReplicaAnswers_LeavesTheFileToTheCaller) {
  cluster_.dead = {"0", "1", "2"};
  Plan(5);
  EXPECT_EQ(Take(1).value(), nullptr);
}

TEST_F(FilePlannerTest, MasterTimesOut_IsAnError) {
  cluster_.master = MakeError(v1::TIMED_OUT, "no answer");
  Plan(5);
  EXPECT_TRUE(HasReason(Take(1).status(), v1::TIMED_OUT));
  cluster_.master = absl::OkStatus();
  EXPECT_NE(Take(2).value(), nullptr);
}

TEST_F(FilePlannerTest, FilesThatStayOpen_BoundTheMemory) {
  cluster_.text.assign(500'000, 'x');
  Plan(400);
  std::vector<std::shared_ptr<File>> open;
  for (uint64_t inode = 1; inode <= 400; ++inode) open.push_back(Take(inode).value());
  EXPECT_LT(cluster_.sent_bytes, 80u << 20);
  EXPECT_EQ(open.back(), nullptr);
}

TEST_F(FilePlannerTest, FilesThatAreClosed_AreAllPlanned) {
  cluster_.text.assign(500'000, 'x');
  ExpectAllRead(400);
}

}  // namespace
}  // namespace appendfs
