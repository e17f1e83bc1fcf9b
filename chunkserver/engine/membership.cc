#include "chunkserver/engine/membership.h"

#include <algorithm>
#include <random>
#include <tuple>
#include <utility>

#include "common/protocol.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

uint64_t RandomStartId() {
  std::random_device source;
  return (static_cast<uint64_t>(source()) << 32) | source() | 1;
}

}  // namespace

Membership::Membership(std::string cluster_uuid, ServerId server, uint64_t generation)
    : start_id_(RandomStartId()), self_{std::move(cluster_uuid), server} {
  newest_.master.generation = generation;
}

Membership::Self Membership::self() const {
  absl::MutexLock lock(&mutex_);
  return self_;
}

uint64_t Membership::generation() const {
  absl::MutexLock lock(&mutex_);
  return newest_.master.generation;
}

absl::Status Membership::Registered(const Self& self) {
  absl::MutexLock lock(&mutex_);
  const Term at{self.generation, self.incarnation};
  if (at < newest_.master)
    return MakeError(v1::NOT_LEADER,
                     StrCat("a master of incarnation ", self.incarnation,
                            " registered this server, but the leader has incarnation ",
                            newest_.master.incarnation));
  self_ = self;
  newest_ = std::max(newest_, Origin{at, self.registration});
  registered_at_ = at;
  return absl::OkStatus();
}

bool Membership::HasNewMaster() const {
  absl::MutexLock lock(&mutex_);
  return !registered_at_ || *registered_at_ < newest_.master;
}

bool Membership::HasNewRegistration() const {
  absl::MutexLock lock(&mutex_);
  return registered_at_ == newest_.master && self_.registration < newest_.registration;
}

void Membership::ForgetNewestMaster(uint64_t generation) {
  absl::MutexLock lock(&mutex_);
  if (newest_.master.generation == generation) newest_ = {Term{generation, 0}};
}

v1::MetadataPosition Membership::position() const {
  absl::MutexLock lock(&mutex_);
  return position_;
}

void Membership::UpdatePosition(const v1::MetadataPosition& position) {
  absl::MutexLock lock(&mutex_);
  RaisePosition(position);
}

void Membership::SetPositionCallback(std::function<void()> callback) {
  absl::MutexLock lock(&mutex_);
  on_position_ = std::move(callback);
}

void Membership::RaisePosition(const v1::MetadataPosition& position) {
  const auto order = [](const v1::MetadataPosition& of) {
    return std::tuple(of.generation(), of.incarnation(), of.index());
  };
  if (order(position) <= order(position_)) return;
  position_ = position;
  if (on_position_) on_position_();
}

absl::Status Membership::CheckCluster(const std::string& cluster_uuid) const {
  if (self_.cluster_uuid.empty())
    return MakeError(v1::NOT_READY, "the chunkserver has not registered with its master yet");
  if (cluster_uuid != self_.cluster_uuid)
    return MakeError(v1::WRONG_CLUSTER, StrCat("server ", self_.server, " belongs to cluster ",
                                               self_.cluster_uuid, ", not ", cluster_uuid));
  return absl::OkStatus();
}

absl::Status Membership::CheckHello(const v1::ClientHello& hello) const {
  absl::MutexLock lock(&mutex_);
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(hello.version(), StrCat("client ", hello.client_id())));
  return CheckCluster(hello.cluster_uuid());
}

absl::Status Membership::CheckHello(const v1::DataHello& hello) const {
  absl::MutexLock lock(&mutex_);
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(hello.version(), "the caller"));
  return CheckCluster(hello.cluster_uuid());
}

absl::Status Membership::CheckHello(const v1::PeerHello& hello) const {
  absl::MutexLock lock(&mutex_);
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(hello.version(), StrCat("server ", hello.server_id())));
  APPENDFS_RETURN_IF_ERROR(CheckCluster(hello.cluster_uuid()));
  if (ServerId(hello.expected_server_id()) != self_.server)
    return MakeError(v1::WRONG_SERVER,
                     StrCat("this is server ", self_.server, ", not ", hello.expected_server_id()));
  return absl::OkStatus();
}

absl::Status Membership::CheckAddressee(const v1::CommandOrigin& origin) const {
  APPENDFS_RETURN_IF_ERROR(CheckCluster(origin.cluster_uuid()));
  if (ServerId(origin.server_id()) != self_.server)
    return MakeError(v1::WRONG_SERVER,
                     StrCat("this is server ", self_.server, ", not ", origin.server_id()));
  return absl::OkStatus();
}

absl::Status Membership::CheckNewest(const v1::CommandOrigin& origin) {
  APPENDFS_RETURN_IF_ERROR(CheckAddressee(origin));
  const Origin theirs{{origin.generation(), origin.incarnation()}, origin.registration()};
  if (theirs < newest_)
    return MakeError(v1::STALE_COMMAND,
                     StrCat("a command of incarnation ", origin.incarnation(), " registration ",
                            origin.registration(), " is older than incarnation ",
                            newest_.master.incarnation, " registration ", newest_.registration));
  // The master has not yet checked whether this process has lost writes.
  if (origin.start_id() != 0 && origin.start_id() != start_id_)
    return MakeError(v1::NOT_READY, "the chunkserver has restarted, and has not registered yet");
  newest_ = theirs;
  RaisePosition(origin.position());
  return absl::OkStatus();
}

absl::Status Membership::CheckRegistered(const v1::CommandOrigin& origin) {
  if (!registered_at_ || *registered_at_ < Term{origin.generation(), origin.incarnation()})
    return MakeError(v1::NOT_READY, "the chunkserver has not registered with this master yet");
  return CheckNewest(origin);
}

absl::Status Membership::CheckCommand(const v1::CommandOrigin& origin) {
  absl::MutexLock lock(&mutex_);
  return CheckNewest(origin);
}

absl::Status Membership::CheckRegisteredCommand(const v1::CommandOrigin& origin) {
  absl::MutexLock lock(&mutex_);
  return CheckRegistered(origin);
}

absl::StatusOr<Membership::Announcement> Membership::OnLeaderAnnouncement(
    const v1::CommandOrigin& origin) {
  absl::MutexLock lock(&mutex_);
  APPENDFS_RETURN_IF_ERROR(CheckAddressee(origin));
  const Term theirs{origin.generation(), origin.incarnation()};
  if (theirs.generation < newest_.master.generation) return Announcement::kOutdated;
  if (theirs < newest_.master)
    return MakeError(v1::STALE_COMMAND,
                     StrCat("the leader has incarnation ", newest_.master.incarnation, ", not ",
                            theirs.incarnation));
  if (theirs == newest_.master) return Announcement::kRepeated;
  newest_ = {theirs};
  return Announcement::kFirst;
}

absl::Status Membership::AgreeToDelete(const v1::CommandOrigin& origin,
                                       std::span<const uint64_t> handles) {
  absl::MutexLock lock(&mutex_);
  APPENDFS_RETURN_IF_ERROR(CheckRegistered(origin));
  for (uint64_t handle : handles) ++deleting_[handle];
  return absl::OkStatus();
}

void Membership::Deleted(uint64_t handle) {
  absl::MutexLock lock(&mutex_);
  if (auto at = deleting_.find(handle); --at->second == 0) deleting_.erase(at);
}

absl::flat_hash_set<uint64_t> Membership::deleting() const {
  absl::MutexLock lock(&mutex_);
  absl::flat_hash_set<uint64_t> handles;
  for (const auto& [handle, times] : deleting_) handles.insert(handle);
  return handles;
}

bool Membership::IsDeleting(uint64_t handle) const {
  absl::MutexLock lock(&mutex_);
  return deleting_.contains(handle);
}

}  // namespace appendfs
