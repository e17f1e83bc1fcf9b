#include "master/monitoring/pages/search_answer.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/strip.h"
#include "common/chunk_state.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "common/web/html.h"
#include "common/web/responses.h"
#include "common/web/template.h"
#include "master/monitoring/pages/card_table.h"
#include "master/monitoring/pages/files_page.h"
#include "master/monitoring/pages/path_answers.h"
#include "master/monitoring/pages/server_pages.h"
#include "master/state/name_search.h"
#include "master/state/reads.h"
#include "proto/admin.pb.h"
#include "proto/types.pb.h"

namespace appendfs {
namespace {

using Page = HttpServer::Page;
using Query = HttpServer::Query;

struct SearchView {
  std::string text;
  std::vector<v1::ServerInfo> servers;
  std::vector<v1::Chunk> chunks;  // chunks with a handle that matches the search text
  FoundNames found;               // matching file names, including the files of `chunks`
  uint64_t searched_before = 0;
};

Html FoundChunk(const v1::Chunk& chunk, const FoundNames& found) {
  Html html;
  html << "<p>Chunk "_html << chunk.handle() << ", "_html << NameOf(chunk.state())
       << ", number "_html << uint64_t{chunk.index()} << " of "_html;
  for (const FoundNames::Name& name : found.names)
    if (name.inode.value() == chunk.inode())
      return html << "<a href=\"files?path="_html << QueryValue(name.path) << "&amp;chunk="_html
                  << uint64_t{chunk.index()} << "\"><bdi>"_html << name.path
                  << "</bdi></a></p>"_html;
  return html << "inode "_html << chunk.inode()
              << (found.next.empty() ? ", which has no name</p>"_html : "</p>"_html);
}

Html Names(const SearchView& view) {
  const FoundNames& found = view.found;
  CardTable table("Files"_html, {{"Name"_html, true}});
  for (const FoundNames::Name& name : found.names) {
    const bool already_listed = std::any_of(
        view.chunks.begin(), view.chunks.end(),
        [&name](const v1::Chunk& chunk) { return chunk.inode() == name.inode.value(); });
    if (!already_listed)
      table.Row({PathLink(name.path, HtmlOf("<bdi>"_html, name.path, "</bdi>"_html,
                                            name.type == v1::DIRECTORY ? "/" : ""))});
  }
  const uint64_t searched = view.searched_before + found.scanned;
  Html html;
  html << "<section><h2>Files <small>"_html << FormatCount(searched)
       << " searched</small></h2>"_html
       << table.Done(found.next.empty() ? HtmlOf("No matching file names."_html)
                                        : HtmlOf("No matches so far."_html));
  if (found.names.empty())
    html << "<p><a href=\"grep?path=/&amp;since=24h&amp;q="_html << QueryValue(view.text)
         << "\">Search for this text in the lines of the last 24 hours</a></p>"_html;
  if (!found.next.empty())
    html << "<nav class=\"more\"><a href=\"search?q="_html << QueryValue(view.text)
         << "&amp;before="_html << searched << "&amp;after="_html << QueryValue(found.next)
         << "\">continue searching</a></nav>"_html;
  return html << "</section>"_html;
}

Html SearchPage(const SearchView& view) {
  Html html;
  html << "<h1>“<bdi>"_html << view.text << "</bdi>”</h1>"_html;
  if (!view.servers.empty()) {
    v1::ListServersResponse servers;
    servers.mutable_servers()->Add(view.servers.begin(), view.servers.end());
    html << "<section><h2>Chunkservers</h2>"_html << RenderServers(servers) << "</section>"_html;
  }
  if (!view.chunks.empty()) {
    html << "<section><h2>Chunks</h2>"_html;
    for (const v1::Chunk& chunk : view.chunks) html << FoundChunk(chunk, view.found);
    html << "</section>"_html;
  }
  return RenderPage({.title = "search", .search = view.text}, html << Names(view));
}

// Returns 17 for "17", "chunk 17" and "chunk=17", the forms used in log lines. Returns 0 for other
// text.
uint64_t Numbered(std::string_view text, std::string_view kind) {
  absl::string_view rest(text.data(), text.size());
  if (absl::ConsumePrefix(&rest, absl::string_view(kind.data(), kind.size())))
    absl::ConsumePrefix(&rest, "=");
  uint64_t number = 0;
  return absl::SimpleAtoi(rest, &number) ? number : 0;
}

absl::StatusOr<Html> Search(const PageContext& context, SearchView view, std::string after) {
  const std::unique_ptr<KeyValueReader> tables = context.master.log.Snapshot();
  NameSearch names{.text = view.text, .inodes = {}, .after = std::move(after)};
  const uint64_t handle = Numbered(view.text, "chunk");
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ChunkRecord> chunk,
                            GetChunk(*tables, ChunkHandle(handle)));
  if (chunk) {
    view.chunks.push_back(chunk->chunk());
    names.inodes.insert(InodeId(chunk->chunk().inode()));
  }
  if (const uint64_t inode = Numbered(view.text, "inode")) names.inodes.insert(InodeId(inode));
  const uint64_t server = Numbered(view.text, "server");
  const v1::ListServersResponse servers = context.master.chunks.ListServers();
  for (const v1::ServerInfo& info : servers.servers())
    if (info.server_id() == server || info.address().find(view.text) != std::string::npos ||
        info.domain().find(view.text) != std::string::npos)
      view.servers.push_back(info);
  APPENDFS_ASSIGN_OR_RETURN(view.found, SearchNames(*tables, context.master.clock, names));
  return SearchPage(view);
}

}  // namespace

Page AnswerSearch(const PageContext& context, const Query& query) {
  SearchView view;
  view.text = ValueOf(query, "q");
  const size_t begin = view.text.find_first_not_of(" \t\r\n");
  if (begin == std::string::npos)
    return ToPage(
        RenderPage({.title = "search"},
                   HtmlOf("<h1>Search</h1><p class=\"about\">Enter part of a file name or path, "
                          "a server address or ID, a chunk handle, or an inode number.</p>"_html)));
  view.text = view.text.substr(begin, view.text.find_last_not_of(" \t\r\n") + 1 - begin);
  if (view.text.starts_with('/') && ResolvePath(*context.master.log.Snapshot(), view.text).ok())
    return AnswerPath(context, {{"path", view.text}});
  if (!absl::SimpleAtoi(ValueOf(query, "before"), &view.searched_before)) view.searched_before = 0;
  const absl::StatusOr<Html> html = Search(context, std::move(view), ValueOf(query, "after"));
  return html.ok() ? ToPage(*html) : ToPage(FailurePage(html.status()), 503);
}

}  // namespace appendfs
