// What a guest may do to modes and times, and what it learns about directories outside its own.

#include <gmock/gmock.h>

#include "common/guest_mode.h"
#include "common/open_file_refusal.h"
#include "common/quota_attribute.h"
#include "master/calls/guest_redaction.h"
#include "tests/master/calls/guest_fixture.h"

namespace appendfs {
namespace {

TEST(GuestMode, ChmodOfAGuest_RemovesPermissionsAndGrantsOthersNone) {
  EXPECT_EQ(ModeFromGuest(0600, 0644, false), 0600u);
  EXPECT_EQ(ModeFromGuest(0640, 0644, false), 0640u);
  EXPECT_EQ(ModeFromGuest(0, 06755, false), 0u);
  EXPECT_EQ(ModeFromGuest(GuestMode(0644) & ~0007u, 0644, false), 0640u) << "chmod o-rwx";
  EXPECT_EQ(ModeFromGuest(GuestMode(0640) | 0100, 0640, false), 0740u) << "chmod u+x";
  EXPECT_EQ(ModeFromGuest(GuestMode(0600) & ~0022u, 0600, false), 0600u) << "chmod go-w";
  EXPECT_EQ(ModeFromGuest(04777, 0700, false), 0700u);
  EXPECT_EQ(ModeFromGuest(0750, 03777, true), 03750u);
}

class GuestLimitsTest : public GuestFixture {
 protected:
  // The guest's root is /web/eu/web7.
  void Mount(v1::Rights rights) {
    v1::MetaOp share;
    share.mutable_export_directory()->set_path("/web/eu/web7");
    root_ = InodeId(Propose(share).id());
    v1::Export gets = ExportWith(rights);
    gets.set_directory(root_.value());
    guest_ = Invite(gets);
    Begin();
    client_ = OpenSession(guest_.identity);
  }
  absl::Status Change(uint64_t inode, v1::SetAttributesRequest request) {
    request.set_inode(inode);
    request.mutable_mutation()->set_client_id(client_.value());
    v1::MasterCall call;
    *call.mutable_set_attributes() = request;
    return authorizer_->Authorize(guest_, call).status();
  }
  absl::Status SetMtime(uint64_t inode, Duration ago) {
    v1::SetAttributesRequest request;
    request.set_mtime_ns(clock_.WallNanos() - ago.count());
    return Change(inode, request);
  }
  uint64_t MakeUnfinished(const std::string& name) {
    v1::MetaOp op = MakeFileOp(mount_.value(), ++sequence_, name);
    op.mutable_make_node()->set_parent(root_.value());
    op.mutable_make_node()->set_unfinished(true);
    return Propose(op).make_node().entry().attributes().inode();
  }
  std::string Shown(Reason reason, const std::string& message, const std::string& path = "",
                    v1::Error::Detail detail = v1::Error::DETAIL_UNSPECIFIED) {
    v1::MasterAnswer answer;
    const absl::Status error = MakeError(reason, message);
    *answer.mutable_error() = ToProto(path.empty() ? error : WithPath(path, error));
    answer.mutable_error()->set_detail(detail);
    authorizer_->FilterResponse({.guest = guest_.identity, .client = client_}, answer);
    EXPECT_EQ(answer.error().reason(), reason);
    for (const std::string& shown : answer.error().paths()) EXPECT_FALSE(shown.starts_with("/web"));
    return answer.error().message();
  }
  void LimitFiles(InodeId directory, uint64_t files) {
    v1::MetaOp op;
    op.mutable_set_quota()->set_inode(directory.value());
    op.mutable_set_quota()->set_max_files(files);
    Propose(op);
  }
  // Returns the file limit and usage as `df` on the guest sees them.
  std::pair<uint64_t, uint64_t> FilesShown() {
    v1::MasterCall call;
    call.mutable_get_xattr()->set_client_id(client_.value());
    call.mutable_get_xattr()->set_inode(root_.value());
    call.mutable_get_xattr()->set_name(std::string(kQuotaAttribute));
    v1::MasterAnswer answer;
    answer.mutable_get_xattr();
    authorizer_->FilterResponse(authorizer_->Authorize(guest_, call).value(), answer);
    v1::QuotaInfo quota;
    EXPECT_TRUE(quota.ParseFromString(answer.get_xattr().value()));
    return {quota.max_files(), quota.used_files()};
  }

  static constexpr Duration kLongAgo = std::chrono::minutes(10);
  InodeId root_;
  Caller guest_;
  ClientId client_;
};

TEST_F(GuestLimitsTest, AppendOnlyGuest_CannotBackdateAFile) {
  Mount(v1::RIGHTS_APPEND);
  const uint64_t log = Make(root_, "access.log").inode();
  EXPECT_TRUE(HasReason(SetMtime(log, kLongAgo), v1::NOT_PERMITTED));
  v1::SetAttributesRequest atime, now;
  atime.set_atime_ns(0);
  EXPECT_TRUE(HasReason(Change(log, atime), v1::NOT_PERMITTED));
  now.set_mtime_now(true);
  EXPECT_TRUE(Change(log, now).ok());
  EXPECT_TRUE(SetMtime(log, std::chrono::seconds(30)).ok()) << "a clock that lags";
  EXPECT_TRUE(SetMtime(Make(root_, "sub", v1::DIRECTORY).inode(), kLongAgo).ok());
  EXPECT_TRUE(SetMtime(MakeUnfinished("dump.put-7-1-1"), kLongAgo).ok());
  EXPECT_TRUE(HasReason(SetMtime(MakeUnfinished("error.log"), kLongAgo), v1::NOT_PERMITTED));
}

TEST_F(GuestLimitsTest, GuestThatMayWrite_CanBackdateAFile) {
  Mount(v1::RIGHTS_WRITE);
  EXPECT_TRUE(SetMtime(Make(root_, "access.log").inode(), kLongAgo).ok());
}

TEST_F(GuestLimitsTest, Refusal_NamesOnlyPathsBelowTheGuestsRoot) {
  using ::testing::AllOf;
  using ::testing::HasSubstr;
  using ::testing::Not;
  Mount(v1::RIGHTS_WRITE);
  EXPECT_EQ(Shown(v1::QUOTA_EXCEEDED, "the quota of '/web/eu/web7': 3 of 3", "/web/eu/web7"),
            "the quota of '/': 3 of 3");
  EXPECT_EQ(
      Shown(v1::NOT_PERMITTED, "'a' is kept: '/web/eu/web7/sub' keeps files", "/web/eu/web7/sub"),
      "'a' is kept: '/sub' keeps files");
  for (const char* above : {"/", "/web", "/web/eu"})
    EXPECT_EQ(Shown(v1::NOT_PERMITTED, StrCat("'a' is kept: '", above, "' keeps files"), above),
              "'a' is kept: a directory above the guest's root keeps files");
  for (const char* outside : {"/", "/web", "/web/eu/web77", "/other"})
    EXPECT_THAT(
        Shown(v1::QUOTA_EXCEEDED, StrCat("the quota of '", outside, "': 41 of 41"), outside),
        AllOf(HasSubstr("quota"), Not(HasSubstr("/")), Not(HasSubstr("41"))));
  EXPECT_THAT(Shown(v1::NOT_PERMITTED, "'/web/eu/web7/a' stays: 'retain /web/eu/web7/a off'",
                    "/web/eu/web7/a"),
              Not(HasSubstr("web")));
  EXPECT_THAT(Shown(v1::NOT_PERMITTED, StrCat("'a' ", kOpenFileRefusal, ", and '/other' keeps"), "",
                    v1::Error::OPEN_FILE),
              AllOf(HasSubstr(std::string(kOpenFileRefusal)), Not(HasSubstr("other"))));
  EXPECT_THAT(Shown(v1::NOT_PERMITTED, "'/web/eu/web7'/x' keeps", "/web/eu/web7'/x"),
              Not(HasSubstr("/")))
      << "a sibling whose name ends in a quote";
  EXPECT_THAT(Shown(v1::NOT_PERMITTED, "see (/other)"), Not(HasSubstr("other)"))) << "not listed";
  EXPECT_EQ(Shown(v1::NOT_PERMITTED, "'a/b' is sealed", "a/b"), "'a/b' is sealed");
  EXPECT_EQ(Shown(v1::INVALID, "'/web' is no name"), "'/web' is no name") << "its own text";
}

TEST_F(GuestLimitsTest, QuotaAboveTheRoot_ShowsFreeSpaceButNotOthersUse) {
  Mount(v1::RIGHTS_WRITE);
  for (int i = 0; i < 7; ++i) Make(web_, StrCat("other", i));
  Make(root_, "own");
  using Files = std::pair<uint64_t, uint64_t>;
  LimitFiles(web_, 100);  // 10 are used, including the two directories
  EXPECT_EQ(FilesShown(), Files(91, 1));
  LimitFiles(web_, 10);
  EXPECT_EQ(FilesShown(), Files(1, 1));
  LimitFiles(web_, 100);
  LimitFiles(root_, 5);
  EXPECT_EQ(FilesShown(), Files(5, 1));
}

TEST_F(GuestLimitsTest, LogWhoseFirstFileIsGone_IsStillOutsideTheRoot) {
  Mount(v1::RIGHTS_APPEND);
  const auto open_tail_of_log_in = [this](InodeId directory) {
    const uint64_t first = Make(directory, "app.log").inode(), handle = Allocate(first);
    v1::MetaOp op;
    op.mutable_begin_recovery()->set_handle(handle);
    op.mutable_begin_recovery()->set_epoch(2);
    Propose(op);
    op.mutable_seal_chunk()->set_handle(handle);
    op.mutable_seal_chunk()->set_epoch(2);
    op.mutable_seal_chunk()->set_length(10);
    Propose(op);
    op.mutable_rotate()->set_parent(directory.value());
    op.mutable_rotate()->set_name("app.log");
    op.mutable_rotate()->set_inode(first);
    const std::string rotated = Propose(op).rotated().name();
    op.mutable_unlink()->mutable_mutation()->set_client_id(mount_.value());
    op.mutable_unlink()->mutable_mutation()->set_sequence(++sequence_);
    op.mutable_unlink()->set_parent(directory.value());
    op.mutable_unlink()->set_name(rotated);
    Propose(op);
    v1::MasterCall call;
    call.mutable_open_tail()->set_client_id(client_.value());
    call.mutable_open_tail()->set_inode(first);
    call.mutable_open_tail()->set_follows_log(true);
    return authorizer_->Authorize(guest_, call).status();
  };
  EXPECT_TRUE(open_tail_of_log_in(root_).ok());
  EXPECT_TRUE(HasReason(open_tail_of_log_in(web_), v1::NO_ENTRY));
}

}  // namespace
}  // namespace appendfs
