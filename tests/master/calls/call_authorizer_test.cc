// Tests the authorization of requests from guests, and from callers that use another client's
// session.
#include "master/calls/call_authorizer.h"

#include <gmock/gmock.h>
#include <google/protobuf/descriptor.h>

#include <map>

#include "common/security/grant.h"
#include "tests/master/calls/guest_fixture.h"

namespace appendfs {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using ::testing::HasSubstr;

// The rights that a guest needs for each call. Every new call must be added here.
const std::map<std::string, v1::Rights> kNeeded = {
    {"open_session", v1::RIGHTS_READ},    {"keep_alive", v1::RIGHTS_READ},
    {"close_session", v1::RIGHTS_READ},   {"lookup", v1::RIGHTS_READ},
    {"get_attributes", v1::RIGHTS_READ},  {"set_attributes", v1::RIGHTS_APPEND},
    {"make_node", v1::RIGHTS_APPEND},     {"read_link", v1::RIGHTS_READ},
    {"link", v1::RIGHTS_APPEND},          {"unlink", v1::RIGHTS_WRITE},
    {"rename", v1::RIGHTS_APPEND},        {"read_directory", v1::RIGHTS_READ},
    {"stat_fs", v1::RIGHTS_READ},         {"get_xattr", v1::RIGHTS_READ},
    {"list_xattrs", v1::RIGHTS_READ},     {"set_xattr", v1::RIGHTS_APPEND},
    {"remove_xattr", v1::RIGHTS_WRITE},   {"open", v1::RIGHTS_READ},
    {"release", v1::RIGHTS_READ},         {"get_plan", v1::RIGHTS_READ},
    {"open_tail", v1::RIGHTS_APPEND},     {"report_replica", v1::RIGHTS_READ},
    {"report_link", v1::RIGHTS_READ},     {"list_logs", v1::RIGHTS_READ},
    {"list_lost_names", v1::RIGHTS_READ}, {"plan_search", v1::RIGHTS_READ}};

// Returns one call of each kind for this client and inode.
std::map<std::string, v1::MasterCall> AllCalls(ClientId client, InodeId inode,
                                               uint64_t handle = 0) {
  std::map<std::string, v1::MasterCall> calls;
  const auto* oneof = v1::MasterCall::descriptor()->FindOneofByName("call");
  for (int i = 0; i < oneof->field_count(); ++i) {
    const FieldDescriptor* field = oneof->field(i);
    if (field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) continue;  // `heard`
    v1::MasterCall& call = calls[field->name()];
    Message& request = *call.GetReflection()->MutableMessage(&call, field);
    const Reflection& of = *request.GetReflection();
    for (int j = 0; j < request.GetDescriptor()->field_count(); ++j) {
      const FieldDescriptor* part = request.GetDescriptor()->field(j);
      if (part->name() == "mutation") {
        auto& mutation = static_cast<v1::MutationId&>(*of.MutableMessage(&request, part));
        mutation.set_client_id(client.value());
        mutation.set_sequence(1);
      }
      if (part->name() == "client_id") of.SetUInt64(&request, part, client.value());
      if (part->name() == "handle") of.SetUInt64(&request, part, handle);
      if (part->name() == "inode" || part->name() == "parent" || part->name() == "new_parent")
        of.SetUInt64(&request, part, inode.value());
    }
  }
  return calls;
}

class CallGateTest : public GuestFixture {
 protected:
  int joined_ = 0;
  absl::Status Enter(const Caller& caller, v1::MasterCall call) {
    return authorizer_->Authorize(caller, call).status();
  }
  // Returns the call as the handler receives it after filtering.
  v1::MasterCall Limited(const Caller& caller, v1::MasterCall call) {
    const absl::Status entered = authorizer_->Authorize(caller, call).status();
    EXPECT_TRUE(entered.ok()) << entered;
    return call;
  }
  v1::MasterAnswer Shown(const Caller& caller, v1::MasterCall call, v1::MasterAnswer answer) {
    const absl::StatusOr<CallAuthorizer::Authorization> pass = authorizer_->Authorize(caller, call);
    EXPECT_TRUE(pass.ok()) << pass.status();
    if (pass.ok()) authorizer_->FilterResponse(*pass, answer);
    return answer;
  }
};

TEST_F(CallGateTest, EachCall_RequiresTheListedRights) {
  const InodeId file(Make(web_, "f").inode());
  const uint64_t handle = Allocate(file.value());
  std::map<v1::Rights, Caller> guests;
  for (const v1::Rights rights : {v1::RIGHTS_READ, v1::RIGHTS_APPEND, v1::RIGHTS_WRITE})
    guests[rights] = Invite(ExportWith(rights));
  Begin();
  for (const auto& [rights, guest] : guests) {
    for (const auto& [name, call] : AllCalls(OpenSession(guest.identity), file, handle)) {
      ASSERT_TRUE(kNeeded.contains(name)) << name << ": what may guests do with this new call?";
      const absl::Status entered = Enter(guest, call);
      EXPECT_EQ(entered.ok(), rights >= kNeeded.at(name)) << name << ": " << entered;
      const Reason why = rights == v1::RIGHTS_READ ? v1::READ_ONLY : v1::NOT_PERMITTED;
      EXPECT_TRUE(entered.ok() || HasReason(entered, why)) << name << ": " << entered;
    }
  }
}

TEST_F(CallGateTest, LateDeliveries_NeedTheAppendRight) {
  const InodeId file(Make(web_, "f").inode());
  const Caller reader = Invite(ExportWith(v1::RIGHTS_READ));
  const Caller writer = Invite(ExportWith(v1::RIGHTS_APPEND));
  Begin();
  const auto count_passed = [&](const Caller& guest) {
    v1::MasterCall call = AllCalls(OpenSession(guest.identity), file).at("get_attributes");
    call.mutable_get_attributes()->set_of_log(true);
    call.mutable_get_attributes()->add_late()->set_end(1);
    return Limited(guest, call).get_attributes().late_size();
  };
  EXPECT_EQ(count_passed(reader), 0);
  EXPECT_EQ(count_passed(writer), 1);
}

TEST_F(CallGateTest, EachCallAboutAnOutsideInode_FindsNothing) {
  const InodeId file(Make(kRootInode, "f").inode());
  const InodeId beside(Make(kRootInode, "website", v1::DIRECTORY).inode());
  const uint64_t handle = Allocate(file.value());
  const Caller guest = Invite(ExportWith(v1::RIGHTS_WRITE));
  Begin();
  const ClientId client = OpenSession(guest.identity);
  // `beside.Next()` is the inode number that the next new file will get.
  for (const InodeId inode : {kRootInode, file, beside, beside.Next(), InodeId(~0ull)})
    for (const auto& [name, call] : AllCalls(client, inode, handle)) {
      const bool names_none = name == "report_link" || name == "open_session" ||
                              name == "keep_alive" || name == "close_session" ||
                              name == "stat_fs" || name == "release" || name == "plan_search";
      const absl::Status entered = Enter(guest, call);
      EXPECT_EQ(entered.ok(), names_none) << name << " of inode " << inode;
      EXPECT_TRUE(entered.ok() || HasReason(entered, v1::NO_ENTRY) ||
                  HasReason(entered, v1::UNKNOWN_CHUNK))
          << name << ": " << entered;
    }
}

TEST_F(CallGateTest, SummaryForAGuestWithReadAs_IsForThatUser) {
  v1::Export terms = ExportWith(v1::RIGHTS_READ);
  terms.mutable_read_as()->set_uid(65534);
  terms.mutable_read_as()->set_gid(4);
  const Caller guest = Invite(terms);
  Begin();
  v1::MasterCall call;
  call.mutable_plan_search()->set_client_id(OpenSession(guest.identity).value());
  call.mutable_plan_search()->mutable_summarize()->add_groups(0);
  EXPECT_EQ(Limited(guest, call).plan_search().summarize().ShortDebugString(), "uid: 65534 gid: 4");
}

TEST_F(CallGateTest, PlanOfOutsideInodes_AsksForNothing) {
  const uint64_t inside = Make(web_, "f").inode(), outside = Make(kRootInode, "f").inode();
  const Caller guest = Invite(ExportWith(v1::RIGHTS_READ));
  Begin();
  v1::MasterCall call;
  v1::PlanSearchRequest& request = *call.mutable_plan_search();
  request.set_client_id(OpenSession(guest.identity).value());
  for (const uint64_t inode : {kRootInode.value(), web_.value()}) request.add_directories(inode);
  for (const uint64_t inode : {inside, outside}) request.add_files(inode);
  const v1::PlanSearchRequest limited = Limited(guest, call).plan_search();
  EXPECT_EQ(limited.directories(0), 0u);
  EXPECT_EQ(limited.directories(1), web_.value());
  EXPECT_EQ(limited.files(0), inside);
  EXPECT_EQ(limited.files(1), 0u);
}

TEST_F(CallGateTest, SessionOfARevokedIdentity_ContinuesAfterARejoin) {
  const auto join = [this](const std::string& name) {
    const std::string secret = StrCat("secret of ", name, " ", ++joined_);
    v1::MetaOp op;
    v1::InvitationRecord& invitation = *op.mutable_add_invitation()->mutable_invitation();
    invitation.set_role(v1::ROLE_MOUNT);
    invitation.set_uses_left(1);
    invitation.set_secret_hash(secret);
    Propose(op);
    op.mutable_join()->set_secret_hash(secret);
    op.mutable_join()->set_public_key(secret);
    op.mutable_join()->set_name(name);
    return Caller{.identity = Propose(op).identity_number()};
  };
  const Caller before = join("host1"), other = join("host2");
  Begin();
  const ClientId client = OpenSession(before.identity);
  EXPECT_TRUE(HasReason(authorizer_->CheckClient(other, client), v1::SESSION_EXPIRED));
  v1::MetaOp end;
  end.mutable_end_identity()->set_number(before.identity);
  Propose(end);
  const Caller now = join("host1");
  EXPECT_TRUE(authorizer_->CheckClient(now, client).ok());
  EXPECT_TRUE(HasReason(authorizer_->CheckClient(other, client), v1::SESSION_EXPIRED));
}

TEST_F(CallGateTest, RenameAndLink_CheckBothEnds) {
  const InodeId inside(Make(web_, "f").inode()), outside(Make(kRootInode, "f").inode());
  const Caller guest = Invite(ExportWith(v1::RIGHTS_WRITE));
  Begin();
  const ClientId client = OpenSession(guest.identity);
  v1::MasterCall rename = AllCalls(client, web_)["rename"];
  EXPECT_TRUE(Enter(guest, rename).ok());
  rename.mutable_rename()->set_new_parent(kRootInode.value());
  EXPECT_TRUE(HasReason(Enter(guest, rename), v1::NO_ENTRY));
  v1::MasterCall link = AllCalls(client, web_)["link"];
  link.mutable_link()->set_inode(inside.value());
  EXPECT_TRUE(Enter(guest, link).ok());
  link.mutable_link()->set_inode(outside.value());
  EXPECT_TRUE(HasReason(Enter(guest, link), v1::NO_ENTRY));
}

TEST_F(CallGateTest, RetryOnADeletedInode_IsAuthorized) {
  const InodeId file(Make(web_, "f").inode());
  const Caller guest = Invite(ExportWith(v1::RIGHTS_WRITE));
  v1::MetaOp unlink = UnlinkFileOp(mount_.value(), ++sequence_, "f");
  unlink.mutable_unlink()->set_parent(web_.value());
  Propose(unlink);
  Begin();
  EXPECT_TRUE(Enter(guest, AllCalls(OpenSession(guest.identity), file)["set_xattr"]).ok());
}

TEST_F(CallGateTest, EachCallWithAnothersClientId_FindsNoSession) {
  const Caller guest = Invite(ExportWith(v1::RIGHTS_WRITE)),
               other = Invite(ExportWith(v1::RIGHTS_WRITE));
  Begin();
  const Caller mount{.identity = 77}, in_the_clear;
  const ClientId guests_own = OpenSession(guest.identity), mounts = OpenSession(mount.identity);
  const auto refused = [&](const Caller& caller, ClientId client) {
    int count = 0;
    for (const auto& [name, call] : AllCalls(client, web_))
      count += HasReason(Enter(caller, call), v1::SESSION_EXPIRED) ? 1 : 0;
    return count;
  };
  const int all = static_cast<int>(kNeeded.size()) - 1;  // open_session has no client id
  EXPECT_EQ(refused(other, guests_own), all);
  EXPECT_EQ(refused(mount, guests_own), all);
  EXPECT_EQ(refused(guest, mounts), all);
  EXPECT_EQ(refused(guest, ClientId(1000)), all) << "there is none";
  EXPECT_EQ(refused(mount, mounts), 0);
  // A session from before the cluster was closed.
  EXPECT_EQ(refused(mount, mount_), 0);
  EXPECT_EQ(refused(guest, mount_), all);
  EXPECT_EQ(refused(in_the_clear, mounts), 0) << "where that is allowed at all";
}

TEST_F(CallGateTest, RevokedGuest_IsDenied) {
  const Caller guest = Invite(ExportWith(v1::RIGHTS_WRITE));
  v1::MetaOp end;
  end.mutable_end_identity()->set_number(guest.identity);
  Propose(end);
  Begin();
  EXPECT_TRUE(HasReason(Enter(guest, AllCalls(OpenSession(guest.identity), web_)["lookup"]),
                        v1::ACCESS_DENIED));
}

// --- request filtering ----------------------------------------------------------------------

TEST_F(CallGateTest, WhatAGuestMakes_BelongsToItsOwner) {
  v1::Export gets = ExportWith(v1::RIGHTS_APPEND);
  gets.mutable_owner()->set_uid(1001);
  gets.mutable_owner()->set_gid(1002);
  const Caller guest = Invite(gets), as_it_says = Invite(ExportWith(v1::RIGHTS_APPEND));
  Begin();
  v1::MasterCall make = AllCalls(OpenSession(guest.identity), web_)["make_node"];
  make.mutable_make_node()->set_uid(0);
  EXPECT_EQ(Limited(guest, make).make_node().uid(), 1001);
  EXPECT_EQ(Limited(guest, make).make_node().gid(), 1002);
  make.mutable_make_node()->mutable_mutation()->set_client_id(
      OpenSession(as_it_says.identity).value());
  make.mutable_make_node()->set_uid(33);
  EXPECT_EQ(Limited(as_it_says, make).make_node().uid(), 33);
}

TEST_F(CallGateTest, SymlinkOfAGuestWithAnOwner_MustStayInsideTheMount) {
  v1::Export gets = ExportWith(v1::RIGHTS_APPEND);
  const Caller without_owner = Invite(gets);
  gets.mutable_owner()->set_uid(1001);
  const Caller with_owner = Invite(gets);
  Begin();
  const auto may_link = [this](const Caller& guest, const char* target) {
    v1::MasterCall make = AllCalls(OpenSession(guest.identity), web_)["make_node"];
    make.mutable_make_node()->set_type(v1::SYMLINK);
    make.mutable_make_node()->set_symlink_target(target);
    return Enter(guest, make).ok();
  };
  for (const char* target :
       {"/etc/passwd", "..", "../a", "a/..", "a//../../b", "./../a", ".", ".//./"}) {
    EXPECT_FALSE(may_link(with_owner, target)) << target;
    EXPECT_TRUE(may_link(without_owner, target)) << target;
  }
  for (const char* target : {"app.log", "./a/b/", "..data/a", "a../..b", "..."})
    EXPECT_TRUE(may_link(with_owner, target)) << target;
}

TEST_F(CallGateTest, ChangeOfOwnerAndMode_OnlyAsTheOwnerMay) {
  v1::Export gets = ExportWith(v1::RIGHTS_WRITE);
  gets.mutable_owner()->set_uid(1001);
  gets.mutable_owner()->set_gid(1001);
  const Caller guest = Invite(gets);
  const uint64_t roots = Make(web_, "roots").inode();
  v1::MetaOp op = MakeFileOp(mount_.value(), ++sequence_, "his");
  op.mutable_make_node()->set_parent(web_.value());
  op.mutable_make_node()->set_uid(1001);
  op.mutable_make_node()->set_gid(1001);
  op.mutable_make_node()->set_mode(0640);
  const uint64_t guests_own = Propose(op).make_node().entry().attributes().inode();
  Begin();
  v1::MasterCall call =
      AllCalls(OpenSession(guest.identity), InodeId(guests_own))["set_attributes"];
  v1::SetAttributesRequest& set = *call.mutable_set_attributes();
  set.set_uid(0);
  set.set_gid(4);
  EXPECT_FALSE(Limited(guest, call).set_attributes().has_uid());
  EXPECT_FALSE(Limited(guest, call).set_attributes().has_gid());
  set.set_mode(0640);
  EXPECT_EQ(Limited(guest, call).set_attributes().mode(), 0600u) << "the mode was for group 4";
  set.set_gid(1001);  // 'cp -p' sets the group that the file already has
  set.set_mode(0444);
  EXPECT_EQ(Limited(guest, call).set_attributes().mode(), 0440u) << "others keep what they have";
  set.set_inode(roots);
  set.clear_uid();
  const absl::Status of_roots = Enter(guest, call);
  EXPECT_TRUE(HasReason(of_roots, v1::NOT_PERMITTED));
  EXPECT_THAT(std::string(of_roots.message()), HasSubstr("belongs to user 0"));
}

TEST_F(CallGateTest, AppendOnlyGuest_ReplacesNothing) {
  const Caller appends = Invite(ExportWith(v1::RIGHTS_APPEND)),
               writes = Invite(ExportWith(v1::RIGHTS_WRITE));
  Begin();
  auto calls = AllCalls(OpenSession(appends.identity), web_);
  v1::MasterCall rename = calls["rename"], set = calls["set_xattr"];
  EXPECT_TRUE(Limited(appends, rename).rename().no_replace());
  EXPECT_TRUE(Limited(appends, set).set_xattr().create());
  v1::MasterAnswer there;
  there.mutable_error()->set_reason(v1::ENTRY_EXISTS);
  EXPECT_EQ(Shown(appends, rename, there).error().reason(), v1::NOT_PERMITTED);
  EXPECT_EQ(Shown(appends, set, there).error().reason(), v1::NOT_PERMITTED);
  rename.mutable_rename()->set_no_replace(true);
  EXPECT_EQ(Shown(appends, rename, there).error().reason(), v1::ENTRY_EXISTS)
      << "the guest requested no_replace";
  rename.mutable_rename()->set_no_replace(false);
  rename.mutable_rename()->set_exchange(true);
  EXPECT_TRUE(HasReason(Enter(appends, rename), v1::NOT_PERMITTED));

  calls = AllCalls(OpenSession(writes.identity), web_);
  EXPECT_FALSE(Limited(writes, calls["rename"]).rename().no_replace());
  EXPECT_FALSE(Limited(writes, calls["set_xattr"]).set_xattr().create());
}

TEST_F(CallGateTest, FailedTail_OfAnotherFile_IsNotPassedOn) {
  const InodeId own(Make(web_, "f").inode()), other(Make(kRootInode, "f").inode());
  const uint64_t guests_own = Allocate(own.value()), others = Allocate(other.value());
  const Caller guest = Invite(ExportWith(v1::RIGHTS_APPEND));
  Begin();
  v1::MasterCall call = AllCalls(OpenSession(guest.identity), own)["open_tail"];
  for (const uint64_t handle : {guests_own, others, others + 1}) {
    call.mutable_open_tail()->set_failed_handle(handle);
    call.mutable_open_tail()->set_failed_reason(v1::TIMED_OUT);
    EXPECT_EQ(Limited(guest, call).open_tail().failed_handle(),
              handle == guests_own ? guests_own : 0);
  }
}

TEST_F(CallGateTest, OpenInodesOfAGuest_AreLimitedToItsDirectory) {
  const uint64_t inside = Make(web_, "f").inode(), outside = Make(kRootInode, "f").inode();
  const Caller guest = Invite(ExportWith(v1::RIGHTS_READ));
  Begin();
  v1::MasterCall call = AllCalls(OpenSession(guest.identity), web_)["keep_alive"];
  call.mutable_keep_alive()->add_open_inodes(outside);
  call.mutable_keep_alive()->add_open_inodes(inside);
  EXPECT_THAT(Limited(guest, call).keep_alive().open_inodes(), ::testing::ElementsAre(inside));
}

// --- response filtering -----------------------------------------------------------------------

// Sets every submessage, with one element per repeated field, and sets every `inode` field.
void FillWith(Message& message, uint64_t inode, int depth = 0) {
  const Reflection& of = *message.GetReflection();
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = message.GetDescriptor()->field(i);
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE && depth < 6) {
      if (field->containing_oneof() && depth == 0) continue;
      FillWith(field->is_repeated() ? *of.AddMessage(&message, field)
                                    : *of.MutableMessage(&message, field),
               inode, depth + 1);
    } else if (field->name() == "inode") {
      of.SetUInt64(&message, field, inode);
    }
  }
}

// Calls `see` for every message of type `Kind` in `message`, recursively.
template <class Kind, class See>
void EachIn(const Message& message, See see) {
  if (message.GetDescriptor() == Kind::descriptor()) see(static_cast<const Kind&>(message));
  const Reflection& of = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  of.ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    if (field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) continue;
    if (!field->is_repeated()) EachIn<Kind>(of.GetMessage(message, field), see);
    for (int i = 0; field->is_repeated() && i < of.FieldSize(message, field); ++i)
      EachIn<Kind>(of.GetRepeatedMessage(message, field, i), see);
  }
}

TEST_F(CallGateTest, EachChunkInEachAnswer_HasAGrantForItsFile) {
  const uint64_t file = Make(web_, "f").inode();
  const Caller guest = Invite(ExportWith(v1::RIGHTS_APPEND));
  Begin();
  const ClientId client = OpenSession(guest.identity);
  GrantKeyring ring;
  ring.Set(GrantKeys());
  const auto* oneof = v1::MasterAnswer::descriptor()->FindOneofByName("answer");
  int chunks = 0;
  for (int i = 0; i < oneof->field_count(); ++i) {
    v1::MasterAnswer answer;
    FillWith(*answer.GetReflection()->MutableMessage(&answer, oneof->field(i)), file, 1);
    answer.clear_error();
    const v1::MasterAnswer shown =
        Shown(guest, AllCalls(client, InodeId(file))["get_plan"], answer);
    EachIn<v1::Chunk>(shown, [&](const v1::Chunk& chunk) {
      const absl::StatusOr<Grant> grant = ring.Open(chunk.grant());
      ASSERT_TRUE(grant.ok()) << oneof->field(i)->name() << ": " << grant.status();
      EXPECT_EQ(grant->guest, guest.identity);
      EXPECT_EQ(grant->client, client);
      EXPECT_EQ(grant->inode, InodeId(file));
      EXPECT_EQ(grant->rights, v1::RIGHTS_APPEND);
      ++chunks;
    });
  }
  EXPECT_GE(chunks, 12) << "entries, plans, tails";
}

TEST_F(CallGateTest, OthersThanGuests_GetNoGrants) {
  Begin();
  v1::MasterAnswer answer;
  answer.mutable_entry()->mutable_tail()->set_handle(7);
  const v1::MasterAnswer shown =
      Shown({.identity = 77}, AllCalls(mount_, web_)["get_attributes"], answer);
  EXPECT_EQ(shown.entry().tail().grant(), "");
}

TEST_F(CallGateTest, TheGuestsDirectory_IsItsRoot) {
  const Caller guest = Invite(ExportWith(v1::RIGHTS_READ));
  Begin();
  const ClientId client = OpenSession(guest.identity);
  v1::MasterAnswer opened, attributes, page;
  opened.mutable_open_session();
  EXPECT_EQ(Shown(guest, AllCalls(client, web_)["open_session"], opened).open_session().root(),
            web_.value());
  attributes.mutable_entry()->mutable_attributes()->set_inode(web_.value());
  attributes.mutable_entry()->mutable_attributes()->set_parent(1);
  EXPECT_EQ(
      Shown(guest, AllCalls(client, web_)["lookup"], attributes).entry().attributes().parent(),
      web_.value());
  page.mutable_read_directory()->set_parent(1);
  EXPECT_EQ(Shown(guest, AllCalls(client, web_)["read_directory"], page).read_directory().parent(),
            web_.value());
}

TEST_F(CallGateTest, FilesOfTheOwner_ShowTheOwnersBitsForAll) {
  v1::Export gets = ExportWith(v1::RIGHTS_READ);
  gets.mutable_owner()->set_uid(1001);
  const Caller guest = Invite(gets);
  Begin();
  const v1::MasterCall call = AllCalls(OpenSession(guest.identity), web_)["lookup"];
  v1::MasterAnswer answer;
  v1::Attributes& attributes = *answer.mutable_entry()->mutable_attributes();
  attributes.set_uid(1001);
  attributes.set_mode(01640);
  EXPECT_EQ(Shown(guest, call, answer).entry().attributes().mode(), 0666u);
  attributes.set_uid(0);
  EXPECT_EQ(Shown(guest, call, answer).entry().attributes().mode(), 01640u);
}

TEST_F(CallGateTest, FileWithAnotherNameElsewhere_ComesWithoutChunks) {
  const uint64_t outside = Make(kRootInode, "f").inode(), inside = Make(web_, "f").inode();
  const Caller guest = Invite(ExportWith(v1::RIGHTS_READ));
  Begin();
  const v1::MasterCall call = AllCalls(OpenSession(guest.identity), web_)["lookup"];
  v1::MasterAnswer answer;
  v1::Entry& entry = *answer.mutable_entry();
  entry.mutable_attributes()->set_nlink(2);
  entry.mutable_tail()->set_handle(7);
  entry.mutable_opened()->add_chunks()->set_handle(7);
  entry.mutable_attributes()->set_inode(outside);
  EXPECT_FALSE(Shown(guest, call, answer).entry().has_tail());
  EXPECT_FALSE(Shown(guest, call, answer).entry().has_opened());
  entry.mutable_attributes()->set_inode(inside);
  EXPECT_NE(Shown(guest, call, answer).entry().tail().grant(), "");
  entry.mutable_opened()->mutable_attributes()->set_inode(inside);
  entry.mutable_opened()->mutable_last_chunk()->set_handle(8);
  EXPECT_NE(Shown(guest, call, answer).entry().opened().last_chunk().grant(), "");
}

// --- locks ------------------------------------------------------------------------------------

TEST_F(CallGateTest, Locks_NeedAFileInTheRoot_AndExclusiveOnesTheAppendRight) {
  const uint64_t inside = Make(web_, "f").inode(), outside = Make(kRootInode, "f").inode();
  const Caller reads = Invite(ExportWith(v1::RIGHTS_READ)),
               appends = Invite(ExportWith(v1::RIGHTS_APPEND));
  Begin();
  v1::FileLockSpec lock;
  lock.set_inode(inside);
  EXPECT_TRUE(authorizer_->CheckLock(reads, lock, true).ok());
  lock.set_exclusive(true);
  EXPECT_TRUE(HasReason(authorizer_->CheckLock(reads, lock, true), v1::READ_ONLY));
  EXPECT_TRUE(authorizer_->CheckLock(reads, lock, false).ok()) << "testing a lock is allowed";
  EXPECT_TRUE(authorizer_->CheckLock(appends, lock, true).ok());
  lock.set_inode(outside);
  EXPECT_TRUE(HasReason(authorizer_->CheckLock(appends, lock, true), v1::NO_ENTRY));
  EXPECT_TRUE(authorizer_->CheckLock({.identity = 77}, lock, true).ok());
}

}  // namespace
}  // namespace appendfs
