// Masters of a closed cluster, and how an open one closes while it is used.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "common/link/join.h"
#include "common/listening.h"
#include "common/protocol.h"
#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/security/authority.h"
#include "common/str_cat.h"
#include "proto/admin.grpc.pb.h"
#include "proto/registry.grpc.pb.h"
#include "proto/security.grpc.pb.h"
#include "tests/master/master_processes.h"

namespace appendfs {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

// Somebody with an identity.
struct Joined {
  explicit Joined(const KeptIdentity& kept) {
    EXPECT_TRUE(credentials->SetIdentity(kept.identity).ok());
    credentials->Learn(kept.state);
  }
  ~Joined() { threads.Stop(); }
  const std::shared_ptr<Credentials> credentials = std::make_shared<Credentials>();
  IoThreads threads{"member", 1, credentials};
};

class ClosedClusterTest : public MasterProcesses {
 protected:
  static MasterOptions Closed() {
    MasterOptions options;
    options.closed = options.must_be_closed = true;
    return options;
  }
  Master& Place() { return *masters_.emplace_back(std::make_unique<Master>()); }
  Master& AddClosed() {
    Master& master = Place();
    const absl::Status begun = Begin(master, Closed());
    EXPECT_TRUE(begun.ok()) << begun;
    return master;
  }

  static std::string SocketOf(const Master& master) {
    return StrCat("unix:", master.directory.path(), "/admin.sock");
  }
  // As root of the master's machine; of another one's if that leads.
  template <class Service, class Request, class Response>
  absl::Status AskLocally(const Master& first, const Request& request, Response& response,
                          grpc::Status (Service::Stub::*method)(grpc::ClientContext*,
                                                                const Request&, Response*)) {
    absl::Status asked;
    WaitUntil([&] {  // another one may take over while they are asked
      asked = Ask<Service>(MakeChannel(SocketOf(first)), request, response, method);
      for (const auto& master : masters_)
        if (HasReason(asked, v1::NOT_LEADER) && master->process)
          asked = Ask<Service>(MakeChannel(SocketOf(*master)), request, response, method);
      return !HasReason(asked, v1::NOT_LEADER);
    });
    return asked;
  }
  template <class Service, class Request, class Response>
  static absl::Status Ask(const std::shared_ptr<grpc::Channel>& channel, Request request,
                          Response& response,
                          grpc::Status (Service::Stub::*method)(grpc::ClientContext*,
                                                                const Request&, Response*)) {
    const auto stub = Service::NewStub(channel);
    *request.mutable_version() = OurProtocol();
    grpc::ClientContext context;
    SetDeadline(context, seconds(20));
    return FromGrpc((stub.get()->*method)(&context, request, &response), "master");
  }
  static absl::Status GetStatus(const std::shared_ptr<grpc::Channel>& channel,
                                v1::GetStatusResponse& status) {
    return Ask<v1::Admin>(channel, v1::GetStatusRequest(), status, &v1::Admin::Stub::GetStatus);
  }

  JoinLine Invite(const Master& master, v1::Role role) {
    v1::InviteRequest request;
    request.set_role(role);
    v1::InviteResponse response;
    const absl::Status invited =
        AskLocally<v1::Identities>(master, request, response, &v1::Identities::Stub::Invite);
    EXPECT_TRUE(invited.ok()) << invited;
    const absl::StatusOr<JoinLine> line = ParseJoinLine(response.line());
    EXPECT_TRUE(line.ok()) << line.status();
    return line.value_or(JoinLine());
  }
  std::unique_ptr<Joined> MakeMember(const Master& master, v1::Role role) {
    return MakeMember(Invite(master, role));
  }
  static std::unique_ptr<Joined> MakeMember(const JoinLine& line) {
    const absl::StatusOr<KeptIdentity> joined = Join(line, "host", seconds(20));
    EXPECT_TRUE(joined.ok()) << joined.status();
    return joined.ok() ? std::make_unique<Joined>(*joined) : nullptr;
  }
  v1::CloseClusterResponse Close(const Master& master, bool refuse, bool although = false) {
    v1::CloseClusterRequest request;
    request.set_refuse(refuse);
    request.set_although(although);
    v1::CloseClusterResponse response;
    const absl::Status asked =
        AskLocally<v1::Identities>(master, request, response, &v1::Identities::Stub::CloseCluster);
    EXPECT_TRUE(asked.ok()) << asked;
    return response;
  }

  // As a master does that has none yet, or old ones; in the clear.
  static absl::Status CopyTables(const Master& master) {
    v1::CopyTablesRequest request;
    *request.mutable_version() = OurProtocol();
    request.set_cluster_uuid(master.process->cluster_uuid());
    grpc::ClientContext context;
    SetDeadline(context, seconds(20));
    const auto stub = v1::Masters::NewStub(MakeChannel(master.address));
    const auto pieces = stub->CopyTables(&context, request);
    for (v1::CopyTablesPiece piece; pieces->Read(&piece);) {
    }
    return FromGrpc(pieces->Finish(), "master");
  }

  static v1::MasterCall OpenSessionCall() {
    v1::MasterCall call;
    *call.mutable_open_session()->mutable_version() = OurProtocol();
    call.mutable_open_session()->set_description("test");
    return call;
  }
  static v1::MasterCall KeepAliveCall(uint64_t client) {
    v1::MasterCall call;
    call.mutable_keep_alive()->set_client_id(client);
    return call;
  }
};

TEST_F(ClosedClusterTest, Stranger_IsRefusedAndToldWhatToDo) {
  const Master& master = AddClosed();
  const absl::Status link = Call(master, OpenSessionCall()).status();
  EXPECT_TRUE(HasReason(link, v1::ACCESS_DENIED)) << link;
  EXPECT_THAT(std::string(link.message()), HasSubstr("appendfs join"));
  v1::GetStatusResponse status;
  const absl::Status call = GetStatus(MakeChannel(master.address), status);
  EXPECT_TRUE(HasReason(call, v1::ACCESS_DENIED)) << call;
  EXPECT_THAT(std::string(call.message()), HasSubstr("appendfs join"));
}

TEST_F(ClosedClusterTest, Member_IsLetInAsFarAsItsRoleGoes) {
  const Master& master = AddClosed();
  const auto mount = MakeMember(master, v1::ROLE_MOUNT);
  ASSERT_NE(mount, nullptr);
  const absl::StatusOr<v1::MasterAnswer> session = Call(mount->threads, master, OpenSessionCall());
  ASSERT_TRUE(session.ok()) << session.status();
  EXPECT_TRUE(session->open_session().security().refuses_open());
  const auto anna = MakeMember(master, v1::ROLE_OPERATOR);
  ASSERT_NE(anna, nullptr);
  v1::GetStatusResponse status;
  const absl::Status told = GetStatus(MakeChannel(master.address, anna->credentials), status);
  ASSERT_TRUE(told.ok()) << told;
  EXPECT_TRUE(status.closed());
  EXPECT_EQ(status.identities(), 3u);
  EXPECT_EQ(status.open_programs(), 0u);
}

TEST_F(ClosedClusterTest, LocalSocket_IsRootsAlone) {
  const Master& master = AddClosed();
  struct stat socket = {};
  ASSERT_EQ(stat((master.directory.path() + "/admin.sock").c_str(), &socket), 0);
  EXPECT_EQ(socket.st_mode & 0777, 0600u);
  v1::GetStatusResponse status;
  EXPECT_TRUE(GetStatus(MakeChannel(SocketOf(master)), status).ok());
}

TEST_F(ClosedClusterTest, Restart_StaysClosed) {
  Master& master = AddClosed();
  const std::string cluster = master.process->cluster_uuid();
  master.process.reset();
  const absl::Status again = Begin(master, MasterOptions());
  ASSERT_TRUE(again.ok()) << again;
  EXPECT_EQ(master.process->cluster_uuid(), cluster);
  EXPECT_TRUE(HasReason(Call(master, OpenSessionCall()).status(), v1::ACCESS_DENIED));
}

TEST_F(ClosedClusterTest, MasterAloneWithoutItsIdentity_WaitsForNobodyWhoInvitesIt) {
  Master& master = AddClosed();
  MasterOptions options;
  options.invitation = Invite(master, v1::ROLE_MASTER);
  options.join = options.invitation->masters;
  master.process.reset();
  ASSERT_TRUE(MakePosixFileSystem()->Remove(master.directory / "identity.pem").ok());
  const absl::Status again = Begin(master, options);
  EXPECT_TRUE(again.ok()) << again;
}

TEST_F(ClosedClusterTest, FirstStartThatIsCutOff_LeavesNoOpenCluster) {
  const Master& other = Add();
  Master& master = Place();
  master.address = other.address;  // so that it cannot listen
  MasterOptions usual;
  usual.closed = true;
  EXPECT_FALSE(Begin(master, usual).ok());
  master.address = "127.0.0.1:0";
  const absl::Status again = Begin(master, usual);
  ASSERT_TRUE(again.ok()) << again;
  EXPECT_TRUE(HasReason(Call(master, OpenSessionCall()).status(), v1::ACCESS_DENIED));
}

TEST_F(ClosedClusterTest, OpenCluster_IsNoClosedOne) {
  Master& master = Add();
  master.process.reset();
  const absl::Status refused = Begin(master, Closed());
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin close"));
  MasterOptions usual;  // as packages have it for new clusters
  usual.closed = true;
  EXPECT_TRUE(Begin(master, usual).ok());
  EXPECT_TRUE(Call(master, OpenSessionCall()).ok());
}

TEST_F(ClosedClusterTest, OpenCluster_ClosesWhileItIsUsed) {
  const Master& master = Add();
  const uint64_t session = OpenSession(master);
  ASSERT_TRUE(MakeFile(master, session, 1, "before").ok());
  const v1::CloseClusterResponse begun = Close(master, false);
  EXPECT_FALSE(begun.closed());
  ASSERT_EQ(begun.open_size(), 1);
  EXPECT_EQ(begun.open(0).description(), "");

  // It is invited over the connection that it has, and comes back with TLS.
  const absl::StatusOr<v1::MasterAnswer> alive = Call(master, KeepAliveCall(session));
  ASSERT_TRUE(alive.ok()) << alive.status();
  const absl::StatusOr<JoinLine> line = ParseJoinLine(alive->keep_alive().join());
  ASSERT_TRUE(line.ok()) << line.status();
  const auto mount = MakeMember(*line);
  ASSERT_NE(mount, nullptr);
  const absl::StatusOr<v1::MasterAnswer> proven =
      Call(mount->threads, master, KeepAliveCall(session));
  ASSERT_TRUE(proven.ok()) << proven.status();
  EXPECT_TRUE(proven->keep_alive().join().empty());

  EXPECT_TRUE(Close(master, true).closed());
  EXPECT_TRUE(WaitUntil(
      [&] { return HasReason(Call(master, KeepAliveCall(session)).status(), v1::ACCESS_DENIED); }));
  v1::MasterCall make;
  *make.mutable_make_node() = MakeFileOp(session, 3, "after").make_node();
  const absl::Status made = Call(mount->threads, master, make).status();
  EXPECT_TRUE(made.ok()) << made;
}

TEST_F(ClosedClusterTest, ThreeMasters_CloseWhileTheyRun) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  (void)Close(*masters_[0], false);
  EXPECT_TRUE(WaitUntil([&] { return Close(*masters_[0], true).closed(); }));
  const auto mount = MakeMember(*masters_[0], v1::ROLE_MOUNT);
  ASSERT_NE(mount, nullptr);
  for (const auto& master : masters_)
    EXPECT_TRUE(WaitUntil([&] {
      return HasReason(Call(*master, OpenSessionCall()).status(), v1::ACCESS_DENIED);
    })) << master->address;
  EXPECT_TRUE(WaitUntil([&] {
    return Call(mount->threads, *masters_[0], OpenSessionCall()).ok() ||
           Call(mount->threads, *masters_[1], OpenSessionCall()).ok() ||
           Call(mount->threads, *masters_[2], OpenSessionCall()).ok();
  }));

  // Another one leads a closed cluster as well.
  masters_[0]->process.reset();
  EXPECT_TRUE(WaitUntil([&] {
    return Call(mount->threads, *masters_[1], OpenSessionCall()).ok() ||
           Call(mount->threads, *masters_[2], OpenSessionCall()).ok();
  }));
}

TEST_F(ClosedClusterTest, MasterThatWasAway_ComesBackWithAnInvitation) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  Master& away = *masters_[2];
  away.process.reset();
  EXPECT_FALSE(Close(*masters_[0], true).closed()) << "it would be locked out";
  EXPECT_TRUE(Close(*masters_[0], true, /*although=*/true).closed());

  MasterOptions options;
  options.invitation = Invite(*masters_[0], v1::ROLE_MASTER);
  const absl::Status back = Begin(away, options);
  ASSERT_TRUE(back.ok()) << back;
  EXPECT_TRUE(WaitUntil([&] {  // who leads sees it
    for (const Master* master : {masters_[0].get(), masters_[1].get()}) {
      v1::ListMastersResponse list;
      const absl::Status asked = Ask<v1::Masters>(
          MakeChannel(SocketOf(*master)), v1::ListMastersRequest(), list, &v1::Masters::Stub::List);
      if (asked.ok() && list.masters_size() == 3 && list.masters(2).identity() != 0) return true;
    }
    return false;
  }));
}

TEST_F(ClosedClusterTest, OneMoreMaster_TakesAnInvitation) {
  const Master& first = AddClosed();
  Master& stranger = Place();
  MasterOptions options;
  options.join = first.address;
  const absl::Status refused = Begin(stranger, options);
  EXPECT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin invite master"));

  options.invitation = Invite(first, v1::ROLE_MASTER);
  const absl::Status joined = Begin(stranger, options);
  ASSERT_TRUE(joined.ok()) << joined;
  EXPECT_EQ(stranger.process->cluster_uuid(), first.process->cluster_uuid());
}

TEST_F(ClosedClusterTest, JoinThatCannotSucceed_DoesNotUseTheInvitationUp) {
  const Master& first = AddClosed();
  Master& second = Place();
  MasterOptions options;
  options.join = first.address;
  const JoinLine for_a_server = Invite(first, v1::ROLE_SERVER);
  options.invitation = for_a_server;
  EXPECT_THAT(std::string(Begin(second, options).message()), HasSubstr("for the role server"));
  EXPECT_TRUE(Join(for_a_server, "cs1", seconds(20)).ok());

  options.invitation = Invite(first, v1::ROLE_MASTER);
  options.cluster = "00000000-0000-4000-8000-000000000000";
  EXPECT_TRUE(HasReason(Begin(second, options), v1::WRONG_CLUSTER));
  options.cluster.clear();
  second.address = first.address;  // the port is in use
  EXPECT_FALSE(Begin(second, options).ok());

  const absl::Status joined = Begin(Place(), options);
  EXPECT_TRUE(joined.ok()) << joined;
}

TEST_F(ClosedClusterTest, MasterThatBootstrappedByMistake_RefusesToIgnoreAnInvitation) {
  const Master& first = AddClosed();
  Master& second = AddClosed();
  const std::string own = second.process->cluster_uuid();
  second.process.reset();
  MasterOptions options;
  options.join = first.address;
  options.invitation = Invite(first, v1::ROLE_MASTER);
  const absl::Status refused = Begin(second, options);
  EXPECT_TRUE(HasReason(refused, v1::WRONG_CLUSTER)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr(own));
  EXPECT_THAT(std::string(refused.message()), HasSubstr(first.process->cluster_uuid()));
  const absl::Status joined = Begin(Place(), options);
  EXPECT_TRUE(joined.ok()) << joined;
}

TEST_F(ClosedClusterTest, DirectoryOfAnUnfinishedJoin_BootstrapsNoCluster) {
  const KeptIdentity kept = Join(Invite(AddClosed(), v1::ROLE_MASTER), "m2", seconds(20)).value();
  Master& second = Place();
  ASSERT_TRUE(WriteIdentityFile(second.directory / "identity.pem", kept).ok());
  EXPECT_THAT(std::string(Begin(second, Closed()).message()), HasSubstr("finish joining"));
}

TEST_F(ClosedClusterTest, MasterRemovedWhileItIsDown_IsRevokedAndToldWhenItReturns) {
  const Master& first = AddClosed();
  Master& second = Place();
  MasterOptions options;
  options.join = first.address;
  options.invitation = Invite(first, v1::ROLE_MASTER);
  ASSERT_TRUE(Begin(second, options).ok());
  const uint64_t number =
      ReadIdentityFile(second.directory / "identity.pem").value().identity->subject().number;
  const auto find_identity = [&] {
    v1::ListIdentitiesResponse list;
    (void)AskLocally<v1::Identities>(first, v1::ListIdentitiesRequest(), list,
                                     &v1::Identities::Stub::ListIdentities);
    for (const v1::IdentityInfo& identity : list.identities())
      if (identity.number() == number) return identity;
    return v1::IdentityInfo();
  };
  ASSERT_TRUE(WaitUntil([&] { return find_identity().connected(); }));
  Invite(first, v1::ROLE_VIEWER);  // makes the leader record the identities of connected masters
  second.process.reset();

  v1::RemoveMasterRequest remove;
  remove.set_address(second.address);
  v1::RemoveMasterResponse left;
  // Becoming standalone again may cut off the reply.
  (void)AskLocally<v1::Masters>(first, remove, left, &v1::Masters::Stub::Remove);
  EXPECT_TRUE(WaitUntil([&] { return find_identity().ended(); }));

  const auto reason = std::make_shared<std::atomic<Reason>>(v1::REASON_UNSPECIFIED);
  options.on_failure = [reason](const absl::Status& why) { *reason = ReasonOf(why); };
  ASSERT_TRUE(Begin(second, options).ok());
  EXPECT_TRUE(WaitUntil([&] { return *reason == v1::WRONG_SERVER; }));
}

// Nobody removes the line with which it came, and each start hands it over.
TEST_F(ClosedClusterTest, MasterWithALineFromBeforeTheAuthorityWasReplaced_StartsAsEver) {
  const Master& first = AddClosed();
  Master& second = Place();
  MasterOptions options;
  options.join = first.address;
  options.invitation = Invite(first, v1::ROLE_MASTER);
  const absl::Status joined = Begin(second, options);
  ASSERT_TRUE(joined.ok()) << joined;
  second.process.reset();
  options.invitation->authority = *KeyHash(Authority::Make("before")->certificate());
  const absl::Status again = Begin(second, options);
  EXPECT_TRUE(again.ok()) << again;
}

TEST_F(ClosedClusterTest, LineFromBeforeTheAuthorityWasReplaced_SaysWhatToDo) {
  JoinLine line = Invite(AddClosed(), v1::ROLE_MOUNT);
  line.authority = *KeyHash(Authority::Make("before")->certificate());
  const absl::Status refused = Join(line, "host", seconds(20)).status();
  EXPECT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin invite"));
}

TEST_F(ClosedClusterTest, OpenClusterWithAnAuthority_TakesInvitedMastersOnly) {
  const Master& first = Add();
  const JoinLine invitation = Invite(first, v1::ROLE_MASTER);
  Master& second = Place();
  MasterOptions options;
  options.join = first.address;
  const absl::Status refused = Begin(second, options);
  ASSERT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin invite master"));
  options.invitation = invitation;
  const absl::Status joined = Begin(second, options);
  EXPECT_TRUE(joined.ok()) << joined;
}

TEST_F(ClosedClusterTest, OpenClusterWithAnAuthority_GivesNoTablesInTheClear) {
  ASSERT_NO_FATAL_FAILURE(AddThree());
  const Master& first = *masters_[0];
  EXPECT_TRUE(CopyTables(first).ok());
  Invite(first, v1::ROLE_MOUNT);
  const absl::Status refused = CopyTables(first);
  EXPECT_TRUE(HasReason(refused, v1::ACCESS_DENIED)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("appendfs admin invite master"));
}

// --- chunkservers -------------------------------------------------------------------------------

class ClosedServersTest : public ClosedClusterTest {
 protected:
  absl::StatusOr<v1::RegisterResponse> Register(uint64_t start) {
    v1::RegisterRequest request;
    request.set_address(StrCat("127.0.0.1:", place_.port));
    request.set_start_id(start);
    v1::RegisterResponse response;
    APPENDFS_RETURN_IF_ERROR(
        Ask<v1::ServerRegistry>(channel_, request, response, &v1::ServerRegistry::Stub::Register));
    return response;
  }
  template <class Request, class Response>
  absl::Status Tell(uint64_t server,
                    grpc::Status (v1::ServerRegistry::Stub::*method)(grpc::ClientContext*,
                                                                     const Request&, Response*)) {
    Request request;
    request.set_server_id(server);
    Response response;
    grpc::ClientContext context;
    SetDeadline(context, seconds(20));
    const auto stub = v1::ServerRegistry::NewStub(channel_);
    return FromGrpc((stub.get()->*method)(&context, request, &response), "master");
  }

  const Listening place_ = ListenOn("127.0.0.1:0").value();  // says nothing
  const Master& master_ = AddClosed();
  const std::unique_ptr<Joined> server_ = MakeMember(master_, v1::ROLE_SERVER);
  const std::shared_ptr<grpc::Channel> channel_ =
      MakeChannel(master_.address, server_->credentials);
};

TEST_F(ClosedServersTest, IdentityOfAnotherServer_AddsNone) {
  const absl::StatusOr<v1::RegisterResponse> first = Register(1);
  ASSERT_TRUE(first.ok()) << first.status();
  const absl::StatusOr<v1::RegisterResponse> again = Register(1);  // the answer was lost
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(again->server_id(), first->server_id());
  const absl::Status second = Register(2).status();
  EXPECT_TRUE(HasReason(second, v1::ACCESS_DENIED)) << second;
  EXPECT_THAT(std::string(second.message()), HasSubstr("appendfs admin invite server"));
  v1::ListServersResponse list;
  const absl::Status listed =
      AskLocally<v1::Admin>(master_, v1::ListServersRequest(), list, &v1::Admin::Stub::ListServers);
  ASSERT_TRUE(listed.ok()) << listed;
  EXPECT_EQ(list.servers_size(), 1);
}

TEST_F(ClosedServersTest, AddedByWhoLedBefore_HearsItFromTheNext) {
  const absl::StatusOr<v1::RegisterResponse> first = Register(1);
  ASSERT_TRUE(first.ok()) << first.status();
  masters_[0]->process.reset();
  const absl::Status begun = Begin(*masters_[0], MasterOptions());
  ASSERT_TRUE(begun.ok()) << begun;
  absl::StatusOr<v1::RegisterResponse> again;
  ASSERT_TRUE(WaitUntil([&] {
    again = Register(1);
    return !IsTransient(again.status());
  }));
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(again->server_id(), first->server_id());
  const absl::Status another = Register(2).status();
  EXPECT_TRUE(HasReason(another, v1::ACCESS_DENIED)) << another;
}

TEST_F(ClosedServersTest, Server_SpeaksForItselfOnly) {
  const absl::StatusOr<v1::RegisterResponse> registered = Register(1);
  ASSERT_TRUE(registered.ok()) << registered.status();
  const uint64_t own = registered->server_id(), other = own + 1;
  EXPECT_TRUE(Tell(own, &v1::ServerRegistry::Stub::Heartbeat).ok());
  EXPECT_TRUE(HasReason(Tell(other, &v1::ServerRegistry::Stub::Heartbeat), v1::ACCESS_DENIED));
  EXPECT_TRUE(HasReason(Tell(other, &v1::ServerRegistry::Stub::ReportChunks), v1::ACCESS_DENIED));
}

}  // namespace
}  // namespace appendfs
