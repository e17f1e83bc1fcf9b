#include "cli/console/file_pages.h"

#include <algorithm>
#include <vector>

#include "cli/console/file_excerpt.h"
#include "cli/console/grep_page.h"
#include "cli/console/line_snippet.h"
#include "cli/files/entry_reader.h"
#include "cli/files/follow_setup.h"
#include "cli/support/entries.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/read/timed_line_reader.h"
#include "client/search/search_patterns.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/units.h"
#include "common/web/responses.h"
#include "common/web/template.h"

namespace appendfs::cli {
namespace {

// Returns the last lines that were appended to any file of the log since `cursor`.
absl::StatusOr<FileEnd> TailSince(Client& client, const std::string& path,
                                  const std::string& cursor) {
  FileEnd tail{.skipped = 0};
  FollowOptions options =
      FollowLinesOptions([&tail](const std::string& text) { tail.note = text; });
  options.cursor = cursor;
  options.range_bytes = FileEnd::kMaxBytes;
  options.on_event = [warn = options.on_event](const std::string& log, FollowEvent event) {
    if (event != FollowEvent::kMissing) warn(log, event);
  };
  APPENDFS_ASSIGN_OR_RETURN(const auto follower,
                            LogFollower::Create(client, {{path}}, std::move(options)));
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<FollowedRecord> record, follower->NextKnown());
    if (!record) break;
    tail.bytes += record->bytes;
    if (record->range_bytes == 0) continue;
    const uint64_t begin = record->offset.bytes();
    APPENDFS_ASSIGN_OR_RETURN(const FileEnd last,
                              ReadTail(*record->file, begin + record->range_bytes, begin));
    *tail.skipped += tail.bytes.size() + last.begin - begin;
    tail.bytes = last.bytes;
  }
  tail.begin = tail.end = follower->position().bytes();
  APPENDFS_ASSIGN_OR_RETURN(tail.cursor, follower->Cursor());
  return tail;
}

absl::StatusOr<FileEnd> TailOf(LazyClient& files, const std::string& path,
                               const HttpServer::Query& query) {
  APPENDFS_ASSIGN_OR_RETURN(Client* const client, files.Get());
  if (const std::string cursor = ValueOf(query, "cursor"); !cursor.empty())
    return TailSince(*client, path, cursor);
  APPENDFS_ASSIGN_OR_RETURN(ReadSource source, OpenReadSource(*client, path));
  std::string cursor;
  if (source.end_unknown.ok()) {
    FollowOptions options = FollowLinesOptions(/*warn=*/nullptr);
    options.find_start = [&](const std::string&, const FileStatus&,
                             const std::shared_ptr<File>& file) -> absl::StatusOr<ByteRange> {
      APPENDFS_ASSIGN_OR_RETURN(source, MakeReadSource(path, file));
      return ByteRange{source.size, source.size};
    };
    APPENDFS_ASSIGN_OR_RETURN(const auto follower,
                              LogFollower::Create(*client, {{path}}, std::move(options)));
    APPENDFS_ASSIGN_OR_RETURN(cursor, follower->Cursor());
  }
  APPENDFS_ASSIGN_OR_RETURN(FileEnd tail,
                            ReadTail(*source.file, source.size, NumberOf(query, "after")));
  tail.cursor = std::move(cursor);
  return tail;
}

// Opens the file `inode`, which had the name `path`. It is looked up by name, so that the
// permissions of its directories apply.
absl::StatusOr<ReadSource> OpenRotatedFile(Client& client, const std::string& path, InodeId inode) {
  absl::StatusOr<ReadSource> source = OpenReadSource(client, path);
  if (source.ok() ? source->file->inode() == inode : !HasReason(source.status(), v1::NO_ENTRY))
    return source;
  APPENDFS_ASSIGN_OR_RETURN(
      const Resolved parent,
      FollowWithoutSize(client, Split(source.ok() ? source->path : path).parent));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Entry> entries,
                            ListNames(client, parent.status, parent.path));
  for (const Entry& entry : entries) {
    if (entry.status.inode != inode) continue;
    source = OpenReadSource(client, Join(parent.path, entry.name));
    if (!source.ok() || source->file->inode() == inode) return source;
  }
  return MakeError(v1::NO_ENTRY, StrCat(PrintableName(path),
                                        ": the file was moved or removed after the search; repeat "
                                        "the search"));
}

// Returns the position of a line, and when it was written if that is known.
std::string DescribeLine(File& file, const FileExcerpt& excerpt, uint64_t offset,
                         const std::string& rotated_name) {
  const std::string position =
      StrCat("The marked line is at byte ", FormatCount(offset), rotated_name.empty() ? "" : " of ",
             PrintableName(rotated_name));
  if (excerpt.is_compressed) return position + " of the decompressed text.";
  const absl::StatusOr<AppendTime> time =
      LineTimes(FindMtimeOfCopy(file).value_or(0)).At(file, offset, offset + 1);
  if (!time.ok() || !time->exact) return position + ".";
  return StrCat(position, ", and was written at ", TimeWithZone(time->written_ms * 1'000'000), ".");
}

Html LinesLink(const std::string& path, InodeId inode, uint64_t offset, Markup text) {
  return HtmlOf("<a href=\""_html, LinesUrl(path, inode, offset), "\">"_html, text, "</a>"_html);
}

// Returns the links to the text before and after an excerpt of a log, or says why there is none.
Html RenderLogLinks(const AdjacentFiles& files, const FileExcerpt& excerpt) {
  const auto link = [&files](uint64_t to, Markup text) {
    const SelectedFile& file = files.FileAt(to);
    return LinesLink(file.path, file.status.inode, to - file.status.log_offset, text);
  };
  const auto missing = [](Markup which) {
    return HtmlOf("<span class=\"none\">"_html, which,
                  " lines were removed, compressed or moved away, or may not be read.</span>"_html);
  };
  Html html;
  if (excerpt.begin > files.begin())
    html << link(excerpt.begin, "earlier lines"_html);
  else if (excerpt.begin > 0)
    html << missing("The preceding"_html);
  if (excerpt.has_more)
    html << link(excerpt.end(), "later lines"_html);
  else if (files.ends_at_gap())
    html << missing("The following"_html);
  return html;
}

absl::StatusOr<Html> RenderLines(LazyClient& files, const std::string& path, InodeId inode,
                                 uint64_t offset) {
  APPENDFS_ASSIGN_OR_RETURN(Client* const client, files.Get());
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, OpenRotatedFile(*client, path, inode));
  APPENDFS_ASSIGN_OR_RETURN(FileExcerpt excerpt, ReadExcerpt(*source.file, source.size, offset));
  std::string log_path = source.path;
  Html links;
  if (excerpt.is_compressed) {
    if (excerpt.begin > 0)
      links << LinesLink(source.path, inode, excerpt.begin, "earlier lines"_html);
    if (excerpt.has_more) links << LinesLink(source.path, inode, excerpt.end(), "later lines"_html);
  } else {
    const uint64_t at = source.file->log_offset() + offset;
    APPENDFS_ASSIGN_OR_RETURN(
        const AdjacentFiles adjacent,
        AdjacentFiles::Find(*client, source,
                            at - std::min<uint64_t>(at, FileExcerpt::kMaxBytes + 1)));
    APPENDFS_ASSIGN_OR_RETURN(excerpt, ReadLogExcerpt(adjacent, at));
    log_path = adjacent.log_path();
    links = RenderLogLinks(adjacent, excerpt);
  }
  Html html;
  // The span keeps the parser from dropping a newline at the start of the <pre>.
  html << Breadcrumbs(log_path) << "<p class=\"about\">"_html
       << DescribeLine(*source.file, excerpt, offset,
                       log_path == source.path ? "" : Split(source.path).name)
       << "</p><pre id=\"context\" tabindex=\"0\" aria-label=\"Lines of the file\"><span>"_html
       << Html().AddLines(excerpt.before) << "</span><mark>"_html << Html().AddLines(excerpt.line)
       << "</mark>"_html << Html().AddLines(excerpt.after) << "</pre><nav class=\"more\">"_html;
  return html << links << "</nav>"_html;
}

// Returns the lines as a search shows them.
Json EntryLines(std::string_view text, const LineMatcher& nothing) {
  constexpr size_t kMaxShownLines = 500;
  Json lines = Json::array();
  for (; !text.empty() && lines.size() < kMaxShownLines;
       text.remove_prefix(FirstLine(text).size())) {
    std::string shown;
    for (const SnippetRun& run : ColoredSnippet(FirstLine(text), nothing)) shown += run.text;
    lines.push_back(shown);
  }
  if (!text.empty()) lines.push_back("…");
  return lines;
}

absl::StatusOr<Json> FindEntry(LazyClient& files, const std::string& path, InodeId inode,
                               uint64_t offset) {
  APPENDFS_ASSIGN_OR_RETURN(Client* const client, files.Get());
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, OpenRotatedFile(*client, path, inode));
  APPENDFS_ASSIGN_OR_RETURN(const EntryRule rule, EntryRule::Create(std::nullopt, {}));
  APPENDFS_ASSIGN_OR_RETURN(const CompiledPatterns nothing, CompilePatterns({}, {}));
  LogText log(*client, source.path, source.file, kMaxEntryReach);
  offset += source.file->log_offset();
  APPENDFS_ASSIGN_OR_RETURN(const LogEntry entry, ReadEntry(log, offset, rule, /*grows=*/false));
  const std::string_view text = entry.text, rest = text.substr(offset - entry.begin);
  return Json{{"id", StrCat(source.file->log(), "-", entry.begin)},
              {"before", EntryLines(text.substr(0, offset - entry.begin), *nothing.matcher)},
              {"after", EntryLines(rest.substr(FirstLine(rest).size()), *nothing.matcher)}};
}

}  // namespace

HttpServer::Page ShowEntry(LazyClient& files, const HttpServer::Query& query) {
  const absl::StatusOr<Json> entry =
      FindEntry(files, PathOf(query), InodeId(NumberOf(query, "inode")), NumberOf(query, "offset"));
  return {HttpStatusOf(entry.status()), "application/json",
          ToText(entry.ok() ? *entry
                            : Json{{"error", ToValidUtf8(FromAbsl(entry.status().message()))}})};
}

HttpServer::Page ShowTail(LazyClient& files, const HttpServer::Query& query) {
  const std::string path = PathOf(query);
  const TextView view{path, TailOf(files, path, query), /*is_update=*/query.contains("after")};
  return ToPage(TextPart(view), HttpStatusOf(view.end.status()));
}

HttpServer::Page ShowLines(LazyClient& files, const HttpServer::Query& query) {
  const std::string path = PathOf(query);
  const absl::StatusOr<Html> lines =
      RenderLines(files, path, InodeId(NumberOf(query, "inode")), NumberOf(query, "offset"));
  const Html main = lines.ok() ? *lines
                               : HtmlOf(Breadcrumbs(path), "<p class=\"none\">"_html,
                                        FromAbsl(lines.status().message()), "</p>"_html);
  return ToPage(RenderPage({.title = path, .menu_item = MenuItem::kGrep, .is_local = true}, main),
                HttpStatusOf(lines.status()));
}

std::string LinesUrl(const std::string& path, InodeId inode, uint64_t offset,
                     std::string_view page) {
  return StrCat(page, "?path=", QueryValue(path), "&inode=", inode, "&offset=", offset);
}

}  // namespace appendfs::cli
