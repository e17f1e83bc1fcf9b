// Tests of replicated masters.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "common/protocol.h"
#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "master/server/offline.h"
#include "proto/admin.grpc.pb.h"
#include "proto/backup.grpc.pb.h"
#include "tests/master/server/master_processes.h"

namespace appendfs {
namespace {

class ReplicatedMastersTest : public MasterProcesses {};

TEST_F(ReplicatedMastersTest, Standalone_ReportsItselfAsLeader) {
  Master& alone = Add();
  EXPECT_EQ(AwaitLeader(alone, 0).incarnation(), alone.process->incarnation());
  EXPECT_EQ(AwaitLeader(alone, 0).leader(), alone.address);
  EXPECT_TRUE(AwaitLeader(alone, 0).masters().empty());
  EXPECT_TRUE(List(alone).masters().empty());
}

TEST_F(ReplicatedMastersTest, Join_StandaloneMaster_BecomesThree) {
  Master& first = Add();
  const uint64_t session = OpenSession(first);
  ASSERT_TRUE(MakeFile(first, session, 1, "old").ok());
  Add(first.address);
  Add(StrCat(masters_[1]->address, ",", first.address));
  ASSERT_TRUE(WaitUntil([&] { return CountVoters(first) == 3; }));
  // The existing metadata has survived.
  EXPECT_TRUE(HasReason(MakeFile(first, session, 2, "old"), v1::ENTRY_EXISTS));
  for (const auto& master : masters_) {
    EXPECT_EQ(master->process->cluster_uuid(), first.process->cluster_uuid());
    EXPECT_EQ(AwaitLeader(*master, 0).leader(), first.address);
    EXPECT_EQ(AwaitLeader(*master, 0).masters_size(), 3);
  }
}

// The two masters could not reach each other, and the quorum might need both.
TEST_F(ReplicatedMastersTest, Join_OnlyOneAddressIsLoopback_Refused) {
  const auto join = [&](const Master& master, const std::string& address) {
    v1::JoinMastersRequest request;
    request.set_address(address);
    return CallRpc<v1::JoinMastersResponse>(master, request, &v1::Masters::Stub::Join).status();
  };
  const absl::Status other = join(Add(), "m2.invalid:9400");
  EXPECT_TRUE(HasReason(other, v1::INVALID)) << other;
  Master& reachable = *masters_.emplace_back(std::make_unique<Master>());
  MasterOptions options;
  options.advertise = "m1.invalid:9400";
  ASSERT_TRUE(Begin(reachable, std::move(options)).ok());
  const absl::Status local = join(reachable, "127.0.0.1:9400");
  EXPECT_TRUE(HasReason(local, v1::INVALID)) << local;
  EXPECT_NE(local.message().find("127.0.0.1:9400"), std::string::npos) << local;
  EXPECT_TRUE(List(reachable).masters().empty());
}

// Otherwise the list would contain a master that is permanently down.
TEST_F(ReplicatedMastersTest, Join_WrongClusterOrFullDisk_RefusedBeforeItIsListed) {
  Master& first = Add();
  Add(first.address);
  ASSERT_TRUE(WaitUntil([&] { return List(first).masters_size() == 2; }));
  Master& stranger = *masters_.emplace_back(std::make_unique<Master>());
  MasterOptions options;
  options.join = first.address;
  options.cluster = "00000000-0000-4000-8000-000000000000";
  const absl::Status other = Begin(stranger, std::move(options));
  EXPECT_TRUE(HasReason(other, v1::WRONG_CLUSTER)) << other;
  v1::JoinMastersRequest request;
  request.set_address("127.0.0.1:1");
  request.set_room_bytes(1);
  const absl::Status full =
      CallRpc<v1::JoinMastersResponse>(first, request, &v1::Masters::Stub::Join).status();
  EXPECT_TRUE(HasReason(full, v1::NO_SPACE)) << full;
  EXPECT_EQ(List(first).masters_size(), 2);
}

// This happens with a join token that was created before a failover.
TEST_F(ReplicatedMastersTest, Join_GivenMasterIsFollower_FindsTheLeader) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  const uint64_t before = masters_[0]->process->incarnation();
  v1::LeadRequest request;
  request.set_address(masters_[2]->address);
  (void)CallRpc<v1::LeadResponse>(*masters_[0], request, &v1::Masters::Stub::Lead);
  ASSERT_EQ(AwaitLeader(*masters_[0], before).leader(), masters_[2]->address);
  Add(masters_[0]->address);
  EXPECT_EQ(List(*masters_[2]).masters_size(), 4);
}

TEST_F(ReplicatedMastersTest, Follower_RefusesClientsAndNamesTheLeader) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  v1::MasterCall call;
  *call.mutable_open_session()->mutable_version() = OurProtocol();
  const absl::Status refused = Call(*masters_[1], call).status();
  EXPECT_TRUE(HasReason(refused, v1::NOT_LEADER)) << refused;
  EXPECT_NE(refused.message().find(masters_[0]->address), std::string::npos) << refused;

  const auto stub = v1::Admin::NewStub(MakeChannel(masters_[1]->address));
  grpc::ClientContext context;
  v1::GetStatusRequest request;
  *request.mutable_version() = OurProtocol();
  v1::GetStatusResponse response;
  const absl::Status status = FromGrpc(stub->GetStatus(&context, request, &response), "master");
  EXPECT_TRUE(HasReason(status, v1::NOT_LEADER)) << status;
}

// Returns the number of inodes in a backup from the master at `address`.
absl::StatusOr<uint64_t> CountInBackup(const std::string& address) {
  const auto stub = v1::Backup::NewStub(MakeChannel(address));
  grpc::ClientContext context;
  SetDeadline(context, std::chrono::seconds(20));
  v1::SaveBackupRequest request;
  *request.mutable_version() = OurProtocol();
  const auto pieces = stub->Save(&context, request);
  v1::SaveBackupPiece piece;
  while (pieces->Read(&piece)) continue;
  if (const grpc::Status saved = pieces->Finish(); !saved.ok()) return FromGrpc(saved, address);
  return piece.totals().inodes();
}

TEST_F(ReplicatedMastersTest, Follower_ServesBackupsWhileItHasALeader) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  const Master& standby = *masters_[2];
  const uint64_t session = OpenSession(*masters_[0]);
  ASSERT_TRUE(MakeFile(*masters_[0], session, 1, "new").ok());
  // The follower learns of a commit slightly later than the leader.
  EXPECT_TRUE(WaitUntil([&] {
    const absl::StatusOr<uint64_t> inodes = CountInBackup(standby.address);
    EXPECT_TRUE(inodes.ok()) << inodes.status();
    return !inodes.ok() || *inodes == 2;
  }));
  masters_[0]->process.reset();
  masters_[1]->process.reset();
  EXPECT_TRUE(WaitUntil(
      [&] { return HasReason(CountInBackup(standby.address).status(), v1::NOT_LEADER); }));
}

TEST_F(ReplicatedMastersTest, LeaderStops_NewLeaderHasAllMetadata) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  const uint64_t session = OpenSession(*masters_[0]);
  ASSERT_TRUE(MakeFile(*masters_[0], session, 1, "kept").ok());
  const uint64_t before = masters_[0]->process->incarnation();
  masters_[0]->process.reset();

  const v1::LeaderAnswer answer = AwaitLeader(*masters_[1], before);
  EXPECT_GT(answer.incarnation(), before);
  Master& next = *masters_[answer.leader() == masters_[1]->address ? 1 : 2];
  EXPECT_EQ(answer.leader(), next.address);
  EXPECT_TRUE(HasReason(MakeFile(next, session, 2, "kept"), v1::ENTRY_EXISTS));
  EXPECT_TRUE(MakeFile(next, session, 3, "new").ok());

  // The restarted master becomes a follower, and ignores its --join option.
  ASSERT_NO_FATAL_FAILURE(Start(*masters_[0], "127.0.0.1:1"));
  EXPECT_EQ(AwaitLeader(*masters_[0], 0).leader(), next.address);
}

// The restarted master receives the leader's heartbeats before the entry that lists the leader.
TEST_F(ReplicatedMastersTest, Restart_LeaderJoinedWhileItWasDown_FindsTheLeader) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  Master& first = *masters_[0];
  Master& restarted = *masters_[2];
  restarted.process.reset();
  Add(first.address);
  const Master& newest = Add(first.address);
  ASSERT_TRUE(WaitUntil([&] { return CountVoters(first) == 5; }));
  const uint64_t before = first.process->incarnation();
  v1::LeadRequest request;
  request.set_address(newest.address);
  (void)CallRpc<v1::LeadResponse>(first, request, &v1::Masters::Stub::Lead);
  ASSERT_EQ(AwaitLeader(first, before).leader(), newest.address);

  ASSERT_NO_FATAL_FAILURE(Start(restarted));
  EXPECT_EQ(AwaitLeader(restarted, 0).leader(), newest.address);
  EXPECT_TRUE(WaitUntil([&] { return CountInBackup(restarted.address).ok(); }));
}

TEST_F(ReplicatedMastersTest, Lead_TransfersLeadership) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  const uint64_t before = masters_[0]->process->incarnation();
  v1::LeadRequest request;
  request.set_address(masters_[2]->address);
  // The transfer may cut off the reply to this call.
  (void)CallRpc<v1::LeadResponse>(*masters_[0], request, &v1::Masters::Stub::Lead);
  EXPECT_EQ(AwaitLeader(*masters_[0], before).leader(), masters_[2]->address);
  EXPECT_EQ(AwaitLeader(*masters_[1], before).leader(), masters_[2]->address);
}

TEST_F(ReplicatedMastersTest, Remove_LastButOne_RevertsToStandalone) {
  Master& first = Add();
  Master& second = Add(first.address);
  ASSERT_TRUE(WaitUntil([&] { return List(first).masters_size() == 2; }));
  const uint64_t session = OpenSession(first);
  ASSERT_TRUE(MakeFile(first, session, 1, "kept").ok());
  v1::RemoveMasterRequest request;
  const v1::ListMastersResponse list = List(first);
  ASSERT_EQ(list.masters_size(), 2);
  request.set_member_id(list.masters(1).member().member_id());
  second.process.reset();
  ASSERT_TRUE(WaitUntil([&] {
    return CallRpc<v1::RemoveMasterResponse>(first, request, &v1::Masters::Stub::Remove).ok();
  }));
  EXPECT_TRUE(List(first).masters().empty());
  EXPECT_TRUE(HasReason(MakeFile(first, session, 2, "kept"), v1::ENTRY_EXISTS));
  first.process.reset();
  ASSERT_NO_FATAL_FAILURE(Start(first));
  EXPECT_TRUE(HasReason(MakeFile(first, session, 3, "kept"), v1::ENTRY_EXISTS));
}

// This state occurs if no master has joined, or if the master was killed right after the last other
// one was removed.
TEST_F(ReplicatedMastersTest, Remove_NoOtherMaster_RevertsToStandalone) {
  Master& first = Add();
  const uint64_t session = OpenSession(first);
  ASSERT_TRUE(MakeFile(first, session, 1, "kept").ok());
  for (const bool names_itself : {true, false}) {
    ASSERT_TRUE(WaitUntil([&] {
      (void)CallRpc<v1::BeginMastersResponse>(first, v1::BeginMastersRequest(),
                                              &v1::Masters::Stub::Begin);
      return List(first).masters_size() == 1;
    }));
    v1::RemoveMasterRequest request;
    const uint64_t self = List(first).self();
    request.set_member_id(names_itself ? self : self + 1);
    ASSERT_TRUE(WaitUntil([&] {
      return CallRpc<v1::RemoveMasterResponse>(first, request, &v1::Masters::Stub::Remove).ok();
    }));
    EXPECT_EQ(List(first).self(), 0u);
  }
  EXPECT_TRUE(HasReason(MakeFile(first, session, 2, "kept"), v1::ENTRY_EXISTS));
}

// Covers one voter with a learner, and three voters.
TEST_F(ReplicatedMastersTest, Remove_UntilOneIsLeft_RemovedMastersAreNotified) {
  for (const int others : {1, 2}) {
    masters_.clear();
    Master& first = Add();
    std::vector<absl::Notification> ended(2);
    std::vector<absl::Status> why(2);
    for (int i = 0; i < others; ++i) {
      Master& master = *masters_.emplace_back(std::make_unique<Master>());
      MasterOptions options;
      options.join = first.address;
      options.on_failure = [&, i](const absl::Status& failure) {
        why[i] = failure;
        ended[i].Notify();
      };
      ASSERT_TRUE(Begin(master, std::move(options)).ok());
    }
    ASSERT_TRUE(WaitUntil([&] { return CountVoters(first) == (others == 2 ? 3 : 1); }));
    for (int i = 0; i < others; ++i) {
      v1::RemoveMasterRequest request;
      request.set_address(masters_[i + 1]->address);
      ASSERT_TRUE(WaitUntil([&] {
        return HasReason(
            CallRpc<v1::RemoveMasterResponse>(first, request, &v1::Masters::Stub::Remove).status(),
            v1::NO_ENTRY);
      }));
      ASSERT_TRUE(ended[i].WaitForNotificationWithTimeout(absl::Seconds(20)));
      EXPECT_TRUE(HasReason(why[i], v1::WRONG_SERVER)) << why[i];
    }
    for (const auto& master : masters_) master->process.reset();
  }
}

TEST_F(ReplicatedMastersTest, MemberFileMissing_RefusesToStartUntilItIsBack) {
  AddThree();
  Master& first = *masters_[0];
  first.process.reset();
  const std::string member = first.directory / "member";
  std::filesystem::remove(member);
  for (int attempt = 0; attempt < 2; ++attempt)
    EXPECT_THAT(std::string(Begin(first, {}).message()),
                ::testing::HasSubstr(member + " is missing"));
  std::ofstream(member).close();
  Start(first);
  EXPECT_EQ(CountVoters(first), 3);
}

TEST_F(ReplicatedMastersTest, OldCopyFromStandaloneDays_StopsAndStaysStoppedUntilForced) {
  Master& first = Add();
  first.process.reset();
  const TempDir old;
  const auto replace = [](const std::string& from, const std::string& to) {
    std::filesystem::remove_all(to);
    std::filesystem::copy(from, to, std::filesystem::copy_options::recursive);
  };
  replace(first.directory.path(), old.path());
  Start(first);
  Add(first.address);
  Add(first.address);
  ASSERT_TRUE(WaitUntil([&] { return CountVoters(first) == 3; }));
  first.process.reset();
  replace(old.path(), first.directory.path());

  absl::Notification stopped;
  MasterOptions options;
  options.on_failure = [&](const absl::Status& why) {
    EXPECT_THAT(std::string(why.message()), ::testing::HasSubstr("is an old copy"));
    stopped.Notify();
  };
  ASSERT_TRUE(Begin(first, std::move(options)).ok());
  EXPECT_TRUE(stopped.WaitForNotificationWithTimeout(absl::Seconds(20)));
  for (const auto& master : masters_) master->process.reset();
  EXPECT_TRUE(HasReason(Begin(first, {}), v1::STALE_COMMAND));

  std::ostringstream out;
  EXPECT_TRUE(ForceStandalone(first.directory.path(), /*yes_lose_names=*/true, out).value());
  Start(first);
  EXPECT_NE(OpenSession(first), 0u);
}

// An older release does this to its tables when it starts without its member file.
TEST_F(ReplicatedMastersTest, OneMasterClaimsThatAllOthersWereRemoved_TheyKeepServing) {
  AddThree();
  Master& first = *masters_[0];
  const uint64_t before = first.process->incarnation();
  first.process.reset();
  const v1::LeaderAnswer next = AwaitLeader(*masters_[1], before);
  const Master& leader = *masters_[next.leader() == masters_[1]->address ? 1 : 2];
  std::filesystem::rename(first.directory / "member", first.directory / "member.last");
  Start(first);
  // The leader is refused many times before it has probed that master for long enough.
  ASSERT_TRUE(WaitUntil([&] {
    const v1::MasterState claimant = List(leader).masters(0);
    return claimant.running() && claimant.silent_ms() > 4000;
  }));
  EXPECT_TRUE(MakeFile(leader, OpenSession(leader), 1, "a").ok());
}

}  // namespace
}  // namespace appendfs
