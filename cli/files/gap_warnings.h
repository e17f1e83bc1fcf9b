#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/follow/log_files.h"
#include "proto/master.pb.h"

namespace appendfs::cli {

// What a reader has to say about one file.
enum class FileWarning {
  kInexactRange,  // lines from outside the time range may be among those found
  kUnknownTimes,  // some of the lines found have no time
  kImported,      // all lines have the file's mtime
  kDecoded,       // likewise
  kEncodedBytes,  // its bytes are printed without decoding
  kOmitsLate,     // see v1::TimeSelection
  kBinary,
  kLongEntry,    // see LogEntry::is_cut
  kNotFollowed,  // a follower skips it, because it is encoded
};
using WarnOfFile = std::function<void(const std::string& path, FileWarning warning)>;

// Everything that may be missing or wrong in the result of a search.
struct Gaps {
  void Add(const Gaps& more);

  std::vector<PathGap> logs;
  std::vector<v1::UndeliveredHost> hosts = {};
  bool has_more_hosts = false;  // the master has not listed all
  std::map<FileWarning, std::set<std::string>> files = {};
};

struct GapWarning {
  std::string text;
  std::vector<std::string> details = {};  // if `text` sums up several gaps, one message for each
};

// Returns one warning for each gap if there are few of its kind. Otherwise one warning sums them
// up, so that removed jobs or thousands of imported files do not bury the results of a search.
std::vector<GapWarning> SummarizeGaps(const Gaps& gaps);

// Passes those warnings to `warn`, or with `lists_all` one for each gap, after the results. If the
// standard output is a pipe they come first, because a reader such as head(1) can end the process.
class GapReport {
 public:
  using Warn = std::function<void(const std::string&)>;

  GapReport(bool lists_all, Warn warn) : lists_all_(lists_all), warn_(std::move(warn)) {}
  ~GapReport() { AfterResults(); }
  GapReport(const GapReport&) = delete;

  void Add(PathGap gap) { gaps_.logs.push_back(std::move(gap)); }
  // The result warns of each file once. It must not outlive this object.
  WarnOfFile OfFiles() {
    return [this](const std::string& path, FileWarning kind) {
      if (known_files_.emplace(kind, path).second) gaps_.files[kind].insert(path);
    };
  }
  void BeforeResults(const Gaps& gaps = {});
  void AfterResults();

 private:
  const bool lists_all_;
  const Warn warn_;  // may be empty
  Gaps gaps_;
  std::set<std::pair<FileWarning, std::string>> known_files_;
};

}  // namespace appendfs::cli
