#include "client/rpc/chunk_client.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/link/call_link.h"
#include "common/os/boot_clock.h"

namespace appendfs {
namespace {

// Reads larger than this use a separate connection.
constexpr uint64_t kShortBytes = 128ull << 10;

class LinkChunkClient final : public ChunkClient {
 public:
  LinkChunkClient(std::string cluster_uuid, IoThreads& threads, Executor& timers,
                  const Clock& clock, bool watch, uint64_t origin, OnSilent on_silent)
      : cluster_uuid_(std::move(cluster_uuid)),
        watch_(watch),
        on_silent_(std::move(on_silent)),
        links_(threads, timers, clock, origin),
        long_links_(threads, timers, clock, origin) {}
  ~LinkChunkClient() override { Stop(); }  // stop callbacks before peers_ is destroyed

  void Read(const std::string& address, const v1::ReadRequest& request, Duration deadline,
            ReadDone done) override {
    v1::DataCall call;
    *call.mutable_read() = request;
    Peer& peer = To(address);
    const bool is_long = request.length() > kShortBytes && !request.fresh();
    if (is_long) peer.has_scanned = false;
    (is_long ? peer.long_link : peer.link)
        ->Call(std::move(call), deadline,
               [this, &peer, handle = ChunkHandle(request.fresh() && watch_ ? request.handle() : 0),
                done = std::move(done)](absl::StatusOr<CallLink::Answer> answer) mutable {
                 NoteIfSilent(peer, answer.status());
                 if (!answer.ok()) return std::move(done)(answer.status());
                 const v1::ReadResponse& read = answer->header.read();
                 if (handle) peer.lengths.OnSeen(handle, read.committed_length());
                 std::move(done)(
                     ReadReply{read.committed_length(), read.crc32c(), std::move(answer->payload)});
               });
  }

  void Search(const std::string& address, const v1::SearchRequest& request, Duration deadline,
              SearchDone done) override {
    v1::DataCall call;
    *call.mutable_search() = request;
    Peer& peer = To(address);
    peer.has_scanned = false;
    peer.long_link->Call(std::move(call), deadline,
                         [done = std::move(done)](absl::StatusOr<CallLink::Answer> answer) mutable {
                           if (!answer.ok()) return std::move(done)(answer.status());
                           std::move(done)(SearchReply{std::move(*answer->header.mutable_search()),
                                                       std::move(answer->payload)});
                         });
  }

  void Scan(const std::string& address, const v1::ScanRequest& request, Duration deadline,
            ScanDone done) override {
    v1::DataCall call;
    *call.mutable_scan() = request;
    Peer& peer = To(address);
    ++peer.scans;
    peer.long_link->Call(
        std::move(call), deadline,
        [&peer, done = std::move(done)](absl::StatusOr<CallLink::Answer> answer) mutable {
          peer.has_scanned = answer.ok();
          --peer.scans;
          if (!answer.ok()) return std::move(done)(answer.status());
          std::move(done)(
              ScanReply{std::move(*answer->header.mutable_scan()), std::move(answer->payload)});
        });
  }

  void ReadTimes(const std::string& address, const v1::TimeIndexRequest& request, Duration deadline,
                 TimesDone done) override {
    v1::DataCall call;
    *call.mutable_time_index() = request;
    To(address).link->Call(
        std::move(call), deadline,
        [done = std::move(done)](absl::StatusOr<CallLink::Answer> answer) mutable {
          if (!answer.ok()) return std::move(done)(answer.status());
          std::move(done)(std::move(*answer->header.mutable_time_index()));
        });
  }

  Duration LastReceivedFrom(const std::string& address) override {
    const Peer& peer = To(address);
    return std::max(peer.link->last_received(), peer.long_link->last_received());
  }
  Duration LastDataReceived() const override {
    absl::MutexLock lock(&mutex_);
    Duration last{};
    for (const auto& [address, peer] : peers_) last = std::max(last, peer->long_link->last_bytes());
    return last;
  }
  void CancelIfIdleSince(const std::string& address, Duration since) override {
    const Peer& peer = To(address);
    if (peer.link->last_received() <= since) peer.long_link->CloseIfIdleSince(since);
  }

  void RequestLength(const std::string& address, LengthRequest request) override {
    std::vector<LengthRequest> one;
    one.push_back(std::move(request));
    Peer& peer = To(address);
    peer.lengths.Fetch(WatchForSilence(peer, std::move(one)));
  }
  void RequestLengths(const std::string& address, std::vector<LengthRequest> requests) override {
    Peer& peer = To(address);
    // A search has just used the long link, and a second one would cost a TLS handshake, or 5 ms of
    // CPU and three round trips. A client that reads keeps lengths out of the way of its data.
    const bool shares_link =
        !watch_ && peer.is_between_scans() && peer.link->last_received() == Duration::zero();
    (shares_link ? peer.lengths_beside_scans : peer.lengths)
        .FetchIfNotCached(WatchForSilence(peer, std::move(requests)));
  }
  TailLengthCache::Found FindLength(const std::string& address, const Tail& tail) const override {
    const Peer* peer = Known(address);
    return peer == nullptr ? TailLengthCache::Found() : peer->lengths.Find(tail);
  }
  void OnAppended(const std::string& address, const LengthChange& change) override {
    if (Peer* peer = Known(address)) peer->lengths.OnAppended(change);
  }

  void Stop() override {
    links_.Stop();
    long_links_.Stop();
  }

 private:
  struct Peer {
    Peer(std::shared_ptr<CallLink> to, std::shared_ptr<CallLink> long_to, const Clock& clock,
         bool watch)
        : link(std::move(to)),
          long_link(std::move(long_to)),
          lengths(link, clock, watch),
          lengths_beside_scans(long_link, clock, /*watch=*/false) {}
    bool is_between_scans() const { return scans == 0 && has_scanned; }

    const std::shared_ptr<CallLink> link;
    // The connection for large responses. Small responses do not queue behind them, and they can be
    // cancelled by closing the connection.
    const std::shared_ptr<CallLink> long_link;
    LengthRequestBatcher lengths, lengths_beside_scans;
    std::atomic<int> scans = 0;             // in flight
    std::atomic<bool> has_scanned = false;  // the last large request was a successful scan
  };

  void NoteIfSilent(const Peer& peer, const absl::Status& status) const {
    if (!status.ok() && on_silent_ &&
        (HasReason(status, v1::TIMED_OUT) || HasReason(status, v1::UNREACHABLE)))
      on_silent_(peer.link->address());
  }

  // The requests fail together, so it is enough to watch the first one that has a caller.
  std::vector<LengthRequest> WatchForSilence(const Peer& peer,
                                             std::vector<LengthRequest> requests) const {
    const auto first = std::ranges::find_if(
        requests, [](const LengthRequest& request) { return request.done != nullptr; });
    if (first != requests.end())
      first->done = [this, &peer,
                     done = std::move(first->done)](absl::StatusOr<TailLength> length) mutable {
        NoteIfSilent(peer, length.status());
        std::move(done)(std::move(length));
      };
    return requests;
  }

  Peer& To(const std::string& address) {
    absl::MutexLock lock(&mutex_);
    std::unique_ptr<Peer>& peer = peers_[address];
    if (peer == nullptr)
      peer = std::make_unique<Peer>(links_.To(address, cluster_uuid_),
                                    long_links_.To(address, cluster_uuid_), length_clock_, watch_);
    return *peer;
  }

  // Returns null if no request has been sent to that server.
  Peer* Known(const std::string& address) const {
    absl::MutexLock lock(&mutex_);
    auto peer = peers_.find(address);
    return peer == peers_.end() ? nullptr : peer->second.get();
  }

  const std::string cluster_uuid_;
  const BootClock length_clock_{};
  const bool watch_;
  const OnSilent on_silent_;
  CallLinks links_, long_links_;
  mutable absl::Mutex mutex_;
  // Peers by address. Entries are never removed, because callbacks hold references to them.
  std::map<std::string, std::unique_ptr<Peer>> peers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::unique_ptr<ChunkClient> ChunkClient::Create(std::string cluster_uuid, IoThreads& threads,
                                                 Executor& timers, const Clock& clock, bool watch,
                                                 uint64_t origin, OnSilent on_silent) {
  return std::make_unique<LinkChunkClient>(std::move(cluster_uuid), threads, timers, clock, watch,
                                           origin, std::move(on_silent));
}

}  // namespace appendfs
