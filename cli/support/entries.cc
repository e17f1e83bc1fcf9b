#include "cli/support/entries.h"

#include <utility>

#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "client/meta/file_status.h"
#include "common/log_chain.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr uint32_t kEntriesPerPage = 1000;
constexpr int kMaxListings = 3;

// Fetches the status of an entry for which the listing timed out. After the first transient
// failure, `answered` is false and later entries use their last known status, so that they do not
// each wait for a timeout.
absl::Status FindStatus(Client& client, InodeId directory, const std::string& path, Entry& entry,
                        bool& answered) {
  APPENDFS_ASSIGN_OR_RETURN(entry.status,
                            StatusOfEntry(client, directory, {entry.name, entry.status.inode}));
  if (answered && entry.status.growing) {
    const absl::StatusOr<FileStatus> now = client.Stat(entry.status.inode);
    if (now.ok()) entry.status = WithLaterLength(entry.status, *now);
    answered = !IsTransient(now.status());
    if (answered) return now.status();
  }
  if (entry.status.growing)
    entry.end_unknown = MakeError(
        v1::TIMED_OUT,
        StrCat(PrintableName(Join(path, entry.name)),
               ": cannot determine the current size, because too few of its chunkservers respond"));
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Entry>> ReadEntries(Client& client, InodeId directory,
                                               const std::string& path, bool with_status) {
  std::vector<Entry> all;
  std::string after;
  bool answered = true;
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(DirectoryPage page,
                              client.ReadDirectory(directory, after, kEntriesPerPage, with_status));
    for (DirectoryEntry& listed : page.entries) {
      after = listed.name;
      Entry entry{
          .name = std::move(listed.name),
          .status = listed.status.value_or(FileStatus{.inode = listed.inode, .type = listed.type})};
      if (with_status && !listed.status) {
        const absl::Status found = FindStatus(client, directory, path, entry, answered);
        if (HasReason(found, v1::NO_ENTRY)) continue;  // the entry was removed after the listing
        APPENDFS_RETURN_IF_ERROR(found);
      }
      all.push_back(std::move(entry));
    }
    if (page.end || page.entries.empty()) return all;
  }
}

absl::StatusOr<std::vector<Entry>> ReadAllowed(Client& client, const FileStatus& directory,
                                               const std::string& path, bool with_status) {
  APPENDFS_RETURN_IF_ERROR(MayOpen(directory, Access::kRead, path));
  // Callers open and enter the entries by inode, so no later lookup would check this.
  if (with_status) APPENDFS_RETURN_IF_ERROR(MayOpen(directory, Access::kSearch, path));
  absl::StatusOr<std::vector<Entry>> entries =
      ReadEntries(client, directory.inode, path, with_status);
  if (!entries.ok()) return WithPath(path, entries.status());
  return entries;
}

}  // namespace

absl::StatusOr<FileStatus> StatusOfEntry(Client& client, InodeId directory,
                                         const DirectoryEntry& entry) {
  if (entry.status) return *entry.status;
  // Unlike Stat, a lookup needs no chunkserver, and returns the name and its role together.
  absl::StatusOr<FileStatus> status = client.Lookup(directory, entry.name);
  if (status.ok() ? status->inode == entry.inode : !HasReason(status.status(), v1::NO_ENTRY))
    return status;
  status = client.Stat(entry.inode);
  // The file has lost the name since, so only the name tells what it was then.
  if (status.ok()) status->rotated &= HasRotationStamp(entry.name);
  return status;
}

absl::StatusOr<std::vector<Entry>> ListDirectory(Client& client, const FileStatus& directory,
                                                 const std::string& path) {
  return ReadAllowed(client, directory, path, /*with_status=*/true);
}

absl::StatusOr<std::vector<Entry>> ListForReading(Client& client, FileStatus directory,
                                                  const std::string& path) {
  for (int attempt = 1;; ++attempt) {
    APPENDFS_ASSIGN_OR_RETURN(std::vector<Entry> entries, ListDirectory(client, directory, path));
    if (entries.size() < kEntriesPerPage || attempt == kMaxListings) return entries;
    const absl::StatusOr<FileStatus> now = client.Stat(directory.inode);
    if (!now.ok()) return WithPath(path, now.status());
    if (std::exchange(directory, *now).ctime_ns == now->ctime_ns) return entries;
  }
}

absl::StatusOr<std::vector<Entry>> ListNames(Client& client, const FileStatus& directory,
                                             const std::string& path) {
  return ReadAllowed(client, directory, path, /*with_status=*/false);
}

}  // namespace appendfs::cli
