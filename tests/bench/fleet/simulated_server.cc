#include "tests/bench/fleet/simulated_server.h"

#include <algorithm>
#include <limits>
#include <thread>
#include <utility>

#include "common/link/server_stream.h"
#include "common/protocol.h"
#include "common/rpc/channel.h"
#include "common/str_cat.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

constexpr int kReplicasPerPage = 1000;  // as in a real chunkserver
constexpr uint64_t kLogBytes = 200;     // the length that every new chunk claims to have
constexpr Duration kRegistryTimeout = std::chrono::seconds(10);
constexpr Duration kRegisterRetryDelay = std::chrono::milliseconds(200);

template <class Request, class Response>
bool CallRegistry(v1::ServerRegistry::Stub& master,
                  grpc::Status (v1::ServerRegistry::Stub::*method)(grpc::ClientContext*,
                                                                   const Request&, Response*),
                  const Request& request, Response& response) {
  grpc::ClientContext context;
  SetDeadline(context, kRegistryTimeout);
  return (master.*method)(&context, request, &response).ok();
}

}  // namespace

class SimulatedServer::CommandStream final : public ServerStream<v1::CommandAnswer> {
 public:
  CommandStream(std::shared_ptr<FrameLink> link, SimulatedServer& server)
      : ServerStream(std::move(link)), server_(server) {}

 private:
  absl::Status OnHello(const FrameParser::Frame&) override { return absl::OkStatus(); }
  absl::Status OnMessage(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::CommandCall>(frame));
    v1::CommandAnswer answer;
    answer.set_id(call.id());
    const Duration takes = server_.Execute(call, answer);
    auto reply = [self = std::static_pointer_cast<CommandStream>(shared_from_this()),
                  answer = std::move(answer)]() mutable {
      self->replies().AddSeparate([&](auto& outgoing) { outgoing.header = std::move(answer); });
      self->Pump();
    };
    if (takes < std::chrono::milliseconds(1))
      reply();
    else
      server_.context_.timers->PostAfter(takes, std::move(reply));
    return absl::OkStatus();
  }
  void OnEnded() override {}

  SimulatedServer& server_;
};

SimulatedServer::SimulatedServer(FleetContext& context, ServerId id, SharedPort::OnOther on_grpc)
    : context_(context), id_(id) {
  for (uint64_t handle = 0; (handle = context.layout.NextChunkOn(id, handle)) != 0;)
    ++initial_replicas_;
  const auto on_link =
      [this](LinkKind kind,
             const std::shared_ptr<FrameLink>& link) -> std::shared_ptr<FrameLink::Owner> {
    if (kind != LinkKind::kCommands) return nullptr;
    absl::MutexLock lock(&mutex_);
    links_.push_back(link);
    return std::make_shared<CommandStream>(link, *this);
  };
  port_ =
      Must(SharedPort::Listen(context.server_threads, "127.0.0.1:0", on_link, std::move(on_grpc)));
}

std::string SimulatedServer::address() const { return StrCat("127.0.0.1:", port_->port()); }

void SimulatedServer::Start() { std::thread(&SimulatedServer::FollowLeader, this).detach(); }

uint64_t SimulatedServer::Kill() {
  alive_ = false;
  port_->Close();
  absl::MutexLock lock(&mutex_);
  for (const std::weak_ptr<FrameLink>& weak : links_)
    if (const std::shared_ptr<FrameLink> link = weak.lock()) link->Close();
  return initial_replicas_;
}

uint64_t SimulatedServer::AvailableBytes() const {
  const uint64_t capacity = context_.layout.capacity_bytes();
  return capacity - std::min(capacity, initial_replicas_ * kDefaultChunkBytes);
}

// --- registration, reports and heartbeats --------------------------------------------------------

void SimulatedServer::OnLeader(const std::string& master, uint64_t incarnation) {
  const auto found = std::ranges::find(context_.masters, master);
  absl::MutexLock lock(&mutex_);
  if (found == context_.masters.end() || incarnation < incarnation_) return;
  incarnation_ = incarnation;
  leader_ = static_cast<size_t>(found - context_.masters.begin());
}

bool SimulatedServer::WaitWhileLeader(size_t number, Duration time) {
  const auto changed = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return leader_ != number; };
  absl::MutexLock lock(&mutex_);
  return !mutex_.AwaitWithTimeout(absl::Condition(&changed), absl::FromChrono(time));
}

void SimulatedServer::FollowLeader() {
  while (alive_) {
    size_t number = 0;
    {
      absl::MutexLock lock(&mutex_);
      number = leader_;
    }
    Serve(*v1::ServerRegistry::NewStub(MakeChannel(context_.masters[number])), number);
    WaitWhileLeader(number, kRegisterRetryDelay);
  }
}

void SimulatedServer::Serve(v1::ServerRegistry::Stub& master, size_t number) {
  v1::RegisterRequest request;
  *request.mutable_version() = OurProtocol();
  request.set_server_id(id_.value());
  request.set_address(address());
  request.set_start_id(id_.value());
  request.set_domain(context_.layout.DomainOf(id_));
  request.set_capacity_bytes(context_.layout.capacity_bytes());
  request.set_available_bytes(AvailableBytes());
  v1::RegisterResponse registered;
  if (!CallRegistry(master, &v1::ServerRegistry::Stub::Register, request, registered) ||
      !Report(master, registered.registration()))
    return;
  reported_to_ = registered.incarnation();

  v1::HeartbeatRequest beat;
  beat.set_server_id(id_.value());
  beat.set_registration(registered.registration());
  beat.set_capacity_bytes(request.capacity_bytes());
  *beat.mutable_position() = registered.position();
  const std::chrono::milliseconds interval(registered.heartbeat_interval_ms());
  while (WaitWhileLeader(number, interval) && alive_) {
    beat.set_available_bytes(AvailableBytes());
    beat.set_chunks(initial_replicas_);
    v1::HeartbeatResponse response;
    if (!CallRegistry(master, &v1::ServerRegistry::Stub::Heartbeat, beat, response)) continue;
    if (response.register_again()) return;
    if (response.has_position()) *beat.mutable_position() = response.position();
    // End the chunks that the master wants replaced, as an append would.
    beat.clear_events();
    absl::MutexLock lock(&mutex_);
    for (uint64_t handle : response.ending_chunks()) {
      v1::ServerEvent& event = *beat.add_events();
      event.set_kind(v1::ServerEvent::CHUNK_IS_FULL);
      event.set_handle(handle);
      event.set_epoch(Find(handle).value_or(Replica()).epoch);
    }
  }
}

bool SimulatedServer::Report(v1::ServerRegistry::Stub& master, uint64_t registration) {
  constexpr uint64_t kEnd = std::numeric_limits<uint64_t>::max();
  v1::ReportChunksRequest page;
  page.set_server_id(id_.value());
  page.set_registration(registration);
  for (uint64_t handle = 0; handle != kEnd;) {
    page.clear_replicas();
    {
      absl::MutexLock lock(&mutex_);
      while (page.replicas_size() < kReplicasPerPage) {
        const uint64_t initial = context_.layout.NextChunkOn(id_, handle);
        const auto changed = changes_.upper_bound(handle);
        handle =
            std::min(initial ? initial : kEnd, changed != changes_.end() ? changed->first : kEnd);
        if (handle == kEnd) break;
        const std::optional<Replica> replica = Find(handle);
        if (!replica) continue;
        v1::ReplicaReport& report = *page.add_replicas();
        report.set_handle(handle);
        report.set_epoch(replica->epoch);
        report.set_length(replica->length);
        report.set_sealed(replica->sealed);
        report.set_primary(replica->primary);
        if (replica->sealed) report.set_crc32c(FleetLayout::kCrc32c);
      }
    }
    page.set_last(handle == kEnd);
    v1::ReportChunksResponse response;
    if (!CallRegistry(master, &v1::ServerRegistry::Stub::ReportChunks, page, response))
      return false;
  }
  return true;
}

// --- commands ------------------------------------------------------------------------------------

std::optional<SimulatedServer::Replica> SimulatedServer::Find(uint64_t handle) const {
  if (const auto changed = changes_.find(handle); changed != changes_.end()) return changed->second;
  if (!context_.layout.IsInitial(handle) ||
      std::ranges::count(context_.layout.HoldersOf(handle), id_) == 0)
    return std::nullopt;
  return Replica{.epoch = 1, .length = kDefaultChunkBytes, .sealed = true};
}

void SimulatedServer::Put(uint64_t handle, std::optional<Replica> replica) {
  if (context_.layout.IsInitial(handle)) {
    initial_replicas_ += replica.has_value();
    initial_replicas_ -= Find(handle).has_value();
  }
  changes_[handle] = replica;
}

Duration SimulatedServer::Execute(const v1::CommandCall& call, v1::CommandAnswer& answer) {
  absl::MutexLock lock(&mutex_);
  for (const v1::CreateChunksRequest::Item& item : call.create_chunks().items()) {
    Put(item.handle(), Replica{item.epoch(), kLogBytes, false, item.primary_id() == id_.value()});
    answer.mutable_create_chunks()->add_items();
  }
  for (const v1::FenceRequest::Item& item : call.fence().items())
    Fence(item, *answer.mutable_fence()->add_items());
  for (const v1::OpenChunksRequest::Item& item : call.open_chunks().items()) {
    Put(item.handle(),
        Replica{item.epoch(), item.length(), false, item.primary_id() == id_.value()});
    answer.mutable_open_chunks()->add_items();
  }
  for (uint64_t handle : call.delete_chunks().handles()) {
    Put(handle, std::nullopt);
    answer.mutable_delete_chunks()->add_items();
  }
  Duration takes{};
  for (const v1::ConformRequest::Item& item : call.conform().items()) {
    takes = std::max(takes, Conform(item));
    answer.mutable_conform()->add_items()->set_crc32c(FleetLayout::kCrc32c);
  }
  return takes;
}

void SimulatedServer::Fence(const v1::FenceRequest::Item& item, v1::FenceResponse::Item& answer) {
  const std::optional<Replica> replica = Find(item.handle());
  if (!replica) {
    *answer.mutable_error() = ToProto(MakeError(v1::UNKNOWN_CHUNK, "no such replica"));
    return;
  }
  Put(item.handle(), Replica{item.epoch(), replica->length, replica->sealed});
  answer.set_durable_length(replica->length);
  answer.set_sealed(replica->sealed);
  answer.set_crc32c(FleetLayout::kCrc32c);
}

Duration SimulatedServer::Conform(const v1::ConformRequest::Item& item) {
  const bool is_copy = !Find(item.handle());
  Put(item.handle(), Replica{item.epoch(), item.length(), item.seal()});
  if (!is_copy) return {};
  if (context_.layout.IsInitial(item.handle())) ++context_.copies;
  const std::chrono::duration<double> takes(
      static_cast<double>(item.length()) /
      static_cast<double>(context_.options.repair_mib_per_second << 20));
  return std::chrono::duration_cast<Duration>(takes);
}

}  // namespace appendfs::bench
