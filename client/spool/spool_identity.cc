#include "client/spool/spool_identity.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "client/spool/journal_format.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr int kIdentityVersion = 2;
constexpr size_t kIdentityBytes = 512;  // the identity file is padded to one sector
constexpr std::string_view kExtentLine = "\nextent 1";

constexpr uint64_t kSecondsUntil2025 = 1'735'689'600;
// The last minute that is used as a generation, in the year 2054. A clock that is further ahead is
// ignored, because it would leave no generations for later clients.
constexpr uint64_t kLastMinute = 15'500'000;

uint64_t MinutesSince2025(const Clock& clock) {
  const uint64_t seconds = clock.WallNanos() / 1'000'000'000;
  const uint64_t minutes = (std::max(seconds, kSecondsUntil2025) - kSecondsUntil2025) / 60;
  return minutes > kLastMinute ? 0 : minutes;
}

}  // namespace

absl::StatusOr<std::unique_ptr<SpoolIdentity>> SpoolIdentity::Take(FileSystem& disk,
                                                                   const std::string& directory,
                                                                   const std::string& cluster_uuid,
                                                                   const Clock& clock) {
  std::unique_ptr<SpoolIdentity> identity(new SpoolIdentity(disk, StrCat(directory, "/spool")));
  APPENDFS_ASSIGN_OR_RETURN(const bool exists, disk.Exists(directory));
  if (!exists) {
    APPENDFS_RETURN_IF_ERROR(disk.MakeDirectory(directory));
    const size_t slash = directory.rfind('/');
    APPENDFS_RETURN_IF_ERROR(disk.SyncDirectory(slash == std::string::npos ? "."
                                                : slash == 0               ? "/"
                                                             : directory.substr(0, slash)));
  }
  APPENDFS_ASSIGN_OR_RETURN(identity->lock_, disk.LockFile(StrCat(directory, "/lock")));
  APPENDFS_RETURN_IF_ERROR(identity->Load());
  if (identity->cluster_uuid_.empty()) identity->cluster_uuid_ = cluster_uuid;
  if (identity->cluster_uuid_ != cluster_uuid)
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat(directory, " is the spool of cluster ", identity->cluster_uuid_, ", not of ",
               cluster_uuid,
               ": use a separate spool directory for each cluster (option spool=DIR)"));
  const std::string extent = StrCat(directory, "/", spool_format::kExtentName);
  if (!MaintainsExtent(disk, directory) && disk.Remove(extent).ok())
    APPENDFS_RETURN_IF_ERROR(disk.SyncDirectory(directory));
  APPENDFS_RETURN_IF_ERROR(identity->BeginGeneration(MinutesSince2025(clock)));
  return identity;
}

bool SpoolIdentity::MaintainsExtent(FileSystem& disk, const std::string& directory) {
  const absl::StatusOr<std::string> text = ReadWholeFile(disk, directory + "/spool");
  return !text.ok() || text->find(kExtentLine) != std::string::npos;
}

absl::StatusOr<bool> SpoolIdentity::HasOpenSession(FileSystem& disk, const std::string& directory) {
  SpoolIdentity identity(disk, directory + "/spool");
  APPENDFS_RETURN_IF_ERROR(identity.Load());
  return identity.client() || !identity.sessions().earlier.empty();
}

absl::Status SpoolIdentity::BeginGeneration(uint64_t minute) {
  const uint64_t next = generation_ + 1;
  generation_ = std::max(next, minute);
  absl::Status saved = Save();
  if (generation_ == next || !HasReason(saved, v1::NO_SPACE)) return saved;
  generation_ = next;  // a shorter generation number may still fit on the full disk
  return Save();
}

absl::Status SpoolIdentity::Load() {
  APPENDFS_ASSIGN_OR_RETURN(const bool exists, disk_.Exists(path_));
  has_lost_session_ = !exists;
  if (!exists) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(std::string text, ReadWholeFile(disk_, path_));
  std::istringstream lines(text);
  std::string product, what, cluster, generation, client;
  int version = 0;
  uint64_t id = 0;
  lines >> product >> what >> version;
  if (version > kIdentityVersion)
    return MakeError(
        v1::VERSION_MISMATCH,
        StrCat(path_, " has format ", version, ", but this release supports only formats up to ",
               kIdentityVersion, ": mount with the release that wrote it"));
  lines >> cluster >> cluster_uuid_ >> generation >> generation_ >> client >> id;
  if (!lines || product != "appendfs" || what != "spool" || generation != "generation")
    return MakeError(v1::INVALID, StrCat(path_, " is not a valid spool identity file"));
  sessions_.client = ClientId(id);
  for (std::string key; lines >> key;) {
    if (key == "owner") {
      lines >> sessions_.owner >> sessions_.location;
    } else if (key == "reports") {
      lines >> id;
      lines >> reports_[ClientId(id)];
    } else if (key == "lost") {
      lines >> has_lost_session_;
    } else if (key == "earlier") {
      Earlier& earlier = sessions_.earlier.emplace_back();
      lines >> earlier.through_generation >> id >> earlier.disputed;
      earlier.client = ClientId(id);
    }
    if (!lines) return MakeError(v1::INVALID, StrCat(path_, ": its line '", key, "' is damaged"));
  }
  // Sequence numbers would wrap around, and the cluster would drop new batches as duplicates.
  constexpr uint64_t kLastGeneration = ~uint64_t{0} >> kBatchBits;
  uint64_t highest = generation_;
  for (const Earlier& earlier : sessions_.earlier)
    highest = std::max(highest, earlier.through_generation);
  if (highest >= kLastGeneration)
    return MakeError(v1::INVALID,
                     StrCat(path_, " is damaged: generation ", highest,
                            " is out of range; restore the file, or use another spool directory"));
  return absl::OkStatus();
}

uint64_t SpoolIdentity::ReportsOf(ClientId client) const {
  const auto found = reports_.find(client);
  return found == reports_.end() ? 0 : found->second;
}

void SpoolIdentity::CountReport() {
  uint64_t& count = reports_[sessions_.client];
  ++count;
  if (!Overwrite(ToText()).ok()) --count;
}

void SpoolIdentity::OnDuplicatesReported() {
  has_lost_session_ = false;
  Save().IgnoreError();  // the next mount would only repeat the report
}

std::string SpoolIdentity::ToText() const {
  std::string text = StrCat("appendfs spool ", kIdentityVersion, "\ncluster ", cluster_uuid_,
                            "\ngeneration ", generation_, "\nclient ", sessions_.client);
  if (!sessions_.location.empty())
    text += StrCat("\nowner ", sessions_.owner, " ", sessions_.location);
  for (const Earlier& earlier : sessions_.earlier)
    text += StrCat("\nearlier ", earlier.through_generation, " ", earlier.client, " ",
                   earlier.disputed ? 1 : 0);
  for (const auto& [client, count] : reports_)
    if (count != 0 && (client == sessions_.client ||
                       std::ranges::count(sessions_.earlier, client, &Earlier::client) != 0))
      text += StrCat("\nreports ", client, " ", count);
  text += kExtentLine;
  if (has_lost_session_) text += "\nlost 1";
  text.resize(std::max(text.size(), kIdentityBytes - 1), ' ');
  return text + '\n';
}

absl::Status SpoolIdentity::Save() {
  std::string text = ToText();
  const absl::Status saved = ReplaceFile(disk_, path_, text);
  const bool can_overwrite = HasReason(saved, v1::NO_SPACE) && disk_.Exists(path_).value_or(true);
  return can_overwrite ? Overwrite(std::move(text)) : saved;
}

// Overwrites the file in place. This must work on a full disk, or the spool could never drain. The
// file is one sector, so the write is atomic.
absl::Status SpoolIdentity::Overwrite(std::string text) {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, disk_.Open(path_, FileSystem::OpenMode::kReadWrite));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  // Files written by earlier releases have no padding.
  if (size < kIdentityBytes) text.erase(text.rfind(kExtentLine));
  if (text.find_last_not_of(" \n") >= size || size > kIdentityBytes)
    return MakeError(v1::NO_SPACE, StrCat("write ", path_, ": the disk is full"));
  text.resize(size, ' ');
  APPENDFS_RETURN_IF_ERROR(file->Write(0, text));
  return file->Sync();
}

absl::Status SpoolIdentity::SetSessions(Sessions sessions, bool next_generation) {
  std::swap(sessions_, sessions);
  const uint64_t before = std::exchange(generation_, generation_ + (next_generation ? 1 : 0));
  absl::Status saved = Save();
  if (saved.ok()) return saved;
  sessions_ = std::move(sessions);
  generation_ = before;
  return saved;
}

}  // namespace appendfs
