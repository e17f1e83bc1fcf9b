// Appends 200-byte records through a client library, checks that all were stored, and prints the
// records per second. Each writer has a log or a stream of its own, with three replicas.

#include <fcntl.h>
#include <nats/nats.h>

#include <cstdio>
#include <cstdlib>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "client/c/include/appendfs.h"
#include "tests/bench/lines.h"

namespace appendfs::bench {
namespace {

// The process exits without closing its logs.
class Log {
 public:
  virtual ~Log() = default;
  virtual void Append(const std::string& record, bool waits) = 0;
  virtual void Flush() = 0;
  virtual uint64_t CountRecords() = 0;
};

class AppendfsLog final : public Log {
 public:
  AppendfsLog(const char* address, const std::string& name) {
    static appendfs_client* const client = appendfs_connect(address, nullptr);
    Check(client != nullptr);
    file_ = appendfs_open(client, ("/" + name).c_str(), O_RDWR | O_CREAT | O_EXCL, 0644);
    Check(file_ != nullptr);
  }
  void Append(const std::string& record, bool waits) override {
    Check((waits ? appendfs_append(file_, record.data(), record.size(), nullptr)
                 : appendfs_append_async(file_, record.data(), record.size(), nullptr, nullptr)) ==
          0);
  }
  void Flush() override { Check(appendfs_flush(file_) == 0); }
  uint64_t CountRecords() override {
    return static_cast<uint64_t>(appendfs_size(file_)) / kLineBytes;
  }

 private:
  static void Check(bool ok) {
    if (!ok) throw std::runtime_error(appendfs_error());
  }

  appendfs_file* file_ = nullptr;
};

class NatsLog final : public Log {
 public:
  NatsLog(const char* address, const std::string& name) : name_(name) {
    static natsConnection* connection = nullptr;
    if (connection == nullptr) Check(natsConnection_ConnectTo(&connection, address));
    jsOptions options;
    jsOptions_Init(&options);
    options.Wait = options.PublishAsync.StallWait = 30'000;
    options.PublishAsync.MaxPending = 4096;
    Check(natsConnection_JetStream(&context_, connection, &options));
    jsStreamConfig config;
    jsStreamConfig_Init(&config);
    config.Name = name_.c_str();
    config.Storage = js_FileStorage;
    config.Replicas = 3;
    Check(js_AddStream(nullptr, context_, &config, nullptr, nullptr));
  }
  void Append(const std::string& record, bool waits) override {
    const auto size = static_cast<int>(record.size());
    Check(waits
              ? js_Publish(nullptr, context_, name_.c_str(), record.data(), size, nullptr, nullptr)
              : js_PublishAsync(context_, name_.c_str(), record.data(), size, nullptr));
  }
  void Flush() override { Check(js_PublishAsyncComplete(context_, nullptr)); }
  uint64_t CountRecords() override {
    jsStreamInfo* info = nullptr;
    Check(js_GetStreamInfo(&info, context_, name_.c_str(), nullptr, nullptr));
    return info->State.Msgs;
  }

 private:
  static void Check(natsStatus status) {
    if (status != NATS_OK) throw std::runtime_error(natsStatus_GetText(status));
  }

  const std::string name_;
  jsCtx* context_ = nullptr;
};

double RecordsPerSecond(const std::vector<std::string>& words) {
  if (words.size() != 6)
    throw std::runtime_error("give appendfs|nats ADDRESS NAME WRITERS RECORDS wait|stream");
  const int writers = std::stoi(words[3]);
  const uint64_t records = std::stoull(words[4]);
  const bool waits = words[5] == "wait";
  const std::string record = Line(0);
  std::vector<std::unique_ptr<Log>> logs;
  for (int writer = 0; writer < writers; ++writer) {
    const std::string name = words[2] + "_" + std::to_string(writer);
    if (words[0] == "nats")
      logs.push_back(std::make_unique<NatsLog>(words[1].c_str(), name));
    else
      logs.push_back(std::make_unique<AppendfsLog>(words[1].c_str(), name));
    logs.back()->Append(record, /*waits=*/true);
  }
  const double seconds = Timed([&] {
    OnThreads(writers, [&](int writer) {
      for (uint64_t i = 0; i < records; ++i) logs[writer]->Append(record, waits);
      logs[writer]->Flush();
    });
  });
  for (const std::unique_ptr<Log>& log : logs)
    if (log->CountRecords() != records + 1) throw std::runtime_error("records are missing");
  return static_cast<double>(writers * records) / seconds;
}

}  // namespace
}  // namespace appendfs::bench

int main(int argc, char** argv) {
  try {
    std::printf("%f\n", appendfs::bench::RecordsPerSecond({argv + 1, argv + argc}));
    std::fflush(stdout);
    std::_Exit(0);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "appendfs-broker-load: %s\n", error.what());
    std::_Exit(1);
  }
}
