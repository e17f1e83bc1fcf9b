#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "cli/files/selected_log.h"

namespace appendfs::cli {

// The selected files with names such as "app.log.20260301T000000Z.gz". Such a copy has no log id,
// so only its name and its decoded size show which bytes of a log it has.
class CompressedCopies {
 public:
  // `client` and `files` must outlive this object.
  CompressedCopies(Client& client, const std::vector<SelectedFile>& files);

  // Returns how many bytes of the gap are in copies, at least, or nullopt if all of them are. A
  // copy does not show where in the gap it belongs.
  std::optional<uint64_t> CountCopied(const LogGap& gap, const SelectedLog& log,
                                      const SelectedFile& current, uint64_t since_ns) const;

 private:
  // Like CountCopied, for the copies of the files that were rotated from `name`.
  std::optional<uint64_t> CountNamed(const LogGap& gap, const SelectedLog& log, InodeId directory,
                                     const std::string& name, uint64_t since_ns) const;
  std::set<std::string> NamesOf(InodeId log, const SelectedFile& current) const;
  // Returns the size of the file at the gap's end, if logrotate has compressed it.
  std::optional<uint64_t> FindLogrotateCopy(const LogGap& gap, const SelectedFile& current) const;

  Client& client_;
  // By directory, and by the name of the original.
  std::map<InodeId, std::map<std::string_view, const SelectedFile*>> copies_;
  // The names that logs have lost, by directory and log id. Fetched at the first gap.
  mutable std::map<InodeId, std::multimap<InodeId, std::string>> lost_names_;
  // The other compressed files, by their directory and the name of their log.
  std::multimap<std::pair<InodeId, std::string>, const SelectedFile*> logrotate_copies_;
};

}  // namespace appendfs::cli
