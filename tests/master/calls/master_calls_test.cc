#include "master/calls/master_calls.h"

#include <gmock/gmock.h>

#include "common/protocol.h"
#include "common/str_cat.h"
#include "master/calls/path_claims.h"
#include "master/sessions/client_list.h"
#include "tests/master/master_fixture.h"

namespace appendfs {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class MasterCallsTest : public MasterFixture {
 protected:
  MasterCallsTest() : calls_(leader_context()) {
    client_ = Wait<v1::OpenSessionResponse>([&](auto reply) {
                calls_.OpenSession(SessionRequest(), std::move(reply));
              })->client_id();
  }

  template <class Response, class Call>
  absl::StatusOr<Response> Wait(Call call) {
    absl::StatusOr<Response> result = absl::UnknownError("no answer");
    absl::Notification answered;
    call(Reply<Response>([&](absl::StatusOr<Response> r) {
      result = std::move(r);
      answered.Notify();
    }));
    answered.WaitForNotification();
    return result;
  }
  absl::StatusOr<v1::MakeNodeResponse> Make(const v1::MakeNodeRequest& request) {
    return Wait<v1::MakeNodeResponse>(
        [&](auto reply) { calls_.Mutate(request, std::move(reply)); });
  }
  uint64_t Make(const std::string& name, bool open = false) {
    v1::MakeNodeRequest request = MakeRequest(client_, ++sequence_, name);
    request.set_open(open);
    return Make(request).value().entry().attributes().inode();
  }
  absl::StatusOr<v1::UnlinkResponse> Unlink(const std::string& name) {
    v1::MetaOp op = UnlinkFileOp(client_, ++sequence_, name);
    return Wait<v1::UnlinkResponse>(
        [&](auto reply) { calls_.Mutate(op.unlink(), std::move(reply)); });
  }
  absl::StatusOr<v1::Entry> GetAttributes(uint64_t inode) {
    v1::GetAttributesRequest request;
    request.set_client_id(client_);
    request.set_inode(inode);
    return calls_.Read(request);
  }

  MasterCalls calls_;
  uint64_t client_ = 0, sequence_ = 0;
};

TEST_F(MasterCallsTest, OpenSession_Answer_NamesTheCluster) {
  absl::StatusOr<v1::OpenSessionResponse> response = Wait<v1::OpenSessionResponse>(
      [&](auto reply) { calls_.OpenSession(SessionRequest(), std::move(reply)); });
  ASSERT_TRUE(response.ok());
  EXPECT_EQ(response->cluster_uuid(), opened_.cluster_uuid);
  EXPECT_EQ(response->incarnation(), 1u);
  EXPECT_EQ(response->session_timeout_ms(), 180'000u);
  EXPECT_EQ(response->chunk_bytes(), kDefaultChunkBytes);
  EXPECT_EQ(response->client_id(), client_ + 1);
}

TEST_F(MasterCallsTest, OpenSession_WrongClusterOrVersion_IsRefused) {
  auto open = [&](const v1::OpenSessionRequest& request) {
    return Wait<v1::OpenSessionResponse>(
               [&](auto reply) { calls_.OpenSession(request, std::move(reply)); })
        .status();
  };
  v1::OpenSessionRequest request = SessionRequest();
  request.set_cluster_uuid("another");
  EXPECT_TRUE(HasReason(open(request), v1::WRONG_CLUSTER));
  EXPECT_THAT(std::string(open(request).message()), HasSubstr("another"));
  request.clear_cluster_uuid();
  EXPECT_TRUE(open(request).ok());
  request.mutable_version()->set_lowest(kCurrentProtocol + 1);
  request.mutable_version()->set_current(kCurrentProtocol + 3);
  EXPECT_TRUE(HasReason(open(request), v1::VERSION_MISMATCH));
  EXPECT_THAT(std::string(open(request).message()),
              HasSubstr(StrCat("protocol ", kCurrentProtocol + 3)));
  request.clear_version();
  EXPECT_TRUE(HasReason(open(request), v1::VERSION_MISMATCH));
  request = SessionRequest();
  request.set_description(std::string(5000, 'x'));
  EXPECT_TRUE(HasReason(open(request), v1::INVALID));
}

class SessionRetryTest : public MasterCallsTest {
 protected:
  SessionRetryTest() { request_.set_request_id(77); }
  ClientId Send(const Caller& caller = {}) {
    const auto open = [&](auto reply) { calls_.OpenSession(request_, std::move(reply), caller); };
    return ClientId(Wait<v1::OpenSessionResponse>(open).value().client_id());
  }
  size_t CountNewSessions() const {
    return ListClients(*opened_.log->Snapshot(), *sessions_, files_).value().size() - 1;
  }

  v1::OpenSessionRequest request_ = SessionRequest();
};

TEST_F(SessionRetryTest, FirstAttemptInFlight_LeavesOneSession) {
  calls_.OpenSession(request_, [](const auto&) {});
  EXPECT_EQ(Send(), ClientId(client_ + 1));
  EXPECT_EQ(Send(), ClientId(client_ + 1));
  EXPECT_EQ(CountNewSessions(), 1u);
}

TEST_F(SessionRetryTest, Spool_LeavesOneSession) {
  request_.set_spool(true);
  const ClientId first = Send();
  EXPECT_EQ(Send(), first);
  EXPECT_EQ(CountNewSessions(), 1u);
}

TEST_F(SessionRetryTest, ResumedSpool_IsNeverEnded) {
  Send();
  request_.set_spool(true);
  request_.set_spool_owner(5);
  request_.set_request_id(78);
  const ClientId spool = Send();
  request_.set_request_id(77);
  request_.set_resume_client_id(spool.value());
  request_.set_previous_owner(5);
  request_.set_spool_owner(6);
  EXPECT_EQ(Send(), spool);
  EXPECT_TRUE(sessions_->IsLive(spool));
}

TEST_F(SessionRetryTest, OtherIdentityOrOlderClient_GetsItsOwnSession) {
  Send({.identity = 4});
  Send({.identity = 5});
  request_.clear_request_id();
  Send();
  Send();
  EXPECT_EQ(CountNewSessions(), 4u);
}

TEST_F(SessionRetryTest, FirstSessionHasEnded_GetsANewOne) {
  sessions_->Close(Send(), [](const absl::Status&) {});
  const ClientId second = Send();
  EXPECT_TRUE(sessions_->IsLive(second));
  EXPECT_EQ(Send(), second);
}

TEST_F(SessionRetryTest, TooManyRequests_TheOldestIsEvicted) {
  RecentSessionRequests recent(*sessions_);
  const ClientId live(client_), other(999);
  for (uint64_t id = 1; id <= RecentSessionRequests::kMaxRequests + 1; ++id)
    recent.Record(0, id, live);
  EXPECT_EQ(recent.Record(0, 2, other), live);
  EXPECT_EQ(recent.Record(0, 1, other), other);
}

TEST_F(MasterCallsTest, UnknownClient_IsExpiredEverywhere) {
  client_ = 999;
  EXPECT_TRUE(HasReason(GetAttributes(1).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.Read(v1::LookupRequest()).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.Read(v1::ReadLinkRequest()).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.Read(v1::ReadDirectoryRequest()).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.Read(v1::StatFsRequest()).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.Open({}).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.Release({}).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.Read(v1::GetPlanRequest()).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.ReportReplica({}).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(calls_.KeepAlive({}).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(Make(MakeRequest(999, 1, "f")).status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(Unlink("f").status(), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(Wait<v1::OpenTailResponse>([&](auto reply) {
                          calls_.OpenTail({}, std::chrono::seconds(1), std::move(reply));
                        }).status(),
                        v1::SESSION_EXPIRED));
}

TEST_F(MasterCallsTest, Mutations_Answer_ShowInReads) {
  uint64_t file = Make("f");
  Allocate(file);
  v1::LookupRequest lookup;
  lookup.set_client_id(client_);
  lookup.set_parent(1);
  lookup.set_name("f");
  absl::StatusOr<v1::Entry> entry = calls_.Read(lookup);
  ASSERT_TRUE(entry.ok());
  EXPECT_EQ(entry->attributes().inode(), file);
  EXPECT_EQ(entry->tail().replicas(1).address(), "server-2");

  v1::SetAttributesRequest set;
  set.mutable_mutation()->set_client_id(client_);
  set.mutable_mutation()->set_sequence(++sequence_);
  set.set_inode(file);
  set.set_mode(0600);
  entry = Wait<v1::Entry>([&](auto reply) { calls_.Mutate(set, std::move(reply)); });
  EXPECT_EQ(entry->attributes().mode(), 0600u);
  EXPECT_EQ(entry->tail().replicas(0).address(), "server-1");

  v1::LinkRequest link;
  *link.mutable_mutation() = set.mutation();
  link.mutable_mutation()->set_sequence(++sequence_);
  link.set_inode(file);
  link.set_parent(1);
  link.set_name("g");
  entry = Wait<v1::Entry>([&](auto reply) { calls_.Mutate(link, std::move(reply)); });
  EXPECT_EQ(entry->attributes().nlink(), 2u);

  v1::RenameRequest rename;
  *rename.mutable_mutation() = link.mutation();
  rename.mutable_mutation()->set_sequence(++sequence_);
  rename.set_parent(1);
  rename.set_name("g");
  rename.set_new_parent(1);
  rename.set_new_name("h");
  absl::StatusOr<v1::RenameResponse> renamed =
      Wait<v1::RenameResponse>([&](auto reply) { calls_.Mutate(rename, std::move(reply)); });
  EXPECT_EQ(renamed->inode(), file);
  EXPECT_GT(renamed->after().index(), 0u);
  ASSERT_EQ(renamed->after().entries_size(), 2);  // the parent and the renamed inode
  EXPECT_EQ(renamed->after().entries(0).attributes().inode(), 1u);
  EXPECT_EQ(renamed->after().entries(1).tail().replicas(0).address(), "server-1");
  renamed = Wait<v1::RenameResponse>([&](auto reply) { calls_.Mutate(rename, std::move(reply)); });
  EXPECT_EQ(renamed->inode(), file);
  EXPECT_FALSE(renamed->has_after());

  v1::ReadDirectoryRequest read;
  read.set_client_id(client_);
  read.set_inode(1);
  read.set_with_entries(true);
  absl::StatusOr<v1::ReadDirectoryResponse> page = calls_.Read(read);
  ASSERT_EQ(page->entries_size(), 2);
  EXPECT_EQ(page->entries(1).name(), "h");
  EXPECT_EQ(page->entries(1).entry().tail().replicas(0).address(), "server-1");
  EXPECT_TRUE(page->end());
  EXPECT_EQ(page->parent(), 1u);
}

// The duplicate arrives on an abandoned connection, after the client got its response on another
// one.
TEST_F(MasterCallsTest, DelayedDuplicateOfANoOp_ChangesNothing) {
  Make("f");
  const v1::MakeNodeRequest refused = MakeRequest(client_, ++sequence_, "f");
  v1::MakeNodeRequest opened = MakeRequest(client_, ++sequence_, "f");
  opened.set_exclusive(false);
  EXPECT_TRUE(HasReason(Make(refused).status(), v1::ENTRY_EXISTS));
  EXPECT_FALSE(Make(opened)->created());

  const uint64_t other = OpenSession(*opened_.log);
  ASSERT_FALSE(ProposeAndWait(*opened_.log, UnlinkFileOp(other, 1, "f"))->has_error());
  EXPECT_TRUE(HasReason(Make(refused).status(), v1::ENTRY_EXISTS));
  EXPECT_FALSE(Make(opened)->created());
  v1::LookupRequest lookup;
  lookup.set_client_id(client_);
  lookup.set_parent(1);
  lookup.set_name("f");
  EXPECT_TRUE(HasReason(calls_.Read(lookup).status(), v1::NO_ENTRY));
}

// The original and its duplicate were both queued, and the name was removed between them.
TEST_F(MasterCallsTest, DuplicateThatSucceeded_ReplacesTheCachedResult) {
  Make("f");
  const v1::MakeNodeRequest make = MakeRequest(client_, ++sequence_, "f");
  v1::MetaOp op;
  *op.mutable_make_node() = make;
  EXPECT_TRUE(HasReason(Make(make).status(), v1::ENTRY_EXISTS));
  const uint64_t other = OpenSession(*opened_.log);
  ASSERT_FALSE(ProposeAndWait(*opened_.log, UnlinkFileOp(other, 1, "f"))->has_error());
  const absl::StatusOr<v1::MetaResult> made = ProposeAndWait(*opened_.log, op);
  ASSERT_TRUE(made->make_node().created());
  sessions_->Remember(make.mutation(), *made);
  EXPECT_TRUE(Make(make)->created());
}

TEST_F(MasterCallsTest, RemovedFile_ItsChunksGoToTheChunkManager) {
  uint64_t handle = Allocate(Make("f"));
  ASSERT_TRUE(Unlink("f").ok());
  EXPECT_THAT(chunks_.garbage(), ElementsAre(ChunkHandle(handle)));
}

TEST_F(MasterCallsTest, OpenFile_OutlivesItsName_UntilReleased) {
  uint64_t file = Make("f");
  uint64_t handle = Allocate(file);
  v1::OpenRequest open;
  open.set_client_id(client_);
  open.set_inode(file);
  absl::StatusOr<v1::FilePlan> plan = calls_.Open(open);
  ASSERT_TRUE(plan.ok());
  EXPECT_EQ(plan->chunks(0).replicas(0).address(), "server-1");
  ASSERT_TRUE(Unlink("f").ok());
  EXPECT_EQ(GetAttributes(file)->attributes().nlink(), 0u);
  EXPECT_TRUE(chunks_.garbage().empty());
  v1::ReleaseRequest release;
  release.set_client_id(client_);
  release.add_inodes(file);
  ASSERT_TRUE(calls_.Release(release).ok());
  Make("wait for the purge");
  EXPECT_TRUE(HasReason(GetAttributes(file).status(), v1::NO_ENTRY));
  EXPECT_THAT(chunks_.garbage(), ElementsAre(ChunkHandle(handle)));
}

TEST_F(MasterCallsTest, MadeOpen_IsOpenAlready_AlsoWhenSentAgain) {
  v1::MakeNodeRequest request = MakeRequest(client_, ++sequence_, "f");
  request.set_open(true);
  uint64_t file = Make(request)->entry().attributes().inode();
  EXPECT_EQ(Make(request)->entry().attributes().inode(), file);
  ASSERT_TRUE(Unlink("f").ok());
  EXPECT_TRUE(GetAttributes(file).ok());
}

TEST_F(MasterCallsTest, CreateToAppend_PreparesOneChunkBeforeItsResultIsKnown) {
  const auto create = [&](const std::string& name, bool appends) {
    v1::MakeNodeRequest request = MakeRequest(client_, ++sequence_, name);
    request.set_exclusive(true);
    request.set_open(true);
    request.set_appends(appends);
    return Make(request);
  };
  ASSERT_TRUE(create("empty", /*appends=*/false).ok());
  EXPECT_EQ(chunks_.prepared(), InodeId());

  for (int i = 0; i < 3; ++i) ASSERT_FALSE(create("empty", /*appends=*/true).ok());
  const InodeId prepared = chunks_.prepared();
  const auto made = create("log", /*appends=*/true);
  ASSERT_TRUE(made.ok()) << made.status();
  EXPECT_EQ(InodeId(made->entry().attributes().inode()), prepared);
  EXPECT_EQ(chunks_.prepared(), prepared);
}

// With an open chunk, the empty file could not be removed until that chunk is parked.
TEST_F(MasterCallsTest, NewFileUnderRetention_GetsNoEarlyChunk) {
  const auto has_one = [&](const std::string& name) {
    clock_.Advance(std::chrono::seconds(1));
    const Duration before = chunks_.tail_deadline();
    v1::MakeNodeRequest request = MakeRequest(client_, ++sequence_, name);
    request.set_open(true);
    request.set_appends(true);
    calls_.BeginTail(ClientId(client_), InodeId(Make(request)->entry().attributes().inode()));
    return chunks_.tail_deadline() != before;
  };
  EXPECT_TRUE(has_one("f"));
  v1::MetaOp keep;
  keep.mutable_set_retention()->set_inode(1);
  keep.mutable_set_retention()->set_keep_seconds(100);
  ASSERT_FALSE(ProposeAndWait(*opened_.log, keep).value().has_error());
  EXPECT_FALSE(has_one("g"));
}

TEST_F(MasterCallsTest, Open_WhatIsNoFile_IsRefusedAndNotRegistered) {
  v1::OpenRequest open;
  open.set_client_id(client_);
  open.set_inode(1);
  EXPECT_TRUE(HasReason(calls_.Open(open).status(), v1::IS_DIRECTORY));
  open.set_inode(12345);
  EXPECT_TRUE(HasReason(calls_.Open(open).status(), v1::NO_ENTRY));
  EXPECT_FALSE(files_.IsOpen(InodeId(1)));
  EXPECT_FALSE(files_.IsOpen(InodeId(12345)));
}

TEST_F(MasterCallsTest, PathClaims_GrantEachBatchOnce_AndRepeatTheirResult) {
  const auto open_spool = [&] {
    v1::OpenSessionRequest request = SessionRequest();
    request.set_spool(true);
    const auto open = [&](auto reply) { calls_.OpenSession(request, std::move(reply)); };
    return Wait<v1::OpenSessionResponse>(open)->client_id();
  };
  const auto claim = [&](uint64_t client, uint64_t path, uint64_t through) {
    v1::KeepAliveRequest request;
    request.set_client_id(client);
    request.mutable_path_claim()->set_path_id(path);
    request.mutable_path_claim()->set_through_batch(through);
    return Wait<v1::KeepAliveResponse>(
        [&](auto reply) { ServePathClaim(calls_.context(), request, {}, std::move(reply)); });
  };
  const uint64_t clone = open_spool(), original = open_spool(), late_clone = open_spool();
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(claim(clone, 7, 3)->path_claim().taken_through(), 0u);
    EXPECT_EQ(claim(original, 7, UINT64_MAX)->path_claim().taken_through(), 3u);
    EXPECT_EQ(claim(late_clone, 7, 5)->path_claim().taken_through(), UINT64_MAX);
    EXPECT_EQ(claim(late_clone, 8, 5)->path_claim().taken_through(), 0u);
  }
  EXPECT_TRUE(HasReason(claim(client_, 9, 1).status(), v1::SESSION_EXPIRED));
}

TEST_F(MasterCallsTest, CloseSession_ReleasesWhatWasOpen) {
  uint64_t file = Make("f", true);
  ASSERT_TRUE(Unlink("f").ok());
  EXPECT_TRUE(GetAttributes(file).ok());
  v1::CloseSessionRequest close;
  close.set_client_id(client_);
  ASSERT_TRUE(Wait<v1::CloseSessionResponse>([&](auto reply) {
                calls_.CloseSession(close, std::move(reply));
              }).ok());
  EXPECT_FALSE(files_.IsOpen(InodeId(file)));
  EXPECT_TRUE(HasReason(GetAttributes(file).status(), v1::SESSION_EXPIRED));
}

TEST_F(MasterCallsTest, OpenTail_Deadline_IsTheCallersAndBounded) {
  v1::OpenTailRequest request;
  request.set_client_id(client_);
  request.set_inode(Make("f"));
  absl::StatusOr<v1::OpenTailResponse> response;
  auto ask = [&](Duration timeout) {
    calls_.OpenTail(request, timeout,
                    [&](absl::StatusOr<v1::OpenTailResponse> r) { response = std::move(r); });
  };
  ask(std::chrono::seconds(2));
  EXPECT_LT(chunks_.tail_deadline(), clock_.Monotonic() + std::chrono::seconds(2));
  EXPECT_GT(chunks_.tail_deadline(), clock_.Monotonic() + std::chrono::seconds(1));
  ask(std::chrono::hours(1));
  EXPECT_EQ(chunks_.tail_deadline(), clock_.Monotonic() + std::chrono::seconds(30));
  ask(std::chrono::milliseconds(1));
  EXPECT_EQ(chunks_.tail_deadline(), clock_.Monotonic());
  v1::Chunk chunk;
  chunk.set_handle(8);
  chunk.add_replicas()->set_server_id(3);
  chunks_.TakeTail()(chunk);
  EXPECT_EQ(response->tail().handle(), 8u);
  EXPECT_EQ(response->tail().replicas(0).address(), "server-3");
}

TEST_F(MasterCallsTest, StatFs_Space_IsOfUserData) {
  v1::StatFsRequest request;
  request.set_client_id(client_);
  absl::StatusOr<v1::StatFsResponse> response = calls_.Read(request);
  EXPECT_EQ(response->total_bytes(), 1000u);
  EXPECT_EQ(response->available_bytes(), 500u);
  EXPECT_EQ(response->files(), 1u);
}

TEST_F(MasterCallsTest, KeepAlive_Reclaim_RegistersWhatIsOpen) {
  uint64_t file = Make("f");
  v1::KeepAliveRequest request;
  request.set_client_id(client_);
  request.set_reclaim(true);
  request.add_open_inodes(file);
  EXPECT_EQ(calls_.KeepAlive(request)->incarnation(), 1u);
  EXPECT_TRUE(files_.IsOpen(InodeId(file)));
}

TEST_F(MasterCallsTest, ReportReplica_IsPassedOn) {
  v1::ReportReplicaRequest request;
  request.set_client_id(client_);
  request.set_handle(66);
  ASSERT_TRUE(calls_.ReportReplica(request).ok());
  EXPECT_EQ(chunks_.reported(), 66u);
}

TEST_F(MasterCallsTest, WithoutTheLeaderLease_ReadsAreRefused) {
  const uint64_t inode = Make("f");
  lease_.leads_for = Duration::zero();
  EXPECT_TRUE(HasReason(GetAttributes(inode).status(), v1::NOT_LEADER));
  EXPECT_TRUE(HasReason(GetAttributes(inode + 1).status(), v1::NOT_LEADER));
  v1::KeepAliveRequest alive;
  alive.set_client_id(client_);
  EXPECT_TRUE(HasReason(calls_.KeepAlive(alive).status(), v1::NOT_LEADER));
  // The session may be unknown only to this master, so SESSION_EXPIRED would be wrong.
  v1::MakeNodeRequest stranger = MakeRequest(client_ + 1, 1, "g");
  EXPECT_TRUE(HasReason(Make(stranger).status(), v1::NOT_LEADER));
  // A mutation that was committed is valid regardless of the lease.
  EXPECT_TRUE(Unlink("f").ok());
}

}  // namespace
}  // namespace appendfs
