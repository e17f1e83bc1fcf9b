#include "master/monitoring/pages/files_page.h"

#include <algorithm>

#include "common/chunk_state.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "common/web/template.h"
#include "master/monitoring/pages/card_table.h"

namespace appendfs {
namespace {

std::string Below(const std::string& directory, std::string_view name) {
  return StrCat(directory, directory.ends_with('/') ? "" : "/", name);
}

Html GrepLink(const std::string& path, Markup text) {
  return HtmlOf("<p><a href=\"grep?path="_html, QueryValue(path), "\">"_html, text,
                "</a></p>"_html);
}

std::string TypeOf(v1::FileType type) {
  switch (type) {
    case v1::REGULAR: return "file";
    case v1::DIRECTORY: return "directory";
    case v1::SYMLINK: return "symbolic link";
    case v1::FIFO: return "fifo";
    case v1::SOCKET: return "socket";
    default: return "unknown";
  }
}

// Renders the cells with the length and the time of an entry.
Html SizeAndAge(const v1::Entry& entry, const DirectoryView& view) {
  const v1::Attributes& attributes = entry.attributes();
  const auto open = view.tail_lengths.find(attributes.inode());
  const bool grows = open != view.tail_lengths.end();
  const uint64_t tail = std::max(entry.tail().length(), grows ? open->second : 0);
  Html html = HtmlOf("<td>"_html, grows && open->second == 0 ? "at least " : "");
  if (attributes.type() == v1::REGULAR) html << BytesToString(attributes.sealed_bytes() + tail);
  // The master does not know the mtime of a growing file.
  if (grows) return html << "</td><td><i class=\"ok\">growing</i></td>"_html;
  return html << "</td><td>"_html << FormatAge(attributes.mtime_ns(), view.now_ns) << "</td>"_html;
}

Html Replica(const v1::ReplicaInfo& replica) {
  Html html;
  html << "<li>"_html;
  if (!replica.reachable())
    html << "<i class=\"critical\">unreachable</i> "_html;
  else if (replica.damaged())
    html << "<i class=\"critical\">damaged</i> "_html;
  else if (replica.lagging() && !replica.sealed())
    html << "<i class=\"odd\">behind</i> "_html;
  else if (replica.primary())
    html << "<i class=\"ok\">primary</i> "_html;
  else
    html << "<i class=\"ok\">"_html << (replica.sealed() ? "sealed" : "good") << "</i> "_html;
  html << replica.server_id() << " <small>"_html << replica.address() << "</small>"_html;
  if (replica.reachable() && !replica.damaged())
    html << " "_html << FormatCount(replica.length()) << " B"_html;
  return html << "</li>"_html;
}

Html Chunks(const FileView& view) {
  CardTable table("Chunks"_html,
                  {{"Chunk"_html, true}, {"State"_html}, {"Offset"_html}, {"Replicas"_html, true}});
  for (const v1::ChunkInfo& info : view.page_chunks) {
    const v1::Chunk& chunk = info.chunk();
    Html replicas;
    for (const v1::ReplicaInfo& replica : info.replicas()) replicas << Replica(replica);
    if (info.replicas().empty()) replicas << "<li><i class=\"critical\">none</i></li>"_html;
    table.Row({HtmlOf(uint64_t{chunk.index()}, " <small>handle "_html, chunk.handle(),
                      ", epoch "_html, chunk.epoch(), "</small>"_html),
               HtmlOf(NameOf(chunk.state())), HtmlOf(FormatCount(chunk.base_offset())),
               HtmlOf("<ul>"_html, replicas, "</ul>"_html)});
  }
  Html html;
  html << "<section><h2>Chunks</h2>"_html << table.Done(HtmlOf("No chunks yet."_html));
  if (view.next > 0)
    html << "<nav class=\"more\"><a href=\"files?path="_html << QueryValue(view.path)
         << "&amp;chunk="_html << view.next << "\">more chunks</a></nav>"_html;
  return html << "</section>"_html;
}

}  // namespace

Html DirectoryPage(const DirectoryView& view) {
  Html html;
  html << Breadcrumbs(view.path) << GrepLink(view.path, "Search in these files"_html)
       << "<table class=\"names\"><thead><tr><th>Name</th><th>Size</th><th>Modified</th></tr>"
          "</thead><tbody>"_html;
  for (const v1::DirectoryEntry& entry : view.names.entries()) {
    const bool directory = entry.type() == v1::DIRECTORY;
    html << (directory ? "<tr class=\"directory\"><td>"_html : "<tr><td>"_html)
         << PathLink(Below(view.path, entry.name()), Html()
                                                         << "<bdi>"_html << entry.name()
                                                         << "</bdi>"_html << (directory ? "/" : ""))
         << "</td>"_html << SizeAndAge(entry.entry(), view) << "</tr>"_html;
  }
  if (view.names.entries().empty()) html << "<tr><td colspan=\"3\">Empty directory.</td></tr>"_html;
  html << "</tbody></table><nav class=\"more\">"_html;
  if (!view.after.empty()) html << PathLink(view.path, Html() << "first page"_html);
  if (!view.names.end() && !view.names.entries().empty())
    html << "<a href=\"files?path="_html << QueryValue(view.path) << "&amp;after="_html
         << QueryValue(view.names.entries().rbegin()->name()) << "\">more</a>"_html;
  return RenderPage({view.path, MenuItem::kFiles}, html << "</nav>"_html);
}

Html FilePage(const FileView& view) {
  const v1::Attributes& attributes = view.attributes;
  Html html;
  html << Breadcrumbs(view.path) << "<p>"_html << TypeOf(attributes.type()) << ", inode "_html
       << attributes.inode();
  if (attributes.type() == v1::REGULAR)
    html << ", "_html << (view.has_more_chunks ? "more than " : "") + Counted(view.chunks, "chunk");
  // The master does not know the mtime of a growing file; only the servers of its last chunk do.
  if (!view.page_chunks.empty() && view.page_chunks.back().chunk().state() == v1::OPEN)
    html << ", growing</p>"_html;
  else
    html << ", modified "_html << FormatAge(attributes.mtime_ns(), view.now_ns) << "</p>"_html;
  if (attributes.type() == v1::REGULAR) html << GrepLink(view.path, "Search in this file"_html);
  if (view.text) html << TextPart(*view.text);
  if (view.defers_text) html << DeferredTextPart(view.path);
  if (attributes.type() == v1::REGULAR) html << Chunks(view);
  return RenderPage({view.path, MenuItem::kFiles}, html);
}

Html MissingPage(const std::string& path, const absl::Status& why) {
  return RenderPage(
      {"not found", MenuItem::kFiles},
      HtmlOf(Breadcrumbs(path), "<p class=\"none\">"_html, FromAbsl(why.message()), "</p>"_html));
}

}  // namespace appendfs
