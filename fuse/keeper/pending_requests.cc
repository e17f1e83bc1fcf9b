#include "fuse/keeper/pending_requests.h"

#include <glog/logging.h>
#include <linux/fuse.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <utility>

namespace appendfs::fuse {
namespace {

// The kernel requires room for the largest write, which is 1 MiB, and its headers.
constexpr size_t kRequestBufferBytes = (1 << 20) + 8192;
// The id of a request's interrupt is the request's id with this bit (FUSE_INT_REQ_BIT).
constexpr uint64_t kInterruptBit = 1;

fuse_in_header HeaderOf(std::string_view request) {
  fuse_in_header header = {};
  std::memcpy(&header, request.data(), std::min(sizeof header, request.size()));
  return header;
}

bool NeedsReplay(const fuse_in_header& header) {
  return header.opcode != FUSE_FORGET && header.opcode != FUSE_BATCH_FORGET &&
         header.opcode != FUSE_INTERRUPT && header.opcode != FUSE_NOTIFY_REPLY &&
         header.opcode != FUSE_INIT;
}

bool SendHeader(int device, uint64_t id, int error) {
  const fuse_out_header header = {.len = sizeof header, .error = -error, .unique = id};
  return write(device, &header, sizeof header) > 0;
}

// Returns the whole pages within `bytes`.
std::span<char> PagesIn(std::span<char> bytes) {
  const auto page = static_cast<size_t>(getpagesize());
  bytes = bytes.subspan((page - reinterpret_cast<uintptr_t>(bytes.data()) % page) % page);
  return bytes.first(bytes.size() / page * page);
}

}  // namespace

PendingRequests::Buffer::Buffer(PendingRequests& requests)
    : records_(requests.journal_.records),
      key_{RecordKind::kRequestBuffer, ++requests.last_buffer_},
      bytes_(records_.Reserve(key_, kRequestBufferBytes)) {
  // The kernel fails a request with EIO if copying it causes a page fault in a process that is
  // being killed. So map all pages now, and keep them from being swapped out if that is permitted.
  const std::span<char> pages = PagesIn(bytes_);
  if (madvise(pages.data(), pages.size(), MADV_POPULATE_WRITE) != 0)
    std::ranges::fill(pages, 0);  // before Linux 5.14
  bytes_.front() = bytes_.back() = 0;
  (void)mlock(bytes_.data(), bytes_.size());
}

PendingRequests::Buffer::~Buffer() {
  Shrink(0);
  records_.Erase(key_);
}

void PendingRequests::Buffer::Shrink(size_t size) {
  (void)munlock(bytes_.data(), bytes_.size());
  if (size > bytes_.size() / 2) return;
  const std::span<char> pages = PagesIn(bytes_.subspan(size));
  (void)madvise(pages.data(), pages.size(), MADV_REMOVE);
}

void PendingRequests::OnRead(std::string_view request) {
  const fuse_in_header header = HeaderOf(request);
  if (header.opcode == FUSE_INIT) journal_.records.Put({RecordKind::kInitRequest}, {}, request);
  if (NeedsReplay(header)) journal_.requests.Begin(header.unique);
}

void PendingRequests::OnServed(std::string_view request) {
  const fuse_in_header header = HeaderOf(request);
  if (NeedsReplay(header))
    journal_.requests.Note(header.unique, RecordKind::kParkedRequest, {}, request);
}

void PendingRequests::Recover(const std::function<bool(uint64_t)>& is_waiting) {
  std::map<uint64_t, std::string> waiting;
  for (const RecordKind kind : {RecordKind::kParkedRequest, RecordKind::kRequestBuffer}) {
    journal_.records.Scan({kind, 0}, {kind, UINT64_MAX}, [&](auto, auto, std::string_view bytes) {
      // A buffer may also hold an answered request, or the start of one that was never
      // delivered. The kernel waits for neither.
      const fuse_in_header header = HeaderOf(bytes);
      if (header.unique != 0 && header.len <= bytes.size() && NeedsReplay(header) &&
          !waiting.contains(header.unique) && is_waiting(header.unique))
        waiting[header.unique] = bytes.substr(0, header.len);
    });
  }
  for (const auto& [id, request] : waiting) journal_.requests.Begin(id);
  journal_.requests.AdoptNotes();
  // Park the requests before their buffers are erased, because this daemon may die too.
  for (const auto& [id, request] : waiting) OnServed(request);
  journal_.records.EraseRange({RecordKind::kRequestBuffer, 0},
                              {RecordKind::kRequestBuffer, UINT64_MAX});

  absl::MutexLock lock(&mutex_);
  for (auto& [id, request] : waiting) recovered_.push_back(std::move(request));
  recovered_count_ = recovered_.size();
}

void PendingRequests::FailRecovered(int device) {
  absl::MutexLock lock(&mutex_);
  std::erase_if(recovered_, [this, device](const std::string& request) {
    const fuse_in_header header = HeaderOf(request);
    // Failing these could leave a lock at the master that no program can release.
    if (header.opcode == FUSE_SETLK || header.opcode == FUSE_SETLKW ||
        header.opcode == FUSE_FLUSH || header.opcode == FUSE_RELEASE)
      return false;
    LOG(ERROR) << "a request with opcode " << header.opcode << " of pid " << header.pid
               << " fails with EIO, because it may have crashed the daemon";
    SendHeader(device, header.unique, EIO);
    journal_.requests.End(header.unique);
    return true;
  });
  recovered_count_ = recovered_.size();
}

std::optional<std::string> PendingRequests::TakeRecovered() {
  if (!has_recovered()) return std::nullopt;
  absl::MutexLock lock(&mutex_);
  if (recovered_.empty()) return std::nullopt;
  std::string request = std::move(recovered_.front());
  recovered_.pop_front();
  recovered_count_ = recovered_.size();
  return request;
}

std::optional<std::string> PendingRequests::InitRequest() const {
  std::optional<SharedRecords::Record> record = journal_.records.Get({RecordKind::kInitRequest});
  if (!record) return std::nullopt;
  return std::move(record->bytes);
}

// A reply to a request's interrupt has no effect on the request, and fails with ENOENT if the
// request has ended (fuse_dev_do_write in Linux).
bool PendingRequests::IsWaiting(int device, uint64_t request) {
  if (!SendHeader(device, request | kInterruptBit, 0)) return false;
  SendHeader(device, request | kInterruptBit, EAGAIN);
  return true;
}

}  // namespace appendfs::fuse
