#pragma once

#include <cstdint>
#include <map>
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

  // Returns true if the copies are known to have all bytes of a gap.
  bool Fill(const LogGap& gap, const SelectedLog& log, const SelectedFile& current,
            uint64_t since_ns) const;

 private:
  Client& client_;
  // By directory, and by the name of the original.
  std::map<InodeId, std::map<std::string_view, const SelectedFile*>> copies_;
  std::multimap<uint64_t, std::string_view> names_by_mtime_;  // without their stamps
};

}  // namespace appendfs::cli
