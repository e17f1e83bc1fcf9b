#include "chunkserver/core/dedup_table.h"

#include <glog/logging.h>

#include <algorithm>
#include <vector>

namespace appendfs {

DedupTable::DedupTable(const v1::DedupMemory& from) {
  for (const v1::ClientMemory& client : from.clients()) {
    auto& outcomes = clients_[ClientId(client.client_id())];
    for (const v1::ClientMemory::Outcome& outcome : client.outcomes()) {
      outcomes.push_back(
          {Sequence(outcome.sequence()), FileOffset(outcome.offset()), outcome.length()});
      if (outcome.has_crc32c()) outcomes.back().crc32c = outcome.crc32c();
      if (outcome.has_log_offset()) outcomes.back().log_offset = outcome.log_offset();
    }
    while (outcomes.size() > kOutcomesPerClient) outcomes.pop_front();
  }
}

v1::DedupMemory DedupTable::ToProto() const {
  std::vector<ClientId> ids;
  ids.reserve(clients_.size());
  for (const auto& [id, outcomes] : clients_) ids.push_back(id);
  std::sort(ids.begin(), ids.end());
  v1::DedupMemory to;
  for (ClientId id : ids) {
    v1::ClientMemory* client = to.add_clients();
    client->set_client_id(id.value());
    for (const Outcome& outcome : clients_.at(id)) {
      v1::ClientMemory::Outcome* out = client->add_outcomes();
      out->set_sequence(outcome.sequence.value());
      out->set_offset(outcome.offset.bytes());
      out->set_length(outcome.length);
      if (outcome.crc32c) out->set_crc32c(*outcome.crc32c);
      if (outcome.log_offset) out->set_log_offset(*outcome.log_offset);
    }
  }
  return to;
}

Sequence DedupTable::Last(ClientId client) const {
  auto found = clients_.find(client);
  if (found == clients_.end() || found->second.empty()) return Sequence();
  return found->second.back().sequence;
}

const DedupTable::Outcome* DedupTable::Find(ClientId client, Sequence sequence) const {
  auto found = clients_.find(client);
  if (found == clients_.end()) return nullptr;
  const auto& outcomes = found->second;
  auto at = std::lower_bound(
      outcomes.begin(), outcomes.end(), sequence,
      [](const Outcome& outcome, Sequence wanted) { return outcome.sequence < wanted; });
  return at != outcomes.end() && at->sequence == sequence ? &*at : nullptr;
}

void DedupTable::Add(ClientId client, const Outcome& outcome) {
  auto& outcomes = clients_[client];
  outcomes.push_back(outcome);
  if (outcomes.size() > kOutcomesPerClient) outcomes.pop_front();
}

size_t DedupTable::ClientsSince(FileOffset offset) const {
  return std::count_if(clients_.begin(), clients_.end(), [offset](const auto& client) {
    return !client.second.empty() && !client.second.front().log_offset &&
           client.second.front().offset >= offset;
  });
}

void PackedDedupTable::Reset(const v1::DedupMemory& from) {
  unpacked_ = std::make_unique<DedupTable>(from);
  std::string().swap(packed_);  // clear() would keep the capacity
}

DedupTable& PackedDedupTable::Unpack() {
  if (!unpacked_) Reset(ToProto());
  return *unpacked_;
}

void PackedDedupTable::Pack() {
  if (!unpacked_) return;
  packed_ = unpacked_->ToProto().SerializeAsString();
  unpacked_.reset();
}

v1::DedupMemory PackedDedupTable::ToProto() const {
  if (unpacked_) return unpacked_->ToProto();
  v1::DedupMemory table;
  CHECK(table.ParseFromString(packed_));
  return table;
}

}  // namespace appendfs
