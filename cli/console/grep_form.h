#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "cli/files/file_selector.h"
#include "client/search/search_lines.h"
#include "common/http/http_server.h"

namespace appendfs::cli {

// Orders the matches of a search: the millisecond of the write, the inode and the offset.
using MatchKey = std::array<uint64_t, 3>;

struct GrepRequest;

// The fields of the search form, as the user typed them.
struct GrepForm {
  static GrepForm FromQuery(const HttpServer::Query& query);
  // Returns the name of the field for an element of `required`.
  static std::string RequiredField(size_t index);
  // Returns the query of a URL for which FromQuery returns this form.
  std::string ToQuery() const;
  // Returns INVALID, naming the field, for a bad time or range. Does not check the pattern.
  absl::StatusOr<GrepRequest> ToRequest(uint64_t now_ns) const;
  // Returns false if the form does not ask for a search yet.
  bool IsFilledIn() const {
    return is_submitted || !pattern.empty() || !required.empty() || !excluded.empty() ||
           !since.empty() || !until.empty() || is_live;
  }

  std::string pattern;       // empty matches every line
  std::string path = "/";    // a directory, a file or a pattern
  std::string names;         // a glob for the names of the files; empty for all
  std::string since, until;  // as for ParseTimeNs; empty for no bound
  bool is_regex = false;     // `pattern` is an extended regular expression instead of plain text
  bool ignore_case = false;
  bool is_live = false;  // go on with the lines that are appended later
  std::string before;    // the MatchKey at which the previous page has ended, joined by dashes
  std::string excluded;  // hides the lines that match it; read like `pattern`
  std::vector<std::string> required = {};  // lines must match these too; none is empty
  bool shows_entries = false;              // show the entry around each matching line
  bool is_submitted = false;               // unlike a link that only fills in the path
};

// A search in the files at or below the form's path.
struct GrepRequest {
  GrepForm form;
  GrepSelection files;
  LineSearch search;
  std::optional<MatchKey> before;
};

}  // namespace appendfs::cli
