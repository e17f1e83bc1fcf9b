#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "absl/synchronization/notification.h"
#include "chunkserver/chunkserver_process.h"
#include "common/link/call_link.h"
#include "common/str_cat.h"
#include "tests/chunkserver/process/fake_master.h"
#include "tests/chunkserver/process/writer.h"
#include "tests/common/temp_dir.h"

namespace appendfs {

// A fixture with three real chunkservers and a fake master that has one file.
class ServersTest : public testing::Test {
 protected:
  ServersTest() {
    for (size_t i = 0; i < servers_.size(); ++i) Start(i);
  }
  void Start(size_t i) {
    ChunkserverOptions options;
    options.data_dirs = {dir_ / StrCat("cs", i, "a"), dir_ / StrCat("cs", i, "b")};
    options.listen = addresses_[i].empty() ? "127.0.0.1:0" : addresses_[i];
    options.http = "none";
    options.master = master_address_;
    options.domain = StrCat("host=h", i);
    auto server = ChunkserverProcess::Start(
        options, [](const absl::Status& why) { ADD_FAILURE() << "a server gives up: " << why; });
    ASSERT_TRUE(server.ok()) << server.status();
    servers_[i] = *std::move(server);
    addresses_[i] = servers_[i]->address();
  }
  // Performs one read with `credentials`, or unauthenticated if they are null.
  static absl::StatusOr<std::string> ReadAt(const v1::Chunk& tail, const std::string& address,
                                            uint64_t offset,
                                            std::shared_ptr<Credentials> credentials,
                                            bool is_fresh = true) {
    IoThreads threads("reader", 1, std::move(credentials));
    const std::unique_ptr<Executor> timers = MakeThreadExecutor("reader");
    const SystemClock clock;
    CallLinks links(threads, *timers, clock);
    v1::DataCall call;
    call.mutable_read()->set_handle(tail.handle());
    call.mutable_read()->set_epoch(tail.epoch());
    call.mutable_read()->set_offset(offset);
    call.mutable_read()->set_length(1 << 20);
    call.mutable_read()->set_fresh(is_fresh);
    call.mutable_read()->set_grant(tail.grant());
    absl::Notification answered;
    absl::StatusOr<CallLink::Answer> answer;
    links.To(address, FakeMaster::kCluster)
        ->Call(std::move(call), clock.Monotonic() + std::chrono::seconds(5),
               [&](absl::StatusOr<CallLink::Answer> result) {
                 answer = std::move(result);
                 answered.Notify();
               });
    answered.WaitForNotification();
    links.Stop();
    threads.Stop();  // its callbacks use the clock, which is destroyed first
    APPENDFS_RETURN_IF_ERROR(answer.status());
    return std::string(answer->payload.view());
  }
  // Reads the whole file from the primary.
  absl::StatusOr<std::string> ReadFile() {
    const auto reader = std::make_shared<Credentials>();
    APPENDFS_RETURN_IF_ERROR(reader->SetIdentity(master_->Join(v1::ROLE_MOUNT, "reader")));
    const v1::Chunk tail = master_->tail();
    const std::string address = tail.replicas(static_cast<int>(tail.primary_id()) - 1).address();
    std::string all;
    while (true) {
      APPENDFS_ASSIGN_OR_RETURN(const std::string more, ReadAt(tail, address, all.size(), reader));
      if (more.empty()) return all;
      all += more;
    }
  }

  // StopAndCheck stops the writers, and checks that each of their lines is in the file exactly once
  // and in order.
  using Writers = std::vector<std::unique_ptr<Writer>>;
  void StopAndCheck(const Writers& writers) {
    std::map<uint64_t, uint64_t> lines;
    for (const auto& writer : writers) {
      writer->Stop();
      EXPECT_TRUE(writer->failure().ok()) << writer->failure();
    }
    const absl::StatusOr<std::string> file = ReadFile();
    ASSERT_TRUE(file.ok()) << file.status();
    for (const auto line : absl::StrSplit(*file, '\n', absl::SkipEmpty())) {
      const std::vector<std::string> parts = absl::StrSplit(line, ' ');
      ASSERT_EQ(parts.size(), 2u) << line;
      ASSERT_EQ(std::stoull(parts[1]), lines[std::stoull(parts[0])]++) << "lost, or stored twice";
    }
    for (const auto& writer : writers) EXPECT_EQ(lines[writer->number()], writer->stored());
  }

  const TempDir dir_;
  std::unique_ptr<FakeMaster> master_ = std::make_unique<FakeMaster>(3);
  const std::string master_address_ = master_->address();
  std::vector<std::string> addresses_ = std::vector<std::string>(3);
  std::vector<std::unique_ptr<ChunkserverProcess>> servers_ =
      std::vector<std::unique_ptr<ChunkserverProcess>>(3);
};

}  // namespace appendfs
