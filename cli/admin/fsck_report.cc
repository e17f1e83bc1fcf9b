#include "cli/admin/fsck_report.h"

#include <algorithm>

#include "cli/support/format.h"
#include "cli/support/json.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr int kTargetReplicas = 3;

bool IsFinal(const v1::Chunk& chunk) {
  return chunk.state() == v1::SEALED || chunk.state() == v1::PARKED;
}

bool IsOnlyInBucket(const v1::ChunkInfo& info) {
  return info.chunk().tier() != v1::TIER_LOCAL && info.replicas().empty();
}

std::string Describe(const v1::ChunkInfo& info) {
  std::string text;
  for (const v1::ReplicaInfo& replica : info.replicas())
    text += StrCat(text.empty() ? "" : ", ", "server ", replica.server_id(), " ",
                   NameOf(VerdictOf(info.chunk(), replica)));
  return text.empty() ? "no replica is known" : text;
}

}  // namespace

std::string_view NameOf(ReplicaVerdict verdict) {
  constexpr std::string_view kNames[] = {"good", "behind", "missing", "damaged", "unreachable"};
  return kNames[static_cast<int>(verdict)];
}

std::string_view NameOf(ChunkVerdict verdict) {
  constexpr std::string_view kNames[] = {"whole", "short", "at risk", "unavailable", "lost"};
  return kNames[static_cast<int>(verdict)];
}

ReplicaVerdict VerdictOf(const v1::Chunk& chunk, const v1::ReplicaInfo& replica) {
  // Damage is checked first, because the master remembers it even if the server is down. A replica
  // that differs from the sealed contents is re-replicated like a damaged one.
  if (replica.damaged() || replica.differs()) return ReplicaVerdict::kDamaged;
  if (!replica.reachable()) return ReplicaVerdict::kUnreachable;
  if (replica.missing()) return ReplicaVerdict::kMissing;
  // The replicas of an open chunk may differ in length at any moment, so their lengths are not
  // compared.
  if (IsFinal(chunk) ? replica.length() < chunk.length() : replica.lagging())
    return ReplicaVerdict::kBehind;
  return ReplicaVerdict::kGood;
}

ChunkVerdict VerdictOf(const v1::ChunkInfo& info) {
  if (IsOnlyInBucket(info)) return ChunkVerdict::kHealthy;
  int good = 0, unreachable = 0;
  for (const v1::ReplicaInfo& replica : info.replicas()) {
    const ReplicaVerdict verdict = VerdictOf(info.chunk(), replica);
    good += verdict == ReplicaVerdict::kGood;
    unreachable += verdict == ReplicaVerdict::kUnreachable;
  }
  if (good >= kTargetReplicas) return ChunkVerdict::kHealthy;
  if (good == 2 || info.chunk().tier() != v1::TIER_LOCAL) return ChunkVerdict::kUnderReplicated;
  if (good == 1) return ChunkVerdict::kAtRisk;
  return unreachable > 0 ? ChunkVerdict::kUnavailable : ChunkVerdict::kLost;
}

void FsckReport::Add(const v1::CheckTreeResponse& page) {
  directories_ += page.directories();
  for (const v1::TreeFile& file : page.files()) Add(file);
}

void FsckReport::Add(const v1::TreeFile& file) {
  if (file.inode() != last_inode_) {  // a file can continue from the previous page
    PrintPendingFile();
    ++files_;
    last_inode_ = file.inode();
  }
  for (const v1::ChunkInfo& info : file.chunks()) {
    const ChunkVerdict verdict = VerdictOf(info);
    ++all_chunks_;
    ++chunks_[static_cast<size_t>(verdict)];
    uint64_t length = info.chunk().length();
    for (const v1::ReplicaInfo& replica : info.replicas()) {
      ++replicas_[static_cast<size_t>(VerdictOf(info.chunk(), replica))];
      if (!IsFinal(info.chunk())) length = std::max(length, replica.length());
    }
    bytes_ += length;
    if (IsOnlyInBucket(info))
      ++cold_chunks_;
    else if (info.replicas_size() < kTargetReplicas)
      replicas_[static_cast<size_t>(ReplicaVerdict::kMissing)] +=
          kTargetReplicas - info.replicas_size();
    if (verdict < ChunkVerdict::kAtRisk) continue;
    file_.inode = file.inode();
    file_.path = file.path();
    ++file_.chunks;
    if (verdict <= file_.worst) continue;
    file_.worst = verdict;
    file_.chunk = info;
  }
}

void FsckReport::PrintPendingFile() {
  if (file_.inode == 0) return;
  const v1::Chunk& chunk = file_.chunk.chunk();
  if (output_.json) {
    Json json;
    AddBytes(json, "path", file_.path);
    json["inode"] = file_.inode;
    json["state"] = NameOf(file_.worst);
    json["chunks"] = file_.chunks;
    json["handle"] = chunk.handle();
    json["offset"] = chunk.base_offset();
    json["length"] = chunk.length();
    json["replicas"] = Json::array();
    for (const v1::ReplicaInfo& replica : file_.chunk.replicas())
      json["replicas"].push_back({{"server_id", replica.server_id()},
                                  {"address", replica.address()},
                                  {"state", NameOf(VerdictOf(chunk, replica))}});
    output_.out << ToText(json) << "\n";
  } else {
    output_.out << NameOf(file_.worst) << ": " << PrintableName(file_.path) << ": "
                << (file_.chunks == 1 ? "a chunk" : StrCat(file_.chunks, " chunks"))
                << ", starting at byte " << chunk.base_offset() << " (" << Describe(file_.chunk)
                << ")\n";
  }
  output_.out.flush();
  file_ = {};
}

void FsckReport::Finish(std::optional<uint64_t> read_bytes) {
  PrintPendingFile();
  auto of = [](const auto& counts, auto verdict) { return counts[static_cast<size_t>(verdict)]; };
  if (output_.json) {
    Json json{{"well", healthy()},         {"files", files_}, {"directories", directories_},
              {"chunks", all_chunks_},     {"bytes", bytes_}, {"chunk_states", Json::object()},
              {"replicas", Json::object()}};
    for (int i = 0; i < 5; ++i) {
      json["chunk_states"][std::string(NameOf(static_cast<ChunkVerdict>(i)))] = chunks_[i];
      json["replicas"][std::string(NameOf(static_cast<ReplicaVerdict>(i)))] = replicas_[i];
    }
    json["cold_chunks"] = cold_chunks_;
    if (read_bytes) json["read_bytes"] = *read_bytes;
    output_.out << ToText(json) << "\n";
    return;
  }
  output_.out << "   files: " << files_ << " in " << directories_ << " directories, "
              << BytesToString(bytes_) << "\n"
              << "  chunks: " << all_chunks_ << ", " << of(chunks_, ChunkVerdict::kHealthy)
              << " healthy, " << of(chunks_, ChunkVerdict::kUnderReplicated)
              << " under-replicated, " << of(chunks_, ChunkVerdict::kAtRisk) << " at risk, "
              << of(chunks_, ChunkVerdict::kUnavailable) << " unavailable, "
              << of(chunks_, ChunkVerdict::kLost) << " lost\n"
              << "replicas: " << of(replicas_, ReplicaVerdict::kGood) << " good, "
              << of(replicas_, ReplicaVerdict::kBehind) << " behind, "
              << of(replicas_, ReplicaVerdict::kMissing) << " missing, "
              << of(replicas_, ReplicaVerdict::kDamaged) << " damaged, "
              << of(replicas_, ReplicaVerdict::kUnreachable) << " unreachable\n";
  if (cold_chunks_ > 0)
    output_.out
        << "    cold: " << cold_chunks_
        << " chunks are only in the bucket, and were not checked; see 'appendfs archive status'\n";
  if (read_bytes) output_.out << "    read: " << BytesToString(*read_bytes) << " from the disks\n";
}

}  // namespace appendfs::cli
