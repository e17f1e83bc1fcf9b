#include "common/security/access.h"

#include <gmock/gmock.h>
#include <google/protobuf/descriptor.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <set>
#include <string>

#include "common/str_cat.h"

namespace appendfs {
namespace {

using testing::HasSubstr;

constexpr v1::Role kRoles[] = {v1::ROLE_MASTER, v1::ROLE_SERVER,   v1::ROLE_MOUNT,
                               v1::ROLE_GUEST,  v1::ROLE_OPERATOR, v1::ROLE_VIEWER};

Subject CallerWithRole(v1::Role role) { return {"cluster-1", role, "anna", 7}; }

// Collects all RPC methods that the files in proto/ define. All those files are linked into this
// test.
class AccessTest : public testing::Test {
 protected:
  AccessTest() {
    const auto* pool = google::protobuf::DescriptorPool::generated_pool();
    for (const auto& entry : std::filesystem::directory_iterator(APPENDFS_SOURCES "/proto")) {
      if (entry.path().extension() != ".proto") continue;
      // The CSI driver serves these on its own Unix socket, which has no roles.
      if (entry.path().filename() == "csi.proto") continue;
      const auto* file = pool->FindFileByName("proto/" + entry.path().filename().string());
      EXPECT_NE(file, nullptr) << entry.path();
      for (int i = 0; file != nullptr && i < file->service_count(); ++i)
        for (int j = 0; j < file->service(i)->method_count(); ++j) {
          const auto* method = file->service(i)->method(j);
          methods_[StrCat("/", method->service()->full_name(), "/", method->name())] = method;
        }
    }
  }

  // Returns the methods that `role` may call, in the form "Admin/GetStatus".
  std::set<std::string> MayCallAs(v1::Role role) const {
    std::set<std::string> allowed;
    for (const auto& [name, method] : methods_)
      if (MayCall(name, CallerWithRole(role)).ok())
        allowed.insert(name.substr(name.rfind('.') + 1));
    return allowed;
  }

  std::map<std::string, const google::protobuf::MethodDescriptor*> methods_;
};

TEST_F(AccessTest, EachMethod_IsAllowedForSomeRole) {
  ASSERT_GT(methods_.size(), 50u);
  for (const auto& [name, method] : methods_) {
    // Served only on a local socket.
    const bool local = name.starts_with("/appendfs.v1.MountControl/");
    EXPECT_EQ(std::ranges::any_of(kRoles,
                                  [&name = name](v1::Role role) {
                                    return MayCall(name, CallerWithRole(role)).ok();
                                  }),
              !local)
        << name << " is missing in common/security/access.cc";
  }
}

TEST_F(AccessTest, EachRole_MayCallThese) {
  EXPECT_EQ(MayCallAs(v1::ROLE_MASTER),
            (std::set<std::string>{
                "ArchiveTransfer/Transfer", "ChunkControl/Conform", "ChunkControl/CreateChunks",
                "ChunkControl/DeleteChunks", "ChunkControl/Fence", "ChunkControl/Greet",
                "ChunkControl/Inspect", "ChunkControl/OpenChunks", "Masters/CopyTables",
                "Masters/Join", "Masters/List", "Presence/Ask", "ReplicaOwners/List"}));
  EXPECT_EQ(MayCallAs(v1::ROLE_SERVER),
            (std::set<std::string>{"ArchiveAccess/LocateChunk", "ArchiveAccess/ReportFailedRead",
                                   "ArchiveAccess/SignUpload", "ServerRegistry/Heartbeat",
                                   "ServerRegistry/Register", "ServerRegistry/ReportChunks"}));
  EXPECT_EQ(
      MayCallAs(v1::ROLE_MOUNT),
      (std::set<std::string>{
          "Compression/ListCompression", "Expiry/ListExpiry", "FileLocks/Reclaim", "FileLocks/Set",
          "FileLocks/Test", "FileLocks/Withdraw", "Quotas/ListQuotas", "Retention/GetRetention",
          "Retention/SealFile", "Rotation/ListRotation", "Trash/ListTrash", "Trash/RestoreTrash"}));
  EXPECT_EQ(MayCallAs(v1::ROLE_GUEST),
            (std::set<std::string>{"FileLocks/Reclaim", "FileLocks/Set", "FileLocks/Test",
                                   "FileLocks/Withdraw"}));
  const std::set<std::string> seen = {"Admin/GetFile",
                                      "Admin/GetStatus",
                                      "Admin/ListQuarantine",
                                      "Admin/ListServers",
                                      "Archive/GetArchive",
                                      "Archive/ListArchiveRules",
                                      "Backup/ListUnknown",
                                      "ChunkControl/Inspect",
                                      "Compression/ListCompression",
                                      "Console/GetPage",
                                      "Events/ListEvents",
                                      "Expiry/ListExpiry",
                                      "Fleet/Balance",
                                      "Fleet/Drain",
                                      "Fleet/Repair",
                                      "Fleet/SafeMode",
                                      "Fsck/CheckTree",
                                      "Identities/GetAuthority",
                                      "Identities/ListIdentities",
                                      "Identities/ListInvitations",
                                      "Identities/RenewKey",
                                      "Masters/List",
                                      "Pressure/GetClusterPressure",
                                      "Quotas/ListQuotas",
                                      "Retention/GetRetention",
                                      "Rotation/ListRotation",
                                      "Scrub/GetScrub",
                                      "Scrub/VerifyChunk",
                                      "Sessions/ListSessions",
                                      "Settings/ListSettings",
                                      "Trace/TraceAppends",
                                      "Trash/ListTrash"};
  EXPECT_EQ(MayCallAs(v1::ROLE_VIEWER), seen);

  std::set<std::string> done = {"Admin/ForceSeal",
                                "Archive/AcceptArchiveLoss",
                                "Archive/CheckArchive",
                                "Archive/ForgetArchive",
                                "Archive/SetArchiveRule",
                                "Archive/SyncArchive",
                                "Archive/TakeOverArchive",
                                "Archive/VerifyArchive",
                                "Backup/Save",
                                "Compression/SetCompression",
                                "Expiry/SetExpiry",
                                "Rotation/RotateFile",
                                "Rotation/SetRotation",
                                "FileLocks/Reclaim",
                                "FileLocks/Set",
                                "FileLocks/Test",
                                "FileLocks/Withdraw",
                                "Fleet/ForgetServer",
                                "Fleet/Maintain",
                                "Identities/ChangeExport",
                                "Identities/CloseCluster",
                                "Identities/EndIdentity",
                                "Identities/Invite",
                                "Identities/RemoveInvitation",
                                "Identities/ReplaceAuthority",
                                "Masters/Begin",
                                "Masters/Lead",
                                "Masters/Remove",
                                "Quotas/SetQuota",
                                "Retention/SealFile",
                                "Retention/SetRetention",
                                "Scrub/StartScrub",
                                "Sessions/DismissSpools",
                                "Sessions/EndSpool",
                                "Settings/ChangeSetting",
                                "Trash/PurgeTrash",
                                "Trash/RestoreTrash",
                                "Trash/SetTrash"};
  done.insert(seen.begin(), seen.end());
  EXPECT_EQ(MayCallAs(v1::ROLE_OPERATOR), done);
}

TEST_F(AccessTest, WhatOnlyOperatorsChange_IsAudited) {
  std::set<std::string> seen = MayCallAs(v1::ROLE_VIEWER);
  // Viewers may call these, but they can also change the cluster, depending on the request.
  for (const char* name : {"Fleet/Balance", "Fleet/Drain", "Fleet/Repair", "Fleet/SafeMode"})
    EXPECT_EQ(seen.erase(name), 1u) << name;
  for (const std::string& name : MayCallAs(v1::ROLE_OPERATOR))
    EXPECT_EQ(IsAudited("/appendfs.v1." + name),
              !seen.contains(name) && !name.starts_with("FileLocks/"))
        << name;
}

// tests/system/security/test_retention_and_operators.py tests the table rows that need root.
TEST_F(AccessTest, EachMethodOfOperators_IsInTheRetentionTableOnce) {
  std::ifstream page(APPENDFS_SOURCES "/docs/design/retention.md");
  const std::regex row(R"(\| (`\w+/.*?) \| (operator|root\b.*?) \| .+ \|)"), name("`(\\w+/\\w+)`");
  std::multiset<std::string> listed;
  for (std::string line; std::getline(page, line);) {
    std::smatch cells;
    if (!std::regex_match(line, cells, row)) continue;
    for (std::sregex_iterator one(cells[1].first, cells[1].second, name), end; one != end; ++one)
      listed.insert((*one)[1]);
  }
  EXPECT_THAT(listed, testing::ElementsAreArray(MayCallAs(v1::ROLE_OPERATOR)))
      << "can the new RPC change which machines store the metadata or the replicas?";
}

// The audit log records each audited request verbatim.
TEST_F(AccessTest, AuditedRequests_HoldNoSecret) {
  for (const auto& [name, method] : methods_)
    for (int i = 0; IsAudited(name) && i < method->input_type()->field_count(); ++i)
      for (const char* secret : {"secret", "key", "password", "token"})
        EXPECT_THAT(method->input_type()->field(i)->name(), testing::Not(HasSubstr(secret)))
            << name;
}

TEST(Access, UnknownMethod_IsRefusedForEveryRole) {
  for (const v1::Role role : kRoles)
    for (const char* method :
         {"", "/", "Admin", "/appendfs.v1.Admin/", "/appendfs.v1.Admin/GetStatusX",
          "/appendfs.v2.Admin/GetStatus", "/other.Admin/GetStatus"})
      EXPECT_TRUE(HasReason(MayCall(method, CallerWithRole(role)), v1::ACCESS_DENIED)) << method;
  EXPECT_FALSE(MayCall("/appendfs.v1.Admin/GetStatus", CallerWithRole(v1::ROLE_UNSPECIFIED)).ok());
}

TEST(Access, Refusal_NamesTheCallerAndTheRole) {
  EXPECT_EQ(MayCall("/appendfs.v1.Admin/GetStatus", CallerWithRole(v1::ROLE_MOUNT)).message(),
            "mount anna may not call Admin/GetStatus: that requires the role operator or viewer");
  EXPECT_EQ(MayOpen(LinkKind::kConsensus, CallerWithRole(v1::ROLE_SERVER)).message(),
            "server anna may not take part in Raft consensus: that requires the role master");
}

TEST(Access, EachRole_MayOpenTheseLinks) {
  using enum LinkKind;
  const std::map<v1::Role, std::set<LinkKind>> allowed = {
      {v1::ROLE_MASTER, {kCalls, kLeader, kConsensus, kJoin, kCommands}},
      {v1::ROLE_SERVER, {kReplicate, kCalls, kLeader, kJoin}},
      {v1::ROLE_MOUNT, {kAppend, kCalls, kMaster, kLeader, kJoin}},
      {v1::ROLE_GUEST, {kAppend, kCalls, kMaster, kLeader, kJoin}},
      {v1::ROLE_OPERATOR, {kAppend, kCalls, kMaster, kLeader, kJoin}},
      {v1::ROLE_VIEWER, {kLeader, kJoin}},
      {v1::ROLE_UNSPECIFIED, {}}};
  for (const auto& [role, kinds] : allowed)
    for (const LinkKind kind :
         {kAppend, kReplicate, kCalls, kMaster, kLeader, kConsensus, kJoin, kCommands})
      EXPECT_EQ(MayOpen(kind, CallerWithRole(role)).ok(), kinds.contains(kind))
          << v1::Role_Name(role) << " " << static_cast<int>(kind);
}

}  // namespace
}  // namespace appendfs
