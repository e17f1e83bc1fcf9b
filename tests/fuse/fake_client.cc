#include "tests/fuse/fake_client.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/synchronization/notification.h"
#include "client/queued_file.h"
#include "common/interruption.h"

namespace appendfs::fuse {

class FakeFile final : public QueuedFile {
 public:
  FakeFile(FakeClient& client, InodeId inode) : client_(client), inode_(inode) {
    client_.namespace_.Open(inode_);
    if (client_.opens_as_final) final_size_ = client_.Content(inode_).size();
  }
  ~FakeFile() override { client_.namespace_.Close(inode_); }

  InodeId inode() const override { return inode_; }
  void Queue(std::string_view record, std::optional<FileOffset> expected,
             const WriteContext& context, Appended done) override {
    const InterruptionScope scope(context.interruption);
    client_.Enqueue({inode_, std::string(record), expected, std::move(done), nullptr});
  }
  void FlushAsync(absl::AnyInvocable<void() &&> done) override {
    client_.Enqueue({inode_, "", std::nullopt, nullptr, std::move(done)});
  }
  absl::StatusOr<FileOffset> Append(std::string_view record) override {
    absl::StatusOr<FileOffset> result;
    absl::Notification done;
    AppendAsync(record, [&](absl::StatusOr<FileOffset> at) {
      result = std::move(at);
      done.Notify();
    });
    done.WaitForNotification();
    return result;
  }
  absl::Status Flush() override {
    absl::Notification done;
    FlushAsync([&] { done.Notify(); });
    done.WaitForNotification();
    return absl::OkStatus();
  }
  uint64_t max_record_bytes() const override { return FakeClient::kMaxRecordBytes; }
  uint64_t queued_bytes() const override {
    absl::MutexLock lock(&client_.mutex_);
    return client_.queued_bytes_[inode_];
  }
  void SyncAsync(Synced done) override {
    if (spooled_bytes() == 0) return File::SyncAsync(std::move(done));
    client_.executor_->Post([done = std::move(done)]() mutable {
      std::move(done)(MakeError(v1::SPOOLED, "it waits on the local disk"));
    });
  }
  void SyncToSpoolAsync(Synced done) override {
    if (spooled_bytes() == 0) return File::SyncAsync(std::move(done));
    client_.executor_->Post(
        [done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
  }
  uint64_t spooled_bytes() const override {
    absl::MutexLock lock(&client_.mutex_);
    return client_.spooled_bytes_[inode_];
  }
  uint64_t RoomInChunk() const override { return client_.space_in_chunk; }
  absl::Status CheckAppendable() const override {
    return client_.sealed || final_size_ ? MakeError(v1::NOT_PERMITTED, "sealed")
                                         : absl::OkStatus();
  }
  bool in_doubt() const override { return false; }
  absl::Status AwaitRoom(uint64_t) override {
    absl::AnyInvocable<void() &&> action;
    {
      absl::MutexLock lock(&client_.mutex_);
      action = std::exchange(client_.before_queue_wait_, nullptr);
    }
    if (action) std::move(action)();
    return InterruptionStatus();
  }
  absl::StatusOr<Buffer> Read(FileOffset offset, uint64_t length) override {
    const std::string content = client_.Content(inode_);
    ++client_.reads;
    if (offset.bytes() >= content.size()) return Buffer();
    if (offset.bytes() >= client_.readable_bytes) return MakeError(v1::UNREACHABLE, "no replica");
    length = std::min(length, client_.readable_bytes - offset.bytes());
    return Buffer::From(content.substr(offset.bytes(), length));
  }
  absl::StatusOr<uint64_t> Size() override { return known_size(); }
  uint64_t known_size() const override { return client_.Content(inode_).size(); }
  absl::StatusOr<FileStatus> Stat() override { return client_.Stat(inode_); }
  std::optional<uint64_t> final_size() const override { return final_size_; }

 private:
  FakeClient& client_;
  const InodeId inode_;
  std::optional<uint64_t> final_size_;
};

FakeClient::FakeClient() : executor_(MakeThreadExecutor("fake")) {}

FakeClient::~FakeClient() { executor_.reset(); }

void FakeClient::HoldQueue() {
  absl::MutexLock lock(&mutex_);
  held_ = true;
}

void FakeClient::SpoolQueue() {
  std::deque<Item> items;
  {
    absl::MutexLock lock(&mutex_);
    items.swap(queue_);
    for (const Item& item : items) {
      queued_bytes_[item.inode] -= item.record.size();
      spooled_bytes_[item.inode] += item.record.size();
      if (item.appended) spooled_.push_back({item.inode, item.record, item.expected, {}, {}});
    }
  }
  for (Item& item : items) {
    if (item.appended)
      std::move(item.appended)(MakeError(v1::SPOOLED, "not on two servers in time"));
    else
      std::move(item.flushed)();
  }
}

void FakeClient::ReleaseQueue() {
  {
    absl::MutexLock lock(&mutex_);
    held_ = false;
    for (const Item& item : spooled_)
      namespace_.Append(item.inode, item.expected, item.record).IgnoreError();
    spooled_.clear();
    spooled_bytes_.clear();
  }
  executor_->Post([this] { Drain(); });
}

void FakeClient::FailNextRecord(absl::Status status) {
  absl::MutexLock lock(&mutex_);
  next_failure_ = std::move(status);
}

void FakeClient::AwaitAnswers() {
  absl::Notification answered;
  executor_->Post([&answered] { answered.Notify(); });
  answered.WaitForNotification();
}

void FakeClient::BeforeNextOpen(absl::AnyInvocable<void() &&> action) {
  absl::MutexLock lock(&mutex_);
  before_open_ = std::move(action);
}

void FakeClient::BeforeNextQueueWait(absl::AnyInvocable<void() &&> action) {
  absl::MutexLock lock(&mutex_);
  before_queue_wait_ = std::move(action);
}

void FakeClient::AppendElsewhere(InodeId inode, std::string_view bytes) {
  namespace_.Append(inode, std::nullopt, bytes).IgnoreError();
}

void FakeClient::Enqueue(Item item) {
  Interruption* const interruption = Interruption::OfWorkHandedOn();
  const bool record = bool(item.appended);
  uint64_t id = 0;
  {
    absl::MutexLock lock(&mutex_);
    id = item.id = next_item_++;
    // A flush completes immediately if the file has nothing queued.
    if (held_ && !record && queued_bytes_[item.inode] == 0) {
      executor_->Post(std::move(item.flushed));
      return;
    }
    queued_bytes_[item.inode] += item.record.size();
    queue_.push_back(std::move(item));
  }
  executor_->Post([this] { Drain(); });
  if (record && interruption != nullptr)
    interruption->Add([this, id, interruption] { Withdraw(id, interruption->status()); });
}

void FakeClient::Withdraw(uint64_t id, const absl::Status& why) {
  Item item;
  {
    absl::MutexLock lock(&mutex_);
    auto found =
        std::find_if(queue_.begin(), queue_.end(), [id](const Item& one) { return one.id == id; });
    if (found == queue_.end()) return;
    item = std::move(*found);
    queue_.erase(found);
    queued_bytes_[item.inode] -= item.record.size();
  }
  std::move(item.appended)(why);
}

std::vector<AppendQueueReport> FakeClient::AppendQueues() const {
  absl::MutexLock lock(&mutex_);
  std::map<InodeId, AppendQueueReport> reports;
  for (const Item& item : queue_) {
    if (!item.appended) continue;
    AppendQueueReport& report = reports[item.inode];
    report.inode = item.inode;
    ++report.records;
    report.bytes += item.record.size();
  }
  std::vector<AppendQueueReport> all;
  for (auto& [inode, report] : reports) all.push_back(report);
  return all;
}

AppendsGivenUp FakeClient::GiveUpAppends(const absl::Status& why) {
  AppendsGivenUp all;
  std::deque<Item> items;
  {
    absl::MutexLock lock(&mutex_);
    items.swap(queue_);
    for (const Item& item : items) queued_bytes_[item.inode] -= item.record.size();
  }
  for (Item& item : items) {
    if (item.flushed) {
      std::move(item.flushed)();
      continue;
    }
    ++all.records;
    all.bytes += item.record.size();
    std::move(item.appended)(why);
  }
  return all;
}

void FakeClient::Drain() {
  for (;;) {
    Item item;
    absl::StatusOr<FileOffset> outcome;
    {
      absl::MutexLock lock(&mutex_);
      if (held_ || queue_.empty()) return;
      item = std::move(queue_.front());
      queue_.pop_front();
      uint64_t& queued_bytes = queued_bytes_[item.inode];
      if (item.appended) {
        queued_bytes -= item.record.size();
        absl::Status& failure = failing_[item.inode];
        if (!next_failure_.ok()) failure = std::exchange(next_failure_, absl::OkStatus());
        if (failure.ok()) {
          outcome = namespace_.Append(item.inode, item.expected, item.record);
          failure = outcome.status();
        } else {
          outcome = failure;
        }
      }
      if (queued_bytes == 0) failing_.erase(item.inode);
    }
    if (item.appended) {
      std::move(item.appended)(std::move(outcome));
    } else {
      std::move(item.flushed)();
    }
  }
}

absl::StatusOr<std::shared_ptr<File>> FakeClient::Open(std::string_view path, const OpenOptions&) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, Resolve(path));
  return OpenInode(status.inode, false);
}

absl::StatusOr<FileStatus> FakeClient::LookupToOpen(InodeId parent, std::string_view name,
                                                    absl::FunctionRef<bool()> opens) {
  looked_up_to_open_ = opens();
  return Lookup(parent, name);
}

absl::StatusOr<FileSystemStatus> FakeClient::StatFs() {
  return FileSystemStatus{.total_bytes = 1ull << 30, .available_bytes = 1ull << 29, .files = 3};
}

absl::StatusOr<std::vector<v1::Chunk>> FakeClient::Chunks(InodeId inode) {
  v1::Chunk chunk;
  chunk.set_handle(7);
  chunk.set_inode(inode.value());
  chunk.set_epoch(1);
  chunk.set_state(v1::OPEN);
  for (uint64_t server : {1, 2, 3}) {
    chunk.add_replicas()->set_server_id(server);
    chunk.mutable_replicas(static_cast<int>(server) - 1)->set_address("host:1");
  }
  return std::vector<v1::Chunk>{chunk};
}

absl::StatusOr<std::shared_ptr<File>> FakeClient::OpenInode(InodeId inode, bool) {
  absl::AnyInvocable<void() &&> action;
  {
    absl::MutexLock lock(&mutex_);
    action = std::exchange(before_open_, nullptr);
  }
  if (action) std::move(action)();
  std::shared_ptr<File> file;
  {
    absl::MutexLock lock(&mutex_);
    file = files_[inode].lock();
  }
  if (file != nullptr) return file;
  APPENDFS_RETURN_IF_ERROR(namespace_.Stat(inode).status());
  file = std::make_shared<FakeFile>(*this, inode);
  absl::MutexLock lock(&mutex_);
  files_[inode] = file;
  return file;
}

}  // namespace appendfs::fuse
