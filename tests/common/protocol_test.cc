#include "common/protocol.h"

#include <gmock/gmock.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/unknown_field_set.h>
#include <gtest/gtest.h>

#include "common/version.h"
#include "proto/chunkserver.pb.h"
#include "tests/emulation/protocol_emulation.h"

namespace appendfs {
namespace {

v1::ProtocolVersion Version(uint32_t lowest, uint32_t current) {
  v1::ProtocolVersion version;
  version.set_lowest(lowest);
  version.set_current(current);
  return version;
}

TEST(Protocol, NeighbouringReleases_AreAccepted) {
  EXPECT_TRUE(CheckProtocol(Version(1, kLowestProtocol), "a").ok());
  EXPECT_TRUE(CheckProtocol(Version(kCurrentProtocol, kCurrentProtocol + 1), "a").ok());
  EXPECT_FALSE(CheckProtocol(Version(kCurrentProtocol + 1, kCurrentProtocol + 2), "a").ok());
}

TEST(Protocol, OlderRelease_IsRefusedWithBothReleasesAndTheRemedy) {
  const absl::Status status = CheckProtocol(Version(1, 12), "server x");
  EXPECT_TRUE(HasReason(status, v1::VERSION_MISMATCH));
  EXPECT_THAT(std::string(status.message()),
              testing::AllOf(testing::StartsWith("server x runs AppendFS 0.3.0"),
                             testing::HasSubstr(StrCat("with AppendFS ", ProgramVersion())),
                             testing::HasSubstr("the cluster before its clients")));
}

TEST(Protocol, RefusalByAnOlderServer_GetsTheSameMessage) {
  v1::Error refusal;
  refusal.set_reason(v1::VERSION_MISMATCH);
  refusal.set_message(
      "the client speaks protocol 14-15, this side speaks 1-13: upgrade the older one");
  EXPECT_EQ(FromProto(refusal), CheckProtocol(Version(1, 13), "the server"));
  refusal.set_message("the metadata has format 13");
  EXPECT_EQ(FromProto(refusal), MakeError(v1::VERSION_MISMATCH, refusal.message()));
}

TEST(Protocol, NewerPeer_AddsUnknownFields) {
  v1::AppendRequest request;
  request.add_batches()->set_handle(7);
  AddUnknownFields(request);
  const google::protobuf::Message& batch = request.batches(0);
  EXPECT_FALSE(request.GetReflection()->GetUnknownFields(request).empty());
  EXPECT_FALSE(batch.GetReflection()->GetUnknownFields(batch).empty());
  v1::AppendRequest understood;
  ASSERT_TRUE(understood.ParseFromString(request.SerializeAsString()));
  EXPECT_EQ(understood.batches(0).handle(), 7u);
}

}  // namespace
}  // namespace appendfs
