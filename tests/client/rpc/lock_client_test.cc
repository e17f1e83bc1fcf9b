#include "client/rpc/lock_client.h"

#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>

#include <memory>

#include "absl/synchronization/notification.h"
#include "common/str_cat.h"
#include "proto/locks.grpc.pb.h"
#include "tests/common/temp_dir.h"

namespace appendfs {
namespace {

// A master that never responds to lock requests.
class SilentMaster final : public v1::FileLocks::CallbackService {
 public:
  grpc::ServerUnaryReactor* Set(grpc::CallbackServerContext*, const v1::SetLockRequest*,
                                v1::SetLockResponse*) override {
    struct Waiting final : grpc::ServerUnaryReactor {
      void OnCancel() override { Finish(grpc::Status::CANCELLED); }
      void OnDone() override { delete this; }
    };
    asked.Notify();
    return new Waiting;
  }
  absl::Notification asked;
};

// A program that received no signal must not get EINTR.
TEST(LockClient, MasterStopsWhileALockIsAwaited_IsUnreachable) {
  SilentMaster master;
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
  builder.RegisterService(&master);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  const SystemClock clock;
  const std::unique_ptr<LockClient> client = LockClient::Create(StrCat("127.0.0.1:", port), clock);
  absl::Notification answered;
  absl::Status status;
  client->Send(v1::SetLockRequest(), clock.Monotonic() + std::chrono::seconds(60),
               [&](const absl::StatusOr<v1::SetLockResponse>& answer) {
                 status = answer.status();
                 answered.Notify();
               });
  master.asked.WaitForNotification();
  server->Shutdown(std::chrono::system_clock::now());
  answered.WaitForNotification();
  EXPECT_TRUE(HasReason(status, v1::UNREACHABLE)) << status;
}

// Runs no gRPC server, because a server would keep the callback threads running.
TEST(LockClient, DestroyedWhileACallbackIsEnding_DoesNotCrash) {
  const TempDir directory;
  const SystemClock clock;
  std::unique_ptr<LockClient> client = LockClient::Create("unix:" + directory / "none", clock);
  absl::Notification answered, destroyed, released;
  // Holds up the callback's thread until the client is gone, unless the client waits for it.
  std::shared_ptr<void> delay(nullptr, [&](void*) {
    destroyed.WaitForNotificationWithTimeout(absl::Milliseconds(300));
    released.Notify();
  });
  client->Send(v1::TestLockRequest(), clock.Monotonic() + std::chrono::seconds(60),
               [&answered, delay = std::move(delay)](const auto&) { answered.Notify(); });
  answered.WaitForNotification();
  client = nullptr;
  EXPECT_TRUE(released.HasBeenNotified());
  destroyed.Notify();
  released.WaitForNotification();
}

}  // namespace
}  // namespace appendfs
