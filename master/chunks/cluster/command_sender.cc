#include "master/chunks/cluster/command_sender.h"

#include <algorithm>

#include "absl/container/node_hash_map.h"
#include "common/str_cat.h"
#include "common/util/batch_scope.h"
#include "common/util/message_budget.h"

namespace appendfs {

struct LaneOptions {
  size_t items_per_call;
  size_t max_concurrent_calls;  // limit on the calls in flight to one server
  Duration timeout;             // timeout of each call
  bool waits_for_batch = true;  // the items of one BatchScope share a call
};

namespace {

constexpr LaneOptions kCreate{256, 2, std::chrono::seconds(2)};
constexpr LaneOptions kFence{512, 2, std::chrono::seconds(2)};
// A conform may copy a whole chunk. Small batches and many concurrent calls keep the short ones
// from waiting long.
constexpr LaneOptions kConform{16, 8, std::chrono::seconds(30), /*waits_for_batch=*/false};
constexpr LaneOptions kOpen{512, 2, std::chrono::seconds(2)};
constexpr LaneOptions kDelete{256, 1, std::chrono::seconds(10)};

void AddItem(v1::DeleteChunksRequest& request, uint64_t handle) { request.add_handles(handle); }
template <class Request, class Item>
void AddItem(Request& request, Item item) {
  *request.add_items() = std::move(item);
}

size_t BytesOf(uint64_t) { return sizeof(uint64_t); }
template <class Item>
size_t BytesOf(const Item& item) {
  return item.ByteSizeLong();
}

}  // namespace

template <class Request, class Response, class Item, class Answer>
class CommandSender::Lane {
 public:
  Lane(ServerClient& client, const Origin& origin, const NoResponseCallback& on_no_response,
       const LaneOptions& options)
      : client_(client), origin_(origin), on_no_response_(on_no_response), options_(options) {}

  void Send(const CommandTarget& target, Item item, Done<Answer> done) {
    absl::ReleasableMutexLock lock(&mutex_);
    Queue& queue = queues_[target.server];
    if (target.registration >= queue.target.registration) queue.target = target;
    queue.waiting.push_back({std::move(item), std::move(done)});
    lock.Release();
    if (!options_.waits_for_batch) return Pump(target.server);
    BatchScope::Defer(&queue, [this, server = target.server] { Pump(server); });
  }

  void Stop() {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
  }

  void Restarted(ServerId server) {
    std::vector<Done<Answer>> lost;
    {
      absl::MutexLock lock(&mutex_);
      for (const std::shared_ptr<Call>& call : queues_[server].running)
        for (Done<Answer>& done : call->dones) lost.push_back(std::move(done));
      queues_[server].running.clear();
      if (stopped_) return;
    }
    for (Done<Answer>& done : lost)
      std::move(done)(MakeError(v1::UNREACHABLE, StrCat("server ", server, " has restarted")));
    Pump(server);
  }

 private:
  struct Waiting {
    Item item;
    Done<Answer> done;
  };
  struct Call {
    std::vector<Done<Answer>> dones;
  };
  struct Queue {
    CommandTarget target;
    std::deque<Waiting> waiting;
    std::vector<std::shared_ptr<Call>> running;
  };

  // Sends the next batch of queued items, unless too many calls are in flight.
  void Pump(ServerId server) {
    Request request;
    std::string address;
    auto call = std::make_shared<Call>();
    {
      absl::MutexLock lock(&mutex_);
      Queue& queue = queues_[server];
      if (stopped_ || queue.waiting.empty() ||
          queue.running.size() >= options_.max_concurrent_calls)
        return;
      queue.running.push_back(call);
      v1::CommandOrigin& origin = *request.mutable_origin();
      origin.set_server_id(server.value());
      origin.set_registration(queue.target.registration);
      origin.set_start_id(queue.target.start_id);
      address = queue.target.address;
      MessageBudget budget;
      while (!queue.waiting.empty() && call->dones.size() < options_.items_per_call &&
             budget.TryReserve(BytesOf(queue.waiting.front().item))) {
        AddItem(request, std::move(queue.waiting.front().item));
        call->dones.push_back(std::move(queue.waiting.front().done));
        queue.waiting.pop_front();
      }
    }
    request.mutable_origin()->MergeFrom(origin_());
    client_.Call(address, std::move(request), options_.timeout,
                 [this, server, call = std::move(call)](absl::StatusOr<Response> response) {
                   {
                     absl::MutexLock lock(&mutex_);
                     // If the call is no longer listed, Restarted has already failed its commands.
                     if (std::erase(queues_[server].running, call) == 0) return;
                   }
                   if (IsTransient(response.status())) on_no_response_(server);
                   Pump(server);
                   Distribute(std::move(response), call->dones);
                 });
  }

  static void Distribute(absl::StatusOr<Response> response, std::vector<Done<Answer>>& dones) {
    bool fits = response.ok() && static_cast<size_t>(response->items_size()) == dones.size();
    absl::Status failure =
        !response.ok()
            ? response.status()
            : MakeError(v1::INPUT_OUTPUT, StrCat("chunkserver answered ", response->items_size(),
                                                 " of ", dones.size(), " commands"));
    const BatchScope batch;
    for (size_t i = 0; i < dones.size(); ++i) {
      if (!fits) {
        std::move(dones[i])(failure);
        continue;
      }
      Answer& answer = *response->mutable_items(static_cast<int>(i));
      if (answer.has_error()) {
        std::move(dones[i])(FromProto(answer.error()));
      } else {
        std::move(dones[i])(std::move(answer));
      }
    }
  }

  ServerClient& client_;
  const Origin& origin_;
  const NoResponseCallback& on_no_response_;
  const LaneOptions options_;

  absl::Mutex mutex_;
  absl::node_hash_map<ServerId, Queue> queues_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

CommandSender::CommandSender(ServerClient& client, Origin origin, NoResponseCallback on_no_response)
    : origin_(std::move(origin)),
      on_no_response_(std::move(on_no_response)),
      create_(std::make_unique<CreateLane>(client, origin_, on_no_response_, kCreate)),
      fence_(std::make_unique<FenceLane>(client, origin_, on_no_response_, kFence)),
      conform_(std::make_unique<ConformLane>(client, origin_, on_no_response_, kConform)),
      open_(std::make_unique<OpenLane>(client, origin_, on_no_response_, kOpen)),
      delete_(std::make_unique<DeleteLane>(client, origin_, on_no_response_, kDelete)) {}

CommandSender::~CommandSender() = default;

void CommandSender::Stop() {
  create_->Stop();
  fence_->Stop();
  conform_->Stop();
  open_->Stop();
  delete_->Stop();
}

void CommandSender::Restarted(ServerId server) {
  create_->Restarted(server);
  fence_->Restarted(server);
  conform_->Restarted(server);
  open_->Restarted(server);
  delete_->Restarted(server);
}

void CommandSender::Send(const CommandTarget& target, v1::CreateChunksRequest::Item item,
                         Done<v1::CreateChunksResponse::Item> done) {
  create_->Send(target, std::move(item), std::move(done));
}
void CommandSender::Send(const CommandTarget& target, v1::FenceRequest::Item item,
                         Done<v1::FenceResponse::Item> done) {
  fence_->Send(target, std::move(item), std::move(done));
}
void CommandSender::Send(const CommandTarget& target, v1::ConformRequest::Item item,
                         Done<v1::ConformResponse::Item> done) {
  conform_->Send(target, std::move(item), std::move(done));
}
void CommandSender::Send(const CommandTarget& target, v1::OpenChunksRequest::Item item,
                         Done<v1::OpenChunksResponse::Item> done) {
  open_->Send(target, std::move(item), std::move(done));
}
void CommandSender::Send(const CommandTarget& target, DeleteChunk item,
                         Done<v1::DeleteChunksResponse::Item> done) {
  delete_->Send(target, item.handle.value(), std::move(done));
}

}  // namespace appendfs
