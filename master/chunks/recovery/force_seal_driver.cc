#include "master/chunks/recovery/force_seal_driver.h"

#include <glog/logging.h>

#include <string_view>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

std::string Names(const google::protobuf::RepeatedPtrField<v1::ServerAddress>& servers) {
  std::string names;
  for (const v1::ServerAddress& server : servers)
    names += StrCat(names.empty() ? "" : ", ", server.server_id(), " (", server.address(), ")");
  return names.empty() ? "none" : names;
}

}  // namespace

// Returns what a forced seal would lose, or INVALID if the chunk has no stuck recovery.
absl::StatusOr<v1::ForceSealResponse> ForceSealDriver::DescribeLoss(ChunkHandle handle) const {
  const OpenChunk* chunk = cluster_.chunks.FindOpen(handle);
  const ChunkRecovery* recovery = recovery_driver_.Find(handle);
  if (!chunk || !recovery || !recovery->stuck()) {
    const std::string_view how = cluster_.chunks.FindSealed(handle) ? "is at rest"
                                 : !chunk                           ? "is not known"
                                 : recovery                         ? "is about to be recovered"
                                                                    : "is open";
    return MakeError(v1::INVALID,
                     StrCat("chunk ", handle, " ", how, ": there is nothing to force"));
  }
  if (forced_.contains(handle))
    return MakeError(v1::INVALID, StrCat("chunk ", handle, " is already being force-sealed"));
  v1::ForceSealResponse response;
  response.set_handle(handle.value());
  response.set_inode(chunk->inode().value());
  response.set_base_offset(chunk->record.base_offset());
  for (const OpenChunk::Member& member : chunk->members)
    *(cluster_.servers.IsAlive(member.server) ? response.add_answering() : response.add_missing()) =
        cluster_.servers.AddressOf(member.server);
  std::string warning =
      StrCat("chunk ", handle, " of inode ", chunk->inode(), ", from offset ",
             chunk->record.base_offset(), " of the file: ", recovery->Describe(), ". ");
  if (response.answering().empty())
    warning += StrCat("No member is alive: ALL bytes of the chunk are lost, even if the servers ",
                      Names(response.missing()), " return.");
  else if (response.missing().empty())
    warning +=
        "If it is sealed now, it ends with the longest undamaged replica. Acknowledged data "
        "beyond that is LOST.";
  else
    warning += StrCat("If it is sealed now, it ends with the data on server ",
                      Names(response.answering()), ". Acknowledged data that is only on server ",
                      Names(response.missing()), " is LOST, even if those servers return.");
  warning += " Any bytes that are in the archive are kept.";
  response.set_warning(warning);
  return response;
}

void ForceSealDriver::Seal(const v1::ForceSealRequest& request, std::string host,
                           ChunkManager::ForceDone done) {
  const ChunkHandle handle(request.handle());
  recovery_driver_.Expedite(handle);
  absl::StatusOr<v1::ForceSealResponse> response = DescribeLoss(handle);
  if (!response.ok() || !request.lose_data())
    return cluster_.Answer(std::move(done), std::move(response));
  OpenChunk& chunk = *cluster_.chunks.FindOpen(handle);
  LOG(WARNING) << "audit: forced seal: chunk=" << handle << " epoch=" << chunk.epoch()
               << " inode=" << chunk.inode() << " by=" << host << ": " << response->warning();
  forced_.emplace(handle, Forced{host, *std::move(response), std::move(done)});
  recovery_driver_.Force(chunk, host);
}

void ForceSealDriver::OnSettled(const RecoveryResult& chunk) {
  const auto found = forced_.find(chunk.handle());
  if (found == forced_.end()) return;
  auto [host, response, done] = std::move(found->second);
  forced_.erase(found);
  if (!chunk.why.ok()) {
    LOG(WARNING) << "audit: forced seal: chunk=" << chunk.handle() << " by=" << host << ": "
                 << FromAbsl(chunk.why.message());
    return cluster_.Answer(std::move(done), chunk.why);
  }
  const uint64_t length = chunk.record.length();
  LOG(WARNING) << "audit: forced seal: chunk=" << chunk.handle() << " by=" << host << ": sealed at "
               << length << " bytes";
  cluster_.events().Emit({"forced-seal", ClusterEvent::Level::kError,
                          StrCat(host, " force-sealed chunk ", chunk.handle(), " at ", length,
                                 " bytes: ", response.warning()),
                          ServerId(), chunk.handle(), chunk.inode()});
  response.set_sealed(true);
  response.set_length(length);
  cluster_.Answer(std::move(done), std::move(response));
}

}  // namespace appendfs
