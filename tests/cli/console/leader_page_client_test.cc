#include "cli/console/leader_page_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "common/rpc/server.h"
#include "common/str_cat.h"
#include "proto/console.grpc.pb.h"

namespace appendfs::cli {
namespace {

class FakeConsoleService final : public v1::Console::CallbackService {
 public:
  explicit FakeConsoleService(const grpc::Status& status) : status_(status) {}
  grpc::ServerUnaryReactor* GetPage(grpc::CallbackServerContext* context,
                                    const v1::GetPageRequest* request,
                                    v1::GetPageResponse* response) override {
    response->set_body(request->path());
    grpc::ServerUnaryReactor* const reactor = context->DefaultReactor();
    reactor->Finish(status_);
    return reactor;
  }

 private:
  const grpc::Status status_;
};

struct FakePageMaster {
  explicit FakePageMaster(const grpc::Status& status) : service(status) {}
  FakeConsoleService service;
  const std::unique_ptr<RpcServer> server = RpcServer::Start("127.0.0.1:0", {&service}).value();
  const std::string address = StrCat("127.0.0.1:", server->port());
};

TEST(LeaderPageClient, UnavailableMaster_IsSkippedAndTriedLast) {
  const FakePageMaster leader(grpc::Status::OK);
  const FakePageMaster unavailable(grpc::Status(grpc::StatusCode::UNAVAILABLE, ""));
  LeaderPageClient client(StrCat(unavailable.address, ",", leader.address), {});
  EXPECT_EQ(client.Get("/files", {}).value().body, "/files");
  EXPECT_THAT(client.Addresses(), testing::ElementsAre(leader.address, unavailable.address));
}

}  // namespace
}  // namespace appendfs::cli
