#include "chunkserver/rpc/replicate_queue.h"

#include <utility>

namespace appendfs {

void ReplicateQueue::Add(const v1::PeerHello& hello) {
  absl::MutexLock lock(&mutex_);
  notices_.AddSeparate([&](auto& frame) { *frame.header.mutable_hello() = hello; });
}

void ReplicateQueue::Add(const Ready& ready) {
  absl::MutexLock lock(&mutex_);
  if (!closed_) ready_.Push(ready.handle, ready.payload.size() + Notices::kItemBytes, ready);
}

void ReplicateQueue::Add(const Commit& commit) {
  absl::MutexLock lock(&mutex_);
  notices_.Add(0, [&](auto& frame) {
    auto& commits = *frame.header.mutable_commits();
    if (commits.empty() || commits.rbegin()->handle() != commit.handle.value()) commits.Add();
    v1::CommitNotice& to = *commits.rbegin();
    to.set_handle(commit.handle.value());
    to.set_epoch(commit.epoch.value());
    to.set_length(commit.length);
  });
}

void ReplicateQueue::Add(const Confirm& confirm) {
  absl::MutexLock lock(&mutex_);
  notices_.Add(0, [&](auto& frame) {
    v1::ConfirmRequest& to = *frame.header.add_confirms();
    to.set_handle(confirm.handle.value());
    to.set_epoch(confirm.epoch.value());
    to.set_round(confirm.round);
  });
}

std::optional<ReplicateQueue::Frame> ReplicateQueue::Take() {
  absl::MutexLock lock(&mutex_);
  if (writing_ || closed_) return std::nullopt;
  Frame frame;
  if (auto notices = notices_.Take()) {
    notices_.Written();  // writing_ tracks the write in flight instead
    frame.header = std::move(notices->header);
  } else if (ready_.empty()) {
    return std::nullopt;
  }
  writing_ = true;
  if (frame.header.has_hello()) return frame;
  size_t bytes = 0;
  for (auto at = ready_.begin(); at != ready_.end(); at = ready_.Erase(at)) {
    Ready& ready = ready_.At(at);
    if (frame.payload.size() >= Notices::kMaxItems ||
        (bytes > 0 && bytes + ready.payload.size() > Notices::kMaxPayloadBytes))
      break;
    v1::ReadyBatch& to = *frame.header.add_ready();
    to.set_handle(ready.handle.value());
    to.set_epoch(ready.epoch.value());
    to.set_offset(ready.offset);
    to.set_length(static_cast<uint32_t>(ready.payload.size()));
    to.set_crc32c(ready.crc32c);
    to.set_client_id(ready.client.value());
    to.set_sequence(ready.sequence.value());
    to.set_mtime_ns(ready.mtime_ns);
    to.set_forward_to(ready.forward_to.value());
    to.set_forwarded_for(ready.forwarded_for.value());
    bytes += ready.payload.size() + ready.stamps.size();
    to.set_stamps(std::move(ready.stamps));
    frame.payload.push_back(std::move(ready.payload));
  }
  return frame;
}

void ReplicateQueue::Written() {
  absl::MutexLock lock(&mutex_);
  writing_ = false;
}

void ReplicateQueue::Close() {
  absl::MutexLock lock(&mutex_);
  closed_ = true;
  notices_.Close();
  ready_.Clear();
}

}  // namespace appendfs
