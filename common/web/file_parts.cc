#include "common/web/file_parts.h"

#include <algorithm>

#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs {

Html PathLink(const std::string& path, const Html& text) {
  return HtmlOf("<a href=\"files?path="_html, QueryValue(path), "\">"_html, text, "</a>"_html);
}

Html Breadcrumbs(const std::string& path) {
  Html html;
  html << "<h1 class=\"trail\">"_html << PathLink("/", Html() << "/"_html);
  for (size_t begin = 1; begin < path.size();) {
    const size_t end = std::min(path.find('/', begin), path.size());
    const std::string name = path.substr(begin, end - begin);
    html << PathLink(path.substr(0, end), Html() << "<bdi>"_html << name << "</bdi>"_html);
    if (end < path.size()) html << "<span>/</span>"_html;
    begin = end + 1;
  }
  return html << "</h1>"_html;
}

uint64_t FileEnd::FirstOffsetToShow(uint64_t after) const {
  // `after` may exceed `end` if the browser saw a newer length in an earlier response.
  return std::clamp(after, end - std::min<uint64_t>(end, kMaxBytes), end);
}

void FileEnd::DropPartialLine(uint64_t after) {
  if (begin == after || begin == 0) return;
  const size_t second_line = bytes.find('\n') + 1;  // 0 if there is no newline
  if (second_line == bytes.size()) return;
  bytes.erase(0, second_line);
  begin += second_line;
}

Html TextPart(const TextView& view) {
  Html html;
  if (!view.end.ok())
    return html << "<section id=\"text\"><h2>Tail</h2><p class=\"none\">"_html
                << FromAbsl(view.end.status().message()) << "</p></section>"_html;
  const FileEnd& end = *view.end;
  html << "<section id=\"text\" data-begin=\""_html << end.begin << "\" data-end=\""_html << end.end
       << "\" data-inode=\""_html << end.inode.value();
  if (!end.cursor.empty()) html << "\" data-cursor=\""_html << end.cursor;
  if (!end.note.empty()) html << "\" data-note=\""_html << end.note;
  if (end.skipped) html << "\" data-skipped=\""_html << *end.skipped;
  html << "\" data-more=\"text?path="_html << QueryValue(view.path)
       << "&amp;after=\"><h2>Tail <small>of "_html << FormatCount(end.end)
       << " bytes</small><label hidden><input type=\"checkbox\" checked> follow</label></h2>"_html;
  // A log may have a few stray bytes, and a crash may leave a run of zeros in it.
  const auto controls = static_cast<size_t>(std::ranges::count_if(
      end.bytes, [](unsigned char c) { return c < '\a' || (c > '\r' && c < 0x1b); }));
  if (!view.is_update && controls > 3 && controls * 20 > end.bytes.size() &&
      end.bytes.find('\0') != end.bytes.npos)
    return html << "<p class=\"none\">Binary data is not shown.</p></section>"_html;
  const Html lines = Html().AddLines(end.bytes);
  // The parser drops a newline at the start of a <pre>.
  return html << "<pre tabindex=\"0\" aria-label=\"Tail of the file\">"_html
              << (lines.text().starts_with('\n') ? "\n"_html : ""_html) << lines
              << "</pre></section>"_html;
}

Html DeferredTextPart(const std::string& path) {
  return HtmlOf("<section id=\"text\" data-load=\"text?path="_html, QueryValue(path),
                "\"><h2>Tail</h2><p class=\"none\">Loading…</p></section>"_html);
}

}  // namespace appendfs
