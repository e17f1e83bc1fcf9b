#include "common/protocol.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/unknown_field_set.h>
#include <gtest/gtest.h>

#include "proto/chunkserver.pb.h"
#include "proto/consensus.pb.h"
#include "proto/master.pb.h"
#include "proto/master_calls.pb.h"
#include "proto/registry.pb.h"
#include "proto/trash.pb.h"
#include "tests/emulation/protocol_emulation.h"

namespace appendfs {
namespace {

v1::ProtocolVersion Version(uint32_t lowest, uint32_t current) {
  v1::ProtocolVersion version;
  version.set_lowest(lowest);
  version.set_current(current);
  return version;
}

TEST(Protocol, OverlappingRanges_AreAccepted_OthersAreRefusedWithBothRanges) {
  EXPECT_TRUE(CheckProtocol(Version(1, 1), "a").ok());
  EXPECT_TRUE(CheckProtocol(Version(kCurrentProtocol, kCurrentProtocol + 1), "a").ok());
  const absl::Status status =
      CheckProtocol(Version(kCurrentProtocol + 1, kCurrentProtocol + 2), "server x");
  EXPECT_TRUE(HasReason(status, v1::VERSION_MISMATCH));
  EXPECT_NE(
      std::string(status.message())
          .find(StrCat("server x speaks protocol ", kCurrentProtocol + 1, "-", kCurrentProtocol + 2,
                       ", this side speaks ", kLowestProtocol, "-", kCurrentProtocol)),
      std::string::npos);
}

TEST(Protocol, Additions_AreFieldsThatExist) {
  v1::HeartbeatRequest of_the_registry;  // forces these proto files to be linked
  v1::AppendBatch of_the_data_path;
  v1::FilePlan of_the_names;
  v1::MasterCall of_the_masters;
  v1::ConsensusMessage of_their_agreement;
  v1::ListTrashRequest of_the_trash;
  const auto* pool = google::protobuf::DescriptorPool::generated_pool();
  for (const ProtocolAddition& addition : ProtocolAdditions()) {
    EXPECT_NE(pool->FindFieldByName(addition.field), nullptr) << addition.field;
    EXPECT_LE(addition.since, kCurrentProtocol) << addition.field;
  }
}

TEST(Protocol, OlderPeer_DropsNewerFields) {
  v1::HeartbeatRequest request;
  request.set_chunks(5);
  request.add_settings()->set_name("log-level");
  request.add_disks()->mutable_scrub()->set_damaged(1);
  v1::HeartbeatRequest older = request;
  EmulateProtocolVersion(older, Version(1, 1));
  EXPECT_EQ(older.chunks(), 5u);
  EXPECT_EQ(older.settings_size(), 0);
  ASSERT_EQ(older.disks_size(), 1);
  EXPECT_FALSE(older.disks(0).has_scrub());
  EmulateProtocolVersion(request, Version(2, 2));
  EXPECT_EQ(request.settings_size(), 1);
}

TEST(Protocol, NewerPeer_AddsUnknownFields) {
  v1::AppendRequest request;
  request.add_batches()->set_handle(7);
  EmulateProtocolVersion(request, Version(1, kCurrentProtocol + 1));
  const google::protobuf::Message& batch = request.batches(0);
  EXPECT_FALSE(request.GetReflection()->GetUnknownFields(request).empty());
  EXPECT_FALSE(batch.GetReflection()->GetUnknownFields(batch).empty());
  v1::AppendRequest understood;
  ASSERT_TRUE(understood.ParseFromString(request.SerializeAsString()));
  EXPECT_EQ(understood.batches(0).handle(), 7u);
}

}  // namespace
}  // namespace appendfs
