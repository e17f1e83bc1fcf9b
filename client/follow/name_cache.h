#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/hash/hash.h"
#include "client/appendfs.h"
#include "client/change_watcher.h"
#include "proto/master.pb.h"

namespace appendfs {

// Remembers the directories that paths and patterns lead through, so that resolving thousands of
// them takes few requests. Not thread-safe.
class NameCache {
 public:
  enum class Use { kSearch, kRead };
  // Returns ACCESS_DENIED if the caller must not use the file or directory in this way.
  using CheckAccess = std::function<absl::Status(const FileStatus&, Use)>;
  struct Options {
    CheckAccess check_access;  // optional
    bool with_status = false;  // as in Client::ReadDirectory
    // If set, each directory is watched before it is read. Pass its changes to Drop.
    ChangeWatcher* watcher = nullptr;
  };
  NameCache(Client& client, Options options) : client_(client), options_(std::move(options)) {}

  Client& client() const { return client_; }
  // Returns false if the user may not search this directory or one above it. This is for
  // directories that are known only by inode, and may have been moved since a path led to them.
  absl::StatusOr<bool> MayReach(InodeId directory) const;

  struct Found {
    InodeId directory;  // of the last component
    std::string name;
    // Unset if only the last component is missing. It has a status only from a listing.
    std::optional<DirectoryEntry> entry;
  };
  // Errors: NO_ENTRY, NOT_DIRECTORY, SYMLINK_LOOP, ACCESS_DENIED and those of the cluster.
  absl::StatusOr<Found> Resolve(std::string_view path, bool follow_last);
  // The steps of Resolve.
  absl::StatusOr<std::optional<DirectoryEntry>> Lookup(InodeId directory, const std::string& name);
  absl::StatusOr<std::string> ReadLink(InodeId directory, InodeId symlink);
  // A symlink that was replaced after its lookup must not make a path seem absent. A follower
  // learns of that from its watcher instead, which keeps the targets in order.
  absl::StatusOr<std::string> ReadCurrentLink(InodeId directory, const DirectoryEntry& symlink);
  absl::Status Check(const FileStatus& directory, Use use) const;

  absl::StatusOr<bool> Has(InodeId directory, const std::string& name);
  // Returns the entries in name order. They stay valid until the directory is dropped. With
  // `skips_rotated`, the rotated files whose names end in a time stamp may be left out.
  absl::StatusOr<const std::vector<DirectoryEntry>*> List(InodeId directory,
                                                          bool skips_rotated = false);
  // Returns all entries as they are now, each with the status that the master knows.
  absl::StatusOr<std::vector<DirectoryEntry>> ListAfresh(InodeId directory);
  // Returns the entries whose names extend `prefix`, as with `skips_rotated`. No later Resolve
  // shows an older state of the directory.
  absl::StatusOr<std::vector<DirectoryEntry>> ListPrefix(InodeId directory,
                                                         std::string_view prefix);
  // Returns all pages of ListLostNames in one response, which is empty if the master cannot provide
  // them. They are not cached.
  absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(InodeId directory, uint64_t from);
  // Returns a number that changes when the directory is dropped, and when more of its names are
  // fetched, because those can show a change whose notification has not arrived yet.
  absl::StatusOr<uint64_t> VersionOf(InodeId directory);

  void Drop(InodeId directory) { directories_.erase(directory); }
  void DropAll() { directories_.clear(); }

 private:
  class Walk;
  struct Detail {
    bool skips_rotated = false, with_status = false, with_lengths = false;
  };
  struct Directory {
    FileStatus status;
    uint64_t version = 0;
    int requests = 0;  // for single names and prefixes
    std::optional<std::vector<DirectoryEntry>> listing, short_listing;  // see `skips_rotated`
    std::map<std::string, std::optional<DirectoryEntry>> names;         // if no listing covers them
    std::map<InodeId, std::string> symlinks;
  };

  absl::StatusOr<Directory*> Enter(InodeId inode);
  absl::StatusOr<std::optional<DirectoryEntry>> Find(Directory& directory, const std::string& name);
  // Lists the directory if that is cheaper than more requests for single names.
  // Returns that listing, or null.
  absl::StatusOr<const std::vector<DirectoryEntry>*> ListIfBusy(Directory& directory,
                                                                bool skips_rotated);
  absl::StatusOr<const std::vector<DirectoryEntry>*> Load(Directory& directory, bool skips_rotated);
  absl::StatusOr<std::vector<DirectoryEntry>> ReadAll(Directory& directory, Detail detail);
  absl::StatusOr<DirectoryPage> ReadPage(InodeId directory, const std::string& after,
                                         uint32_t limit, Detail detail);

  Client& client_;
  const Options options_;
  std::unordered_map<InodeId, Directory, absl::Hash<InodeId>> directories_;
  uint64_t last_version_ = 0;
};

}  // namespace appendfs
