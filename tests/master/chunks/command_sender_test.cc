#include "master/chunks/cluster/command_sender.h"

#include <gtest/gtest.h>

#include <vector>

#include "common/util/batch_scope.h"
#include "tests/common/large_memory.h"

namespace appendfs {
namespace {

// Servers that respond only when the test triggers it.
class FakeServers final : public ServerClient {
 public:
  void Call(const std::string&, v1::CreateChunksRequest request, Duration,
            Done<v1::CreateChunksResponse> done) override {
    creates.push_back(std::move(request));
    answers.push_back(std::move(done));
  }
  void AnswerAll() {
    for (size_t i = 0; i < answers.size(); ++i) {  // each response may trigger another call
      v1::CreateChunksResponse response;
      for (int item = 0; item < creates[i].items_size(); ++item) response.add_items();
      auto answer = std::move(answers[i]);
      std::move(answer)(std::move(response));
    }
  }
  // clang-format off
  void Call(const std::string&, v1::FenceRequest, Duration, Done<v1::FenceResponse>) override {}
  void Call(const std::string&, v1::ConformRequest, Duration, Done<v1::ConformResponse>) override {}
  void Call(const std::string&, v1::OpenChunksRequest, Duration, Done<v1::OpenChunksResponse>) override {}
  void Call(const std::string&, v1::DeleteChunksRequest, Duration, Done<v1::DeleteChunksResponse>) override {}
  void Call(const std::string&, v1::InspectRequest, Duration, Done<v1::InspectResponse>) override {}
  void Call(const std::string&, v1::GreetRequest, Duration, Done<v1::GreetResponse>) override {}
  void Call(const std::string&, v1::PresenceRequest, Duration, Done<v1::PresenceResponse>) override {}
  // clang-format on

  std::vector<v1::CreateChunksRequest> creates;
  std::vector<Done<v1::CreateChunksResponse>> answers;
};

TEST(CommandSender, DedupTablesExceedMessageLimit_SplitOverSeveralCalls) {
  FakeServers servers;
  CommandSender sender(
      servers, [] { return v1::CommandOrigin(); }, [](ServerId) {});
  v1::CreateChunksRequest::Item item;
  *item.mutable_memory() = DedupTableOfSize(9 << 20);
  int created = 0;
  for (int i = 0; i < 4; ++i)
    sender.Send({ServerId(1), "server", 1}, item,
                [&](const absl::StatusOr<v1::CreateChunksResponse::Item>& answer) {
                  created += answer.ok();
                });
  servers.AnswerAll();
  EXPECT_EQ(created, 4);
  EXPECT_EQ(servers.creates.size(), 4u) << "one chunk each";
  for (const v1::CreateChunksRequest& request : servers.creates)
    EXPECT_LT(request.ByteSizeLong(), size_t{16} << 20);
  sender.Stop();
}

TEST(CommandSender, ItemsOfOneBatchScope_ShareOneCallPerServer) {
  FakeServers servers;
  CommandSender sender(
      servers, [] { return v1::CommandOrigin(); }, [](ServerId) {});
  {
    const BatchScope batch;
    for (uint64_t item = 0; item < 200; ++item)
      sender.Send({ServerId(1 + item % 40), "server", 1}, v1::CreateChunksRequest::Item(),
                  [](const auto&) {});
  }
  EXPECT_EQ(servers.creates.size(), 40u);
  for (const v1::CreateChunksRequest& request : servers.creates) EXPECT_EQ(request.items_size(), 5);
  sender.Stop();
}

TEST(CommandSender, FailedCall_ReportsItsServerFirst_FailedItemDoesNot) {
  FakeServers servers;
  std::vector<ServerId> unanswered;
  CommandSender sender(
      servers, [] { return v1::CommandOrigin(); },
      [&](ServerId server) { unanswered.push_back(server); });
  std::vector<size_t> named;  // size of `unanswered` at each completion
  for (uint64_t id : {1, 2, 3})
    sender.Send({ServerId(id), "server", 1}, v1::CreateChunksRequest::Item(),
                [&](const absl::StatusOr<v1::CreateChunksResponse::Item>& answer) {
                  EXPECT_FALSE(answer.ok());
                  named.push_back(unanswered.size());
                });
  ASSERT_EQ(servers.answers.size(), 3u);
  v1::CreateChunksResponse response;
  *response.add_items()->mutable_error() = ToProto(MakeError(v1::UNREACHABLE, "its peer"));
  std::move(servers.answers[0])(response);
  std::move(servers.answers[1])(MakeError(v1::TIMED_OUT, "no answer"));
  std::move(servers.answers[2])(MakeError(v1::STALE_COMMAND, "another master leads"));
  EXPECT_EQ(unanswered, std::vector<ServerId>{ServerId(2)});
  EXPECT_EQ(named, (std::vector<size_t>{0, 1, 1}));
  sender.Stop();
}

}  // namespace
}  // namespace appendfs
