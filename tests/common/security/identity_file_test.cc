#include "common/security/identity_file.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <memory>
#include <string>

#include "absl/cleanup/cleanup.h"
#include "common/os/file_system.h"
#include "common/security/saved_identities.h"
#include "common/str_cat.h"
#include "tests/common/security/test_cluster.h"
#include "tests/common/temp_dir.h"

namespace appendfs {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

constexpr uid_t kUnprivilegedUid = 65534;

class IdentityFileTest : public testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    ASSERT_TRUE(ReplacePrivateFile(*files_, path, text).ok());
  }
  void Replace(std::string from, const std::string& to) {
    std::string text = ReadWholeFile(*files_, path_).value();
    ASSERT_NE(text.find(from), std::string::npos);
    Write(path_, text.replace(text.find(from), from.size(), to));
  }
  // Reads the file and returns the error message, after checking that it is one line that names the
  // file and the remedy.
  std::string ReadError(Reason reason) {
    const absl::Status status = ReadIdentityFile(*files_, path_).status();
    EXPECT_TRUE(HasReason(status, reason)) << status;
    const std::string message(status.message());
    EXPECT_THAT(message, AllOf(StartsWith(path_ + ": "), HasSubstr("join")));
    EXPECT_EQ(message.find('\n'), std::string::npos);
    return message;
  }

  const TempDir dir_;
  const std::string path_ = dir_ / "identity.pem";
  const std::unique_ptr<FileSystem> files_ = MakePosixFileSystem();
  TestCluster cluster_;
  const StoredIdentity stored_{cluster_.Join(v1::ROLE_SERVER, "cs1"), "m1:9400,m2:9400", {}};
};

TEST_F(IdentityFileTest, Written_ReadAgain_IsTheSame) {
  StoredIdentity stored = stored_;
  for (int round = 0; round < 3; ++round) {
    ASSERT_TRUE(WriteIdentityFile(*files_, path_, stored).ok());
    const absl::StatusOr<StoredIdentity> read = ReadIdentityFile(*files_, path_);
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(read->identity->subject(), stored.identity->subject());
    EXPECT_EQ(read->masters, stored.masters);
    EXPECT_EQ(read->state.SerializeAsString(), stored.state.SerializeAsString());
    stored.state.set_number(7 + round);
    stored.state.set_refuses_open(round == 0);
    stored.state.add_ended(3);
    v1::IdentityRange& forgotten = *stored.state.add_ended_ranges();
    forgotten.set_first(10 + 10 * round);
    forgotten.set_last(10 + 11 * round);
    stored.masters = round == 0 ? "" : "m3:9400";
  }
  EXPECT_THAT(files_->List(dir_.path()).value(), testing::ElementsAre("identity.pem"));
}

TEST_F(IdentityFileTest, GrantKeys_ArePersisted) {
  StoredIdentity stored = stored_;
  for (const uint64_t number : {41, 42}) {
    v1::GrantKey& key = *stored.grant_keys.add_keys();
    key.set_number(number);
    key.set_key(std::string("\0:,\n", 4) + std::to_string(number));
  }
  ASSERT_TRUE(WriteIdentityFile(*files_, path_, stored).ok());
  EXPECT_EQ(ReadIdentityFile(*files_, path_)->grant_keys.SerializeAsString(),
            stored.grant_keys.SerializeAsString());
  Replace("41:", "x:");
  EXPECT_EQ(ReadIdentityFile(*files_, path_)->grant_keys.keys_size(), 0)
      << "the master sends them again";
}

TEST_F(IdentityFileTest, Written_OnlyItsOwnerCanReadIt) {
  ASSERT_TRUE(WriteIdentityFile(*files_, path_, stored_).ok());
  struct stat info;
  ASSERT_EQ(::stat(path_.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600u);
}

TEST_F(IdentityFileTest, Read_OthersCanReadIt_IsRefused) {
  ASSERT_TRUE(WriteIdentityFile(*files_, path_, stored_).ok());
  ASSERT_EQ(::chmod(path_.c_str(), 0644), 0);
  EXPECT_THAT(ReadError(v1::ACCESS_DENIED), HasSubstr("chmod 600"));
  // Group access is allowed, because some container runtimes give a volume's files to a group.
  ASSERT_EQ(::chmod(path_.c_str(), 0660), 0);
  EXPECT_TRUE(ReadIdentityFile(*files_, path_).ok());
}

TEST_F(IdentityFileTest, Read_Missing_IsNoEntry) {
  const absl::Status status = ReadIdentityFile(*files_, path_).status();
  EXPECT_TRUE(HasReason(status, v1::NO_ENTRY)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr(path_));
}

TEST_F(IdentityFileTest, Read_ADirectory_SaysWhatIsMissingThere) {
  const absl::Status status = ReadIdentityFile(*files_, "/").status();
  EXPECT_THAT(std::string(status.message()), HasSubstr("tls.key: the file is missing"));
}

TEST_F(IdentityFileTest, Read_Damaged_NamesTheCauseAndTheRemedy) {
  Write(path_, "");
  EXPECT_THAT(ReadError(v1::INVALID), HasSubstr("the file is empty"));
  ASSERT_TRUE(WriteIdentityFile(*files_, path_, stored_).ok());
  const std::string whole = ReadWholeFile(*files_, path_).value();
  for (const size_t part : {10, 50, 90}) {
    Write(path_, whole.substr(0, whole.size() * part / 100));
    ReadError(v1::INVALID);
  }
  Write(path_, whole);
  Replace("state: 0", "state: 7 refuses-open ended 3,x");
  EXPECT_THAT(ReadError(v1::INVALID), HasSubstr("'state'"));
}

TEST_F(IdentityFileTest, Read_ByteOrderMarkAndCrlf_AreAcceptedButNotNul) {
  ASSERT_TRUE(WriteIdentityFile(*files_, path_, stored_).ok());
  const std::string whole = ReadWholeFile(*files_, path_).value();
  std::string windows = "\xEF\xBB\xBF";
  for (const char c : whole) windows += c == '\n' ? std::string("\r\n") : std::string(1, c);
  Write(path_, windows);
  EXPECT_EQ(ReadIdentityFile(*files_, path_).value().masters, stored_.masters);
  Write(path_, whole + '\0');
  EXPECT_THAT(ReadError(v1::INVALID), HasSubstr("NUL byte"));
}

TEST_F(IdentityFileTest, Read_LinesOfALaterRelease_AreIgnored) {
  ASSERT_TRUE(WriteIdentityFile(*files_, path_, stored_).ok());
  Replace("state: 0", "grants: none\nstate: 4 ended 1,2");
  const absl::StatusOr<StoredIdentity> read = ReadIdentityFile(*files_, path_);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->state.number(), 4u);
  EXPECT_EQ(read->state.ended_size(), 2);
}

class SavedIdentitiesTest : public IdentityFileTest {
 protected:
  std::string NameAt(const std::string& masters) {
    const auto found = saved_.Find(masters);
    if (!found.ok()) return std::string(found.status().message());
    return *found ? (*found)->identity->subject().name : "none";
  }

  const std::string user_dir_ = dir_ / "own", shared_ = dir_ / "shared";
  const SavedIdentities saved_{user_dir_, shared_};
};

TEST_F(SavedIdentitiesTest, Find_OneMasterInCommon_Matches) {
  EXPECT_EQ(NameAt("m1:9400"), "none");
  ASSERT_EQ(saved_.Save(stored_).value(), user_dir_ + "/cluster-1.pem");
  EXPECT_EQ(NameAt("m1:9400"), "cs1");
  EXPECT_EQ(NameAt("m9:9400,m2:9400"), "cs1");
  EXPECT_EQ(NameAt("m1:94"), "none");
  EXPECT_EQ(NameAt(""), "none");
}

TEST_F(SavedIdentitiesTest, Save_TwiceWithDifferentAddresses_IsFoundByBoth) {
  StoredIdentity other = stored_;
  other.masters = "m1:9400,localhost:9400";
  ASSERT_TRUE(saved_.Save(other).ok());
  ASSERT_TRUE(saved_.Save(stored_).ok());
  EXPECT_EQ(NameAt("localhost:9400"), "cs1");
  EXPECT_EQ(NameAt("m2:9400"), "cs1");
  EXPECT_EQ(saved_.Find("m1:9400").value()->masters, "m1:9400,localhost:9400,m2:9400");
}

TEST_F(SavedIdentitiesTest, Find_UserAndHostIdentity_UserWins) {
  ASSERT_TRUE(files_->MakeDirectory(shared_).ok());
  StoredIdentity host = stored_;
  host.identity = cluster_.Join(v1::ROLE_MOUNT, "host");
  ASSERT_TRUE(WriteIdentityFile(*files_, shared_ + "/cluster-1.pem", host).ok());
  EXPECT_EQ(NameAt("m1:9400"), "host");
  ASSERT_TRUE(saved_.Save(stored_).ok());
  EXPECT_EQ(NameAt("m1:9400"), "cs1");
}

// A user's mount joins automatically while that user closes the cluster.
TEST_F(SavedIdentitiesTest, Save_AUsersMount_DoesNotOverwriteTheUsersIdentity) {
  ASSERT_EQ(::chmod(dir_.path().c_str(), 0777), 0);
  const uid_t before = ::geteuid();
  // Run as an ordinary user, because root's mount identity would be saved as the host's.
  ASSERT_EQ(::seteuid(before == 0 ? kUnprivilegedUid : before), 0);
  const absl::Cleanup back = [before] { EXPECT_EQ(::seteuid(before), 0); };
  for (const v1::Role role : {v1::ROLE_OPERATOR, v1::ROLE_MOUNT}) {
    StoredIdentity joined = stored_;
    joined.identity = cluster_.Join(role, std::string(RoleName(role)));
    const absl::Status saved = saved_.Save(joined).status();
    ASSERT_TRUE(saved.ok()) << saved;
  }
  for (const v1::Role role : {v1::ROLE_OPERATOR, v1::ROLE_MOUNT})
    EXPECT_EQ(saved_.Find("m1:9400", role).value()->identity->subject().role, role);
}

TEST_F(SavedIdentitiesTest, Find_AnotherClusterAtTheAddress_TheNewerWins) {
  ASSERT_TRUE(saved_.Save(stored_).ok());
  const std::string old = user_dir_ + "/cluster-1.pem";
  const timespec long_ago[2] = {{1000, 0}, {1000, 0}};
  ASSERT_EQ(::utimensat(AT_FDCWD, old.c_str(), long_ago, 0), 0);
  StoredIdentity next = stored_;
  next.identity = TestCluster("cluster-0").Join(v1::ROLE_OPERATOR, "anna");
  ASSERT_TRUE(saved_.Save(next).ok());
  EXPECT_EQ(NameAt("m1:9400"), "anna");
}

TEST_F(SavedIdentitiesTest, Find_ADamagedFile_FailsOnlyForItsCluster) {
  ASSERT_TRUE(saved_.Save(stored_).ok());
  Write(user_dir_ + "/cluster-1.pem", "masters: m1:9400\n-----BEGIN PRIV");
  EXPECT_THAT(NameAt("m1:9400"), HasSubstr("cluster-1.pem: "));
  EXPECT_EQ(NameAt("m3:9400"), "none");
}

TEST_F(SavedIdentitiesTest, Save_NoHome_SaysSo) {
  const absl::Status status = SavedIdentities("", shared_).Save(stored_).status();
  EXPECT_THAT(std::string(status.message()), HasSubstr("set HOME"));
}

}  // namespace
}  // namespace appendfs
